//! Starts an election if a majority of the voters has no leader. It is a kind of pre-vote: the voters are asked first.
//!
//! Normally the application decides when a node starts an election: only if recent reports of a majority say that the
//! leader is silent (`arbiter_core::leadership`). But a node sends its reports only to the members that it knows. A
//! voter that was down while members were replaced knows only the old ones. The new members get no reports from it, and
//! exactly this voter may be missing for a majority. A question does not have this problem: it only needs an answer.
//!
//! A working cluster is not disturbed. A majority hears a working leader, and any two majorities share a member, which
//! would report the leader. Only voters whose log is not longer than this node's count, because only they can vote for
//! it. So a node that can't win does not keep the node with the longest log from winning.

use crate::disk_query::query_disk;
use crate::intervals::NO_LEADER_TIMEOUT;
use crate::node::Inner;
use crate::types::LogId;
use arbiter_core::ids::NodeId;
use arbiter_core::majority::is_majority;
use arbiter_proto::v1::FormationReply;
use futures::future::join_all;
use openraft::{CommittedLeaderId, ServerState};
use std::collections::BTreeSet;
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
    let leads = node.raft.metrics().borrow().state == ServerState::Leader;
    let ago = node.leader_heard().unwrap_or_else(|| node.started.elapsed());
    // An excluded node gets no messages from a leader, so its answer means nothing.
    !leads && ago >= NO_LEADER_TIMEOUT && node.admission.cluster().is_ok()
}

/// Starts an election if a majority of the voters has heard no leader either. Returns within two seconds, because each
/// question has a deadline and the election is not awaited.
pub(crate) async fn start_election_if_no_leader(node: &Inner) {
    if !hears_no_leader(node) || !is_our_turn(node) {
        return;
    }
    let configs = node.raft.metrics().borrow().membership_config.membership().get_joint_config().clone();
    let me = node.settings.node.0;
    let voters: BTreeSet<u64> = configs.iter().flatten().copied().collect();
    if !voters.contains(&me) {
        return;
    }
    let Ok((_, log)) = node.disk() else { return };
    let last = log.last();
    let others = voters.iter().copied().filter(|voter| *voter != me).map(NodeId);
    let asked = others.map(|voter| async move { Some((voter.0, query_voter(node, voter).await?)) });
    let answers: Vec<(u64, FormationReply)> = join_all(asked).await.into_iter().flatten().collect();
    // One voter that hears a leader is enough to stop: this node's list of voters may be out of date.
    if answers.iter().any(|(_, reply)| !reply.hears_no_leader) {
        return;
    }
    let shorter = answers.iter().filter(|(_, reply)| last_log_id(reply) <= last).map(|(voter, _)| *voter);
    let agreeing: BTreeSet<u64> = shorter.chain([me]).collect();
    if !is_majority(&configs, |voter| agreeing.contains(voter))
        || !hears_no_leader(node)
        || !is_our_turn(node)
    {
        return;
    }
    tracing::warn!(
        voters = ?agreeing,
        "a majority has heard no leader for {NO_LEADER_TIMEOUT:?}: starting an election"
    );
    for _ in 0..2 {
        if node.raft.trigger().elect().await.is_err() {
            return;
        }
        sleep(SECOND_ELECTION_AFTER).await;
        // While the vote is being stored, the election has not even begun.
        if !hears_no_leader(node) || node.voted() == Some(Duration::ZERO) {
            return;
        }
    }
}

fn is_our_turn(node: &Inner) -> bool {
    let before_us = node.view().borrow().voters.range(..node.settings.node).count();
    let wait = ELECTION_EVERY + DELAY_PER_VOTER * u32::try_from(before_us).unwrap_or(u32::MAX);
    node.voted().is_none_or(|ago| ago >= wait)
}

/// Asks a voter of this cluster what its disk holds.
async fn query_voter(node: &Inner, voter: NodeId) -> Option<FormationReply> {
    let reply = query_disk(node, voter).await.ok()??;
    let theirs = &reply.header.as_ref()?.cluster_id;
    (node.admission.identity().cluster?.0 == *theirs).then_some(reply)
}

fn last_log_id(reply: &FormationReply) -> Option<LogId> {
    let of = reply.last.as_ref()?;
    Some(LogId::new(CommittedLeaderId::new(of.term, of.leader), of.index))
}
