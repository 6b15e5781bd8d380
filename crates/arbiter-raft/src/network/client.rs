//! openraft's client side: sends Raft messages to the peers over a [`Wire`].

use super::last_contact::LastContact;
use super::replaced_log::check_still_leads;
use super::transfer::{AppendResult, SHORT_BYTES, Span, Transfer, heartbeat, last_of, timeout_for};
use super::{Answer, Call, Failure, Wire, WireError, payload};
use crate::admission::AdmissionControl;
use crate::types::{TypeConfig, Vote};
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::{PeerReply, PeerRequest};
use futures::FutureExt;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Timeout, Unreachable};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{AnyError, BasicNode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// How long to wait after a peer could not be reached or refused a message. It is short, because the peer gets no
/// heartbeats meanwhile, and long enough to avoid a busy loop on a closed port.
const BACKOFF: Duration = Duration::from_millis(100);

/// How long a voter may take to store its vote and answer. It covers a disk that needs two seconds for a write.
const VOTE_DEADLINE: Duration = Duration::from_millis(2_300);

#[derive(Clone)]
pub struct Network {
    wire: Arc<dyn Wire>,
    admission: AdmissionControl,
    last_contact: LastContact,
    vote: watch::Receiver<Option<Vote>>,
}

impl Network {
    /// Messages are sent over `wire` if `admission` allows it. `last_contact` records which peers answer. `vote` is this node's newest one.
    pub fn new(
        wire: Arc<dyn Wire>,
        admission: AdmissionControl,
        last_contact: LastContact,
        vote: watch::Receiver<Option<Vote>>,
    ) -> Self {
        Self { wire, admission, last_contact, vote }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = PeerNetwork;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> PeerNetwork {
        let connection = PeerConnection { network: self.clone(), target, address: node.addr.clone() };
        PeerNetwork { connection, transfer: Mutex::new(None), unanswered: None }
    }
}

pub struct PeerNetwork {
    connection: PeerConnection,
    /// A message with entries that takes longer than one heartbeat interval. The lock is never contended.
    transfer: Mutex<Option<Transfer>>,
    /// The last short message with entries, if its time has run out.
    unanswered: Option<Span>,
}

#[derive(Clone)]
struct PeerConnection {
    network: Network,
    target: u64,
    address: String,
}

/// The time that openraft wants a call to take at most.
fn deadline(option: &RPCOption) -> Duration {
    option.hard_ttl().mul_f64(0.95)
}

impl PeerConnection {
    async fn call<M, R, E>(
        &self,
        kind: RPCTypes,
        message: &M,
        data: Vec<u8>,
        deadline: Duration,
    ) -> Result<R, Failure<E>>
    where
        M: Serialize,
        R: DeserializeOwned,
        E: std::error::Error,
    {
        self.send(kind, self.encode(message, data)?, deadline).await
    }

    fn encode<M: Serialize>(&self, message: &M, data: Vec<u8>) -> Result<PeerRequest, Unreachable> {
        let admission = &self.network.admission;
        admission.may_call().map_err(|refused| Unreachable::new(&refused))?;
        let payload = payload::encode(message).map_err(|error| Unreachable::new(&error))?;
        Ok(PeerRequest { header: Some(admission.header_to(NodeId(self.target))), payload, data })
    }

    /// Errors that would repeat at once are returned as `Unreachable`, because openraft backs off only for these.
    async fn send<R, E>(
        &self,
        kind: RPCTypes,
        request: PeerRequest,
        deadline: Duration,
    ) -> Result<R, Failure<E>>
    where
        R: DeserializeOwned,
        E: std::error::Error,
    {
        let call = match kind {
            RPCTypes::AppendEntries => Call::AppendEntries(request),
            RPCTypes::Vote => Call::Vote(request),
            RPCTypes::InstallSnapshot => Call::InstallSnapshot(request),
        };
        let admission = &self.network.admission;
        let to = NodeId(self.target);
        let answer = self.network.wire.call(to, Some(&self.address), call, deadline).await;
        match answer {
            Ok(Answer::Peer(reply)) => {
                let message = self.decode_reply(&reply)?;
                self.network.last_contact.note(to);
                Ok(message)
            }
            Ok(_) => Err(Unreachable::from(AnyError::error("the answer does not match the call")).into()),
            Err(WireError::Timeout(timeout)) => {
                let id = admission.identity().node.0;
                Err(Timeout { action: kind, id, target: self.target, timeout }.into())
            }
            Err(error) => {
                if let WireError::Refused(reason) = &error {
                    admission.refused(reason);
                }
                Err(Unreachable::new(&error).into())
            }
        }
    }

    /// A reply counts only if it comes from the recorded disk of the node that was asked.
    fn decode_reply<R: DeserializeOwned>(&self, reply: &PeerReply) -> Result<R, Unreachable> {
        let sender = self
            .network
            .admission
            .check_peer(reply.header.as_ref())
            .map_err(|refused| Unreachable::new(&refused))?;
        if sender != NodeId(self.target) {
            let words = format!("node {sender} answered for node {}: check the addresses", self.target);
            return Err(Unreachable::from(AnyError::error(words)));
        }
        payload::decode(&reply.payload).map_err(|words| Unreachable::from(AnyError::error(words)))
    }
}

impl RaftNetwork<TypeConfig> for PeerNetwork {
    async fn append_entries(
        &mut self,
        mut rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> AppendResult {
        let (kind, deadline) = (RPCTypes::AppendEntries, deadline(&option));
        if rpc.entries.is_empty() {
            return self.connection.call(kind, &rpc, Vec::new(), deadline).await;
        }
        let newest = *self.connection.network.vote.borrow();
        check_still_leads(&rpc, newest).map_err(|why| Unreachable::from(AnyError::error(why)))?;
        let wanted = last_of(&rpc);
        if let Some(before) = self.unanswered.take().filter(|before| before.has_same_start(&rpc)) {
            before.cut(&mut rpc);
        }
        let span = Span::of(&rpc);
        let transfer = self.transfer.get_mut().unwrap_or_else(PoisonError::into_inner);
        transfer.take_if(|transfer| !transfer.span.has_same_start(&rpc));
        let under_way = match transfer {
            Some(under_way) => {
                // openraft takes the result as proof that the peer renewed the lease with *this* call. So the peer is
                // asked now.
                let reply = self.connection.call(kind, &heartbeat(&rpc), Vec::new(), deadline).await?;
                if reply != AppendEntriesResponse::Success {
                    *transfer = None;
                    return Ok(reply);
                }
                under_way
            }
            None => {
                let request = self.connection.encode(&rpc, Vec::new())?;
                let timeout = timeout_for(request.payload.len(), deadline);
                if request.payload.len() <= SHORT_BYTES {
                    // Set before the call, because openraft may cancel it.
                    self.unanswered = Some(span);
                    let answer = self.connection.send(kind, request, deadline).await;
                    self.unanswered.take_if(|_| !matches!(answer, Err(RPCError::Timeout(_))));
                    return answer.map(|answer| span.as_answer_to(wanted, answer));
                }
                let connection = self.connection.clone();
                let answer = async move { connection.send(kind, request, timeout).await };
                transfer.insert(Transfer { span, answer: answer.boxed() })
            }
        };
        let Ok(answer) = tokio::time::timeout(deadline, &mut under_way.answer).await else {
            // The message is still being sent.
            let id = self.connection.network.admission.identity().node.0;
            let target = self.connection.target;
            return Err(Timeout { action: kind, id, target, timeout: deadline }.into());
        };
        let answer = answer.map(|answer| under_way.span.as_answer_to(wanted, answer));
        *transfer = None;
        answer
    }

    async fn install_snapshot(
        &mut self,
        mut rpc: InstallSnapshotRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, Failure<RaftError<u64, InstallSnapshotError>>> {
        // The chunk is sent beside the JSON. In JSON it would be a list of numbers, four times as long.
        let data = std::mem::take(&mut rpc.data);
        let answer: Result<InstallSnapshotResponse<u64>, InstallSnapshotError> =
            self.connection.call(RPCTypes::InstallSnapshot, &rpc, data, deadline(&option)).await?;
        answer.map_err(|error| RemoteError::new(self.connection.target, RaftError::APIError(error)).into())
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        _option: RPCOption,
    ) -> Result<VoteResponse<u64>, Failure<RaftError<u64>>> {
        self.connection.call(RPCTypes::Vote, &rpc, Vec::new(), VOTE_DEADLINE).await
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(BACKOFF))
    }
}
