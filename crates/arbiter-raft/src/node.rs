//! One node of the cluster: the interface of Raft for the rest of the program.

mod lifecycle;
mod tasks;

pub use lifecycle::OpenError;

use crate::addresses::Addresses;
use crate::admission::AdmissionControl;
use crate::disk::Disk;
use crate::divergence::{GuardedRaft, OpenDisk};
use crate::log_store::LogStore;
use crate::network::{IncomingSnapshot, LastContact, VoteQueue, Wire};
use crate::settings::Settings;
use crate::store::StoreError;
use crate::view::{RaftView, Standing};
use arbiter_core::access::AccessList;
use arbiter_core::ids::{LogIndex, NodeId, Term};
use arbiter_core::report::LogEnd;
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use futures::future::BoxFuture;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tasks::Tasks;
use tokio::sync::{Semaphore, watch};

type ListSource = Box<dyn Fn() -> BoxFuture<'static, AccessList> + Send + Sync>;

/// The parts of a node.
pub(crate) struct Inner {
    pub(crate) settings: Settings,
    pub(crate) addresses: Addresses,
    pub(crate) first_list: OnceLock<ListSource>,
    /// The cluster that was recovered without this node waits for its new disk.
    pub(crate) is_called_back: watch::Sender<bool>,
    pub(crate) wire: Arc<dyn Wire>,
    pub(crate) draw: Arc<dyn Fn() -> u64 + Send + Sync>,
    pub(crate) wall_ms: Arc<dyn Fn() -> UnixMs + Send + Sync>,
    pub(crate) admission: AdmissionControl,
    pub(crate) raft: GuardedRaft,
    pub(crate) state: watch::Receiver<Arc<ClusterState>>,
    pub(crate) standing: watch::Sender<Standing>,
    pub(crate) proposals: Arc<Semaphore>,
    /// One permit, for the current membership change.
    pub(crate) member_change: Arc<Semaphore>,
    pub(crate) last_contact: LastContact,
    pub(crate) votes: VoteQueue,
    pub(crate) incoming: tokio::sync::Mutex<IncomingSnapshot>,
    /// The node that gets the leadership, during a transfer.
    pub(crate) successor: watch::Sender<Option<NodeId>>,
    /// Held while the identity changes, so that forming a cluster and joining one exclude each other.
    pub(crate) identity_change: tokio::sync::Mutex<()>,
    /// Taken out at shutdown, so that the directory is free for the next start.
    disk: OpenDisk,
    elections: AtomicBool,
    /// When the last message of a leader was accepted. openraft forgets this with each new vote.
    leader_heard: Mutex<Option<tokio::time::Instant>>,
    /// The index that a leader has last announced as committed. This node may lack that entry.
    pub(crate) announced_commit: AtomicU64,
    /// When this process started.
    pub(crate) started: tokio::time::Instant,
    view: watch::Receiver<RaftView>,
    tasks: Tasks,
}

impl Inner {
    pub(crate) fn disk(&self) -> Result<(Disk, LogStore), StoreError> {
        self.look_at_disk(|disk, log| Some((disk.clone(), log.clone()))).ok_or(StoreError::Stopped)
    }

    /// For the questions of each step of the control loop, which need no handle of their own. `None` after the shutdown.
    fn look_at_disk<T>(&self, look: impl FnOnce(&Disk, &LogStore) -> Option<T>) -> Option<T> {
        let open = self.disk.lock().unwrap_or_else(PoisonError::into_inner);
        open.as_ref().and_then(|(disk, log)| look(disk, log))
    }

    /// Writes what this node has learned about disks. An error is not reported here: the disk then rejects all writes, and the
    /// process ends with the first error.
    pub(crate) async fn save_disk_history(&self) {
        if let Ok((disk, _)) = self.disk() {
            drop(self.admission.disk_history().save(&disk).await);
        }
    }

    pub(crate) fn view(&self) -> &watch::Receiver<RaftView> {
        &self.view
    }

    /// Whether a leadership transfer is in progress. Nothing is proposed then.
    pub(crate) fn hands_over(&self) -> bool {
        self.successor.borrow().is_some()
    }

    /// The time since the last message of a leader.
    pub(crate) fn leader_heard(&self) -> Option<Duration> {
        let last_contact = *self.leader_heard.lock().unwrap_or_else(PoisonError::into_inner);
        last_contact.map(|at| at.elapsed())
    }

    pub(crate) fn voted(&self) -> Option<Duration> {
        self.look_at_disk(|_, log| log.voted())
    }

    pub(crate) fn address_of(&self, peer: NodeId) -> Option<String> {
        let in_membership = self.view.borrow().addresses.get(&peer).cloned();
        self.addresses.of(peer, in_membership.as_deref())
    }

    /// The newest index that this node knows to be committed. It may lack that entry.
    pub(crate) fn known_commit(&self) -> u64 {
        self.admission.identity().admitted_at.max(self.announced_commit.load(Ordering::Relaxed))
    }

