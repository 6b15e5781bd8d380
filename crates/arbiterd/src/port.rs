//! Opens the ports of a node. An error says why a port can't be opened, and what to do.

use anyhow::Context;
use socket2::{Domain, SockRef, Socket, Type};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::Instant;

/// How long to wait for an address that this host does not have yet. A node starts at boot without waiting for the network, and DHCP can
/// take ten seconds. The two ports of a node together must stay below the time limit of systemd for a start (90 s).
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(20);

/// How many connections may wait to be accepted. It is what tokio uses.
const BACKLOG: i32 = 1_024;

/// The interval between two attempts. One costs a few microseconds.
const ADDRESS_INTERVAL: Duration = Duration::from_millis(200);

/// The most data in one packet of a connection, in both directions: TCP tells the client, too. Each packet then fits the smallest MTU that
/// IPv6 allows (1,280 bytes). Where routers drop larger ones and do not say so, log entries would be lost, but heartbeats would arrive. The
/// nodes send so little that the number of packets does not matter.
const SEGMENT_BYTES: u32 = 1_220;

/// Listens on `on`, the value of the configuration key `key`. `taken` is the hint for a port that is already in use.
///
/// # Errors
/// The node can't listen on the address.
pub(crate) async fn listen(on: SocketAddr, key: &str, taken: &str) -> anyhow::Result<TcpListener> {
    let bound = bind(on, key).await;
    if let Ok(listener) = &bound
        && let Err(error) = SockRef::from(listener).set_tcp_mss(SEGMENT_BYTES)
    {
        tracing::debug!(%error, "the size of packets can't be limited: they depend on the MTU of the network");
    }
    let why = match bound.as_ref().map_err(std::io::Error::kind) {
        Err(ErrorKind::AddrNotAvailable) => format!(
            "this host has no address {}. Check `--node`. If it is an Elastic IP, the host itself does not \
             have it: set `{key} = \"0.0.0.0:{}\"` for this node",
            on.ip(),
            on.port()
        ),
        Err(ErrorKind::PermissionDenied) => "ports below 1024 need root: use a higher port".to_owned(),
        _ => format!("{taken} (`ss -ltnp`)"),
    };
    bound.with_context(|| format!("can't listen on {on} (`{key}` of this node): {why}"))
}

/// Binds the address, and waits for it if this host does not have it yet.
async fn bind(on: SocketAddr, key: &str) -> std::io::Result<TcpListener> {
    let deadline = Instant::now() + ADDRESS_TIMEOUT;
    let mut waits = false;
    loop {
        let bound = bind_now(on);
        let is_missing = bound.as_ref().is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable);
        if !is_missing || Instant::now() >= deadline {
            return bound;
        }
        if !std::mem::replace(&mut waits, true) {
            let (address, limit) = (on.ip(), ADDRESS_TIMEOUT);
            tracing::warn!(%address, key, ?limit, "this host does not have the node's address yet: waiting for it");
        }
        tokio::time::sleep(ADDRESS_INTERVAL).await;
    }
}

/// `[::]` means all addresses, also those of IPv4, whatever the host's `net.ipv6.bindv6only` says.
pub(crate) fn bind_now(on: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(on), Type::STREAM, None)?;
    if on.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    // Otherwise the connections of the last run would keep the port for a minute.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&on.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_error_for_a_foreign_address_says_what_to_configure() {
        let began = Instant::now();
        // An address of the range for documentation (RFC 5737).
        let refused = listen("192.0.2.7:7400".parse().expect("an address"), "listen", "in use").await;
        let said = format!("{:#}", refused.expect_err("no host has it"));
        for part in ["no address 192.0.2.7", "`--node`", "`listen = \"0.0.0.0:7400\"`"] {
            assert!(said.contains(part), "`{part}` in {said}");
        }
        assert!(began.elapsed() >= ADDRESS_TIMEOUT, "the address could still come");
    }

    #[tokio::test(start_paused = true)]
    async fn a_port_in_use_is_refused_at_once() {
        let first =
            listen("127.0.0.1:0".parse().expect("an address"), "listen", "in use").await.expect("a port");
        let began = Instant::now();
        let refused = listen(first.local_addr().expect("an address"), "listen", "is it running?").await;
        assert!(format!("{:#}", refused.expect_err("it is taken")).contains("is it running?"));
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}
