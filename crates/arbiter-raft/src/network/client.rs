//! openraft's client side: sends Raft messages to the peers over a [`Wire`].

use super::deadline::{Deadline, Fate, SLOW_DISK};
use super::last_contact::LastContact;
use super::messages::{AppendReply, Chunk, ChunkReply, ChunkTaken};
use super::{Answer, Call, Wire, WireError, payload, snapshot};
use crate::admission::AdmissionControl;
use crate::planted::{Bug, planted};
use crate::settings::QUESTION_TIMEOUT;
use crate::types::{Snapshot, TypeConfig, Vote, log_id_from_wire, log_id_to_wire};
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::{CallElectionRequest, FormationRequest, PeerHeader, PeerRequest};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{Backoff, RPCOption, RPCTypes};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{BasicNode, RaftNetworkFactory, RaftNetworkV2};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait after a peer could not be reached or refused a message. It is short, because a peer that is back may
/// be needed for the majority, and long enough to avoid a busy loop on a closed port.
const BACKOFF: Duration = Duration::from_millis(100);

type Failure = RPCError<TypeConfig>;

#[derive(Clone)]
pub struct Network {
    wire: Arc<dyn Wire>,
    admission: AdmissionControl,
    last_contact: LastContact,
}

impl Network {
    /// Messages are sent over `wire` if `admission` allows it. `last_contact` records which peers answer.
    pub fn new(wire: Arc<dyn Wire>, admission: AdmissionControl, last_contact: LastContact) -> Self {
        Self { wire, admission, last_contact }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = PeerNetwork;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> PeerNetwork {
        PeerNetwork {
            network: self.clone(),
            target: NodeId(target),
            address: node.addr.clone(),
            entries: Deadline::default(),
        }
    }
}

pub struct PeerNetwork {
    network: Network,
    target: NodeId,
    address: String,
    entries: Deadline,
}

/// The time that openraft wants a call to take at most.
fn deadline(option: &RPCOption) -> Duration {
    option.hard_ttl().mul_f64(0.95)
}

/// For every error that would repeat at once: openraft backs off only after these.
fn unreachable(reason: impl Display) -> Failure {
    Unreachable::from_string(reason.to_string()).into()
}

fn wrong_answer() -> Failure {
    unreachable("the answer does not match the call")
}

impl PeerNetwork {
    fn header(&self) -> Result<Option<PeerHeader>, Failure> {
        let admission = &self.network.admission;
        admission.may_call().map_err(unreachable)?;
        Ok(Some(admission.header_to(self.target)))
    }

    fn encode<M: Serialize>(&self, message: &M) -> Result<PeerRequest, Failure> {
        let payload = payload::encode(message).map_err(unreachable)?;
        Ok(PeerRequest { header: self.header()?, payload, data: Vec::new() })
    }

    async fn call(&self, action: RPCTypes, call: Call, deadline: Duration) -> Result<Answer, Failure> {
        let Network { wire, admission, .. } = &self.network;
        let answer = wire.call(self.target, Some(&self.address), call, deadline).await;
        answer.map_err(|error| match &error {
            WireError::Timeout(timeout) => {
                let id = admission.identity().node.0;
                Timeout { action, id, target: self.target.0, timeout: *timeout }.into()
            }
            WireError::Refused(reason) => {
                admission.refused(reason);
                unreachable(error)
            }
            WireError::Unreachable(_) => unreachable(error),
        })
    }

    /// A reply counts only if it comes from the recorded disk of the node that was asked.
    fn decode<R: DeserializeOwned>(&self, answer: Answer) -> Result<R, Failure> {
        let Answer::Peer(reply) = answer else { return Err(wrong_answer()) };
        let sender = self.network.admission.check_peer(reply.header.as_ref()).map_err(unreachable)?;
        if sender != self.target {
            let target = self.target;
            return Err(unreachable(format!(
                "node {sender} answered for node {target}: check the addresses"
            )));
        }

        let message = payload::decode(&reply.payload).map_err(unreachable)?;
        self.network.last_contact.note(sender);
        Ok(message)
    }