    pub(crate) fn note_leader_contact(&self) {
        *self.leader_heard.lock().unwrap_or_else(PoisonError::into_inner) = Some(tokio::time::Instant::now());
    }

    /// Every way to an election asks this first. The gate can't stop the only voter of an old membership, which needs no message to win.
    pub(crate) fn may_campaign(&self) -> bool {
        let last = self.disk().ok().and_then(|(_, log)| log.last());
        !self.admission.is_excluded() && self.admission.identity().is_admitted_in(last)
    }

    /// Elections are on if the control loop allows them. While the cluster is being formed there is no control loop yet. Then only
    /// the founder calls elections: the others may not hear it while they read and store a large policy.
    pub(crate) fn switch_elections(&self) {
        let is_founder =
            || self.admission.identity().founder.is_none_or(|founder| founder == self.settings.node);
        let founding = matches!(*self.standing.borrow(), Standing::Founding { .. }) && is_founder();
        let on = founding || self.elections.load(Ordering::Acquire);
        self.raft.runtime_config().elect(on && self.may_campaign());
    }

    /// Changes the status of this disk, and logs a change once.
    pub(crate) fn set_standing(&self, standing: Standing) {
        let changed = self.standing.send_if_modified(|current| {
            let changed = *current != standing;
            if changed {
                *current = standing.clone();
            }
            changed
        });
        if changed {
            match &standing {
                Standing::Refused { reason } => {
                    tracing::error!(reason, "this node does not take part in the cluster");
                }
                Standing::Waiting { reached, needed, obstacle } => {
                    tracing::info!(reached, needed, "waiting for the configured nodes: {obstacle}");
                }
                other => {
                    tracing::info!(standing = ?other, "the status of this disk in the cluster has changed")
                }
            }
        }
        self.switch_elections();
    }
}

#[derive(Clone)]
pub struct RaftNode {
    inner: Arc<Inner>,
}

impl RaftNode {
    pub(crate) fn inner(&self) -> &Inner {
        &self.inner
    }

    pub(crate) fn shared(&self) -> Arc<Inner> {
        Arc::clone(&self.inner)
    }

    /// The cluster's name, by which its certificates and data directories are known.
    pub fn cluster_name(&self) -> &str {
        &self.inner.settings.cluster_name
    }

    /// The replicated state as applied on this node. It changes after each batch of entries, before the proposers get
    /// their answers.
    pub fn state(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.inner.state.clone()
    }

    pub fn addresses(&self) -> &Addresses {
        &self.inner.addresses
    }

    /// This node's role in Raft.
    pub fn view(&self) -> watch::Receiver<RaftView> {
        self.inner.view.clone()
    }

    /// The time since the last Raft message of a leader; `None` if there was none since the start.
    pub fn leader_heard(&self) -> Option<Duration> {
        self.inner.leader_heard()
    }

    /// How long ago this node has stored a vote. Zero while it stores one; `None` if it has stored none since the start.
    pub fn voted(&self) -> Option<Duration> {
        self.inner.voted()
    }

    /// The last entry of this node's log.
    pub fn last_log(&self) -> LogEnd {
        let last = self.inner.look_at_disk(|_, log| log.last());
        last.map_or_else(LogEnd::default, |last| LogEnd {
            term: Term(last.leader_id.term),
            leader: NodeId(last.leader_id.node_id),
            index: LogIndex(last.index),
        })
    }

    /// The duration of the slowest recent write to this node's disk, finished or not; `None` if all were fast.
    pub fn disk_slow(&self) -> Option<Duration> {
        self.inner.look_at_disk(|disk, _| disk.slow())
    }

    /// Whether this node may start an election by itself when it hears no leader. This is off by default, and always on
    /// while the cluster is being formed.
    pub fn elections(&self, on: bool) {
        self.inner.elections.store(on, Ordering::Release);
        self.inner.switch_elections();
    }

    /// Starts an election at once, even if [`RaftNode::elections`] is off. On a leader, a learner, an excluded node and a new disk
    /// that lacks its admission this does nothing. A healthy leader steps down when it learns of the new term, although the voters that hold
    /// its lease elect no other node.
    ///
    /// # Errors
    /// The node has stopped.
    pub fn trigger_election(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            if !self.inner.may_campaign() {
                return Ok(());
            }
            self.inner.raft.trigger().elect(false).await.map_err(|_| StoreError::Stopped)
        })
    }

    /// Takes a snapshot soon, without waiting for the usual number of entries.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn trigger_snapshot(&self) -> Result<(), StoreError> {
        self.inner.raft.trigger().snapshot().await.map_err(|_| StoreError::Stopped)
    }

    /// Returns the reason when this process must end, because a write failed and nothing is acknowledged any more.
    /// Otherwise it never returns.
    pub async fn fatal(&self) -> String {
        let mut view = self.view();
        // `None` after a normal shutdown.
        let of_raft = async { view.wait_for(|view| view.fatal.is_some()).await.ok()?.fatal.clone() };
        tokio::select! {
            biased;
            Some(reason) = of_raft => reason,
            reason = self.inner.tasks.death() => reason,
        }
    }
}
