//! Notifications about changed routes.
//!
//! A router with a full internet table changes routes all the time, at times 100,000 in a second. The kernel can't
//! filter these messages. So they are read in short turns with pauses, from a small buffer. When the buffer is full, the
//! kernel drops messages and says so. Then the routes of this host are checked, which costs less than reading on.

use super::message;
use crate::kernel::{Changes, KernelError};
use crate::route::PROTOCOL;
use crate::shadows::Shadows;
use async_trait::async_trait;
use nix::libc::NETLINK_ROUTE;
use rtnetlink::MulticastGroup;
use rtnetlink::packet_core::NetlinkHeader;
use rtnetlink::sys::{AsyncSocket, TokioSocket};
use rustix::io::Errno;
use rustix::net::sockopt::set_socket_recv_buffer_size;
use std::future::poll_fn;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The pause after each turn. The first message after a pause is read at once, so a lost route is noticed within this
/// time.
const PAUSE: Duration = Duration::from_millis(50);

/// The buffer in the kernel, for some 80 messages. While it is more than half full, the kernel slows the program that
/// changes the routes.
const BUFFER: usize = 32 * 1024;

/// More messages than the buffer can hold: a turn ends even if routes change as fast as they are read.
const TURN_MAX: usize = 500;

/// Enough for any route: its next hops are one attribute, and that has at most 64 KiB.
const MESSAGE_MAX: usize = 68 * 1024;

pub(super) struct Subscription {
    socket: TokioSocket,
    message: Vec<u8>,
    next_turn: Instant,
}

/// What one turn has found.
#[derive(Debug, Clone, Copy, Default)]
struct Turn {
    /// A route near ours has changed, or messages were dropped.
    near: bool,
    /// A route of another program near ours has changed.
    foreign: bool,
}

impl Subscription {
    pub fn new() -> io::Result<Self> {
        let socket = TokioSocket::new(NETLINK_ROUTE)?;
        set_socket_recv_buffer_size(socket.socket_ref(), BUFFER)?;
        socket.socket_ref().bind_auto()?;
        socket.socket_ref().add_membership(MulticastGroup::Ipv4Route as u32)?;
        Ok(Self { socket, message: vec![0; MESSAGE_MAX], next_turn: Instant::now() })
    }

    async fn turn(&mut self, ours: &Shadows) -> io::Result<Turn> {
        sleep_until(self.next_turn).await;
        let mut read = poll_fn(|context| self.socket.poll_recv(context, &mut self.message)).await;
        let mut turn = Turn::default();
        for left in (0..TURN_MAX).rev() {
            match read {
                Ok(length) => turn.add(&self.message[..length], ours),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.raw_os_error() == Some(Errno::NOBUFS.raw_os_error()) => turn.near = true,
                Err(error) => return Err(error),
            }
            if left == 0 {
                break;
            }
            read = self.socket.socket_ref().recv(&mut self.message, 0);
        }
        self.next_turn = Instant::now() + PAUSE;
        Ok(turn)
    }
}

impl Turn {
    fn add(&mut self, bytes: &[u8], ours: &Shadows) {
        let Some(route) = bytes.get(NetlinkHeader::LEN..).and_then(message::summary) else { return };
        if ours.concerns(route.table, route.destination) {
            self.near = true;
            self.foreign |= route.protocol != PROTOCOL;
        }
    }
}

#[async_trait]
impl Changes for Subscription {
    async fn next(&mut self, near: &Shadows) -> Result<bool, KernelError> {
        loop {
            let turn = self.turn(near).await.map_err(|error| KernelError {
                what: "reading the changes of routes".to_owned(),
                why: error.to_string(),
            })?;
            if turn.near {
                return Ok(turn.foreign);
            }
        }
    }
}
