//! ReadIndex: confirms the leadership, so that a read is linearizable.
//!
//! Normally openraft confirms it with heartbeats. But heartbeats renew the leases of the voters, and a leadership
//! transfer waits until these leases expire. So during a transfer the leader asks the voters for their current vote,
//! which renews nothing. Reads then neither wait for the transfer nor delay it.

use crate::leadership::Leadership;
use crate::node::{Inner, RaftNode};
use crate::planted::{Bug, planted};
use crate::types::{Raft, TypeConfig, Vote};
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::majority::is_majority;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use openraft::error::{CheckIsLeaderError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::VoteRequest;
use openraft::{RaftNetwork, RaftNetworkFactory, ServerState};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// The pause before the voters are asked again. It keeps a refused connection from causing a busy loop.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotConfirmed {
    #[error("this node does not lead")]
    NotLeader { leader: Option<NodeId> },
    #[error("no majority confirmed the leadership: {0}")]
    NoQuorum(String),
}

impl RaftNode {
    /// Confirms with a majority that this node is still the leader, and waits until all entries that were committed
    /// before the call are applied here. A read of [`RaftNode::state`] after that is linearizable. Returns the index of
    /// the last of these entries.
    ///
    /// # Errors
    /// This node is not the leader, or no majority answered in time.
    pub async fn confirm_leadership(&self, timeout: Duration) -> Result<LogIndex, NotConfirmed> {
        if self.inner().admission.is_excluded() {
            return Err(NotConfirmed::NotLeader { leader: None });
        }
        read_index(self.inner(), timeout).await
    }
}

/// Confirms with a majority that this node is still the leader, and waits until all entries that were committed before
/// the call are applied. Returns the index of the last of them, within `timeout`.
pub(crate) fn read_index(node: &Inner, timeout: Duration) -> BoxFuture<'_, Result<LogIndex, NotConfirmed>> {
    Box::pin(async move {
        let confirmed = async {
            loop {
                if *node.quiesced.borrow() && !planted(Bug::ReadsRenewLeases) {
                    if let Some(read) = confirm_by_votes(node).await {
                        return Ok(read);
                    }
                    // Either the new leader is being elected, or there is no majority. Wait for the end of the transfer.
                    handover_ended(node).await?;
                } else {
                    match confirm_by_heartbeats(node).await {
                        Err(NotConfirmed::NoQuorum(_)) if majority_answered_lately(node) => {
                            sleep(ASK_AGAIN_AFTER).await;
                        }
                        confirmed => return confirmed,
                    }
                }
            }
        };
        let no_answer = |_| Err(NotConfirmed::NoQuorum(format!("no answer within {timeout:?}")));
        tokio::time::timeout(timeout, confirmed).await.unwrap_or_else(no_answer)
    })
}

/// Whether a majority answered within the shortest election timeout. Then the voters were only slow: openraft asks each of them
/// once and waits for one heartbeat interval, which a stall on a small host exceeds.
fn majority_answered_lately(node: &Inner) -> bool {
    let lately = Duration::from_millis(node.settings.timings.election_timeout_min_ms);
    let answered = |voter: &NodeId| *voter == node.settings.node || node.last_contact.within(*voter, lately);
    let view = node.view().borrow();
    is_majority([&view.voters], answered)
}

/// Uses openraft's own check, which sends heartbeats.
///
/// openraft lets a leader continue in the same term after a restart, and then reads only up to the committed index that
/// it knows. But the process before the restart may have acknowledged more. All of that is in its log. So if the last
/// entry at the start is of the current term, the read waits for that entry too.
async fn confirm_by_heartbeats(node: &Inner) -> Result<LogIndex, NotConfirmed> {
    let read = match node.raft.ensure_linearizable().await {
        Ok(read) => read.map_or(0, |read| read.index),
        Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward))) => {
            return Err(NotConfirmed::NotLeader { leader: forward.leader_id.map(NodeId) });
        }
        Err(RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(only))) => {
            let voters = node.view().borrow().voters.len();
            return Err(NotConfirmed::NoQuorum(format!("{} of {voters} voters answered", only.got.len())));
        }
        Err(error) => return Err(NotConfirmed::NoQuorum(error.to_string())),
    };
    let term = node.raft.metrics().borrow().current_term;
    let resumed = node.last_log_at_start.filter(|last| last.leader_id.term == term);
    let resumed = resumed.map_or(0, |last| last.index);
    if resumed > read {
        wait_applied(&node.raft, resumed).await.map_err(NotConfirmed::NoQuorum)?;
    }
    Ok(LogIndex(read.max(resumed)))
}

async fn wait_applied(raft: &Raft, index: u64) -> Result<(), String> {
    let waiting = raft.wait(None);
    let applied = waiting.applied_index_at_least(Some(index), "what may have been acknowledged before");
    applied.await.map(drop).map_err(|error| error.to_string())
}

/// Confirms the leadership without heartbeats: a majority reports that it has not voted for a later leader. Returns
/// `None` if no majority does.
///
/// A leader that was elected before the call has the votes of a majority, and any two majorities share a member. So its
/// vote would show. No clock is involved. All acknowledged entries are in the log of this leader, so the read waits
/// until the log is applied up to its current end.
async fn confirm_by_votes(node: &Inner) -> Option<LogIndex> {
    let ours = Vote::new_committed(Leadership::of(&node.raft).ok()?.term(), node.settings.node.0);
    // Ask Raft itself whether it leads: the metrics may lag behind a vote that it has just granted.
    let state = |raft: &openraft::RaftState<_, _, _>| {
        (raft.server_state == ServerState::Leader).then(|| raft.membership_state.effective().clone())
    };
    let members = node.raft.with_raft_state(state).await.ok()??;
    let last = node.disk().ok()?.1.last().map_or(0, |last| last.index);
    let mut network = node.network.clone();
    let timeout = Duration::from_millis(node.settings.timings.election_timeout_min_ms);
    let mut asked = FuturesUnordered::new();
    for voter in members.voter_ids().filter(|voter| *voter != node.settings.node.0) {
        let mut peer = network.new_client(voter, members.get_node(&voter)?).await;
        asked.push(async move {
            // A vote request with term 0 and without a log never wins and changes nothing. The reply contains the
            // current vote.
            let question = VoteRequest::new(Vote::default(), None);
            let asked = RaftNetwork::<TypeConfig>::vote(&mut peer, question, RPCOption::new(timeout));
            tokio::time::timeout(timeout, asked).await.ok()?.ok().map(|reply| (voter, reply.vote))
        });
    }
    let mut agreeing = BTreeSet::from([node.settings.node.0]);
    while !is_majority(members.membership().get_joint_config(), |voter| agreeing.contains(voter)) {
        if let Some((voter, vote)) = asked.next().await?
            && vote <= ours
        {
            agreeing.insert(voter);
        }
    }
    wait_applied(&node.raft, last).await.ok()?;
    Some(LogIndex(last))
}

/// Waits until the leadership transfer has ended. Fails if another node is the leader then.
async fn handover_ended(node: &Inner) -> Result<(), NotConfirmed> {
    let (mut quiesced, mut view) = (node.quiesced.subscribe(), node.view().clone());
    tokio::select! {
        biased;
        // An error means that the node has stopped.
        view = view.wait_for(|view| !view.leads() && view.leader.is_some()) => {
            Err(NotConfirmed::NotLeader { leader: view.ok().and_then(|view| view.leader) })
        }
        _ = quiesced.wait_for(|quiesced| !quiesced) => Ok(()),
    }
}
