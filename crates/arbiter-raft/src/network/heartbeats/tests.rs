//! Heartbeats to a peer on loopback that answers with their own payload.

use super::*;
use arbiter_proto::v1;
use arbiter_proto::v1::raft_peer_server::{RaftPeer, RaftPeerServer};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use tonic::transport::{Server, server::TcpIncoming};
use tonic::{Code, Response};

/// Enough for a busy machine.
const PATIENCE: Duration = Duration::from_secs(20);
const SHORT: Duration = Duration::from_millis(50);

type Reply<T> = Result<Response<T>, Status>;

#[derive(Clone, Default)]
struct Peer {
    is_old: Arc<AtomicBool>,
    calls: Arc<Mutex<Vec<&'static str>>>,
}

async fn echo(request: PeerRequest) -> Result<PeerReply, Status> {
    match request.payload.as_slice() {
        b"hangs" => std::future::pending().await,
        b"refused" => Err(Status::failed_precondition("the reason")),
        _ => Ok(PeerReply { header: None, payload: request.payload }),
    }
}

#[async_trait::async_trait]
impl RaftPeer for Peer {
    type HeartbeatsStream = BoxStream<'static, Result<Delta, Status>>;

    async fn append_entries(&self, request: Request<PeerRequest>) -> Reply<PeerReply> {
        self.calls.lock().unwrap().push("single");
        let reply = Response::new(echo(request.into_inner()).await?);
        Ok(if self.is_old.load(SeqCst) { reply } else { delta::offer(reply) })
    }

    async fn heartbeats(&self, request: Request<Streaming<Delta>>) -> Reply<Self::HeartbeatsStream> {
        self.calls.lock().unwrap().push("stream");
        let is_old = Arc::clone(&self.is_old);
        if is_old.load(SeqCst) {
            return Err(Status::unimplemented(""));
        }
        let replies = answer_each(request.into_inner(), echo);
        Ok(Response::new(replies.take_while(move |_| std::future::ready(!is_old.load(SeqCst))).boxed()))
    }

    async fn vote(&self, _: Request<PeerRequest>) -> Reply<PeerReply> {
        Err(Status::unimplemented(""))
    }

    async fn install_snapshot(&self, _: Request<PeerRequest>) -> Reply<PeerReply> {
        Err(Status::unimplemented(""))
    }

    async fn call_election(&self, _: Request<v1::CallElectionRequest>) -> Reply<v1::CallElectionReply> {
        Err(Status::unimplemented(""))
    }

    async fn formation(&self, _: Request<v1::FormationRequest>) -> Reply<v1::FormationReply> {
        Err(Status::unimplemented(""))
    }

    async fn found(&self, _: Request<v1::FoundRequest>) -> Reply<v1::FoundReply> {
        Err(Status::unimplemented(""))
    }

    async fn admit(&self, _: Request<v1::AdmitRequest>) -> Reply<v1::AdmitReply> {
        Err(Status::unimplemented(""))
    }
}

struct Leader {
    peer: Peer,
    client: RaftPeerClient<Channel>,
    heartbeats: Heartbeats,
}

impl Leader {
    async fn new() -> Self {
        let (peer, incoming) = (Peer::default(), TcpIncoming::bind(([127, 0, 0, 1], 0).into()).unwrap());
        let address = format!("http://{}", incoming.local_addr().unwrap());
        tokio::spawn(Server::builder().serve_with_incoming(RaftPeerServer::new(peer.clone()), incoming));
        Self {
            peer,
            client: RaftPeerClient::connect(address).await.unwrap(),
            heartbeats: Heartbeats::default(),
        }
    }

    async fn send(&self, payload: &str, deadline: Duration) -> Result<PeerReply, Status> {
        let request = PeerRequest { payload: payload.into(), ..PeerRequest::default() };
        self.heartbeats.send(self.client.clone(), request, deadline).await
    }

    /// Sends heartbeats, each of which must get its own answer. Returns the peer's calls since the last time.
    async fn calls_for(&self, count: usize) -> Vec<&'static str> {
        for payload in (0..count).map(|number| format!("heartbeat {}", number / 2)) {
            assert_eq!(self.send(&payload, PATIENCE).await.unwrap().payload, payload.as_bytes());
        }
        std::mem::take(&mut self.peer.calls.lock().unwrap())
    }
}

#[tokio::test]
async fn no_heartbeat_is_lost_while_the_peer_changes_its_version() {
    let leader = Leader::new().await;
    // So many that a limit of HTTP/2 for small frames would show.
    assert_eq!(leader.calls_for(3_000).await, ["single", "stream"]);
    leader.peer.is_old.store(true, SeqCst);
    assert_eq!(leader.calls_for(3).await, ["single"; 3]);
    leader.peer.is_old.store(false, SeqCst);
    assert_eq!(leader.calls_for(1).await, ["single"]);
    leader.peer.is_old.store(true, SeqCst);
    assert_eq!(leader.calls_for(2).await, ["stream", "single", "single"], "downgraded after its offer");
}

#[tokio::test]
async fn a_heartbeat_without_an_answer_affects_no_other() {
    let leader = Leader::new().await;
    leader.calls_for(2).await;
    let mut hanging = Box::pin(leader.send("hangs", PATIENCE));
    timeout(SHORT, &mut hanging).await.unwrap_err();
    assert_eq!(leader.calls_for(1).await, ["single"]);
    drop(hanging);
    assert_eq!(leader.calls_for(3).await, ["stream"]);
}

#[tokio::test]
async fn refusals_and_time_limits_hold_on_the_stream() {
    let leader = Leader::new().await;
    leader.calls_for(2).await;
    let error = leader.send("refused", PATIENCE).await.unwrap_err();
    assert_eq!((error.code(), error.message()), (Code::FailedPrecondition, "the reason"));
    leader.calls_for(2).await;
    timeout(PATIENCE, leader.send("hangs", SHORT)).await.expect("the peer gives up").unwrap_err();
}
