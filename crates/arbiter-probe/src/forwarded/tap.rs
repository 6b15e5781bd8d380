//! The packet sockets of forwarded probes: one injects them, and one sees them on all interfaces.

use super::frames::{MAGIC, Recognised, recognise};
use nix::errno::Errno;
use nix::libc::{
    BPF_ABS, BPF_B, BPF_H, BPF_IND, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_LDX, BPF_MSH, BPF_RET, ETH_P_ALL,
    ETH_P_IP, IPPROTO_ICMP, IPPROTO_TCP, PACKET_OUTGOING, SKF_AD_OFF, SKF_AD_PROTOCOL,
};
use nix::sys::socket::{LinkAddr, MsgFlags, recvfrom, sendto};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::io;
use std::os::fd::AsRawFd;

/// The longest headers of IPv4 and TCP. No more of a packet is copied.
const HEADERS_BYTES: usize = 120;

/// The most packets of one reading: more than the buffer holds. So a flood of look-alikes can't keep the node busy.
const READ_MAX: usize = 1_024;

/// Room for the replies of many tunnels. `net.core.rmem_max` may allow less.
const BUFFER_BYTES: usize = 512 * 1_024;

const SYN_OR_RST: u32 = 0x06;

/// Accepts only pings, SYNs and resets with a cookie. Each jump names how many instructions it skips if it is true, and if it is false.
const FILTER: [SockFilter; 14] = [
    statement(BPF_LD | BPF_H | BPF_ABS, (SKF_AD_OFF + SKF_AD_PROTOCOL) as u32),
    jump(BPF_JEQ, ETH_P_IP as u32, 0, 10),
    // The length of the IP header, and the protocol.
    statement(BPF_LDX | BPF_B | BPF_MSH, 0),
    statement(BPF_LD | BPF_B | BPF_ABS, 9),
    jump(BPF_JEQ, IPPROTO_ICMP as u32, 5, 0),
    jump(BPF_JEQ, IPPROTO_TCP as u32, 0, 6),
    // The flags, and the sequence number.
    statement(BPF_LD | BPF_B | BPF_IND, 13),
    jump(BPF_JSET, SYN_OR_RST, 0, 4),
    statement(BPF_LD | BPF_H | BPF_IND, 4),
    jump(BPF_JEQ, MAGIC, 3, 0),
    // The acknowledgement number and the data of a ping have the same offset.
    statement(BPF_LD | BPF_H | BPF_IND, 8),
    jump(BPF_JEQ, MAGIC, 1, 0),
    statement(BPF_RET, 0),
    statement(BPF_RET, HEADERS_BYTES as u32),
];

const fn statement(code: u32, value: u32) -> SockFilter {
    SockFilter::new(code as u16, 0, 0, value)
}

const fn jump(test: u32, value: u32, if_true: u8, if_false: u8) -> SockFilter {
    SockFilter::new((BPF_JMP | test) as u16, if_true, if_false, value)
}

pub(super) struct Seen {
    pub what: Recognised,
    /// The index of the interface.
    pub interface: usize,
    pub is_outgoing: bool,
}

pub(super) struct Tap {
    injecting: Socket,
    watching: Socket,
}

impl Tap {
    pub fn open() -> io::Result<Self> {
        let injecting = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), None)?;

        // Only a socket for all protocols sees the packets that leave.
        let all = Protocol::from(i32::from((ETH_P_ALL as u16).to_be()));
        let watching = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), Some(all))?;
        watching.attach_filter(&FILTER)?;
        watching.set_recv_buffer_size(BUFFER_BYTES)?;
        Ok(Self { injecting, watching })
    }

    pub fn inject(&self, frame: &[u8], interface: &LinkAddr) -> io::Result<()> {
        sendto(self.injecting.as_raw_fd(), frame, interface, MsgFlags::empty())?;
        Ok(())
    }

    pub fn read(&self) -> io::Result<Vec<Seen>> {
        let mut seen = Vec::new();
        let mut buffer = [0; HEADERS_BYTES];

        for _ in 0..READ_MAX {
            let (length, link) = match recvfrom::<LinkAddr>(self.watching.as_raw_fd(), &mut buffer) {
                Err(Errno::EAGAIN) => break,
                received => received?,
            };
            seen.extend(recognise(&buffer[..length]).zip(link).map(|(what, link)| Seen {
                what,
                interface: link.ifindex(),
                is_outgoing: link.pkttype() == PACKET_OUTGOING,
            }));
        }
        Ok(seen)
    }
}
