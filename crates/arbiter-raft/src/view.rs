//! The status of a node in Raft.

use crate::admission::AdmissionControl;
use crate::backlog::Backlog;
use crate::machine::Raft;
use crate::store::StoreError;
use crate::types::{LogId, TypeConfig};
use arbiter_core::ids::{Incarnation, LogIndex, NodeId, Term};
use arbiter_core::state::ClusterState;
use openraft::rt::WatchReceiver;
use openraft::{Instant as _, RaftMetrics, ServerState};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

/// The role of a node in Raft.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Role {
    /// It receives entries and does not vote. Also while there is no cluster yet.
    #[default]
    Learner,
    /// It receives entries from a leader, and votes.
    Follower,
    Candidate,
    /// It is the leader as far as it knows. A leader that can't reach the others has this role too: see
    /// [`RaftView::millis_since_quorum_ack`].
    Leader,
    Stopped,
}

/// The status of this node's disk in its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Standing {
    /// The disk is new. The node asks its peers what their disks hold.
    Waiting {
        /// How many configured members with a new disk are reachable, including this one.
        reached: usize,
        /// How many are needed to form a cluster.
        needed: usize,
        /// What it waits for, and what to do.
        obstacle: String,
    },
    /// The disk is a founding disk, and the cluster is being formed.
    Founding {
        /// The nodes that are missing for some seconds already, and what to do; empty if none is.
        missing: String,
    },
    Member,
    /// The disk is excluded until an operator decides.
    Refused {
        /// The reason, and what to do.
        reason: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftView {
    pub id: NodeId,
    pub incarnation: Incarnation,
    /// The status of its disk in the cluster.
    pub standing: Standing,
    /// The newest term that this node knows.
    pub term: Term,
    pub role: Role,
    pub leader: Option<NodeId>,
    /// The last entry in its log.
    pub last_log: LogIndex,
    /// The last entry that it knows to be committed, or zero.
    pub committed: LogIndex,
    /// The last entry that it has applied, or zero.
    pub applied: LogIndex,
    /// The last entry in its snapshot, or zero.
    pub snapshot: LogIndex,
    pub voters: BTreeSet<NodeId>,
    pub learners: BTreeSet<NodeId>,
    /// The address of each member according to the log: `host:port`.
    pub addresses: BTreeMap<NodeId, String>,
    /// The old and the new voters, while a change of them is in progress. Then a majority of both is needed.
    pub joint: Option<[BTreeSet<NodeId>; 2]>,
    /// Only on a leader: the milliseconds since a majority last acknowledged it, when this view was made.
    pub millis_since_quorum_ack: Option<u64>,
    /// Only on a leader: how many entries each peer lacks; `None` if it has not answered yet.
    pub lag: BTreeMap<NodeId, Option<u64>>,
    /// Only on a leader: since when a peer has lacked an entry. Peers that lack none are left out.
    pub lacking: BTreeMap<NodeId, Instant>,
    /// The reason why this process must end. Nothing is acknowledged any more.
    pub fatal: Option<String>,
}

impl RaftView {
    /// Whether this node is the leader, as far as it knows.
    pub fn leads(&self) -> bool {
        self.role == Role::Leader && self.fatal.is_none()
    }
}

fn index(log_id: Option<&LogId>) -> LogIndex {
    LogIndex(log_id.map_or(0, |log_id| log_id.index))
}

fn millis_since_quorum_ack(metrics: &RaftMetrics<TypeConfig>) -> Option<u64> {
    let is_alone = metrics.membership_config.membership().voter_ids().eq([metrics.id]);
    if is_alone && metrics.state == ServerState::Leader {
        return Some(0);
    }
    let age = metrics.last_quorum_acked?.elapsed();
    Some(u64::try_from(age.as_millis()).unwrap_or(u64::MAX))
}

fn view_of(
    metrics: &RaftMetrics<TypeConfig>,
    committed: LogIndex,
    incarnation: Incarnation,
    standing: Standing,
    disk_failure: Option<String>,
) -> RaftView {
    let membership = metrics.membership_config.membership();
    let voters: BTreeSet<NodeId> = membership.voter_ids().map(NodeId).collect();
    let all = membership.nodes().map(|(id, _)| NodeId(*id));
    let learners = all.filter(|id| !voters.contains(id)).collect();
    let last = metrics.last_log_index.unwrap_or(0);
    let lag_of = |matched: &Option<LogId>| matched.map(|matched| last.saturating_sub(matched.index));
    let lag = metrics.replication.iter().flatten().map(|(id, matched)| (NodeId(*id), lag_of(matched)));
    let fatal = disk_failure.or_else(|| match &metrics.running_state {
        Ok(()) | Err(openraft::errors::Fatal::Stopped) => None,
        Err(fatal) => Some(fatal.to_string()),
    });
    // Raft does not know that the disk is excluded.
    let is_excluded = matches!(standing, Standing::Refused { .. });
    RaftView {
        id: NodeId(metrics.id),
        incarnation,
        standing,
        term: Term(metrics.current_term),
        role: match metrics.state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader if is_excluded => Role::Follower,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        },
        leader: metrics.current_leader.filter(|id| !is_excluded || *id != metrics.id).map(NodeId),
        last_log: LogIndex(last),
        committed: committed.max(index(metrics.last_applied.as_ref())),
        applied: index(metrics.last_applied.as_ref()),
        snapshot: index(metrics.snapshot.as_ref()),
        voters,
        learners,
        addresses: membership.nodes().map(|(id, node)| (NodeId(*id), node.addr.clone())).collect(),
        joint: match membership.get_joint_config().as_slice() {
            [old, new] => Some([old, new].map(|voters| voters.iter().copied().map(NodeId).collect())),
            _ => None,
        },
        millis_since_quorum_ack: millis_since_quorum_ack(metrics),
        lag: lag.filter(|(id, _)| id.0 != metrics.id).collect(),
        lacking: BTreeMap::new(),
        fatal,
    }
}

