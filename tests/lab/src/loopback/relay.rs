//! Connections between two nodes, as TCP relays that can be cut.
//!
//! A cut connection is silent: there is no refusal, no reset and no end of file. So a cut relay stops reading from its open
//! connections. It still accepts new connections, as the listen queue of a distant host would, but sends nothing. After the
//! repair, everything continues where it stopped: bytes that were under way arrive late, like TCP retransmissions.

use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The most bytes that one direction of a connection holds while the relay is cut.
const HELD_BYTES: usize = 16 * 1_024;

/// The most connections of one relay. A peer has two or three, and opens a new one every second or two while the connection is
/// cut. Far more would be a defect, which must not exhaust the machine.
const CONNECTIONS_MOST: usize = 256;

/// Forwards connections in one direction: a client that connects to [`Relay::addr`] reaches the relay's target. The relay ends when
/// this is dropped.
#[derive(Debug)]
pub(super) struct Relay {
    addr: SocketAddr,
    silent: watch::Sender<bool>,
    // Dropped with the relay, which ends all its connections.
    _tasks: JoinSet<()>,
}

impl Relay {
    /// Listens on a free loopback port and forwards to `target`, which does not have to answer yet.
    pub async fn start(target: SocketAddr) -> std::io::Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let addr = listener.local_addr()?;
        let (silent, gate) = watch::channel(false);
        let mut tasks = JoinSet::new();
        tasks.spawn(accept(listener, target, gate));
        Ok(Self { addr, silent, _tasks: tasks })
    }

    /// The address to connect to.
    pub const fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Cuts or repairs the relay.
    pub fn set_silent(&self, silent: bool) {
        self.silent.send_replace(silent);
    }
}

async fn accept(listener: TcpListener, target: SocketAddr, gate: watch::Receiver<bool>) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        if connections.len() >= CONNECTIONS_MOST {
            connections.join_next().await;
        }
        match listener.accept().await {
            Ok((stream, _)) => drop(connections.spawn(pass(stream, target, gate.clone()))),
            // Probably the process has no free descriptor: wait until one of these connections ends.
            Err(error) => {
                tracing::warn!(%error, "a relay can't accept a connection");
                if connections.join_next().await.is_none() {
                    return;
                }
            }
        }
    }
}

async fn pass(near: TcpStream, target: SocketAddr, mut gate: watch::Receiver<bool>) {
    until_open(&mut gate).await;
    // If nothing listens there, the client sees a closed connection.
    let Ok(far) = TcpStream::connect(target).await else { return };
    // Small messages must not wait for each other, so that the relay adds no delay.
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let (near_in, near_out) = near.into_split();
    let (far_in, far_out) = far.into_split();
    let there = copy(near_in, far_out, gate.clone());
    let back = copy(far_in, near_out, gate);
    // Half-closed connections live on until the other half ends as well.
    tokio::join!(there, back);
}

async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut gate: watch::Receiver<bool>) {
    let mut bytes = vec![0; HELD_BYTES];
    loop {
        until_open(&mut gate).await;
        let read = tokio::select! {
            biased;
            _ = gate.changed() => continue,
            read = from.read(&mut bytes) => read,
        };
        // Bytes that arrive during the cut are held until the repair. So are an end of file and an error.
        until_open(&mut gate).await;
        let count = match read {
            Ok(0) | Err(_) => break,
            Ok(count) => count,
        };
        if to.write_all(&bytes[..count]).await.is_err() {
            break;
        }
    }
    // This fails only if the connection has ended already.
    let _ = to.shutdown().await;
}

/// Returns when the relay is not cut. If the relay is gone, its tasks are about to end too.
async fn until_open(gate: &mut watch::Receiver<bool>) {
    if gate.wait_for(|silent| !silent).await.is_err() {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::timeout;

    /// Generous, for a busy machine.
    const TIMEOUT: Duration = Duration::from_secs(20);
    /// Long enough for an answer to arrive. Used only to verify that none arrives.
    const A_WHILE: Duration = Duration::from_millis(300);

    async fn echo() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut from, mut to) = stream.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut from, &mut to).await });
            }
        });
        addr
    }

    async fn comes_back(stream: &mut TcpStream, text: &[u8]) {
        let mut got = vec![0; text.len()];
        timeout(TIMEOUT, stream.read_exact(&mut got)).await.expect("an answer").unwrap();
        assert_eq!(got, text);
    }

    async fn says_nothing(stream: &mut TcpStream) {
        let mut byte = [0];
        let read = timeout(A_WHILE, stream.read(&mut byte)).await;
        assert!(read.is_err(), "a cut connection sends nothing, not even its end: {read:?}");
    }

    #[tokio::test]
    async fn an_open_connection_is_silent_during_the_cut_and_continues_after_the_repair() {
        let relay = Relay::start(echo().await).await.unwrap();
        let mut stream = TcpStream::connect(relay.addr()).await.unwrap();
        stream.write_all(b"one").await.unwrap();
        comes_back(&mut stream, b"one").await;
        relay.set_silent(true);
        stream.write_all(b"two").await.unwrap();
        says_nothing(&mut stream).await;
        relay.set_silent(false);
        comes_back(&mut stream, b"two").await;
    }

    #[tokio::test]
    async fn a_new_connection_during_the_cut_is_neither_refused_nor_answered() {
        let relay = Relay::start(echo().await).await.unwrap();
        relay.set_silent(true);
        let mut stream = TcpStream::connect(relay.addr()).await.unwrap();
        stream.write_all(b"hello").await.unwrap();
        says_nothing(&mut stream).await;
        relay.set_silent(false);
        comes_back(&mut stream, b"hello").await;
    }

    #[tokio::test]
    async fn the_end_of_the_other_side_is_not_noticed_during_the_cut() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Relay::start(listener.local_addr().unwrap()).await.unwrap();
        let mut stream = TcpStream::connect(relay.addr()).await.unwrap();
        let (far, _) = timeout(TIMEOUT, listener.accept()).await.unwrap().unwrap();
        relay.set_silent(true);
        drop((far, listener));
        says_nothing(&mut stream).await;
        relay.set_silent(false);
        let mut byte = [0];
        let read = timeout(TIMEOUT, stream.read(&mut byte)).await.expect("the end is noticed now");
        assert!(matches!(read, Ok(0) | Err(_)));
    }
}
