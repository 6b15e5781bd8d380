//! Membership changes: a node is added as a learner, promoted to voter when it has caught up, or removed.
//!
//! The leader makes one change at a time, and only if it can still reach a majority of the voters afterwards.
//! [`MemberStep`] documents the order of the changes to Raft's membership and to the recorded disks, and the state that
//! a crashed leader can leave behind. [`complete_unfinished_change`] is how the next leader finishes such a change.

mod checks;

pub use checks::MemberError;

use crate::confirm::{NotConfirmed, read_index};
use crate::leadership::Leadership;
use crate::node::{Inner, RaftNode};
use crate::planted::{Bug, planted};
use crate::propose::{ProposeError, propose_on};
use crate::settings::QUESTION_TIMEOUT;
use crate::types::TypeConfig;
use crate::view::RaftView;
use arbiter_core::command::{Applied, Command, EntryId, MemberStep, Proposal};
use arbiter_core::ids::{Incarnation, InstanceId, NodeId};
use arbiter_core::state::{ClusterState, Membership};
use checks::MemberCheck;
use futures::future::BoxFuture;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers, EntryPayload, Precondition, ServerState};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// The timeout of a change: three entries, each with a round trip and a disk barrier, and the time of one election.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

impl RaftNode {
    /// Adds a node as a learner. Nodes that do not have it in their configuration reach it at `address` (`host:port`).
    /// Returns the log position of the change.
    ///
    /// # Errors
    /// [`MemberError`]. Only after [`MemberError::Doubt`] the change may have been made.
    pub async fn add_learner(&self, node: NodeId, address: &str, by: &str) -> Result<EntryId, MemberError> {
        let learner = BasicNode { addr: address.to_owned() };
        let change = ChangeMembers::AddNodes(BTreeMap::from([(node.0, learner)]));
        self.change(node, MemberStep::Add, change, by).await
    }

    /// Makes a learner a voter.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn promote(&self, node: NodeId, by: &str) -> Result<EntryId, MemberError> {
        let change = ChangeMembers::AddVoterIds(BTreeSet::from([node.0]));
        self.change(node, MemberStep::Promote, change, by).await
    }

    /// Removes a node. Its id can never be used again.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn remove(&self, node: NodeId, by: &str) -> Result<EntryId, MemberError> {
        let ids = BTreeSet::from([node.0]);
        let votes = self.view().borrow().voters.contains(&node);
        let change = if votes { ChangeMembers::RemoveVoters(ids) } else { ChangeMembers::RemoveNodes(ids) };
        self.change(node, MemberStep::Remove, change, by).await
    }

    /// Lets the cluster admit the next disk that this node shows. Waits for another change that is in progress: each alone may leave a
    /// majority, but both together may not.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn replace_disk(&self, node: NodeId, by: &str) -> Result<EntryId, MemberError> {
        self.exclude_disk(node, Command::Readmit { node, incarnation: None, by: by.to_owned() }).await
    }

    /// The same without an operator, because `instance` has taken the place of the one that held `disk`.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub fn replace_instance(
        &self,
        node: NodeId,
        disk: Incarnation,
        instance: InstanceId,
    ) -> BoxFuture<'_, Result<EntryId, MemberError>> {
        Box::pin(self.exclude_disk(node, Command::InstanceReplaced { node, disk, instance }))
    }

    async fn exclude_disk(&self, node: NodeId, command: Command) -> Result<EntryId, MemberError> {
        let inner = self.inner();
        let permit = tokio::time::timeout(CHANGE_TIMEOUT, inner.member_change.acquire()).await;
        let Ok(Ok(_permit)) = permit else { return Err(MemberError::UnderWay) };
        catch_up(inner).await?;
        self.may_replace(node)?;
        outcome(self.propose(Proposal { wall_ms: (inner.wall_ms)(), command }, CHANGE_TIMEOUT).await)
    }

    /// Checks whether this step is allowed now, as far as this node knows.
    ///
    /// # Errors
    /// Why the step is not allowed.
    pub fn may_change(&self, node: NodeId, step: MemberStep) -> Result<(), MemberError> {
        let (leads, leader) = {
            let view = self.inner().view().borrow();
            (view.leads(), view.leader)
        };
        if leads { check_step(self.inner(), node, step) } else { Err(MemberError::NotLeader { leader }) }
    }

    /// The time since a peer last answered a Raft message of this node. A leader gets an answer from each reachable
    /// peer at every heartbeat.
    pub fn heard_from(&self, peer: NodeId) -> Option<Duration> {
        self.inner().last_contact.since(peer)
    }

    /// Whether a peer stores what this leader sends it, in time. A peer can answer and store nothing: if the network between the two loses
    /// large packets, heartbeats still arrive. Only a voter that stores entries counts for a majority.
    pub fn stores(&self, peer: NodeId) -> bool {
        stores(self.inner(), &self.inner().view().borrow(), peer)
    }

    /// Checks whether the disk of a node can be replaced: until the new one has joined, the node does not vote.
    ///
    /// # Errors
    /// The other voters would not be a majority.
    pub fn may_replace(&self, node: NodeId) -> Result<(), MemberError> {
        let inner = self.inner();
        let (view, state) = (inner.view().borrow().clone(), inner.state.borrow().clone());
        member_check(inner, &view, &state).replace(node)
    }

    fn change<'a>(
        &'a self,
        node: NodeId,
        step: MemberStep,
        change: ChangeMembers<u64, BasicNode>,
        by: &'a str,
    ) -> BoxFuture<'a, Result<EntryId, MemberError>> {
        Box::pin(async move {
            let inner = self.shared();
            if inner.hands_over() {
                return Err(MemberError::HandingOver);
            }
            let permit =
                inner.member_change.clone().try_acquire_owned().map_err(|_| MemberError::UnderWay)?;
            let leadership = Leadership::of(&inner.raft).map_err(not_proposed)?;
            catch_up(&inner).await?;
            check_step(&inner, node, step)?;
            let by = by.to_owned();
            // The change continues if the caller stops waiting. It ends with the leadership, because Raft may never answer
            // after that; the next leader finishes the change. So the permit is always released.
            let changing = tokio::spawn(async move {
                let change = apply_step(&inner, node, step, change, by, permit);
                leadership.during(change).await
            });
            match tokio::time::timeout(CHANGE_TIMEOUT, changing).await {
                Ok(Ok(Some(result))) => result,
                Ok(Ok(None)) => Err(MemberError::Doubt("this node is no longer the leader".to_owned())),
                Ok(Err(_)) => Err(MemberError::Doubt("this node has stopped".to_owned())),
                Err(_) => Err(MemberError::Doubt(format!("it did not finish within {CHANGE_TIMEOUT:?}"))),
            }
        })
    }
}

