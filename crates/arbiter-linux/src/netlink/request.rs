//! A request to the kernel's routing socket, and its answer.

use nix::libc::{NETLINK_ROUTE, NLMSG_DONE, NLMSG_ERROR};
use rtnetlink::packet_core::{Emitable, NLM_F_REQUEST, NetlinkBuffer, NetlinkMessage, parse_i32};
use rtnetlink::packet_route::RouteNetlinkMessage;
use rtnetlink::sys::Socket;
use rustix::net::sockopt::{Timeout, set_socket_timeout};
use std::io;
use std::time::Duration;

/// The kernel answers while it takes the request. Only a fault delays the answer.
const LIMIT: Duration = Duration::from_secs(5);

/// The kernel sends at most 32 KiB at once.
const PART_MAX: usize = 64 * 1024;

/// Sends a request, and gives the content of each message of the answer to `each`. An answer of any length needs the
/// memory of one part.
///
/// This blocks the thread: for a filtered dump, the kernel searches the whole table before it answers.
///
/// # Errors
/// The kernel refused, or `each` did.
pub(super) fn request(
    message: RouteNetlinkMessage,
    flags: u16,
    each: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    // Each request has its own socket, so that the rest of an earlier answer can't be mistaken for this one.
    let socket = Socket::new(NETLINK_ROUTE)?;
    // With strict checks the kernel itself filters the dump.
    socket.set_netlink_strict_chk(true)?;
    let mut message = NetlinkMessage::from(message);
    message.header.flags = NLM_F_REQUEST | flags;
    let mut bytes = Vec::new();
    message.emit(&mut bytes).map_err(io::Error::other)?;
    exchange(&socket, &bytes, each)
}

/// The same for any socket of netlink.
pub(super) fn exchange(
    socket: &Socket,
    request: &[u8],
    mut each: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    set_socket_timeout(socket, Timeout::Recv, Some(LIMIT))?;
    socket.send(request, 0)?;
    let mut part = vec![0; PART_MAX];
    loop {
        let received = socket.recv(&mut part, 0).map_err(late)?;
        let mut rest = &part[..received];
        while !rest.is_empty() {
            let message = NetlinkBuffer::new(rest).map_err(damaged)?;
            match i32::from(message.message_type()) {
                NLMSG_ERROR | NLMSG_DONE => return result(message.payload()),
                _ => each(message.payload())?,
            }
            // Messages begin at multiples of four bytes.
            let length = usize::try_from(message.length()).map_err(damaged)?.next_multiple_of(4);
            rest = rest.get(length..).unwrap_or_default();
        }
    }
}

/// Both last messages begin with zero or a negative errno.
fn result(last: &[u8]) -> io::Result<()> {
    let code = last.get(..4).ok_or_else(|| damaged("its last message is too short"))?;
    match parse_i32(code).map_err(damaged)? {
        0 => Ok(()),
        errno => Err(io::Error::from_raw_os_error(errno.saturating_neg())),
    }
}

fn late(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock {
        return io::Error::new(io::ErrorKind::TimedOut, format!("no answer within {} s", LIMIT.as_secs()));
    }
    error
}

pub(super) fn damaged(why: impl ToString) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the kernel's answer can't be read: {}", why.to_string()),
    )
}
