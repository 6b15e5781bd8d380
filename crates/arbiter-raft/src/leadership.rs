//! Ends waits for Raft when the leadership ends.
//!
//! openraft answers a pending proposal when its entry is applied, truncated or purged. On a former leader that hears no other one,
//! none of this happens. So a caller that holds a shared
//! resource while it waits (one of the pending proposals, the permit for membership changes) waits with
//! [`Leadership::during`].

use crate::machine::Raft;
use crate::propose::ProposeError;
use crate::types::TypeConfig;
use arbiter_core::ids::NodeId;
use openraft::ServerState;
use openraft::metrics::RaftServerMetrics;
use openraft::rt::WatchReceiver;
use openraft::type_config::alias::WatchReceiverOf;
use std::future::Future;

/// The leadership of this node in one term.
#[derive(Clone)]
pub(crate) struct Leadership {
    term: u64,
    /// Changes only with the vote, the state and the membership, so a busy log does not wake the tasks that wait here.
    parts: WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>,
}

impl Leadership {
    /// The current leadership.
    ///
    /// # Errors
    /// [`ProposeError::NotLeader`] or [`ProposeError::Stopped`].
    pub(crate) fn of(raft: &Raft) -> Result<Self, ProposeError> {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        match metrics.state {
            // Raft updates the server metrics before these metrics, so the receiver is at least as new as the term.
            ServerState::Leader => Ok(Self { term: metrics.current_term, parts: raft.server_metrics() }),
            ServerState::Shutdown => Err(ProposeError::Stopped),
            _ => Err(ProposeError::NotLeader { leader: metrics.current_leader.map(NodeId) }),
        }
    }

    pub(crate) fn term(&self) -> u64 {
        self.term
    }

    /// Returns when this node no longer leads in this term, or has stopped.
    pub(crate) async fn ended(&mut self) {
        let term = self.term;
        // A node can win another election before this check runs, but only in a later term.
        let other = |parts: &RaftServerMetrics<TypeConfig>| {
            parts.state != ServerState::Leader || parts.vote.leader_id.term > term
        };
        // An error means that Raft has stopped, which also ends the leadership.
        drop(self.parts.wait_until(other).await);
    }

    /// The result of `wait`, or `None` if the leadership ends first.
    pub(crate) async fn during<T>(mut self, wait: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            answer = wait => Some(answer),
            () = self.ended() => None,
        }
    }
}
