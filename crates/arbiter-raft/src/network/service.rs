//! The server side: answers the calls of peers.

use super::entries::check_no_gap;
use super::messages::{AppendReply, Chunk, ChunkReply, ChunkTaken};
use super::snapshot::Received;
use super::{Answer, Call, WireError, payload};
use crate::admission::Refused;
use crate::confirm::read_index;
use crate::leaderless::hears_no_leader;
use crate::node::Inner;
use crate::planted::{Bug, planted};
use crate::propose::{ProposeError, propose_on};
use crate::settings::QUESTION_TIMEOUT;
use crate::types::{TypeConfig, Vote, log_id_from_wire, log_id_to_wire};
use crate::view::Standing;
use arbiter_core::command::{Applied, Command, Proposal, Refusal};
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_core::state::RULES_VERSION;
use arbiter_proto::v1::{
    Admission, AdmitReply, AdmitRequest, CallElectionReply, CallElectionRequest, FormationReply,
    FormationRequest, FormationState, FoundReply, FoundRequest, LastEntry, PeerHeader, PeerReply,
    PeerRequest,
};
use futures::future::BoxFuture;
use openraft::ServerState;
use openraft::errors::{Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Weak;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The maximum time for a peer's call. The peer has stopped waiting long before. The limit only bounds how many calls
/// can pile up behind a hanging disk. It also releases the locks that a call holds.
const CALL_LIMIT: Duration = Duration::from_secs(10);

/// Answers the calls of peers. It does not keep the node alive: after a shutdown it returns an error.
#[derive(Clone)]
pub struct PeerService {
    node: Weak<Inner>,
}

impl PeerService {
    pub(crate) fn new(node: Weak<Inner>) -> Self {
        Self { node }
    }

    /// Answers one call.
    ///
    /// # Errors
    /// [`WireError::Refused`] with the reason if the call was not carried out. [`WireError::Unreachable`] if this node
    /// has stopped or its disk has failed.
    pub async fn answer(&self, call: Call) -> Result<Answer, WireError> {
        self.answer_from(None, call).await
    }

    /// As [`PeerService::answer`], for a caller whose certificate names a node. It can only send messages as this node.
    ///
    /// # Errors
    /// As [`PeerService::answer`].
    pub fn answer_from(
        &self,
        certified: Option<NodeId>,
        call: Call,
    ) -> BoxFuture<'_, Result<Answer, WireError>> {
        Box::pin(async move {
            let node = self
                .node
                .upgrade()
                .ok_or_else(|| WireError::Unreachable("the node has stopped".to_owned()))?;
            let answered = async {
                check_certificate(certified, &call)?;
                answer(&node, call).await
            };
            match tokio::time::timeout(CALL_LIMIT, answered).await {
                Ok(Err(WireError::Refused(reason))) => {
                    node.admission.log_refusal("refused a message from another node", &reason);
                    Err(WireError::Refused(reason))
                }
                Ok(answer) => answer,
                Err(_) => Err(WireError::Timeout(CALL_LIMIT)),
            }
        })
    }
}

impl From<Refused> for WireError {
    fn from(refused: Refused) -> Self {
        Self::Refused(refused.to_string())
    }
}

/// The holder of one node's certificate must not vote as another node.
fn check_certificate(certified: Option<NodeId>, call: &Call) -> Result<(), WireError> {
    let claimed = call.header().map(|header| NodeId(header.sender));
    match (certified, claimed) {
        (Some(certified), Some(claimed)) if certified != claimed => Err(WireError::Refused(format!(
            "the message claims to come from node {claimed}, but its certificate is node {certified}'s"
        ))),
        _ => Ok(()),
    }
}

async fn answer(node: &Inner, call: Call) -> Result<Answer, WireError> {
    match call {
        Call::AppendEntries(request) => append_entries(node, &request).await,
        Call::Vote(request) => vote(node, &request).await,
        Call::InstallSnapshot(request) => receive_chunk(node, request).await,
        Call::CallElection(request) => call_election(node, &request).await,
        Call::Formation(request) => formation(node, &request),
        Call::Found(request) => accept_founding_record(node, &request).await,
        Call::Admit(request) => admit(node, &request).await,
    }
}

async fn append_entries(node: &Inner, request: &PeerRequest) -> Result<Answer, WireError> {
    let (from, message): (_, AppendEntriesRequest<TypeConfig>) = decode_request(node, request)?;
    check_not_deposed(node, &message.vote)?;
    check_no_gap(&message).map_err(WireError::Refused)?;

    let (last, committed) = (message.last_log_id(), message.leader_commit);
    let reply = AppendReply::new(node.raft.append_entries(message).await.map_err(raft_error)?, last);
    if !matches!(reply, AppendReply::HigherVote(_)) {
        node.announced_commit.fetch_max(committed.map_or(0, |entry| entry.index), Ordering::Relaxed);
        node.note_leader_contact();
    }
    encode_reply(node, from, &reply)
}

