//! One step of a membership change on the leader: its check, and its entries.

use super::checks::{MemberCheck, MemberError};
use crate::confirm::{NotConfirmed, read_index};
use crate::node::Inner;
use crate::propose::{ProposeError, propose_on};
use crate::settings::QUESTION_TIMEOUT;
use crate::types::TypeConfig;
use crate::view::RaftView;
use arbiter_core::command::{Applied, Command, EntryId, MemberStep, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers, EntryPayload, Precondition};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The timeout of a change: three entries, each with a round trip and a disk barrier, and the time of one election.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// A change of Raft's membership.
pub(super) enum Change {
    Add { address: String },
    Promote,
    Remove,
}

impl Change {
    pub const fn step(&self) -> MemberStep {
        match self {
            Self::Add { .. } => MemberStep::Add,
            Self::Promote => MemberStep::Promote,
            Self::Remove => MemberStep::Remove,
        }
    }
}

/// After this, checks use everything that a majority has committed.
pub(crate) async fn catch_up(inner: &Inner) -> Result<(), MemberError> {
    read_index(inner, QUESTION_TIMEOUT).await.map(drop).map_err(|error| match error {
        NotConfirmed::NotLeader { leader } => MemberError::NotLeader { leader },
        NotConfirmed::NoQuorum(reason) => MemberError::NoQuorum(reason),
    })
}

pub(super) fn check_step(inner: &Inner, node: NodeId, step: MemberStep) -> Result<(), MemberError> {
    let view = inner.view().borrow().clone();
    let state = inner.state.borrow().clone();
    member_check(inner, &view, &state).check(node, step)
}

pub(super) fn member_check<'a>(
    inner: &Inner,
    view: &'a RaftView,
    state: &'a ClusterState,
) -> MemberCheck<'a> {
    let members = || view.voters.iter().chain(&view.learners).copied();
    let heard = members().filter(|id| inner.last_contact.within(*id, patience(inner))).collect();
    let storing = members().filter(|id| stores(inner, view, *id)).collect();
    MemberCheck { view, state, heard, storing, max_lag: inner.settings.bounds.keep }
}

/// A peer that needs longer than this to answer, or to store an entry, does not count. In this time two elections can follow each other.
fn patience(inner: &Inner) -> Duration {
    Duration::from_millis(inner.settings.timings.election_timeout_max_ms * 2)
}

pub(super) fn stores(inner: &Inner, view: &RaftView, peer: NodeId) -> bool {
    let is_late = view.lacking.get(&peer).is_some_and(|since| since.elapsed() > patience(inner));
    inner.last_contact.within(peer, patience(inner)) && !is_late
}

/// Makes a recorded change in Raft's membership.
pub(super) async fn change_raft(
    inner: &Inner,
    node: NodeId,
    change: Change,
    by: String,
) -> Result<(), MemberError> {
    let step = change.step();
    let stored = Arc::clone(&inner.raft.status().membership_config);
    let membership = stored.membership();
    let ids = BTreeSet::from([node.0]);
    let change = match change {
        Change::Add { address } => {
            Some(ChangeMembers::AddNodes(BTreeMap::from([(node.0, BasicNode { addr: address })])))
        }
        Change::Promote => Some(ChangeMembers::AddVoterIds(ids)),
        Change::Remove if membership.voter_ids().any(|voter| voter == node.0) => {
            Some(ChangeMembers::RemoveVoters(ids))
        }
        // Raft may have removed the node already, in an earlier removal that was not finished.
        Change::Remove => membership.get_node(&node.0).is_some().then_some(ChangeMembers::RemoveNodes(ids)),
    };

    if let Some(change) = change {
        enter_joint_membership(inner, node, step).await?;
        inner.raft.change_membership(change, false).await.map_err(not_changed)?;
    }
    if step == MemberStep::Remove {
        propose(inner, Command::Member { node, step: MemberStep::Removed, by }).await?;
    }
    tracing::info!(%node, ?step, "the membership has changed");
    Ok(())
}

/// Ends a change of the voters that an earlier leader has begun.
pub(super) async fn leave_joint_membership(inner: &Inner) -> Result<(), MemberError> {
    let nothing_more = ChangeMembers::AddVoterIds(BTreeSet::new());
    inner.raft.change_membership(nothing_more, false).await.map(drop).map_err(not_changed)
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

pub(super) async fn propose(inner: &Inner, command: Command) -> Result<EntryId, MemberError> {
    let proposal = Proposal { wall_ms: (inner.wall_ms)(), command };
    outcome(propose_on(&inner.raft, &inner.proposals, proposal, CHANGE_TIMEOUT).await)
}

pub(super) fn outcome(proposed: Result<(EntryId, Applied), ProposeError>) -> Result<EntryId, MemberError> {
    match proposed {
        Ok((_, Applied::Refused(refusal))) => Err(MemberError::Refused(refusal)),
        Ok((at, _)) => Ok(at),
        Err(error) => Err(not_proposed(error)),
    }
}

pub(super) fn not_proposed(error: ProposeError) -> MemberError {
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
