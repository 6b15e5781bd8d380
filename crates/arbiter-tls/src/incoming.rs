//! Incoming connections. Each is verified before a service sees any of its data.

use crate::caller::{Caller, Connection, Stream};
use crate::certificate_recheck::CertificateRecheck;
use crate::connection_limits::{Bounds, ConnectionLimits, IsNodeAddress};
use crate::credentials::Credentials;
use crate::hangup::ConnectionGuard;
use crate::identity::{Identity, Who};
use crate::peer::Peer;
use crate::quota::QuotaGuard;
use crate::refusal::{RefusalReason, Refused, find_source};
use crate::trusted::Shown;
use crate::verify;
use arbiter_core::access::Role;
use arbiter_core::access::root_on;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// How long to wait after `accept` has failed, for example because no file descriptors are left.
const ACCEPT_RETRY_AFTER: Duration = Duration::from_millis(100);

/// A refusal with the same address and reason is logged again after this time.
const LOG_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// How many refusals are remembered. If there are more, no new ones are logged until a minute has passed, so that a
/// flood can't fill the disk.
const LOGGED_MAX: usize = 256;

/// A guest makes one call on a connection. Anybody can be one, so it must not keep its place.
const GUEST_STAYS: Duration = Duration::from_secs(10);

/// How many verified connections may wait for the server.
const QUEUE_LENGTH: usize = 16;

/// The stream of incoming connections. Dropping it stops listening.
#[derive(Debug)]
pub struct Incoming {
    checked: mpsc::Receiver<io::Result<Connection>>,
    task: JoinHandle<()>,
}

impl tokio_stream::Stream for Incoming {
    type Item = io::Result<Connection>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.checked.poll_recv(context)
    }
}

impl Drop for Incoming {
    /// Closes the port, and cancels the handshakes in progress.
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Accepts the connections of a listener. With `credentials` only those with a valid certificate. `bounds` limits them;
/// addresses for which `is_node_address` is true have their own limits.
pub fn incoming(
    listener: TcpListener,
    credentials: Option<Credentials>,
    bounds: Bounds,
    is_node_address: IsNodeAddress,
) -> Incoming {
    let (taken, checked) = mpsc::channel(QUEUE_LENGTH);
    let acceptor = Arc::new(Acceptor {
        limits: ConnectionLimits::new(&bounds, is_node_address),
        bounds,
        credentials,
        logged: LoggedRefusals::default(),
        taken,
    });
    Incoming { checked, task: tokio::spawn(accept_connections(listener, acceptor)) }
}

/// The state that all connections share.
struct Acceptor {
    limits: ConnectionLimits,
    bounds: Bounds,
    credentials: Option<Credentials>,
    logged: LoggedRefusals,
    taken: mpsc::Sender<io::Result<Connection>>,
}

async fn accept_connections(listener: TcpListener, acceptor: Arc<Acceptor>) {
    // The handshakes end with this task. The limits bound their number.
    let mut handshakes = JoinSet::new();
    loop {
        while handshakes.try_join_next().is_some() {}
        let (stream, address) = tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::debug!(%error, "a connection could not be accepted");
                    tokio::time::sleep(ACCEPT_RETRY_AFTER).await;
                    continue;
                }
            },
            () = acceptor.taken.closed() => return,
        };
        // A connection beyond the limit is refused and does not wait, because it would delay the connections behind it.
        match acceptor.limits.begin_handshake(address.ip(), Instant::now()) {
            Ok(place) => drop(handshakes.spawn(Arc::clone(&acceptor).receive(stream, address, place))),
            Err(limit) => acceptor.refuse(address, &limit.to_string()),
        }
    }
}

impl Acceptor {
    async fn receive(self: Arc<Self>, stream: TcpStream, address: SocketAddr, place: QuotaGuard<IpAddr>) {
        // Without this option small messages would wait for each other. It fails only if the connection is closed already.
        drop(stream.set_nodelay(true));
        let received = self.handshake(stream, address).await;
        drop(place);
        let entered = received.and_then(|(stream, identity)| self.register(stream, address, identity));
        match entered {
            // If this fails, the server is shutting down.
            Ok(connection) => drop(self.taken.send(Ok(connection)).await),
            Err(why) => self.refuse(address, &why),
        }
    }

    /// Does the TLS handshake, if there are credentials, and returns the caller's identity.
    async fn handshake(
        &self,
        stream: TcpStream,
        address: SocketAddr,
    ) -> Result<(Stream, Option<Identity>), String> {
        let Some(credentials) = &self.credentials else { return Ok((Stream::Plain(stream), None)) };
        let acceptor = TlsAcceptor::from(credentials.server());
        let handshake_timeout = self.bounds.handshake_timeout;
        match timeout(handshake_timeout, acceptor.accept(stream)).await {
            Ok(Ok(stream)) => {
                let identity = identity(&stream).map_err(|why| why.to_string())?;
                tracing::debug!(%address, %identity, "a connection is accepted");
                Ok((Stream::Tls(Box::new(stream)), Some(identity)))
            }
            Ok(Err(error)) => Err(describe(&error)),
            Err(_) => Err(format!("no handshake within {handshake_timeout:?}")),
        }
    }

