//! The interface of the control loop to the replicated log.

use arbiter_core::command::{Applied, EntryId, Proposal};
use arbiter_core::ids::{NodeId, Term};
use arbiter_core::report::LogEnd;
use arbiter_core::state::ClusterState;
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;

/// The role of a node in Raft.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Role {
    Leader,
    /// A voter that does not lead.
    #[default]
    Follower,
    Candidate,
    /// A node without a vote.
    Learner,
}

/// The state of Raft on this node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    pub role: Role,
    pub term: Term,
    /// The leader that this node knows.
    pub leader: Option<NodeId>,
    /// If this node does not lead: milliseconds since a Raft message of the leader arrived.
    pub leader_heard_ms: Option<u64>,
    /// Milliseconds since this node has stored a vote; 0 while it stores one.
    pub voted_ms: Option<u64>,
    /// If this node leads: milliseconds since a majority last acknowledged it.
    pub quorum_acked_ms: Option<u64>,
    /// The last entry of its log.
    pub last_log: LogEnd,
    /// The cluster has not admitted this node's disk.
    pub not_admitted: bool,
    /// The last index applied.
    pub applied: u64,
    pub voters: BTreeSet<NodeId>,
    pub learners: BTreeSet<NodeId>,
    /// The Raft state of each member, this node included.
    pub members: Arc<BTreeMap<NodeId, Peer>>,
    /// The old and the new voters, while a change of them is in progress.
    pub joint: Option<[BTreeSet<NodeId>; 2]>,
    /// The duration in milliseconds of the slowest recent write to this node's disk, also of one that has not ended. `None` if all were
    /// fast.
    pub disk_slow_ms: Option<u64>,
    /// The error after which Raft has stopped for good, if there is one.
    pub fatal: Option<String>,
}

impl View {
    /// Whether a majority has answered this leader within a lease. A leader that is cut off still says that it leads.
    pub fn is_backed(&self, lease_ms: u64) -> bool {
        self.quorum_acked_ms.is_some_and(|ms| ms <= lease_ms)
    }

    /// Whether a leader is there that a majority follows. Raft still names a leader that has died, and a leader that has lost its majority
    /// still names itself.
    pub fn has_leader(&self, lease_ms: u64) -> bool {
        let silent_ms = if self.role == Role::Leader { self.quorum_acked_ms } else { self.leader_heard_ms };
        self.leader.is_some() && silent_ms.is_some_and(|ms| ms <= lease_ms)
    }

    /// The voters that don't store in time what this leader sends them, so that it can't form a majority with them. Empty if this node does
    /// not lead, because only a leader knows it.
    ///
    /// A voter can be heard and store nothing, for example if the network between the two loses large packets.
    pub fn lagging_voters(&self) -> BTreeSet<NodeId> {
        let lags = |voter: &&NodeId| {
            let stores = self.members.get(voter).is_some_and(|member| member.stores);
            self.role == Role::Leader && self.leader != Some(**voter) && !stores
        };
        self.voters.iter().filter(lags).copied().collect()
    }
}

/// What Raft knows about a member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peer {
    /// Its address (`host:port`), as given when it was added.
    pub address: String,
    /// Known to the leader only: the number of entries that the member lacks.
    pub lag: Option<u64>,
    /// Known to the leader only: milliseconds since the member last answered. `None` if it never did.
    pub answered_ms: Option<u64>,
    /// Known to the leader only: it answers, and stores log entries in time.
    pub stores: bool,
}

/// Why a proposal has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Another node leads, or none.
    #[error("this node does not lead{}", .leader.map(|l| format!("; node {l} does")).unwrap_or_default())]
    NotLeader { leader: Option<NodeId> },
    /// The entry may be committed, now or later.
    #[error("no answer within {0} ms: it may be committed, now or later")]
    Unknown(u64),
    /// Nothing was proposed, for this reason.
    #[error("{0}")]
    NotProposed(String),
}

/// The replicated log.
#[async_trait]
pub trait Consensus: Send + Sync + 'static {
    /// Proposes an entry if this node leads. The proposal is never forwarded and never repeated.
    async fn propose(&self, proposal: Proposal, timeout_ms: u64) -> Result<(EntryId, Applied), ProposeError>;

    /// The replicated state. It changes after each applied entry.
    fn state(&self) -> watch::Receiver<Arc<ClusterState>>;

    /// Changes when the role, the term, the leader or the members change.
    fn changes(&self) -> watch::Receiver<u64>;

    fn view(&self) -> View;

    /// Calls one election.
    fn campaign(&self);

    /// Transfers the leadership to a node. Afterwards the view shows whether this has worked.
    async fn hand_over(&self, to: NodeId) -> Result<(), String>;
}
