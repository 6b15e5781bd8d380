//! Checks every message between the network and Raft: only the recorded disk of a node takes part.
//!
//! A node that lost its disk has also lost its vote and its log entries. If it voted again under the same id, it could
//! elect a leader that lacks committed entries. So each new disk gets a random *incarnation*, and a disk takes part
//! only in one of two cases:
//!
//! * It is a founding disk. Every founding disk stores the founding record before any node votes, and the first command
//!   of the cluster commits the same record.
//! * Its admission is committed.
//!
//! Until then all Raft messages are blocked in both directions.
//!
//! An admitted disk may vote although its log is empty, but only for a log that has its admission
//! ([`Identity::is_admitted_in`]). A majority without the old disk committed that entry, so such a log holds everything that the old disk
//! helped to commit.

mod protocol;
mod refused;

pub use protocol::PROTOCOL;
pub use refused::Refused;

use crate::identity::Identity;
use crate::planted::{Bug, planted};
use crate::rollback::DiskHistory;
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_core::state::ClusterState;
use arbiter_proto::v1::PeerHeader;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// A refusal that continues is logged again after this time, so that it also appears in the newest part of the log.
const LOG_AGAIN_AFTER: Duration = Duration::from_secs(600);

/// How many different refusals are remembered: a few for each of nine peers. More of them can only come from a hostile
/// sender. Then all are forgotten, and some are logged twice.
const LOGGED_MAX: usize = 64;

/// How many characters of another cluster's name or id are logged: the name may be as long as a message.
const NAME_SHOWN: usize = 200;

/// Whether this node's disk takes part in its cluster, and which messages pass. Clones share the state.
#[derive(Clone)]
pub struct AdmissionControl {
    identity: Arc<Mutex<Identity>>,
    state: watch::Receiver<Arc<ClusterState>>,
    logged: Arc<LoggedRefusals>,
    excluded: Arc<AtomicBool>,
    must_ask_first: Arc<AtomicBool>,
    refused_by_peer: Arc<AtomicBool>,
    disk_history: Arc<DiskHistory>,
    diverged: Arc<Mutex<Option<Refused>>>,
}

impl AdmissionControl {
    /// `state` is the state that this node has applied. `disk_history` is what it knows about its own disk and the
    /// disks of its peers.
    pub(crate) fn new(
        identity: Identity,
        state: watch::Receiver<Arc<ClusterState>>,
        disk_history: Arc<DiskHistory>,
    ) -> Self {
        let excluded = Arc::new(AtomicBool::new(identity.succeeded_by.is_some()));
        Self {
            identity: Arc::new(Mutex::new(identity)),
            state,
            logged: Arc::default(),
            excluded,
            must_ask_first: Arc::default(),
            refused_by_peer: Arc::default(),
            disk_history,
            diverged: Arc::default(),
        }
    }

    /// Blocks Raft messages until [`AdmissionControl::peers_asked`] is called. The cluster of this disk may have been
    /// recovered without it while the node was down.
    pub fn ask_first(&self) {
        self.must_ask_first.store(true, Ordering::Release);
    }

    /// Whether to ask the peers if the cluster of this disk still exists: after a start, and after a peer has refused a
    /// message of this node.
    pub fn must_ask_peers(&self) -> bool {
        self.refused_by_peer.swap(false, Ordering::AcqRel) || self.must_ask_first.load(Ordering::Acquire)
    }

    pub fn peers_asked(&self) {
        self.must_ask_first.store(false, Ordering::Release);
    }

    /// A peer refused a message of this node. It may know that the cluster was recovered without this node.
    pub fn refused(&self, reason: &str) {
        self.refused_by_peer.store(true, Ordering::Release);
        self.log_refusal("another node refused a message of this node", reason);
    }

    pub fn identity(&self) -> Identity {
        self.lock().clone()
    }

    /// The caller must have written the identity durably before.
    pub fn set_identity(&self, identity: Identity) {
        *self.lock() = identity;
    }

    /// Blocks all messages until the process ends: the node was removed, or its cluster was recovered without it.
    pub fn exclude(&self) {
        self.excluded.store(true, Ordering::Release);
    }

    pub fn is_excluded(&self) -> bool {
        self.excluded.load(Ordering::Acquire) || self.exclusion().is_some()
    }

