//! A TCP transfer from `private-1` to the data centre.

use crate::net::machine::Pids;
use crate::net::meter::open_in;
use crate::net::topology::Host;
use anyhow::Context;
use socket2::SockRef;
use std::convert::Infallible;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

/// The sender offers 8 Mbit/s. Without a limit, the encryption would take the processors from the nodes.
const CHUNK_BYTES: usize = 20_000;
const CHUNK_EVERY: Duration = Duration::from_millis(20);
/// A small buffer keeps the sender from catching up at full speed.
const BUFFER_BYTES: u32 = 65_536;
/// A segment that fits into the tunnel.
const SEGMENT_BYTES: u32 = 1_300;
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// Both ends of the connection.
pub(super) struct Upload {
    sender: TcpStream,
    receiver: TcpStream,
}

impl Upload {
    pub async fn connect(pids: &Pids) -> anyhow::Result<Self> {
        let far = open_in(pids, Host::OnPremises, TcpSocket::new_v4)?;
        far.bind(format!("{}:0", Host::OnPremises.address()).parse()?)?;
        let listener = far.listen(1)?;
        let near = open_in(pids, Host::Private1, TcpSocket::new_v4)?;
        near.set_send_buffer_size(BUFFER_BYTES)?;
        SockRef::from(&near).set_tcp_mss(SEGMENT_BYTES)?;
        // Linux's default, whatever this machine has chosen: the algorithms differ much in how they bear loss.
        SockRef::from(&near).set_tcp_congestion(b"cubic").context("TCP can't use CUBIC")?;
        let both = async { tokio::try_join!(near.connect(listener.local_addr()?), listener.accept()) };
        let (sender, (receiver, _)) =
            timeout(CONNECT_LIMIT, both).await.context("TCP does not connect")??;
        Ok(Self { sender, receiver })
    }

    /// Transfers for a while. Returns what has arrived, in Mbit/s.
    pub async fn throughput(&mut self, how_long: Duration) -> anyhow::Result<f64> {
        let mut bytes = 0;
        tokio::select! {
            Err(error) = send(&mut self.sender) => Err(error),
            Err(error) = receive(&mut self.receiver, &mut bytes) => Err(error),
            () = sleep(how_long) => Ok(()),
        }
        .context("the TCP connection has ended")?;
        Ok(bytes as f64 * 8e-6 / how_long.as_secs_f64())
    }
}

async fn send(stream: &mut TcpStream) -> anyhow::Result<Infallible> {
    let mut ticks = interval(CHUNK_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        stream.write_all(&[0; CHUNK_BYTES]).await?;
    }
}

async fn receive(stream: &mut TcpStream, bytes: &mut usize) -> anyhow::Result<Infallible> {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let read = stream.read(&mut buffer).await?;
        anyhow::ensure!(read > 0, "the sender has closed it");
        *bytes += read;
    }
}
