//! A probe that opens a TCP connection.

use crate::clients::scope_of;
use crate::outcome::{ProbeError, ProbeOutcome, Stage};
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio::time::{Instant, timeout};

/// The parameters of a TCP probe.
#[derive(Debug)]
pub(crate) struct TcpSpec {
    pub(crate) target: IpAddr,
    pub(crate) port: u16,
    pub(crate) source: Option<IpAddr>,
    pub(crate) interface: Option<String>,
}

/// Begins a connection, and resets it when the target has answered.
///
/// A refused connection is a loss: the host may be alive, but the probe tests the service. For the host alone use ICMP.
pub(crate) async fn connect(spec: &TcpSpec, listen_ms: u64) -> ProbeOutcome {
    let mut place = SocketAddr::new(spec.target, spec.port);
    let scope = scope_of(spec.target, spec.interface.as_deref());
    if let (SocketAddr::V6(v6), Some(scope)) = (&mut place, scope) {
        v6.set_scope_id(scope);
    }
    let socket = match open(spec, place) {
        Ok(socket) => socket,
        Err(error) => {
            let doing = format!("open a TCP socket for {place}");
            return ProbeOutcome::Failed(ProbeError::from_io(Stage::Open, &doing, &error));
        }
    };
    let started = Instant::now();
    match timeout(Duration::from_millis(listen_ms), socket.connect(place)).await {
        Err(_) => ProbeOutcome::NoAnswer,
        Ok(Err(error)) => {
            ProbeOutcome::Failed(ProbeError::from_io(Stage::Send, &format!("connect to {place}"), &error))
        }
        Ok(Ok(stream)) => {
            let rtt = started.elapsed();
            // A normal close would complete the handshake, and occupy the port for a minute. If this fails, the close is
            // a normal one.
            let _ = SockRef::from(&stream).set_linger(Some(Duration::ZERO));
            ProbeOutcome::answered_after(rtt)
        }
    }
}

fn open(spec: &TcpSpec, place: SocketAddr) -> io::Result<TcpSocket> {
    let socket = Socket::new(Domain::for_address(place), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(true)?;
    // The kernel holds back the last ACK of the handshake, and the reset comes first. So the service never gets a connection: sshd would
    // start a process for each, log it, and in the end refuse this host.
    socket.set_tcp_quickack(false)?;
    if let Some(interface) = &spec.interface {
        socket.bind_device(Some(interface.as_bytes()))?;
    }
    if let Some(source) = spec.source {
        socket.bind(&SocketAddr::new(source, 0).into())?;
    }
    Ok(TcpSocket::from_std_stream(socket.into()))
}
