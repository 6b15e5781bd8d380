//! Starts an election if a majority of the voters has no leader. openraft asks them first, with a pre-vote.
//!
//! Normally the application decides when a node starts an election: only if recent reports of a majority say that the
//! leader is silent (`arbiter_core::leadership`). But a node sends its reports only to the members that it knows. A
//! voter that was down while members were replaced knows only the old ones. The new members get no reports from it, and
//! exactly this voter may be missing for a majority. A question does not have this problem: it only needs an answer.
//!
//! A working cluster is not disturbed. A majority hears a working leader, and any two majorities share a member, which
//! would refuse. Only voters whose log is not longer than this node's count, because only they can vote for
//! it. So a node that can't win does not keep the node with the longest log from winning.

use crate::intervals::NO_LEADER_TIMEOUT;
use crate::node::Inner;
use openraft::ServerState;
use std::time::Duration;
use tokio::time::sleep;

/// The time from a node's last vote to its next election: with a slow disk, the winner is heard only seconds after the vote. Each node
/// waits longer by [`DELAY_PER_VOTER`] for every voter with a lower id.
const ELECTION_EVERY: Duration = Duration::from_secs(3);
const DELAY_PER_VOTER: Duration = Duration::from_millis(500);

/// The other voters may already be in a later term. The node learns this only from the answers to its first election,
/// so a second one follows soon.
const SECOND_ELECTION_AFTER: Duration = Duration::from_millis(200);

/// Whether this node is not the leader and has heard none for [`NO_LEADER_TIMEOUT`].
pub(crate) fn hears_no_leader(node: &Inner) -> bool {
    let leads = node.raft.status().state == ServerState::Leader;
    let ago = node.leader_heard().unwrap_or_else(|| node.started.elapsed());
    // An excluded node gets no messages from a leader, so its answer means nothing.
    !leads && ago >= NO_LEADER_TIMEOUT && node.admission.cluster().is_ok()
}

/// Starts an election if a majority of the voters has heard no leader either. It does not wait for the result.
pub(crate) async fn start_election_if_no_leader(node: &Inner) {
    if !node.may_campaign() || !is_our_turn(node) {
        return;
    }
    for _ in 0..2 {
        // While a vote is being stored, an election is under way.
        if !hears_no_leader(node) || node.voted() == Some(Duration::ZERO) {
            return;
        }
        tracing::debug!("this node hears no leader, and asks the other voters for a pre-vote");
        if node.raft.trigger().elect(true).await.is_err() {
            return;
        }
        sleep(SECOND_ELECTION_AFTER).await;
    }
}

fn is_our_turn(node: &Inner) -> bool {
    let before_us = node.view().borrow().voters.range(..node.settings.node).count();
    let wait = ELECTION_EVERY + DELAY_PER_VOTER * u32::try_from(before_us).unwrap_or(u32::MAX);
    node.voted().is_none_or(|ago| ago >= wait)
}
