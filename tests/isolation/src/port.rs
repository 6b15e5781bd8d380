//! A port of loopback that no other test can get.

use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};

/// Keeps a TCP port from being handed out as a free one. It refuses connections, except while a server listens on it. That server
/// must set `SO_REUSEADDR`, as the listeners of the standard library and of tokio do.
#[derive(Debug)]
pub struct ReservedPort {
    _bound: Socket,
    address: SocketAddr,
}

impl ReservedPort {
    /// # Errors
    /// No port is free, or this process may open no more sockets.
    pub fn new() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;

        let address = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok(Self { _bound: socket, address })
    }

    pub const fn address(&self) -> SocketAddr {
        self.address
    }
}