async fn vote(node: &Inner, request: &PeerRequest) -> Result<Answer, WireError> {
    let (from, message): (_, VoteRequest<TypeConfig>) = decode_request(node, request)?;
    check_not_deposed(node, &message.vote)?;
    if !node.admission.identity().is_admitted_in(message.last_log_id) {
        let denied = VoteResponse::<TypeConfig>::new(node.raft.status().vote, None, false);
        return encode_reply(node, from, &denied);
    }

    let term = message.vote.leader_id.term;
    let reply = node.votes.in_turn(from, term, node.raft.vote(message)).await;
    let given_up = || WireError::Unreachable("the candidate has called a later election".to_owned());
    encode_reply(node, from, &reply.ok_or_else(given_up)?.map_err(raft_error)?)
}

async fn receive_chunk(node: &Inner, request: PeerRequest) -> Result<Answer, WireError> {
    let (from, chunk): (_, Chunk) = decode_request(node, &request)?;
    let vote = chunk.vote;
    check_not_deposed(node, &vote)?;
    // A former leader must not displace the chunks of the present one.
    let ours = node.raft.status().vote;
    if ours > vote {
        return encode_reply(node, from, &ChunkReply::Ok(ChunkTaken { vote: ours }));
    }
    node.note_leader_contact();

    let received = node.incoming.lock().await.receive(Chunk { data: request.data, ..chunk });
    let reply: ChunkReply = match received {
        Received::Part => Ok(ChunkTaken { vote: ours }),
        Received::Whole(snapshot) => {
            let installed = node.raft.install_full_snapshot(vote, snapshot).await;
            Ok(ChunkTaken { vote: installed.map_err(|fatal| stopped(&fatal))?.vote })
        }
        Received::Refused(refused) => Err(refused),
        Received::TooLong => return Err(WireError::Refused("the snapshot is too long".to_owned())),
    };
    encode_reply(node, from, &reply)
}

/// Decodes a Raft message if its sender passes the checks.
fn decode_request<M: DeserializeOwned>(
    node: &Inner,
    request: &PeerRequest,
) -> Result<(NodeId, M), WireError> {
    let sender = node.admission.check_peer(request.header.as_ref())?;
    let message = payload::decode(&request.payload).map_err(WireError::Refused)?;
    Ok((sender, message))
}

/// A new disk has forgotten the votes of the old one. With its support, a leader that was replaced long ago could commit again.
fn check_not_deposed(node: &Inner, vote: &Vote) -> Result<(), WireError> {
    let Some(admitted_by) = node.admission.identity().admitted_by else { return Ok(()) };
    let is_older = |vote: &Vote| (vote.leader_id.term, NodeId(vote.leader_id.node_id)) < admitted_by;
    // With a newer vote on the disk, Raft refuses by itself, and its answer makes the sender step down.
    if is_older(vote) && is_older(&node.raft.status().vote) {
        let sender = vote.leader_id.node_id;
        return Err(WireError::Refused(format!("a later leader than node {sender} has admitted this disk")));
    }
    Ok(())
}

fn encode_reply<M: Serialize>(node: &Inner, to: NodeId, message: &M) -> Result<Answer, WireError> {
    let payload = payload::encode(message)
        .map_err(|error| WireError::Unreachable(format!("the answer can't be written: {error}")))?;
    Ok(Answer::Peer(PeerReply { header: Some(node.admission.header_to(to)), payload }))
}

fn raft_error(error: RaftError<TypeConfig>) -> WireError {
    match error {
        RaftError::APIError(never) => match never {},
        RaftError::Fatal(fatal) => stopped(&fatal),
    }
}

fn stopped(fatal: &Fatal<TypeConfig>) -> WireError {
    WireError::Unreachable(format!("Raft has stopped: {fatal}"))
}