    async fn send_entries(&mut self, request: PeerRequest, usual: Duration) -> Result<Answer, Failure> {
        let deadline = self.entries.of(request.payload.len(), usual);
        let answer = self.call(RPCTypes::AppendEntries, Call::AppendEntries(request), deadline).await;

        let is_there = self.network.last_contact.within(self.target, SLOW_DISK);
        let fate = match answer {
            Ok(_) => Fate::Answered,
            Err(RPCError::Timeout(_)) if is_there => Fate::Late,
            Err(_) => Fate::PeerSilent,
        };
        self.entries.adapt(fate, usual);
        answer
    }

    async fn send_chunk(&self, mut chunk: Chunk, deadline: Duration) -> Result<ChunkTaken, Failure> {
        let data = std::mem::take(&mut chunk.data);
        let call = Call::InstallSnapshot(PeerRequest { data, ..self.encode(&chunk)? });
        let reply: ChunkReply = self.decode(self.call(RPCTypes::InstallSnapshot, call, deadline).await?)?;
        reply.map_err(|_| unreachable("the peer has lost the beginning of the snapshot"))
    }
}

impl RaftNetworkV2<TypeConfig> for PeerNetwork {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Failure> {
        let (request, usual) = (self.encode(&rpc)?, deadline(&option));
        let answer = if rpc.entries.is_empty() {
            self.call(RPCTypes::AppendEntries, Call::AppendEntries(request), usual).await?
        } else {
            self.send_entries(request, usual).await?
        };
        let reply: AppendReply = self.decode(answer)?;
        reply.result(rpc.prev_log_id, rpc.last_log_id()).ok_or_else(wrong_answer)
    }

    /// openraft suggests less than a lease as the deadline. On a disk that needs longer to store a vote, no election would ever end.
    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        let deadline = if planted(Bug::VotesHurried) { deadline(&option) } else { SLOW_DISK };
        self.decode(self.call(RPCTypes::Vote, Call::Vote(self.encode(&rpc)?), deadline).await?)
    }

    /// Asks what the peer's disk holds, which every version answers. The peer agrees only if it has heard no leader for seconds.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        let question = Call::Formation(FormationRequest { header: self.header()?, founder: 0 });
        let Answer::Formation(reply) = self.call(RPCTypes::Vote, question, QUESTION_TIMEOUT).await? else {
            return Err(wrong_answer());
        };
        let admission = &self.network.admission;
        let header = admission.check_header(reply.header.as_ref()).map_err(unreachable)?;
        let cluster = admission.cluster().map_err(unreachable)?;
        if header.sender != self.target.0 || header.cluster_id != cluster.0 {
            return Err(wrong_answer());
        }

        let last = reply.last.map(log_id_from_wire);
        let agrees = reply.hears_no_leader && last <= rpc.last_log_id;
        // The answer has no vote. One of term 0 changes nothing.
        Ok(VoteResponse::new(Vote::new(0, self.target.0), last, agrees))
    }

    /// After an error openraft sends the snapshot again from its beginning.
    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let send_all = async {
            for chunk in snapshot::chunks(vote, &snapshot) {
                let taken = self.send_chunk(chunk, deadline(&option)).await?;
                if taken.vote > vote {
                    return Ok(SnapshotResponse::new(taken.vote));
                }
            }
            Ok(SnapshotResponse::new(vote))
        };
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = send_all => sent,
        }
    }

    /// Only the successor is told. Its requests for votes tell the others.
    async fn transfer_leader(
        &mut self,
        transfer: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Failure> {
        if *transfer.to_node_id() != self.target.0 {
            return Ok(Ok(()));
        }
        let request = CallElectionRequest {
            header: self.header()?,
            term: transfer.from_leader().leader_id.term,
            last: transfer.last_log_id().copied().map(log_id_to_wire),
        };
        match self.call(RPCTypes::TransferLeader, Call::CallElection(request), QUESTION_TIMEOUT).await? {
            Answer::CallElection(reply) if reply.called => Ok(Ok(())),
            Answer::CallElection(reply) => Err(unreachable(reply.reason)),
            _ => Err(wrong_answer()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(BACKOFF)))
    }
}