    fn register(
        &self,
        stream: Stream,
        address: SocketAddr,
        identity: Option<Identity>,
    ) -> Result<Connection, String> {
        let caller = self.caller(&stream, address, identity);
        let node = caller.node;
        let client = caller.client().ok_or_else(|| "the caller has no address".to_owned())?;
        let place = self.limits.open_connection(client, node).map_err(|limit| limit.to_string())?;
        let recheck = match (&stream, &self.credentials) {
            (Stream::Tls(stream), Some(credentials)) => {
                let shown = stream.get_ref().1.peer_certificates();
                Some(CertificateRecheck::new(credentials.clone(), Peer::Client, shown))
            }
            _ => None,
        };
        let mut guard = ConnectionGuard::new(&caller.hangup, &self.bounds, node, recheck);
        if caller.identity.as_ref().is_some_and(|identity| identity.who == Who::Guest) {
            guard.end_after(GUEST_STAYS);
        }
        Ok(Connection::new(stream, caller, guard, place))
    }

    fn caller(&self, stream: &Stream, address: SocketAddr, identity: Option<Identity>) -> Caller {
        let anybody = Caller { address: Some(address), ..Caller::default() };
        let (Stream::Tls(stream), Some(identity), Some(credentials)) = (stream, identity, &self.credentials)
        else {
            return Caller { node: self.limits.is_node_address(address.ip()), ..anybody };
        };

        let (socket, session) = stream.get_ref();
        let certificate = session.peer_certificates().and_then(<[_]>::first);
        let is_local = address.ip().to_canonical().is_loopback()
            || socket.local_addr().is_ok_and(|own| own.ip() == address.ip());
        if let Who::Node(node) = identity.who
            && is_local
            && certificate.map(verify::fingerprint) == Some(credentials.fingerprint())
        {
            let root = Identity::person(&identity.cluster, Role::Viewer, &root_on(node));
            return Caller { identity: Some(Arc::new(root)), is_root: true, ..anybody };
        }

        Caller {
            node: matches!(identity.who, Who::Node(_)) && identity.cluster == credentials.identity().cluster,
            identity: Some(Arc::new(identity)),
            certificate: certificate.map(Shown::of),
            ..anybody
        }
    }

    fn refuse(&self, address: SocketAddr, why: &str) {
        if self.logged.is_new(address.ip(), why, Instant::now()) {
            tracing::warn!(%address, why, "a connection is refused");
        }
    }
}

/// The identity in the certificate that the handshake has verified.
fn identity(stream: &TlsStream<TcpStream>) -> Result<Identity, RefusalReason> {
    let shown = stream.get_ref().1.peer_certificates().unwrap_or_default();
    verify::identity(shown.first().ok_or(RefusalReason::NoIdentity)?)
}

/// Why a handshake has failed.
fn describe(error: &io::Error) -> String {
    if let Some(refused) = find_source::<Refused>(error) {
        return refused.to_string();
    }
    match find_source::<rustls::Error>(error) {
        Some(rustls::Error::NoCertificatesPresented) => {
            "the client sent no certificate: set `--certificate` and `--key`, or `[tls]`".to_owned()
        }
        Some(rustls::Error::InvalidMessage(_)) => {
            "it does not speak TLS: the other side has no `[tls]`, or is another program".to_owned()
        }
        Some(rustls::Error::AlertReceived(alert)) => {
            format!("the other side refuses this node's certificate ({alert:?}): see its log")
        }
        Some(other) => other.to_string(),
        None => error.to_string(),
    }
}

/// The refusals that were logged recently.
#[derive(Default)]
struct LoggedRefusals(Mutex<BTreeMap<(IpAddr, String), Instant>>);

impl LoggedRefusals {
    /// Whether this refusal was not logged recently. Records that it is logged now.
    fn is_new(&self, from: IpAddr, why: &str, now: Instant) -> bool {
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|_, at| now.duration_since(*at) < LOG_AGAIN_AFTER);
        if logged.len() >= LOGGED_MAX || logged.contains_key(&(from, why.to_owned())) {
            return false;
        }
        logged.insert((from, why.to_owned()), now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_logged_once_a_minute_and_a_flood_does_not_fill_the_log() {
        let (logged, now) = (LoggedRefusals::default(), Instant::now());
        let is_new = |last: u8, why: &str, at| logged.is_new(IpAddr::from([10, 0, 0, last]), why, at);
        assert!(is_new(1, "expired", now) && !is_new(1, "expired", now));
        assert!(is_new(1, "none", now) && is_new(2, "expired", now));
        let flood = (0..2_000).filter(|k: &u16| is_new(3, &k.to_string(), now)).count();
        assert_eq!(flood, LOGGED_MAX - 3);
        assert!(is_new(1, "expired", now + LOG_AGAIN_AFTER));
    }
}
