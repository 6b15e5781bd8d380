//! A transfer of the leadership that an operator asks for.

use super::{AdminService, unavailable};
use arbiter_control::{AskError, Snapshot};
use arbiter_core::command::{Command, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_raft::ProposeError;
use std::time::Duration;
use tonic::Status;

/// How long the entry may take to be committed.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the successor may take to answer a new leader. It covers a lost packet and a slow disk.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1_500);

impl AdminService {
    /// Records in the log who has asked for it, and then transfers the leadership.
    pub(super) async fn transfer_leadership(
        &self,
        snapshot: &Snapshot,
        to: NodeId,
        by: String,
    ) -> Result<(), Status> {
        let name = snapshot.state.policy.node_name(to);
        if let Some(why) = self.why_no_successor(snapshot, to).await {
            return Err(Status::failed_precondition(format!("{why}; nothing was changed")));
        }

        let proposal = Proposal { wall_ms: snapshot.wall_ms, command: Command::HandOver { to, by } };
        self.raft.propose(proposal, PROPOSE_TIMEOUT).await.map_err(|error| match error {
            ProposeError::NotLeader { .. } => self.no_leader(),
            ProposeError::Unknown(_) => Status::deadline_exceeded(error.to_string()),
            other => Status::unavailable(other.to_string()),
        })?;

        self.control.hand_over(to).await.map_err(|error| match error {
            AskError::NotLeader { .. } => self.no_leader(),
            // `unavailable` would mean that there is no leader, and that the caller should try again.
            AskError::Unavailable(why) if self.raft.view().borrow().leads() => {
                Status::failed_precondition(format!("{} still leads, and not {name}: {why}", self.me))
            }
            other => unavailable(other),
        })
    }

    /// Why the leadership can't go to this node.
    pub(super) async fn why_no_successor(&self, snapshot: &Snapshot, node: NodeId) -> Option<String> {
        let name = snapshot.state.policy.node_name(node);
        if !snapshot.view.voters.contains(&node) {
            return Some(format!("{name} is not a voter"));
        }
        if node != snapshot.me && !self.is_followed_by(node).await {
            return Some(format!("{name} does not answer the leader {}", self.me));
        }
        None
    }

    /// Whether a node stores this leader's entries. A leader that has just been elected does not know that yet.
    async fn is_followed_by(&self, node: NodeId) -> bool {
        let follows = || {
            let has_answered = self.raft.view().borrow().lag.get(&node).is_some_and(Option::is_some);
            has_answered && self.raft.stores(node)
        };
        let mut view = self.raft.view();
        let waited = async { while !follows() && view.changed().await.is_ok() {} };
        tokio::time::timeout(ANSWER_TIMEOUT, waited).await.is_ok()
    }
}