/// The first failed write, and the data directory.
#[derive(Clone)]
pub(crate) struct Failures {
    pub folder: PathBuf,
    pub disk: watch::Receiver<Option<StoreError>>,
}

impl Failures {
    fn first(&self) -> Option<String> {
        let failure = self.disk.borrow();
        failure
            .as_ref()
            .map(|error| format!("the data directory {} has failed: {error}", self.folder.display()))
    }
}

/// Updates the view until Raft stops.
pub(crate) fn watch_view(
    raft: &Raft,
    admission: &AdmissionControl,
    mut standings: watch::Receiver<Standing>,
    mut failures: Failures,
    mut committed: watch::Receiver<LogIndex>,
    state: watch::Receiver<Arc<ClusterState>>,
) -> (watch::Receiver<RaftView>, impl Future<Output = ()> + use<>) {
    let incarnation = admission.identity().incarnation;
    let mut metrics = raft.metrics();
    let mut backlog = Backlog::default();
    let mut make = {
        let (metrics, standings) = (metrics.clone(), standings.clone());
        let (failures, committed) = (failures.clone(), committed.clone());
        move || {
            let standing = standings.borrow().clone();
            let mut view = view_of(
                &metrics.borrow_watched(),
                *committed.borrow(),
                incarnation,
                standing,
                failures.first(),
            );
            for (node, address) in &mut view.addresses {
                if let Some(recorded) = state.borrow().recorded_address(*node) {
                    address.clone_from(recorded);
                }
            }
            view.lacking = backlog.update(view.last_log.0, &view.lag, Instant::now());
            view
        }
    };
    let (sender, views) = watch::channel(make());
    let task = async move {
        loop {
            let ended = tokio::select! {
                biased;
                changed = metrics.changed() => changed.is_err(),
                changed = standings.changed() => changed.is_err(),
                changed = failures.disk.changed() => changed.is_err(),
                changed = committed.changed() => changed.is_err(),
            };
            let view = make();
            sender.send_if_modified(|current| {
                let changed = *current != view;
                *current = view;
                changed
            });
            if ended {
                return;
            }
        }
    };
    (views, task)
}
