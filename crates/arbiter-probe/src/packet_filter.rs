//! A packet socket that sees the headers of selected packets, on all interfaces and in both directions.

use nix::libc::{BPF_JMP, ETH_P_ALL};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::io;

/// The longest headers of IPv4 and TCP. No more of a packet is copied.
pub(crate) const HEADERS_BYTES: usize = 120;

/// The most packets of one reading: more than the buffer holds. So a flood can't keep the node busy.
pub(crate) const READ_MAX: usize = 2_048;

/// Room for about a thousand small packets. `net.core.rmem_max` may allow less.
const BUFFER_BYTES: usize = 512 * 1_024;

pub(crate) const fn statement(code: u32, value: u32) -> SockFilter {
    SockFilter::new(code as u16, 0, 0, value)
}

/// It skips so many instructions if the test is true, and so many if it is false.
pub(crate) const fn jump(test: u32, value: u32, if_true: u8, if_false: u8) -> SockFilter {
    SockFilter::new((BPF_JMP | test) as u16, if_true, if_false, value)
}

/// The filter and the reader get each packet from its IP header on.
pub(crate) fn open(filter: &[SockFilter]) -> io::Result<Socket> {
    // Only a socket for all protocols sees the packets that leave.
    let all = Protocol::from(i32::from((ETH_P_ALL as u16).to_be()));
    let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), Some(all))?;
    socket.attach_filter(filter)?;
    socket.set_recv_buffer_size(BUFFER_BYTES)?;
    Ok(socket)
}
