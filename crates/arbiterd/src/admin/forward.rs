//! Forwards requests to the leader and to other nodes.

use crate::causes::{causes, innermost};
use crate::peer_addresses::PeerAddresses;
use crate::trust::Trust;
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::access_peer_client::AccessPeerClient;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::hand_client::HandClient;
use arbiter_proto::v1::notify_client::NotifyClient;
use arbiter_proto::v1::status_port_client::StatusPortClient;
use std::collections::BTreeMap;
use std::error::Error as _;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, ConnectError, Request, Status};

/// A command must be committed and applied: normally within a second. A leadership transfer takes longer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(8);

/// A read must be confirmed by a majority. If the leader has not answered by then, this node answers itself.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// For requests that take long. The longest is a preflight check of nine nodes, one after the other, with at most ten seconds each. The
/// time limit of the client ends a request earlier.
const LONG_TIMEOUT: Duration = Duration::from_secs(90);

const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// These detect a leader whose host has disappeared while a request waits. TCP alone would keep the connection for
/// minutes.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(1);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The largest answer in bytes: the status of a thousand routes has about 1 MiB.
const ANSWER_LIMIT: usize = 32 * 1024 * 1024;

/// The gRPC clients for the peers.
#[derive(Clone)]
pub(crate) struct Peers {
    addresses: PeerAddresses,
    trust: Trust,
    /// One entry per peer, created when it is first needed, with the address that it uses.
    channels: Arc<Mutex<BTreeMap<NodeId, (String, Channels)>>>,
}

/// The connections to one peer.
#[derive(Clone)]
struct Channels {
    usual: Channel,
    /// For requests that take long.
    patient: Channel,
}

impl Peers {
    /// The addresses in this node's file must be valid. Those of the membership are checked when they are needed.
    pub fn new(addresses: &PeerAddresses, trust: &Trust) -> Result<Self, tonic::transport::Error> {
        let peers = Self { addresses: addresses.clone(), trust: trust.clone(), channels: Arc::default() };
        for (node, address) in addresses.own() {
            peers.open(*node, address)?;
        }
        Ok(peers)
    }

    fn open(&self, node: NodeId, address: &str) -> Result<Channels, tonic::transport::Error> {
        let endpoint = Endpoint::from_shared(format!("http://{address}"))?
            .http2_keep_alive_interval(KEEPALIVE_EVERY)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .tcp_nodelay(true);
        let line = self.trust.line(endpoint, CONNECT_TIMEOUT, node);
        let patient = line.clone().with_timeout(LONG_TIMEOUT).connect_lazy();
        let channels = Channels { usual: line.with_timeout(WRITE_TIMEOUT).connect_lazy(), patient };
        let mut all = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(node, (address.to_owned(), channels.clone()));
        Ok(channels)
    }

    fn channels(&self, node: NodeId) -> Result<Channels, Status> {
        let unknown = || Status::unavailable(format!("this node does not know the address of node {node}"));
        let address = self.addresses.address(node).ok_or_else(unknown)?;
        let kept = self.channels.lock().unwrap_or_else(PoisonError::into_inner).get(&node).cloned();
        match kept {
            Some((known, channels)) if known == address => Ok(channels),
            _ => self.open(node, &address).map_err(|error| {
                Status::unavailable(format!("the address `{address}` of node {node} is not valid: {error}"))
            }),
        }
    }

    pub fn client(&self, node: NodeId) -> Result<AdminClient<Channel>, Status> {
        self.channels(node).map(|channels| admin_client(channels.usual))
    }

    /// The service `Hand`, which sets the kernel routes of another host.
    pub fn hand(&self, node: NodeId) -> Result<HandClient<Channel>, Status> {
        self.channels(node).map(|channels| HandClient::new(channels.usual))
    }

    pub fn access(&self, node: NodeId) -> Result<AccessPeerClient<Channel>, Status> {
        self.channels(node).map(|channels| AccessPeerClient::new(channels.usual))
    }

    pub fn status_port(&self, node: NodeId) -> Result<StatusPortClient<Channel>, Status> {
        let client = StatusPortClient::new(self.channels(node)?.usual);
        Ok(client.max_decoding_message_size(ANSWER_LIMIT))
    }

    /// The service `Notify`. Its caller sets the timeout.
    pub fn notify(&self, node: NodeId) -> Result<NotifyClient<Channel>, Status> {
        self.channels(node).map(|channels| NotifyClient::new(channels.patient))
    }

