//! Calls to peers over gRPC: persistent connections, a deadline for every call, and a size limit for every message.

use super::heartbeats::{self, Heartbeats};
use super::{Answer, Call, PeerService, Wire, WireError};
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::raft_peer_client::RaftPeerClient;
use arbiter_proto::v1::raft_peer_server::{RaftPeer, RaftPeerServer};
use arbiter_proto::{delta, v1};
use async_trait::async_trait;
use futures::stream::BoxStream;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};

/// The maximum size of a message. A log entry has at most 4 MiB, and an entry of that size is sent alone. JSON and
/// headers add a little.
pub const MESSAGE_LIMIT_BYTES: usize = 8 * 1024 * 1024;

/// A message up to this length may share a connection with the heartbeats. At 10 Mbit/s it takes about 50 ms.
const SHORT_BYTES: usize = 64 * 1024;

/// The timeout for a new connection. A peer with a longer delay is too far away for Raft.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// An idle connection gets a keepalive ping at this interval, and is closed if there is no answer within the same time.
/// So a peer that disappeared is reached again soon after it is back.
const KEEPALIVE: Duration = Duration::from_secs(2);

/// Connects to a peer when it is first needed. The arguments are the peer's id, its endpoint and the connect timeout.
/// [`plain`] does not authenticate the peer; use another function for TLS.
pub type Dial = Arc<dyn Fn(NodeId, Endpoint, Duration) -> Channel + Send + Sync>;

/// Connections without TLS.
pub fn plain() -> Dial {
    Arc::new(|_, endpoint, timeout| endpoint.connect_timeout(timeout).connect_lazy())
}

/// The node that the client certificate of a connection names. If a request has this extension, it must match the
/// sender in the header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CertifiedNode(pub NodeId);

/// Calls peers over gRPC. Connections are opened when they are first needed, and kept.
pub struct GrpcWire {
    dial: Dial,
    /// Each peer has two connections. The second one is for long messages: on the same connection they would delay the
    /// heartbeats, and the peer would start an election.
    channels: Mutex<BTreeMap<(NodeId, bool), Arc<Connection>>>,
}

struct Connection {
    address: String,
    client: RaftPeerClient<Channel>,
    heartbeats: Heartbeats,
}

impl GrpcWire {
    pub fn new(dial: Dial) -> Self {
        Self { dial, channels: Mutex::new(BTreeMap::new()) }
    }

    fn connection(
        &self,
        to: NodeId,
        address: Option<&str>,
        long: bool,
    ) -> Result<Arc<Connection>, WireError> {
        let address = address.unwrap_or_default();
        // Each change of the map is one step, so a panic elsewhere can't leave it half-done.
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = channels.get(&(to, long)).filter(|known| known.address == address) {
            return Ok(Arc::clone(known));
        }
        let endpoint = endpoint(address)
            .map_err(|error| WireError::Unreachable(format!("`{address}` is not an address: {error}")))?;
        let client = RaftPeerClient::new((self.dial)(to, endpoint, CONNECT_TIMEOUT))
            .max_decoding_message_size(MESSAGE_LIMIT_BYTES)
            .max_encoding_message_size(MESSAGE_LIMIT_BYTES);
        let connection =
            Arc::new(Connection { address: address.to_owned(), client, heartbeats: Heartbeats::default() });
        channels.insert((to, long), Arc::clone(&connection));
        Ok(connection)
    }
}

fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?
        .tcp_nodelay(true)
        .http2_keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(KEEPALIVE)
        .keep_alive_while_idle(true))
}

fn is_long(call: &Call) -> bool {
    match call {
        Call::AppendEntries(request) | Call::InstallSnapshot(request) => {
            request.payload.len() + request.data.len() > SHORT_BYTES
        }
        _ => false,
    }
}

/// A request that the peer also cancels at the deadline.
fn timed<T>(message: T, deadline: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(deadline);
    request
}

async fn send(connection: &Connection, call: Call, deadline: Duration) -> Result<Answer, Status> {
    let mut client = connection.client.clone();
    let answer = match call {
        Call::AppendEntries(message) if message.payload.len() <= heartbeats::PAYLOAD_BYTES => {
            Answer::Peer(connection.heartbeats.send(client, message, deadline).await?)
        }
        Call::AppendEntries(message) => {
            Answer::Peer(client.append_entries(timed(message, deadline)).await?.into_inner())
        }
        Call::Vote(message) => Answer::Peer(client.vote(timed(message, deadline)).await?.into_inner()),
        Call::InstallSnapshot(message) => {
            Answer::Peer(client.install_snapshot(timed(message, deadline)).await?.into_inner())
        }
        Call::CallElection(message) => {
            Answer::CallElection(client.call_election(timed(message, deadline)).await?.into_inner())
        }
        Call::Formation(message) => {
            Answer::Formation(client.formation(timed(message, deadline)).await?.into_inner())
        }
        Call::Found(message) => Answer::Found(client.found(timed(message, deadline)).await?.into_inner()),
        Call::Admit(message) => Answer::Admit(client.admit(timed(message, deadline)).await?.into_inner()),
    };
    Ok(answer)
}

