//! Why a proposal fails, and the limits that it can exceed.

use arbiter_core::ids::NodeId;

/// The maximum size of a proposal, in bytes of JSON. A policy with a thousand routes has about 0.3 MiB. The limit for
/// messages to peers is twice as large.
pub const PROPOSAL_LIMIT_BYTES: usize = 4 * 1024 * 1024;

/// The maximum number of pending proposals, many times what the control loop and all operators need. A leader whose voters
/// store nothing reaches the limit, because each of its entries may still be committed. A proposal is no longer pending when
/// Raft answers it or the leadership ends; after that Raft may never answer.
pub(crate) const PROPOSALS_LIMIT: usize = 128;

/// Why a proposal failed. Only after [`ProposeError::Unknown`] it may have been or be committed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Nothing was proposed: this node does not lead.
    #[error("this node does not lead{}", .leader.map(|id| format!(", node {id} does")).unwrap_or_default())]
    NotLeader {
        /// The current leader, if this node knows it.
        leader: Option<NodeId>,
    },
    /// Nothing was proposed: a leadership transfer is in progress.
    #[error("a leadership transfer is in progress")]
    HandingOver,
    /// Nothing was proposed: no majority has answered the leader in time.
    #[error("no majority of the voters answers the leader")]
    NoMajority,
    /// Nothing was proposed: too many proposals are pending.
    #[error("{PROPOSALS_LIMIT} proposals are already pending: the leader may have lost its majority")]
    Busy,
    /// Nothing was proposed: it is too long.
    #[error("the proposal has {bytes} bytes, {PROPOSAL_LIMIT_BYTES} are allowed")]
    TooLong { bytes: usize },
    /// It is unknown whether the proposal is or will be committed.
    #[error("it is unknown whether the proposal is or will be committed: {0}")]
    Unknown(String),
    /// Nothing was proposed: this node has stopped.
    #[error("this node has stopped")]
    Stopped,
}

impl ProposeError {
    /// Whether the proposal is certainly not committed and never will be.
    pub fn is_certainly_not_proposed(&self) -> bool {
        !matches!(self, Self::Unknown(_))
    }
}