    /// With a longer timeout: for examinations, and for work that a busy leader does with a low priority (`long_work.rs`).
    pub fn patient_client(&self, node: NodeId) -> Result<AdminClient<Channel>, Status> {
        self.channels(node).map(|channels| admin_client(channels.patient))
    }
}

fn admin_client(channel: Channel) -> AdminClient<Channel> {
    AdminClient::new(channel).max_decoding_message_size(ANSWER_LIMIT)
}

/// A read with a timeout that leaves time for another answer.
pub(super) fn with_read_timeout<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(READ_TIMEOUT);
    request
}

/// Why the leader gave no answer.
pub(super) fn leader_error(error: &Status) -> String {
    match error.code() {
        Code::Unimplemented => {
            "the version of the leader is older than this node's and does not support this request".to_owned()
        }
        _ => format!("the leader does not answer: {}", innermost(error)),
    }
}

/// Why another node gave no answer.
pub(crate) fn peer_error(error: &Status) -> String {
    match error.code() {
        Code::Unimplemented => {
            "its version is older than the leader's and does not support this request".to_owned()
        }
        _ => format!("it does not answer: {}", innermost(error)),
    }
}

/// The error of a forwarded command. UNAVAILABLE guarantees that nothing was done: only the leader itself can say so, or a
/// connection that was never opened. After all other errors the command may have taken effect.
pub(crate) fn write_error(error: Status) -> Status {
    let never_sent = causes(&error).any(|source| source.is::<ConnectError>());
    // An error with a source occurred on this side; one that the leader sent has none. These two codes can still come from a
    // timeout on the leader's side, which applies the timeout of the request.
    let from_leader = error.source().is_none() && !matches!(error.code(), Code::Cancelled | Code::Unknown);
    match error.code() {
        _ if never_sent => Status::unavailable(format!(
            "can't reach the leader; nothing was done: {}. Try again: there may be another leader soon",
            innermost(&error)
        )),
        _ if from_leader => error,
        _ => Status::deadline_exceeded(format!(
            "the leader got the command but did not answer, so the outcome is not known: {}",
            innermost(&error)
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_proto::v1;
    use std::net::SocketAddr;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    async fn asked(address: SocketAddr) -> Status {
        let addresses = BTreeMap::from([(NodeId(1), address.to_string())]);
        let peers = Peers::new(&PeerAddresses::new(&addresses), &Trust::none("vpn")).unwrap();
        let mut client = peers.client(NodeId(1)).unwrap();
        write_error(client.operate(v1::OperateRequest::default()).await.unwrap_err())
    }

    #[tokio::test]
    async fn only_a_failed_connection_means_that_nothing_was_done() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let breaking = tokio::spawn(async move {
            // Reads the request, and closes the connection.
            let (mut stream, _) = listener.accept().await.unwrap();
            assert_ne!(stream.read(&mut [0; 1_024]).await.unwrap(), 0);
        });
        let error = asked(address).await;
        assert_eq!(error.code(), Code::DeadlineExceeded, "{error}");
        breaking.await.unwrap();
        let error = asked(address).await;
        assert_eq!(error.code(), Code::Unavailable, "{error}");
        assert!(error.message().contains("refused"), "{error}");
    }

    #[tokio::test]
    async fn the_outcome_is_unknown_if_the_leader_is_silent() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let error = asked(listener.local_addr().unwrap()).await;
        assert_eq!(error.code(), Code::DeadlineExceeded, "{error}");
        drop(listener);
    }

    #[test]
    fn an_older_leader_is_not_called_silent() {
        let older = Status::unimplemented("arbiterd 0.1.0 does not know the call Doctor");
        for said in [leader_error(&older), peer_error(&older)] {
            assert!(said.contains("older") && !said.contains("does not answer"), "{said}");
        }
        assert!(leader_error(&Status::unavailable("x")).contains("does not answer: x"));
    }

    #[test]
    fn errors_of_the_leader_are_forwarded() {
        for code in [Code::Unavailable, Code::NotFound, Code::InvalidArgument, Code::DeadlineExceeded] {
            assert_eq!(write_error(Status::new(code, "its message")).code(), code);
        }
        for code in [Code::Cancelled, Code::Unknown] {
            assert_eq!(write_error(Status::new(code, "its message")).code(), Code::DeadlineExceeded);
        }
    }
}