/// After this, checks use everything that a majority has committed.
async fn catch_up(inner: &Inner) -> Result<(), MemberError> {
    read_index(inner, QUESTION_TIMEOUT).await.map(drop).map_err(|error| match error {
        NotConfirmed::NotLeader { leader } => MemberError::NotLeader { leader },
        NotConfirmed::NoQuorum(reason) => MemberError::NoQuorum(reason),
    })
}

fn check_step(inner: &Inner, node: NodeId, step: MemberStep) -> Result<(), MemberError> {
    let view = inner.view().borrow().clone();
    let state = inner.state.borrow().clone();
    member_check(inner, &view, &state).check(node, step)
}

fn member_check<'a>(inner: &Inner, view: &'a RaftView, state: &'a ClusterState) -> MemberCheck<'a> {
    let members = || view.voters.iter().chain(&view.learners).copied();
    let heard = members().filter(|id| inner.last_contact.within(*id, patience(inner))).collect();
    let storing = members().filter(|id| stores(inner, view, *id)).collect();
    MemberCheck { view, state, heard, storing, max_lag: inner.settings.bounds.keep }
}

/// A peer that needs longer than this to answer, or to store an entry, does not count. In this time two elections can follow each other.
fn patience(inner: &Inner) -> Duration {
    Duration::from_millis(inner.settings.timings.election_timeout_max_ms * 2)
}

fn stores(inner: &Inner, view: &RaftView, peer: NodeId) -> bool {
    let is_late = view.lacking.get(&peer).is_some_and(|since| since.elapsed() > patience(inner));
    inner.last_contact.within(peer, patience(inner)) && !is_late
}

async fn apply_step(
    inner: &Inner,
    node: NodeId,
    step: MemberStep,
    change: ChangeMembers<u64, BasicNode>,
    by: String,
    _permit: OwnedSemaphorePermit,
) -> Result<EntryId, MemberError> {
    let at = propose(inner, Command::Member { node, step, by: by.clone() }).await?;
    let listed = inner.raft.status().membership_config.membership().get_node(&node.0).is_some();
    // Raft may have removed the node already, in an earlier removal that was not finished.
    if step != MemberStep::Remove || listed {
        enter_joint_membership(inner, node, step).await?;
        inner.raft.change_membership(change, false).await.map_err(not_changed)?;
    }
    if step == MemberStep::Remove {
        propose(inner, Command::Member { node, step: MemberStep::Removed, by }).await?;
    }
    tracing::info!(%node, ?step, "the membership has changed");
    Ok(at)
}

