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

impl AdminService {
    /// Records in the log who has asked for it, and then transfers the leadership.
    pub(super) async fn transfer_leadership(
        &self,
        snapshot: &Snapshot,
        to: NodeId,
        by: String,
    ) -> Result<(), Status> {
        self.require_majority().await?;
        let proposal = Proposal { wall_ms: snapshot.wall_ms, command: Command::HandOver { to, by } };
        self.raft.propose(proposal, PROPOSE_TIMEOUT).await.map_err(|error| match error {
            ProposeError::NotLeader { .. } => self.no_leader(),
            ProposeError::Unknown(_) => Status::deadline_exceeded(error.to_string()),
            other => Status::unavailable(other.to_string()),
        })?;
        self.control.hand_over(to).await.map_err(|error| match error {
            AskError::NotLeader { .. } => self.no_leader(),
            other => unavailable(other),
        })
    }
}
