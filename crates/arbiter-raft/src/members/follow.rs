//! The leader makes Raft's membership follow the records of the members.
//!
//! So a change that an earlier leader has left half-way is completed, and a replaced node gets its vote back without another command.

use super::checks::MemberError;
use super::steps::{CHANGE_TIMEOUT, Change, catch_up, change_raft, check_step, leave_joint_membership};
use crate::leadership::Leadership;
use crate::node::Inner;
use crate::planted::{Bug, planted};
use arbiter_core::ids::NodeId;
use arbiter_core::state::{Member, Membership};
use std::sync::Arc;

/// Makes the next change that is due, under the same checks as an operator's. The caller repeats this.
pub(crate) async fn follow_records(inner: &Inner) {
    let Ok(leadership) = Leadership::of(&inner.raft) else { return };
    // Nothing is proposed during a leadership transfer. The new leader goes on.
    if inner.hands_over() || planted(Bug::HalfChangeLeft) {
        return;
    }
    if !is_joint(inner) && next_change(inner).is_none() {
        return;
    }

    let Ok(_permit) = inner.member_change.try_acquire() else { return };
    let changed = tokio::time::timeout(CHANGE_TIMEOUT, leadership.during(make_next_change(inner))).await;
    if let Ok(Some(Err(error))) = changed {
        tracing::info!(%error, "a membership change can't be completed yet");
    }
}

fn is_joint(inner: &Inner) -> bool {
    inner.raft.status().membership_config.membership().get_joint_config().len() > 1
}

async fn make_next_change(inner: &Inner) -> Result<(), MemberError> {
    if is_joint(inner) {
        return leave_joint_membership(inner).await;
    }

    // A new leader may not have applied the newest records yet.
    catch_up(inner).await?;
    match next_change(inner) {
        Some((node, change)) => change_raft(inner, node, change, String::new()).await,
        None => Ok(()),
    }
}

fn next_change(inner: &Inner) -> Option<(NodeId, Change)> {
    let state = Arc::clone(&inner.state.borrow());
    let mut wanted =
        state.members.iter().filter_map(|(node, member)| Some((*node, wanted_for(inner, *node, member)?)));
    wanted.find(|(node, change)| check_step(inner, *node, change.step()).is_ok())
}

/// The next step from Raft's membership towards this record.
fn wanted_for(inner: &Inner, node: NodeId, member: &Member) -> Option<Change> {
    if member.place == Membership::Leaving {
        return Some(Change::Remove);
    }
    if member.place != Membership::In || !member.gets_vote || inner.view().borrow().voters.contains(&node) {
        return None;
    }
    if inner.view().borrow().learners.contains(&node) {
        return Some(Change::Promote);
    }

    // This node's own address for it may be that of a relay.
    let address = member.last_address.clone().or_else(|| inner.address_of(node))?;
    Some(Change::Add { address })
}
