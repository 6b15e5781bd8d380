//! A TCP transfer from `private-1` to the data centre.

use crate::net::machine::Pids;
use crate::net::topology::Host;
use crate::net::traffic;
use anyhow::Context;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

/// The sender offers 8 Mbit/s. Without a limit, the encryption would take the processors from the nodes.
const CHUNK_BYTES: usize = 20_000;
const CHUNK_EVERY: Duration = Duration::from_millis(20);
/// A small buffer keeps the sender from catching up at full speed.
const BUFFER_BYTES: u32 = 65_536;
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// Both ends of the connection.
pub(super) struct Upload {
    sender: TcpStream,
    receiver: TcpStream,
}

impl Upload {
    pub async fn connect(pids: &Pids) -> anyhow::Result<Self> {
        let near = traffic::tcp_socket(pids, Host::Private1)?;
        near.set_send_buffer_size(BUFFER_BYTES)?;
        let connected = timeout(CONNECT_LIMIT, traffic::connect(pids, near, Host::OnPremises)).await;
        let (sender, receiver) = connected.context("TCP does not connect")??;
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

async fn send(stream: &mut TcpStream) -> anyhow::Result<!> {
    let mut ticks = interval(CHUNK_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        stream.write_all(&[0; CHUNK_BYTES]).await?;
    }
}

async fn receive(stream: &mut TcpStream, bytes: &mut usize) -> anyhow::Result<!> {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let read = stream.read(&mut buffer).await?;
        anyhow::ensure!(read > 0, "the sender has closed it");
        *bytes += read;
    }
}