/// If the step changes the voters, lets the old and the new ones decide together first.
///
/// For one voter, openraft would do without. But released versions take this step, and each leader must be able to finish what they began.
/// So there is one way for all.
async fn enter_joint_membership(inner: &Inner, node: NodeId, step: MemberStep) -> Result<(), MemberError> {
    let stored = Arc::clone(&inner.raft.status().membership_config);
    let [old] = stored.membership().get_joint_config().as_slice() else { return Ok(()) };
    let mut new = old.clone();
    let changes = match step {
        MemberStep::Promote => new.insert(node.0),
        MemberStep::Remove => new.remove(&node.0),
        MemberStep::Add | MemberStep::Removed => false,
    };
    if !changes {
        return Ok(());
    }

    let nodes: BTreeMap<u64, BasicNode> = stored.nodes().map(|(id, node)| (*id, node.clone())).collect();
    let joint = openraft::Membership::new(vec![old.clone(), new], nodes)
        .map_err(|error| MemberError::Doubt(error.to_string()))?;
    let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *stored.log_id() };
    inner.raft.append_membership(joint, EntryPayload::Blank, [unchanged]).await.map_err(not_changed)?;
    Ok(())
}

async fn propose(inner: &Inner, command: Command) -> Result<EntryId, MemberError> {
    let proposal = Proposal { wall_ms: (inner.wall_ms)(), command };
    outcome(propose_on(&inner.raft, &inner.proposals, proposal, CHANGE_TIMEOUT).await)
}

fn outcome(proposed: Result<(EntryId, Applied), ProposeError>) -> Result<EntryId, MemberError> {
    match proposed {
        Ok((_, Applied::Refused(refusal))) => Err(MemberError::Refused(refusal)),
        Ok((at, _)) => Ok(at),
        Err(error) => Err(not_proposed(error)),
    }
}

fn not_proposed(error: ProposeError) -> MemberError {
    match error {
        ProposeError::Unknown(reason) => MemberError::Doubt(reason),
        ProposeError::NotLeader { leader } => MemberError::NotLeader { leader },
        other => MemberError::NoQuorum(other.to_string()),
    }
}

fn not_changed(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> MemberError {
    match error {
        RaftError::APIError(ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(
            _,
        ))) => MemberError::UnderWay,
        other => MemberError::Doubt(other.to_string()),
    }
}

/// The leader finishes a change that an earlier leader started: it leaves a joint membership, and records the removal
/// of nodes that are no longer in Raft's membership. It is repeated until it succeeds.
pub(crate) async fn complete_unfinished_change(inner: &Inner) {
    let (leads, joint, listed) = {
        let metrics = inner.raft.status();
        let membership = metrics.membership_config.membership();
        let listed: BTreeSet<NodeId> = membership.nodes().map(|(id, _)| NodeId(*id)).collect();
        (metrics.state == ServerState::Leader, membership.get_joint_config().len() > 1, listed)
    };
    // Nothing is proposed during a leadership transfer. The new leader finishes the change.
    if !leads || inner.hands_over() || planted(Bug::HalfChangeLeft) {
        return;
    }
    let unfinished: Vec<NodeId> = {
        let state = inner.state.borrow();
        let leaving = state.members.iter().filter(|(_, member)| member.place == Membership::Leaving);
        leaving.map(|(id, _)| *id).filter(|id| !listed.contains(id)).collect()
    };
    if !joint && unfinished.is_empty() {
        return;
    }
    // The permit is released when this function returns. Each wait below has a deadline.
    let Ok(_permit) = Arc::clone(&inner.member_change).try_acquire_owned() else { return };
    if joint {
        let nothing_more = ChangeMembers::AddVoterIds(BTreeSet::new());
        let changed = inner.raft.change_membership(nothing_more, false);
        if let Ok(Err(error)) = tokio::time::timeout(QUESTION_TIMEOUT, changed).await {
            tracing::info!(%error, "a membership change can't be completed yet");
        }
        return;
    }
    for node in unfinished {
        let removed = Command::Member { node, step: MemberStep::Removed, by: String::new() };
        if let Err(error) = propose(inner, removed).await {
            tracing::info!(%node, %error, "a removal can't be completed yet");
        }
    }
}