#[async_trait]
impl Wire for GrpcWire {
    async fn call(
        &self,
        to: NodeId,
        address: Option<&str>,
        call: Call,
        deadline: Duration,
    ) -> Result<Answer, WireError> {
        let connection = self.connection(to, address, is_long(&call))?;
        match tokio::time::timeout(deadline, send(&connection, call, deadline)).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(status)) => Err(match status.code() {
                Code::FailedPrecondition | Code::InvalidArgument => {
                    WireError::Refused(status.message().to_owned())
                }
                Code::DeadlineExceeded | Code::Cancelled => WireError::Timeout(deadline),
                code => WireError::Unreachable(format!("{code:?}: {}", status.message())),
            }),
            Err(_) => Err(WireError::Timeout(deadline)),
        }
    }
}

/// The server side: passes each call to the [`PeerService`].
#[derive(Clone)]
pub struct GrpcService {
    service: PeerService,
}

impl GrpcService {
    pub fn mount(service: PeerService) -> RaftPeerServer<Self> {
        RaftPeerServer::new(Self { service })
            .max_decoding_message_size(MESSAGE_LIMIT_BYTES)
            .max_encoding_message_size(MESSAGE_LIMIT_BYTES)
    }

    async fn answer<T>(&self, request: Request<T>, call: fn(T) -> Call) -> Result<Answer, Status> {
        self.answer_from(certified(&request), call(request.into_inner())).await
    }

    async fn answer_from(&self, certified: Option<NodeId>, call: Call) -> Result<Answer, Status> {
        self.service.answer_from(certified, call).await.map_err(|error| match error {
            WireError::Refused(reason) => Status::failed_precondition(reason),
            WireError::Timeout(after) => Status::deadline_exceeded(format!("not done within {after:?}")),
            WireError::Unreachable(reason) => Status::unavailable(reason),
        })
    }
}

fn certified<T>(request: &Request<T>) -> Option<NodeId> {
    request.extensions().get().map(|CertifiedNode(node)| *node)
}

/// Extracts the reply of the given kind. The peer service always returns the kind that matches the call.
macro_rules! answered {
    ($answer:expr, $kind:ident) => {
        match $answer {
            Answer::$kind(reply) => Ok(Response::new(reply)),
            _ => Err(Status::internal("the answer does not match the call")),
        }
    };
}

#[async_trait]
impl RaftPeer for GrpcService {
    type HeartbeatsStream = BoxStream<'static, Result<v1::Delta, Status>>;

    async fn append_entries(
        &self,
        request: Request<v1::PeerRequest>,
    ) -> Result<Response<v1::PeerReply>, Status> {
        answered!(self.answer(request, Call::AppendEntries).await?, Peer).map(delta::offer)
    }

    async fn heartbeats(
        &self,
        request: Request<Streaming<v1::Delta>>,
    ) -> Result<Response<Self::HeartbeatsStream>, Status> {
        let (this, certified) = (self.clone(), certified(&request));
        Ok(Response::new(heartbeats::answer_each(request.into_inner(), move |request| {
            let (this, call) = (this.clone(), Call::AppendEntries(request));
            async move { answered!(this.answer_from(certified, call).await?, Peer).map(Response::into_inner) }
        })))
    }

    async fn vote(&self, request: Request<v1::PeerRequest>) -> Result<Response<v1::PeerReply>, Status> {
        answered!(self.answer(request, Call::Vote).await?, Peer)
    }

    async fn install_snapshot(
        &self,
        request: Request<v1::PeerRequest>,
    ) -> Result<Response<v1::PeerReply>, Status> {
        answered!(self.answer(request, Call::InstallSnapshot).await?, Peer)
    }

    async fn call_election(
        &self,
        request: Request<v1::CallElectionRequest>,
    ) -> Result<Response<v1::CallElectionReply>, Status> {
        answered!(self.answer(request, Call::CallElection).await?, CallElection)
    }

    async fn formation(
        &self,
        request: Request<v1::FormationRequest>,
    ) -> Result<Response<v1::FormationReply>, Status> {
        answered!(self.answer(request, Call::Formation).await?, Formation)
    }

    async fn found(&self, request: Request<v1::FoundRequest>) -> Result<Response<v1::FoundReply>, Status> {
        answered!(self.answer(request, Call::Found).await?, Found)
    }

    async fn admit(&self, request: Request<v1::AdmitRequest>) -> Result<Response<v1::AdmitReply>, Status> {
        answered!(self.answer(request, Call::Admit).await?, Admit)
    }
}
