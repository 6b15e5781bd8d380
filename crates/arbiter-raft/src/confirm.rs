//! Confirms the leadership with a round of heartbeats, so that a read is linearizable.

use crate::node::{Inner, RaftNode};
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::majority::is_majority;
use futures::future::BoxFuture;
use openraft::ReadPolicy;
use openraft::errors::{LinearizableReadError, RaftError};
use std::time::Duration;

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

/// See [`RaftNode::confirm_leadership`].
pub(crate) fn read_index(node: &Inner, timeout: Duration) -> BoxFuture<'_, Result<LogIndex, NotConfirmed>> {
    Box::pin(async move {
        let confirmed = async {
            loop {
                let successor = node.successor.subscribe();
                // A handover may also have ended while this task was not running.
                let met_handover = || node.hands_over() || successor.has_changed().unwrap_or(false);

                match confirm_once(node).await {
                    // The successor did not lead yet, and it may never do so.
                    Err(NotConfirmed::NotLeader { .. }) if met_handover() => handover_ended(node).await,
                    Err(NotConfirmed::NoQuorum(_)) if majority_answered_lately(node) => {}
                    confirmed => return confirmed,
                }
            }
        };
        let no_answer = |_| Err(NotConfirmed::NoQuorum(format!("no answer within {timeout:?}")));
        tokio::time::timeout(timeout, confirmed).await.unwrap_or_else(no_answer)
    })
}

async fn confirm_once(node: &Inner) -> Result<LogIndex, NotConfirmed> {
    match node.raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
        Ok(read) => Ok(LogIndex(read.log_id().index)),
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
            Err(NotConfirmed::NotLeader { leader: forward.leader_id.map(NodeId) })
        }
        Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(only))) => {
            let voters = node.view().borrow().voters.len();
            Err(NotConfirmed::NoQuorum(format!("{} of {voters} voters answered", only.got.len())))
        }
        Err(RaftError::Fatal(_)) => Err(NotConfirmed::NotLeader { leader: None }),
    }
}

/// Whether a majority answered within the shortest election timeout. Then the voters were only slow: openraft waits for one lease,
/// which a stall on a small host exceeds.
fn majority_answered_lately(node: &Inner) -> bool {
    let lately = Duration::from_millis(node.settings.timings.election_timeout_min_ms);
    let answered = |voter: &NodeId| *voter == node.settings.node || node.last_contact.within(*voter, lately);
    let view = node.view().borrow();
    is_majority([&view.voters], answered)
}

async fn handover_ended(node: &Inner) {
    // The node owns the sender, so this can't fail.
    drop(node.successor.subscribe().wait_for(Option::is_none).await);
}
