//! The history of a disk: the runs of the process on it.

use super::progress::Progress;
use crate::record::{self, meta_key};
use crate::store::{Batch, Store, StoreError};
use arbiter_core::ids::{Incarnation, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

const KEY: &str = "runs";
const WHAT: &str = "the runs of the node";

/// The maximum number of runs in the record. A run takes 60 bytes, and the record must fit in one value of the store.
/// If a peer remembers an older run, the disk is accepted if that run had no more durable writes than the oldest run
/// here found.
const MAX_RUNS: usize = 64;

/// One run of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Run {
    name: u64,
    /// The number of durable writes when it began, which is all that the earlier runs wrote.
    began_at: u64,
}

/// The latest runs of the process on one disk, in order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Runs {
    /// The disk. Reports about another disk, for example from before a recovery, are ignored.
    disk: Incarnation,
    runs: VecDeque<Run>,
    /// The disk was rolled back, and this node remembers the newer data.
    #[serde(default)]
    gone_back: Option<NodeId>,
    /// The number of durable writes when this process started.
    #[serde(skip)]
    written_at_start: u64,
    /// Whether this run is recorded.
    #[serde(skip)]
    begun: bool,
    /// A rollback was detected and is not written yet.
    #[serde(skip)]
    is_unsaved: bool,
}

impl Runs {
    /// Reads the record of this disk. `written_at_start` is the number of its durable writes.
    pub fn read(store: &dyn Store, disk: Incarnation, written_at_start: u64) -> Result<Self, StoreError> {
        let bytes = store.get(&meta_key(KEY))?;
        let known: Option<Self> = bytes.map(|bytes| record::decode(WHAT, &bytes)).transpose()?;
        let new = || Self {
            disk,
            runs: VecDeque::new(),
            gone_back: None,
            written_at_start: 0,
            begun: false,
            is_unsaved: false,
        };
        let known = known.filter(|known| known.disk == disk).unwrap_or_else(new);
        Ok(Self { written_at_start, ..known })
    }

    /// The same history with this run added.
    pub fn with_run(&self, name: u64) -> Self {
        let mut runs = self.runs.clone();
        runs.push_back(Run { name, began_at: self.written_at_start });
        while runs.len() > MAX_RUNS {
            runs.pop_front();
        }
        Self { runs, begun: true, ..self.clone() }
    }

    pub fn put(&self, batch: &mut Batch) -> Result<(), StoreError> {
        batch.put(meta_key(KEY), record::encode(WHAT, self)?);
        Ok(())
    }

    /// Adds the record to the batch if a rollback was detected since the last write. Returns whether it did.
    pub fn put_changes(&mut self, batch: &mut Batch) -> Result<bool, StoreError> {
        if self.is_unsaved {
            self.put(batch)?;
        }
        Ok(std::mem::take(&mut self.is_unsaved))
    }

    pub fn progress(&self, written: u64) -> Option<Progress> {
        let run = self.runs.back().filter(|_| self.begun)?;
        Some(Progress { disk: self.disk, run: run.name, began_at: run.began_at, written })
    }

    /// Whether the disk lacks data that it had according to this report.
    pub fn is_missing(&self, said: &Progress) -> bool {
        if said.disk != self.disk {
            return false;
        }
        let known = self.runs.iter().position(|run| run.name == said.run);
        // All writes of a run are durable when the next one begins. The newest run is the current one, so its numbers
        // come from this process.
        let left = match known {
            Some(at) => self.runs.get(at + 1),
            None => self.runs.front(),
        };
        left.is_some_and(|next| next.began_at < said.written)
    }

    /// Records that the disk was rolled back, as reported by this peer.
    pub fn set_rolled_back(&mut self, peer: NodeId) {
        if self.gone_back.is_none() {
            (self.gone_back, self.is_unsaved) = (Some(peer), true);
        }
    }

    pub fn rollback_seen_by(&self) -> Option<NodeId> {
        self.gone_back
    }
}