/// The leader transfers its leadership to this node.
async fn call_election(node: &Inner, request: &CallElectionRequest) -> Result<Answer, WireError> {
    let sender = node.admission.check_peer(request.header.as_ref())?;
    let (term, leader, state) = {
        let status = node.raft.status();
        (status.current_term, status.current_leader, status.state)
    };

    let refusal = if term != request.term || leader != Some(sender.0) {
        let theirs = request.term;
        Some(format!("node {sender} in term {theirs} is not the leader that this node knows in term {term}"))
    } else if state == ServerState::Follower && node.may_campaign() {
        let (from, last) = (Vote::new_committed(term, sender.0), request.last.map(log_id_from_wire));
        let transfer = TransferLeaderRequest::new(from, node.settings.node.0, last);
        let called = node.raft.handle_transfer_leader(transfer).await.map_err(|fatal| stopped(&fatal))?;
        called.err().map(|error| error.to_string())
    } else {
        Some("this node does not vote".to_owned())
    };

    let header = Some(node.admission.header_to(sender));
    let (called, reason) = (refusal.is_none(), refusal.unwrap_or_default());
    Ok(Answer::CallElection(CallElectionReply { header, called, reason }))
}

fn known_leader(node: &Inner) -> u64 {
    node.raft.status().current_leader.unwrap_or(0)
}

/// Reports what this node's disk holds. Nodes without a cluster ask too, so only the header is checked.
fn formation(node: &Inner, request: &FormationRequest) -> Result<Answer, WireError> {
    let header = node.admission.check_header(request.header.as_ref())?;
    let (_, log) = node.disk().map_err(|error| WireError::Unreachable(error.to_string()))?;
    let pristine = log.is_pristine().map_err(|error| WireError::Unreachable(error.to_string()))?;
    let founder = node.settings.founder().0;
    let state = if node.admission.cluster().is_ok() {
        FormationState::Formed
    } else if matches!(*node.standing.borrow(), Standing::Refused { .. }) {
        FormationState::Refused
    } else if pristine && node.settings.may_found {
        FormationState::Empty
    } else {
        FormationState::Unspecified
    };
    let awaits_disk = node.state.borrow().awaits_disk(NodeId(header.sender));
    Ok(Answer::Formation(FormationReply {
        header: Some(node.admission.header_to(NodeId(header.sender))),
        state: state.into(),
        leader: known_leader(node),
        succeeds: node.admission.supersedes(&header.cluster_id),
        awaits_disk,
        moved: node.addresses.moved(),
        hears_no_leader: hears_no_leader(node),
        last: log.last().map(log_id_to_wire),
        founder,
        rules_supported: RULES_VERSION,
    }))
}

/// Stores the founding record if this disk is empty and is named in it.
async fn accept_founding_record(node: &Inner, request: &FoundRequest) -> Result<Answer, WireError> {
    let header = node.admission.check_header(request.header.as_ref())?;
    let founders: BTreeMap<NodeId, Incarnation> = request
        .founders
        .iter()
        .map(|founder| (NodeId(founder.node), Incarnation(founder.incarnation)))
        .collect();
    let reason = match store_founding_record(node, &header, founders).await {
        Ok(()) => String::new(),
        Err(reason) => reason,
    };
    let accepted = reason.is_empty();
    let header = Some(node.admission.header_to(NodeId(header.sender)));
    Ok(Answer::Found(FoundReply { header, accepted, reason }))
}

async fn store_founding_record(
    node: &Inner,
    header: &PeerHeader,
    founders: BTreeMap<NodeId, Incarnation>,
) -> Result<(), String> {
    let _change = node.identity_change.lock().await;
    let mut identity = node.admission.identity();
    let cluster = ClusterId(header.cluster_id.clone());
    if identity.cluster.as_ref() == Some(&cluster) && identity.founders == founders {
        return Ok(());
    }
    if let Some(other) = &identity.cluster {
        return Err(format!("this disk already belongs to the cluster {other}"));
    }
    if matches!(*node.standing.borrow(), Standing::Refused { .. }) {
        return Err("this node knows that a cluster exists already".to_owned());
    }
    let founder = node.settings.founder();
    if founder != NodeId(header.sender) {
        return Err(format!("this node lets only {} form a cluster", node.settings.name_of(founder)));
    }
    if cluster.0.is_empty() || founders.get(&identity.node) != Some(&identity.incarnation) {
        return Err("this disk is not in the founding record".to_owned());
    }
    let (disk, log) = node.disk().map_err(|error| error.to_string())?;
    if !log.is_pristine().map_err(|error| error.to_string())? {
        return Err("this disk is not empty".to_owned());
    }
    identity.cluster = Some(cluster);
    identity.founders = founders;
    identity.founder = Some(founder);
    identity.write(&disk).await.map_err(|error| error.to_string())?;
    node.admission.set_identity(identity);
    node.set_standing(Standing::Founding { missing: String::new() });
    Ok(())
}

