//! TCP listeners as targets of probes. They can stop answering, like a dead host or a cut line, instead of refusing connections.
//!
//! The kernel accepts connections as long as the listener's backlog has room. So a silent listener is one with a full backlog: the lab sets
//! the shortest backlog and fills it with its own connections, and the kernel drops every further SYN. To answer again, the lab sets a
//! long backlog and accepts the connections in it.

use socket2::{Domain, Socket, Type};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The backlog of a listener that answers. Probes connect ten times per second, and fifty times after a failure. The kernel still answers
/// them if this process does not accept for two seconds.
const BACKLOG: i32 = 128;

/// A SYN without an answer within this time was dropped. On loopback the kernel answers before `connect` returns, and it repeats a
/// dropped SYN only after a second.
const DROPPED_AFTER: Duration = Duration::from_millis(250);

/// The most connections needed to fill the shortest backlog. It takes one or two, and probes can fill it too.
const MAX_FILLERS: usize = 16;

/// A TCP listener that can stop answering. It ends when this is dropped.
#[derive(Debug)]
pub struct Target {
    addr: SocketAddr,
    orders: mpsc::Sender<Order>,
    // Dropped with the target, which closes its listener.
    _task: JoinSet<()>,
}

#[derive(Debug)]
struct Order {
    silent: bool,
    done: oneshot::Sender<io::Result<()>>,
}

impl Target {
    /// Starts a listener on a free port of the loopback interface.
    pub fn start() -> io::Result<Self> {
        Self::start_at([127, 0, 0, 1])
    }

    /// The same at another address of the loopback network.
    pub fn start_at(ip: [u8; 4]) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from((ip, 0)).into())?;
        socket.listen(BACKLOG)?;
        socket.set_nonblocking(true)?;
        let listener = TcpListener::from_std(socket.try_clone()?.into())?;
        let addr = listener.local_addr()?;
        // One order at a time: each is awaited.
        let (orders, inbox) = mpsc::channel(1);
        let mut task = JoinSet::new();
        task.spawn(Listener { socket, listener, addr, silent: false, fillers: Vec::new() }.run(inbox));
        Ok(Self { addr, orders, _task: task })
    }

    /// The listener's address.
    pub const fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Stops answering, or starts again. The change is complete when this returns.
    pub async fn set_silent(&self, silent: bool) -> io::Result<()> {
        let ended = || io::Error::other("the listener has ended");
        let (done, answer) = oneshot::channel();
        self.orders.send(Order { silent, done }).await.map_err(|_| ended())?;
        answer.await.map_err(|_| ended())?
    }
}

/// The listener, with both of its handles.
struct Listener {
    socket: Socket,
    listener: TcpListener,
    addr: SocketAddr,
    silent: bool,
    /// The lab's own connections that fill the backlog.
    fillers: Vec<TcpStream>,
}

impl Listener {
    async fn run(mut self, mut inbox: mpsc::Receiver<Order>) {
        loop {
            let order = tokio::select! {
                biased;
                order = inbox.recv() => order,
                // Accept and close: a probe needs only the connection.
                _ = self.listener.accept(), if !self.silent => continue,
            };
            let Some(Order { silent, done }) = order else { return };
            let result = match (self.silent, silent) {
                (false, true) => self.close().await,
                (true, false) => self.open(),
                _ => Ok(()),
            };
            self.silent = silent;
            // The caller may have stopped waiting.
            let _ = done.send(result);
        }
    }

    async fn close(&mut self) -> io::Result<()> {
        self.socket.listen(0)?;
        for _ in 0..MAX_FILLERS {
            match timeout(DROPPED_AFTER, TcpStream::connect(self.addr)).await {
                Ok(connected) => self.fillers.push(connected?),
                // The backlog is full, by our connections or by probes.
                Err(_) => return Ok(()),
            }
        }
        Err(io::Error::other(
            "the listener's backlog can't be filled, so this kernel can't simulate a silent target",
        ))
    }

    fn open(&mut self) -> io::Result<()> {
        self.fillers.clear();
        // `run` then accepts the connections in the backlog.
        self.socket.listen(BACKLOG)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn answers(target: &Target) -> bool {
        match timeout(DROPPED_AFTER, TcpStream::connect(target.addr())).await {
            Ok(Ok(_)) => true,
            Ok(Err(error)) => panic!("the target must not refuse connections: {error}"),
            Err(_) => false,
        }
    }

    #[tokio::test]
    async fn it_can_stop_and_start_answering_repeatedly() {
        let target = Target::start().unwrap();
        for _ in 0..3 {
            assert!(answers(&target).await);
            target.set_silent(true).await.unwrap();
            target.set_silent(true).await.unwrap();
            for _ in 0..3 {
                assert!(!answers(&target).await, "silent");
            }
            target.set_silent(false).await.unwrap();
            target.set_silent(false).await.unwrap();
            assert!(answers(&target).await);
        }
    }

    #[tokio::test]
    async fn it_can_stop_answering_while_probes_connect() {
        let target = Target::start().unwrap();
        let addr = target.addr();
        let probing = tokio::spawn(async move {
            loop {
                drop(timeout(Duration::from_millis(20), TcpStream::connect(addr)).await);
            }
        });
        for _ in 0..3 {
            target.set_silent(true).await.unwrap();
            assert!(!answers(&target).await);
            target.set_silent(false).await.unwrap();
            assert!(answers(&target).await);
        }
        probing.abort();
    }
}
