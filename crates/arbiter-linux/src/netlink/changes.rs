//! Notifications about everything that can change the way of a packet.

use nix::libc::NETLINK_ROUTE;
use rtnetlink::MulticastGroup;
use rtnetlink::sys::{AsyncSocket, TokioSocket};
use rustix::io::Errno;
use rustix::net::sockopt::set_socket_recv_buffer_size;
use std::future::poll_fn;
use std::io;

/// When an interface goes down or loses its address, the kernel removes its routes without a word about them.
const GROUPS: [MulticastGroup; 7] = [
    MulticastGroup::Ipv4Route,
    MulticastGroup::Ipv4Rule,
    MulticastGroup::Ipv4Netconf,
    MulticastGroup::Ipv4Ifaddr,
    MulticastGroup::Ipv6Route,
    MulticastGroup::Ipv6Rule,
    MulticastGroup::Link,
];

/// The buffer in the kernel, for some 80 messages. It does not matter what they say, or that further ones are dropped.
const BUFFER: usize = 32 * 1024;

/// More messages than the buffer can hold: reading ends even if routes change as fast as they are read.
const READ_MAX: usize = 500;

/// A subscription to the changes of routes, rules, interfaces and their settings.
pub struct WayChanges {
    socket: TokioSocket,
}

impl WayChanges {
    /// # Errors
    /// This process may not open a netlink socket.
    pub fn subscribe() -> io::Result<Self> {
        let socket = TokioSocket::new(NETLINK_ROUTE)?;
        set_socket_recv_buffer_size(socket.socket_ref(), BUFFER)?;
        socket.socket_ref().bind_auto()?;
        for group in GROUPS {
            socket.socket_ref().add_membership(group as u32)?;
        }
        Ok(Self { socket })
    }

    /// Waits until something has changed since the last call.
    ///
    /// # Errors
    /// The socket can't be read.
    pub async fn changed(&mut self) -> io::Result<()> {
        let mut message = [0];
        let mut read = poll_fn(|context| self.socket.poll_recv(context, &mut message)).await;

        for _ in 0..READ_MAX {
            match read {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if Errno::from_io_error(&error) != Some(Errno::NOBUFS) => return Err(error),
                _ => {}
            }
            read = self.socket.socket_ref().recv(&mut message, 0);
        }
        Ok(())
    }
}
