//! The settings of a node.

use crate::network::Wire;
use crate::store::Store;
use arbiter_core::command::Mode;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::time::UnixMs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSettings {
    pub id: NodeId,
    /// The node's name. Error messages use it in the commands that they suggest.
    pub name: String,
    /// The address at which *this* node reaches it: `host:port`. Other nodes may use another address.
    pub address: String,
}

/// Raft's timings. They must be the same on all nodes: the receiver of a lease uses its own settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timings {
    /// The interval of the leader's heartbeats, and the deadline of each. So a round trip must take clearly less.
    pub heartbeat_interval_ms: u64,
    /// The lease: a voter that heard the leader within this time votes for no other node. A leader that no
    /// majority has answered within this time appends no entry.
    ///
    /// Two heartbeat intervals are enough if a node starts an election only after a majority has reported the leader as
    /// silent. A longer lease would only delay the replacement of a leader whose host is known to be dead. If Raft
    /// starts elections by itself, the lease must be longer than any pause of the leader.
    pub vote_lease_ms: u64,
    /// If Raft starts elections by itself, a follower first waits for the lease, and then for a random time between this
    /// value and the length of the lease.
    pub election_timeout_min_ms: u64,
    /// How long a leader may be silent before it is considered dead.
    pub election_timeout_max_ms: u64,
    /// The deadline of each chunk of a snapshot, including its installation.
    pub snapshot_timeout_ms: u64,
}

impl Default for Timings {
    /// For nodes that are a few milliseconds apart, on disks that need up to 50 ms for a barrier.
    fn default() -> Self {
        Self {
            heartbeat_interval_ms: 100,
            vote_lease_ms: 200,
            election_timeout_min_ms: 300,
            election_timeout_max_ms: 600,
            snapshot_timeout_ms: 3_000,
        }
    }
}

/// Limits for the length of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogBounds {
    /// A snapshot is taken after this many entries.
    pub snapshot_every: u64,
    /// How many entries stay in the log after a snapshot, for followers that lag a little.
    pub keep: u64,
}

impl Default for LogBounds {
    /// At most about 700 entries. Each start reads and applies them again.
    fn default() -> Self {
        Self { snapshot_every: 500, keep: 200 }
    }
}

#[derive(Debug, Clone)]
pub struct Settings {
    pub node: NodeId,
    /// The cluster's name. A data directory that was created under another name is refused.
    pub cluster_name: String,
    pub data_dir: PathBuf,
    /// All configured members, including this node, in the order of the configuration.
    pub members: Vec<MemberSettings>,
    /// The initial policy of a new cluster.
    pub seed_policy: Policy,
    /// The initial mode of a new cluster.
    pub seed_mode: Mode,
    /// Whether a new disk may help to form a cluster. If not, the host knows that one exists, and waits for it.
    pub may_found: bool,
    pub timings: Timings,
    pub bounds: LogBounds,
    /// Whether elections are on at the start. Later the control loop switches them. While the cluster is being formed
    /// they are always on.
    pub elections: bool,
}

impl Settings {
    pub fn member(&self, id: NodeId) -> Option<&MemberSettings> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The name of a member, or its id.
    pub fn name_of(&self, id: NodeId) -> String {
        self.member(id).map_or_else(|| id.to_string(), |member| member.name.clone())
    }

    /// The node that this one lets found the cluster. The order in the file makes no difference: each node may have a file of its own.
    ///
    /// The founder leads at first, and a witness is the best leader. Among several nodes the one with the lowest id is chosen.
    pub fn founder(&self) -> NodeId {
        let rank = |id: &NodeId| (!self.seed_policy.is_witness(*id), *id);
        self.members.iter().map(|member| member.id).min_by_key(rank).unwrap_or(self.node)
    }

    pub fn majority(&self) -> usize {
        self.members.len() / 2 + 1
    }
}

/// The external services of a node, which a simulation can replace.
#[derive(Clone)]
pub struct Environment {
    pub store: Arc<dyn Store>,
    /// The network to its peers.
    pub wire: Arc<dyn Wire>,
    /// Random numbers for incarnations and the cluster id.
    pub draw: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// The wall clock. Its times are only recorded for people.
    pub wall_ms: Arc<dyn Fn() -> UnixMs + Send + Sync>,
}

pub(crate) fn system_wall_ms() -> UnixMs {
    let now = rustix::time::clock_gettime(rustix::time::ClockId::Realtime);
    let seconds = u64::try_from(now.tv_sec).unwrap_or(0);
    UnixMs(seconds * 1_000 + u64::try_from(now.tv_nsec).unwrap_or(0) / 1_000_000)
}

/// Returns 64 random bits from the system.
///
/// # Errors
/// The system provides none.
pub(crate) fn system_random() -> std::io::Result<u64> {
    use std::io::Read;
    let mut bytes = [0; 8];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(u64::from_ne_bytes(bytes))
}

/// The timeout for questions outside of Raft: what a disk holds, an admission, a requested election. It is long enough
/// for a barrier on a slow disk and a lost packet, and short enough to try the next peer.
pub(crate) const QUESTION_TIMEOUT: Duration = Duration::from_millis(1_500);
