//! Leadership transfer. openraft does it, but can't take it back: from then on the leader accepts no proposal in its term.
//!
//! So it begins only when the successor has just answered and has the whole log. If the successor then calls no election, the leader
//! calls one itself.

use crate::leadership::Leadership;
use crate::node::{Inner, RaftNode};
use crate::settings::QUESTION_TIMEOUT;
use crate::types::TypeConfig;
use crate::view::RaftView;
use arbiter_core::ids::NodeId;
use futures::future::BoxFuture;
use openraft::{Instant as _, RaftMetrics};
use openraft_rt_tokio::TokioInstant;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HandoverError {
    #[error("this node does not lead")]
    NotLeader,
    #[error("node {0} is not a voter of this cluster")]
    NotVoter(NodeId),
    #[error("another leadership transfer is in progress")]
    UnderWay,
    #[error("node {node} lacks {lag} entries")]
    Lagging { node: NodeId, lag: u64 },
    /// The target has not acknowledged an entry of this leader yet.
    #[error("node {0} has not answered this leader yet")]
    Unheard(NodeId),
    #[error("node {node} did not become leader: {reason}")]
    NotTaken { node: NodeId, reason: String },
}

/// Allows only one transfer at a time, and blocks proposals until it is dropped.
struct Transfer {
    node: Arc<Inner>,
    to: NodeId,
    leadership: Leadership,
}

impl RaftNode {
    /// Transfers the leadership to `to`. Returns when this node knows the next leader, at the latest after a few seconds.
    ///
    /// # Errors
    /// [`HandoverError`]: `to` is not the leader. If `to` was not asked to start an election, this node still leads in its
    /// term. Otherwise any node may be the leader, or there is none until the next election.
    pub fn handover_to(&self, to: NodeId) -> BoxFuture<'_, Result<(), HandoverError>> {
        Box::pin(async move {
            let transfer = Transfer::begin(self.shared(), to)?;
            // It goes on if the caller stops waiting: left half-way, it would block all proposals.
            tokio::spawn(transfer.run()).await.unwrap_or(Err(HandoverError::NotLeader))
        })
    }
}

impl Transfer {
    fn begin(node: Arc<Inner>, to: NodeId) -> Result<Self, HandoverError> {
        let leadership = Leadership::of(&node.raft).map_err(|_| HandoverError::NotLeader)?;
        check_successor(&node, to)?;

        let is_first = node.successor.send_if_modified(|successor| {
            let is_first = successor.is_none();
            successor.get_or_insert(to);
            is_first
        });
        if !is_first {
            return Err(HandoverError::UnderWay);
        }
        Ok(Self { node, to, leadership })
    }

    async fn run(mut self) -> Result<(), HandoverError> {
        self.wait_until_ready().await?;
        self.node.raft.trigger().transfer_leader(self.to.0).await.map_err(|_| HandoverError::NotLeader)?;

        // Time for the successor's vote on a slow disk, and for a lost packet.
        let patience = Duration::from_millis(self.node.settings.timings.election_timeout_max_ms * 2);
        if timeout(patience, self.leadership.ended()).await.is_err() {
            self.stand_for_election().await;
        }

        let (term, mut view) = (self.leadership.term(), self.node.view().clone());
        let elected = |view: &RaftView| view.leader.is_some() && view.term.0 > term;
        let next = timeout(patience, view.wait_for(elected)).await;
        match next.ok().and_then(Result::ok).and_then(|view| view.leader) {
            Some(leader) if leader == self.to => Ok(()),
            Some(other) => Err(self.not_taken(format!("node {other} was elected instead"))),
            None => Err(self.not_taken(format!("not elected within {patience:?}"))),
        }
    }

    /// Waits until the successor has answered a new heartbeat, and has stored the whole log.
    async fn wait_until_ready(&self) -> Result<(), HandoverError> {
        let (raft, to, began) = (&self.node.raft, self.to.0, TokioInstant::now());
        let is_ready = |status: &RaftMetrics<TypeConfig>| {
            let answered = status.heartbeat.as_ref().and_then(|peers| *peers.get(&to)?);
            let stored = status.replication.as_ref().and_then(|peers| *peers.get(&to)?);
            answered.is_some_and(|sent_at| *sent_at >= began)
                && stored.map(|last| last.index) == status.last_log_index
        };

        raft.trigger().heartbeat().await.map_err(|_| HandoverError::NotLeader)?;
        let waiting = raft.wait(Some(QUESTION_TIMEOUT));
        match self.leadership.clone().during(waiting.metrics(is_ready, "the successor is ready")).await {
            Some(Ok(_)) => Ok(()),
            Some(Err(_)) => Err(self.not_taken(format!("it did not catch up within {QUESTION_TIMEOUT:?}"))),
            None => Err(HandoverError::NotLeader),
        }
    }

    /// Ends this term. openraft does so after a failed transfer, but only while its election timer is on.
    async fn stand_for_election(&mut self) {
        let interval = Duration::from_millis(self.node.settings.timings.heartbeat_interval_ms);
        // Another task may turn the timer off before openraft has looked at it.
        loop {
            self.node.raft.runtime_config().elect(true);
            if timeout(interval, self.leadership.ended()).await.is_ok() {
                break;
            }
        }
        self.node.switch_elections();
    }

    fn not_taken(&self, reason: String) -> HandoverError {
        HandoverError::NotTaken { node: self.to, reason }
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        self.node.successor.send_replace(None);
    }
}

fn check_successor(node: &Inner, to: NodeId) -> Result<(), HandoverError> {
    let view = node.view().borrow();
    if !view.leads() {
        return Err(HandoverError::NotLeader);
    }
    if !view.voters.contains(&to) || to == node.settings.node {
        return Err(HandoverError::NotVoter(to));
    }
    match view.lag.get(&to).copied().flatten() {
        Some(lag) if lag <= node.settings.bounds.keep => Ok(()),
        Some(lag) => Err(HandoverError::Lagging { node: to, lag }),
        None => Err(HandoverError::Unheard(to)),
    }
}
