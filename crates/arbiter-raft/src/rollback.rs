//! Detects a disk that was rolled back: a data directory that was restored from a copy, or a volume that was restored from
//! a snapshot.
//!
//! Such a disk looks valid, but it lacks votes and entries that it has acknowledged since the copy. If it voted, a
//! leader could be elected that lacks committed entries. The disk itself can't detect this, but its peers can:
//!
//! * Each disk stores the number of its durable writes ([`Disk::written`]). Each run of the node's process on it has a
//!   random number, which is durable before the node sends any message.
//! * Both are in the header of each message ([`DiskProgress`]). So a peer that receives an acknowledgement or a vote
//!   also gets the number of the write behind it.
//! * Each node remembers the newest progress of each peer's disk, and reports it in the header of each message to this peer.
//! * Each disk stores its latest runs, and how many writes were durable when each of them began. If a peer remembers a
//!   run that the disk does not know, or a write of an earlier run that the disk does not have, the disk was rolled
//!   back.
//!
//! A node asks its peers before it takes part in anything (see `superseded`), so it learns this at its start. It
//! records the rollback on its disk and stays excluded until the directory is moved away and the node is admitted with an
//! empty one, as after a lost disk.
//!
//! **Detected**, as soon as one peer answers that got a message from the disk after the copy was made: copies of a
//! stopped node, copies and volume snapshots of a running one, and disks that lose data after a successful fsync.
//! Restarts in between do not hide it.
//!
//! **Not detected:**
//! * If no such peer answers at the start, the node takes part until it hears from the first of them. Elections and
//!   commits until then remain. A node that has committed other entries rejects them (see `divergence`). Of three nodes
//!   only one is left then, and the cluster makes no decisions until an operator chooses a log.
//! * A leader counts its own disk for the majority. Its last write may be committed before a peer learns of it; the
//!   next message tells them, at the latest after one heartbeat interval. If the leader stopped within that time, a
//!   copy from just before this write is not detected.
//! * What a node remembers about a peer's *run* is durable within a second. The newest number becomes durable with the
//!   node's next write. A power cut can lose what is not durable yet.
//!
//! **Never refused**, as long as the disks keep their durable data: a disk that was down while the others continued,
//! because it has acknowledged nothing that it lacks; and any number of restarts and power cuts, of one node or of all
//! at once.

mod peers;
mod progress;
mod runs;

use crate::disk::Disk;
use crate::disk::write_count::{self, WriteCount};
use crate::store::{Batch, StoreError};
use arbiter_core::ids::{Incarnation, NodeId};
use arbiter_proto::v1::{DiskProgress, PeerHeader};
use peers::PeerDisks;
use progress::Progress;
use runs::Runs;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// What this node knows about the past of its own disk, and about its peers' disks.
pub(crate) struct DiskHistory {
    written: Arc<WriteCount>,
    runs: Mutex<Runs>,
    peers: Mutex<PeerDisks>,
}

impl DiskHistory {
    /// Reads the records on the disk. Changes nothing.
    ///
    /// # Errors
    /// A record can't be read.
    pub fn open(disk: &Disk, incarnation: Incarnation) -> Result<Self, StoreError> {
        let written = write_count::read(disk.store())?;
        let runs = Mutex::new(Runs::read(disk.store(), incarnation, written)?);
        let peers = Mutex::new(PeerDisks::read(disk.store())?);
        Ok(Self { written: disk.count(), runs, peers })
    }

    /// The history of a disk in its first run.
    #[cfg(test)]
    pub fn of_new_disk(incarnation: Incarnation) -> Self {
        let store = crate::store::MemStore::new();
        let runs = Runs::read(&store, incarnation, 0).expect("there is nothing to read").with_run(1);
        Self { written: Arc::new(WriteCount::of(&store)), runs: Mutex::new(runs), peers: Mutex::default() }
    }

    /// Records this run of the process durably. The node must not send any message before.
    ///
    /// # Errors
    /// The record can't be written.
    pub async fn begin(&self, disk: &Disk, run: u64) -> Result<(), StoreError> {
        let mut batch = Batch::default();
        let begun = self.runs().with_run(run);
        begun.put(&mut batch)?;
        disk.write(batch, true).await?;
        *self.runs() = begun;
        Ok(())
    }

    /// The progress of this node's disk; `None` before [`DiskHistory::begin`].
    pub fn progress(&self) -> Option<DiskProgress> {
        self.runs().progress(self.written.get()).map(DiskProgress::from)
    }

    /// What this node remembers about a peer's disk.
    pub fn of(&self, peer: NodeId) -> Vec<DiskProgress> {
        self.peers().of(peer).map(DiskProgress::from).collect()
    }

    /// Compares what a peer remembers about this node's disk with the disk. Returns whether the disk was rolled back.
    pub fn detects_rollback(&self, header: &PeerHeader) -> bool {
        let mut runs = self.runs();
        if header.remembered.iter().any(|said| runs.is_missing(&Progress::from(*said))) {
            runs.set_rolled_back(NodeId(header.sender));
        }
        runs.rollback_seen_by().is_some()
    }

    /// Records the progress of a peer's disk. Returns false if the disk has less data than this node remembers.
    pub fn record_progress(&self, header: &PeerHeader) -> bool {
        let said = header.progress.map(Progress::from);
        said.is_none_or(|said| self.peers().record_progress(NodeId(header.sender), said))
    }

    /// If this node's disk was rolled back: the peer that remembers newer data.
    pub fn rollback_seen_by(&self) -> Option<NodeId> {
        self.runs().rollback_seen_by()
    }

    /// Writes the changes. If only numbers have grown, it uses no barrier: each barrier increases a number, so two
    /// nodes would keep each other writing forever.
    ///
    /// # Errors
    /// The changes can't be written.
    pub async fn save(&self, disk: &Disk) -> Result<(), StoreError> {
        let mut batch = Batch::default();
        let new_run = self.peers().put_changes(&mut batch)?;
        let gone_back = self.runs().put_changes(&mut batch)?;
        match batch.is_empty() {
            true => Ok(()),
            false => disk.write(batch, new_run || gone_back).await,
        }
    }

    fn runs(&self) -> MutexGuard<'_, Runs> {
        // Each change is one step, so a panic elsewhere can't leave it half-done.
        self.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn peers(&self) -> MutexGuard<'_, PeerDisks> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