/// As the leader, decides whether a disk may take part.
async fn admit(node: &Inner, request: &AdmitRequest) -> Result<Answer, WireError> {
    let header = node.admission.check_header(request.header.as_ref())?;
    let ours = node.admission.cluster()?;
    let (admission, admitted_at, reason) = if header.cluster_id.is_empty() || header.cluster_id == ours.0 {
        decide_admission(node, NodeId(header.sender), Incarnation(header.incarnation)).await
    } else {
        (Admission::Foreign, 0, format!("this node belongs to the cluster {ours}"))
    };
    let applied = node.state.borrow().applied;
    Ok(Answer::Admit(AdmitReply {
        header: Some(node.admission.header_to(NodeId(header.sender))),
        admission: admission.into(),
        admitted_at,
        applied: Some(LastEntry { term: applied.term.0, leader: applied.node.0, index: applied.index.0 }),
        leader: known_leader(node),
        reason,
    }))
}

async fn decide_admission(node: &Inner, sender: NodeId, shown: Incarnation) -> (Admission, u64, String) {
    let ask_leader = |reason: String| (Admission::AskLeader, 0, reason);
    if let Err(error) = read_index(node, QUESTION_TIMEOUT / 2).await {
        return ask_leader(error.to_string());
    }
    if node.hands_over() {
        return ask_leader(ProposeError::HandingOver.to_string());
    }
    let state = node.state.borrow().clone();
    if state.cluster_id.is_none() {
        return ask_leader("the cluster is being formed".to_owned());
    }
    if state.was_removed(sender) {
        return (Admission::Removed, 0, Refusal::Removed { node: sender }.to_string());
    }
    if let Err(refusal) = state.has_say(sender) {
        return (Admission::Foreign, 0, refusal.to_string());
    }
    let is_listed = node.raft.status().membership_config.membership().get_node(&sender.0).is_some();
    if !is_listed && state.members.get(&sender).is_some_and(|member| member.gets_vote) {
        return ask_leader("the node is being added".to_owned());
    }
    if !is_listed {
        return (
            Admission::Foreign,
            0,
            format!("node {sender} is not a member of the cluster: add it with `arbiterctl member add`"),
        );
    }
    let other_disk = || (Admission::OtherDisk, 0, format!("another disk is recorded for node {sender}"));
    match state.recorded_disk(sender) {
        // The applied state is committed, and so is this record.
        Some(recorded) if recorded == shown => (Admission::Admitted, state.applied.index.0, String::new()),
        Some(_) if planted(Bug::OtherDiskAdmitted) => {
            (Admission::Admitted, state.applied.index.0, String::new())
        }
        // A majority has just confirmed the leadership, so this needs no log entry. A wiped node that asks repeatedly
        // does not fill the log.
        Some(_) => other_disk(),
        None => {
            let command = Command::Admit { node: sender, incarnation: shown };
            let proposal = Proposal { wall_ms: (node.wall_ms)(), command };
            match propose_on(&node.raft, &node.proposals, proposal, QUESTION_TIMEOUT / 2).await {
                Ok((at, Applied::Accepted | Applied::Repeated)) => {
                    (Admission::Admitted, at.index.0, String::new())
                }
                Ok((_, Applied::Refused(Refusal::OtherIncarnation { .. }))) => other_disk(),
                Ok((_, other)) => ask_leader(format!("{other:?}")),
                Err(error) => ask_leader(error.to_string()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_valid_only_for_its_own_node() {
        let header = || Some(PeerHeader { sender: 2, ..PeerHeader::default() });
        let calls = [
            Call::Vote(PeerRequest { header: header(), ..PeerRequest::default() }),
            Call::AppendEntries(PeerRequest { header: header(), ..PeerRequest::default() }),
            Call::InstallSnapshot(PeerRequest { header: header(), ..PeerRequest::default() }),
            Call::CallElection(CallElectionRequest { header: header(), ..CallElectionRequest::default() }),
            Call::Formation(FormationRequest { header: header(), founder: 1 }),
            Call::Found(FoundRequest { header: header(), ..FoundRequest::default() }),
            Call::Admit(AdmitRequest { header: header() }),
        ];
        for call in calls {
            assert_eq!(check_certificate(None, &call), Ok(()), "no TLS: {call:?}");
            assert_eq!(check_certificate(Some(NodeId(2)), &call), Ok(()), "{call:?}");
            let refused = check_certificate(Some(NodeId(3)), &call).unwrap_err().to_string();
            assert!(
                refused.contains("claims to come from node 2") && refused.contains("node 3's"),
                "{refused}"
            );
        }
    }
}
