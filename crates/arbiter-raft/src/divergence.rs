//! Rejects log entries that contradict committed ones.
//!
//! Raft rules this out as long as no disk loses durable data. If a disk did and it was not detected in time (see
//! [`crate::rollback`]), a majority may have committed other entries in place of committed ones. openraft does not
//! check this: below the committed index it assumes that the leader's entries are the same as its own. A build with
//! assertions then panics at each start. In a build without them the state of this node silently differs from the
//! others.
//!
//! So entries are compared before openraft gets them. If they differ, this node stops taking part and reports it. Its
//! disk may be the only one with the committed data, so an operator must decide which log to keep.

use crate::admission::AdmissionControl;
use crate::disk::Disk;
use crate::log_store::LogStore;
use crate::machine::Raft;
use crate::types::{LogId, TypeConfig};
use arbiter_core::ids::NodeId;
use openraft::errors::{Fatal, RaftError};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use openraft::rt::WatchReceiver;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{RaftLogReader, RaftMetrics};
use std::ops::Deref;
use std::sync::{Arc, Mutex, PoisonError};

/// The disk and the log while the node runs. They are taken out at shutdown, so that the directory is free.
pub(crate) type OpenDisk = Arc<Mutex<Option<(Disk, LogStore)>>>;

/// openraft's handle, with the check for entries that contradict committed ones.
pub(crate) struct GuardedRaft {
    raft: Raft,
    status: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    admission: AdmissionControl,
    disk: OpenDisk,
}

impl Deref for GuardedRaft {
    type Target = Raft;

    fn deref(&self) -> &Raft {
        &self.raft
    }
}

impl GuardedRaft {
    pub fn new(raft: Raft, admission: AdmissionControl, disk: OpenDisk) -> Self {
        Self { status: raft.metrics(), raft, admission, disk }
    }

    /// What Raft has last reported about itself. Raft waits while the result is held.
    pub fn status(&self) -> impl Deref<Target = RaftMetrics<TypeConfig>> {
        self.status.borrow_watched()
    }

    /// Accepts entries or a heartbeat from a leader.
    ///
    /// # Errors
    /// The node has stopped, or the entries contradict committed ones. In the second case the node is excluded from then on.
    pub async fn append_entries(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendResult<TypeConfig>, RaftError<TypeConfig>> {
        let disk = self.disk.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Some((_, log)) = disk else { return Err(RaftError::Fatal(Fatal::Stopped)) };
        if let Some(index) = self.diverged_at(log, &request).await {
            self.admission.diverged(NodeId(request.vote.leader_id.node_id), index);
            return Err(RaftError::Fatal(Fatal::Stopped));
        }
        self.raft.append_entries(request).await
    }

    /// The index at which the leader's log differs from the committed entries of this node.
    ///
    /// It is enough to compare the last of the leader's entries that is not above the committed index: two logs with
    /// the same entry at one index are the same up to that index.
    async fn diverged_at(
        &self,
        mut log: LogStore,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Option<u64> {
        let applied = self.status().last_applied.map_or(0, |applied| applied.index);
        let committed = applied.max(log.committed().borrow().0);
        let theirs = request.entries.iter().map(|entry| entry.log_id).chain(request.prev_log_id);
        let theirs = theirs.filter(|theirs| theirs.index <= committed).max_by_key(|theirs| theirs.index)?;
        // Usually it is the last entry of this node. Then nothing has to be read.
        if log.last() == Some(theirs) || our_entry_at(&mut log, theirs.index).await? == theirs {
            return None;
        }
        // A former leader may still send entries that were never committed. openraft rejects them because of its old vote.
        let vote = log.stored_vote().ok()?;
        vote.is_none_or(|vote| request.vote >= vote).then_some(theirs.index)
    }
}

/// The log id of this node's entry at an index; `None` if only the snapshot covers it.
async fn our_entry_at(log: &mut LogStore, index: u64) -> Option<LogId> {
    let entries = log.try_get_log_entries(index..=index).await.ok()?;
    entries.first().map(|entry| entry.log_id)
}