    /// Why this node is excluded although it is a member: its disk was restored from a copy, or the log of a leader
    /// contradicts its own committed entries.
    pub(crate) fn exclusion(&self) -> Option<Refused> {
        let node = self.lock().node;
        let restored = self.disk_history.rollback_seen_by().map(|peer| Refused::Restored { node, peer });
        // The value is set in one step, so a panic elsewhere can't leave it half-written.
        restored.or_else(|| self.diverged.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }

    /// A leader has a different entry at an index that this node has committed. All messages are blocked until the next
    /// start.
    pub(crate) fn diverged(&self, leader: NodeId, index: u64) {
        let node = self.lock().node;
        let refused = Refused::Diverged { node, leader, index };
        *self.diverged.lock().unwrap_or_else(PoisonError::into_inner) = Some(refused);
    }

    pub(crate) fn disk_history(&self) -> &DiskHistory {
        &self.disk_history
    }

    /// Processes what a peer reports about disks: what it remembers about this node's disk, and the progress of its own.
    fn compare_disks(&self, identity: &Identity, header: &PeerHeader) -> Result<(), Refused> {
        if self.disk_history.detects_rollback(header) {
            return Err(self.why_excluded(identity));
        }
        let sender = NodeId(header.sender);
        if self.disk_history.record_progress(header) { Ok(()) } else { Err(Refused::Behind { sender }) }
    }

    fn lock(&self) -> MutexGuard<'_, Identity> {
        // The identity is replaced in one step, so a panic elsewhere can't leave it half-written.
        self.identity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cluster that this disk takes part in.
    ///
    /// # Errors
    /// [`Refused::NotAdmitted`] before the disk is admitted. After that the reason why it is excluded, for example
    /// [`Refused::Removed`] or [`Refused::Superseded`].
    pub fn cluster(&self) -> Result<ClusterId, Refused> {
        let identity = self.identity();
        if self.is_excluded() {
            return Err(self.why_excluded(&identity));
        }
        identity.cluster.ok_or(Refused::NotAdmitted)
    }

    /// Whether this node may send Raft messages.
    ///
    /// # Errors
    /// As [`AdmissionControl::cluster`], and [`Refused::Asking`] after a start.
    pub fn may_call(&self) -> Result<(), Refused> {
        if self.must_ask_first.load(Ordering::Acquire) {
            return Err(Refused::Asking);
        }
        self.cluster().map(drop)
    }

    pub fn header_to(&self, target: NodeId) -> PeerHeader {
        let identity = self.lock();
        PeerHeader {
            version: PROTOCOL,
            cluster_id: identity.cluster.as_ref().map(|id| id.0.clone()).unwrap_or_default(),
            sender: identity.node.0,
            target: target.0,
            incarnation: identity.incarnation.0,
            admitted_at: identity.admitted_at,
            cluster_name: identity.cluster_name.clone(),
            progress: self.disk_history.progress(),
            remembered: self.disk_history.of(target),
        }
    }

    /// Logs why this node or a peer refused a message. The same refusal is logged once in `LOG_AGAIN_AFTER`, because
    /// it repeats many times a second. `NotAdmitted` and `Asking` are not logged: they end without an operator.
    ///
    /// The reason may be the text of a peer that runs another version. So the texts of these two refusals must never change.
    pub fn log_refusal(&self, what: &str, reason: &str) {
        let passes = [Refused::NotAdmitted, Refused::Asking].map(|refused| refused.to_string());
        if !passes.iter().any(|passing| passing == reason) && self.logged.should_log(what, reason) {
            tracing::warn!(reason, "{what}");
        }
    }

    /// Checks what every message must have, also before a cluster exists: protocol version, cluster name and target. If
    /// the sender is a peer of this cluster, its report about disks is processed.
    ///
    /// # Errors
    /// Why the message is refused.
    pub fn check_header(&self, header: Option<&PeerHeader>) -> Result<PeerHeader, Refused> {
        let header = self.validate_header(header)?;
        let identity = self.identity();
        if is_same_cluster(&identity, &header) && is_recorded_disk(&identity, &self.state.borrow(), &header) {
            // The question is answered even if the sender's disk is out of date: the answer tells the sender what is
            // remembered about it.
            drop(self.compare_disks(&identity, &header));
        }
        Ok(header)
    }

    fn validate_header(&self, header: Option<&PeerHeader>) -> Result<PeerHeader, Refused> {
        let header = header.ok_or(Refused::NoHeader)?;
        let (me, ours) = {
            let identity = self.lock();
            (identity.node, identity.cluster_name.clone())
        };
        if header.version != PROTOCOL {
            return Err(Refused::Version { sender: NodeId(header.sender), found: header.version });
        }
        if header.cluster_name != ours {
            let (sender, theirs) = (NodeId(header.sender), shortened(&header.cluster_name));
            return Err(Refused::OtherName { sender, theirs, ours });
        }
        if header.target != me.0 {
            return Err(Refused::OtherTarget { meant: NodeId(header.target), me });
        }
        Ok(header.clone())
    }

    /// Whether this cluster was recovered from the given one after its majority was lost for good.
    pub fn supersedes(&self, cluster: &str) -> bool {
        self.state.borrow().succeeds(&ClusterId(cluster.to_owned()))
    }

    /// Checks a Raft message or the answer to one: it must come from this cluster and from the recorded disk, and be
    /// for this node.
    ///
    /// # Errors
    /// Why the message is refused.
    pub fn check_peer(&self, header: Option<&PeerHeader>) -> Result<NodeId, Refused> {
        let header = self.validate_header(header)?;
        let identity = self.identity();
        let ours = identity.cluster.as_ref().ok_or(Refused::NotAdmitted)?;
        let sender = NodeId(header.sender);
        if header.cluster_id != ours.0 {
            let supersedes = self.supersedes(&header.cluster_id);
            let (theirs, ours) = (shortened(&header.cluster_id), ours.0.clone());
            return Err(match supersedes {
                true => Refused::LeftBehind { sender, theirs, ours },
                false => Refused::OtherCluster { sender, theirs, ours },
            });
        }
        let me = identity.node;
        if let Some(node) = [me, sender].into_iter().find(|node| self.state.borrow().was_removed(*node)) {
            return Err(Refused::Removed { node });
        }
        if self.is_excluded() {
            return Err(self.why_excluded(&identity));
        }
        if self.must_ask_first.load(Ordering::Acquire) {
            return Err(Refused::Asking);
        }
        if !is_recorded_disk(&identity, &self.state.borrow(), &header) && !planted(Bug::OtherDiskAdmitted) {
            return Err(Refused::OtherDisk { sender });
        }
        self.compare_disks(&identity, &header).map(|()| sender)
    }

    fn why_excluded(&self, identity: &Identity) -> Refused {
        match &identity.succeeded_by {
            Some(new) => Refused::Superseded { new: new.clone() },
            None => self.exclusion().unwrap_or(Refused::Removed { node: identity.node }),
        }
    }
}

fn shortened(name: &str) -> String {
    name.chars().take(NAME_SHOWN).collect()
}

/// The refusals that were logged, and when.
#[derive(Default)]
struct LoggedRefusals(Mutex<BTreeMap<(String, String), Instant>>);

impl LoggedRefusals {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<(String, String), Instant>> {
        // Each change is one step, so a panic elsewhere can't leave it half-done.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether to log this refusal. If so, it is noted as logged.
    fn should_log(&self, what: &str, reason: &str) -> bool {
        let now = Instant::now();
        let mut logged = self.lock();
        logged.retain(|_, at| now.duration_since(*at) < LOG_AGAIN_AFTER);
        if logged.len() >= LOGGED_MAX {
            logged.clear();
        }
        let key = (what.to_owned(), reason.to_owned());
        let should_log = !logged.contains_key(&key);
        if should_log {
            logged.insert(key, now);
        }
        should_log
    }
}

fn is_same_cluster(identity: &Identity, header: &PeerHeader) -> bool {
    identity.cluster.as_ref().is_some_and(|ours| ours.0 == header.cluster_id)
}

/// Whether the sender's disk is the recorded one, as far as this node can know.
fn is_recorded_disk(identity: &Identity, state: &ClusterState, header: &PeerHeader) -> bool {
    let sender = NodeId(header.sender);
    let shown = Some(Incarnation(header.incarnation));
    if state.cluster_id.is_some() {
        // A node that has not applied the entry that admitted the sender can't decide. It must not refuse: the sender
        // may be the leader that brings this entry.
        let recorded = state.recorded_disk(sender);
        recorded == shown || state.applied.index.0 < header.admitted_at
    } else {
        // A founding disk knows the other founding disks. A disk that joined later learns about all members from the log.
        identity.founders.is_empty()
            || header.admitted_at > 0
            || identity.founders.get(&sender).copied() == shown
    }
}

#[cfg(test)]
pub(crate) mod tests;
