//! What users send from a private host to the data centre: TCP connections, a backup, and a steady stream of UDP.

use super::machine::Pids;
use super::meter::{open_in, socket_in};
use super::topology::Host;
use anyhow::Context;
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use socket2::SockRef;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until, timeout, timeout_at};

/// A segment that fits into the tunnel.
const SEGMENT_BYTES: u32 = 1_300;
/// More than the connections that can be under way to one port.
const BACKLOG: u32 = 64;

/// The time between two new connections, and between two messages of each end of an open one.
const EVERY: Duration = Duration::from_millis(100);
/// A new connection has failed if it has no answer after this time. TCP would repeat its first packet after a second, and hide the failure.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_millis(950);

const BACKUP_FLOWS: usize = 8;
const BACKUP_CHUNK_BYTES: usize = 16_384;

const DATAGRAM_BYTES: usize = 1_200;
const DATAGRAM_PORT: u16 = 9_100;

/// A TCP socket of a host.
pub(super) fn tcp_socket(pids: &Pids, host: Host) -> anyhow::Result<TcpSocket> {
    let socket = open_in(pids, host, TcpSocket::new_v4)?;
    SockRef::from(&socket).set_tcp_mss(SEGMENT_BYTES)?;
    // Linux's default, whatever this machine has chosen: the algorithms differ much in how they bear loss, and in how they fill a queue.
    SockRef::from(&socket).set_tcp_congestion(b"cubic").context("TCP can't use CUBIC")?;
    Ok(socket)
}

/// A free port of a host.
fn listen(pids: &Pids, host: Host) -> anyhow::Result<TcpListener> {
    listen_at(pids, host, format!("{}:0", host.address()).parse()?)
}

pub(super) fn listen_at(pids: &Pids, host: Host, address: SocketAddr) -> anyhow::Result<TcpListener> {
    let socket = tcp_socket(pids, host)?;
    socket.bind(address)?;
    Ok(socket.listen(BACKLOG)?)
}

/// Connects this socket to a host. Returns the near end and the far one.
pub(super) async fn connect(
    pids: &Pids,
    near: TcpSocket,
    to: Host,
) -> anyhow::Result<(TcpStream, TcpStream)> {
    let listener = listen(pids, to)?;
    let (near, (far, _)) = tokio::try_join!(near.connect(listener.local_addr()?), listener.accept())?;
    Ok((near, far))
}

/// Opens connections until `end`, and asks one question in each. Returns for how long in all they failed.
pub(super) async fn new_connections(pids: &Pids, from: Host, end: Instant) -> anyhow::Result<Duration> {
    let listener = listen(pids, Host::OnPremises)?;
    let server = listener.local_addr()?;
    let mut serving = pin!(serve(&listener));
    let mut ticks = interval(EVERY);
    let mut questions = FuturesUnordered::new();
    let mut failed = Duration::ZERO;

    while Instant::now() < end || !questions.is_empty() {
        tokio::select! {
            _ = ticks.tick() => {
                if Instant::now() < end {
                    questions.push(timeout(ANSWER_LIMIT, ask(tcp_socket(pids, from)?, server, &[0])));
                }
            }
            Err(error) = &mut serving => return Err(error),
            Some(asked) = questions.next() => {
                if !matches!(asked, Ok(Ok(()))) {
                    failed += EVERY;
                }
            }
        }
    }
    Ok(failed)
}

/// Sends the question, and reads its echo.
pub(super) async fn ask(socket: TcpSocket, server: SocketAddr, question: &[u8]) -> std::io::Result<()> {
    let mut stream = socket.connect(server).await?;
    stream.write_all(question).await?;
    stream.read_exact(&mut vec![0; question.len()]).await.map(drop)
}

/// Echoes what each connection sends.
pub(super) async fn serve(listener: &TcpListener) -> anyhow::Result<!> {
    let mut answers = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => answers.push(timeout(ANSWER_LIMIT, echo(accepted?.0))),
            // The asking end notices if the answer has failed.
            Some(_) = answers.next() => {}
        }
    }
}

async fn echo(mut stream: TcpStream) -> std::io::Result<u64> {
    stream.set_nodelay(true)?;
    let (mut read, mut write) = stream.split();
    tokio::io::copy(&mut read, &mut write).await
}

/// Keeps one connection until `end`, in which both ends talk. Returns the longest time for which one of them heard nothing.
pub(super) async fn open_connection(
    pids: &Pids,
    from: Host,
    to: Host,
    end: Instant,
) -> anyhow::Result<Duration> {
    let began = Instant::now();
    let Ok(connected) = timeout_at(end, connect(pids, tcp_socket(pids, from)?, to)).await else {
        return Ok(end - began);
    };

    let (near, far) = connected?;
    let (near, far) = tokio::try_join!(talk(near, began, end), talk(far, began, end))?;
    Ok(near.max(far))
}

async fn talk(mut stream: TcpStream, began: Instant, end: Instant) -> std::io::Result<Duration> {
    stream.set_nodelay(true)?;
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut heard = began;
    let mut longest = Duration::ZERO;

    // A connection that breaks is silent until the end.
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                if stream.write_u8(0).await.is_err() {
                    break;
                }
            }
            read = stream.read_u8() => {
                if read.is_err() {
                    break;
                }
                longest = longest.max(heard.elapsed());
                heard = Instant::now();
            }
            () = sleep_until(end) => break,
        }
    }
    Ok(longest.max(end.saturating_duration_since(heard)))
}

/// Sends as much as several TCP flows can.
pub(super) async fn backup(pids: &Pids, from: Host) -> anyhow::Result<!> {
    let flows = (0..BACKUP_FLOWS).map(|_| backup_flow(pids, from));
    try_join_all(flows).await.context("a flow of the backup has failed")?;
    anyhow::bail!("the backup has ended")
}

async fn backup_flow(pids: &Pids, from: Host) -> anyhow::Result<()> {
    let (mut near, mut far) = connect(pids, tcp_socket(pids, from)?, Host::OnPremises).await?;
    let mut data = tokio::io::BufReader::with_capacity(BACKUP_CHUNK_BYTES, tokio::io::repeat(0));
    let mut sink = tokio::io::sink();
    tokio::try_join!(tokio::io::copy_buf(&mut data, &mut near), tokio::io::copy(&mut far, &mut sink))?;
    Ok(())
}

/// Sends UDP at this rate, whatever arrives.
pub(super) async fn stream(pids: &Pids, from: Host, kbit_per_second: u64) -> anyhow::Result<!> {
    let near: SocketAddr = format!("{}:{DATAGRAM_PORT}", from.address()).parse()?;
    // Each sender has a port of its own there.
    let far: SocketAddr =
        format!("{}:{}", Host::OnPremises.address(), DATAGRAM_PORT + from as u16).parse()?;
    let sender = socket_in(pids, from, near, far)?;
    // Nobody reads it. Without it, the host would answer that the port is closed.
    let _receiver = socket_in(pids, Host::OnPremises, far, near)?;

    let mut ticks = interval(Duration::from_micros(DATAGRAM_BYTES as u64 * 8_000 / kbit_per_second));
    loop {
        ticks.tick().await;
        // A packet that the network rejects is lost.
        let _ = sender.send(&[0; DATAGRAM_BYTES]).await;
    }
}
