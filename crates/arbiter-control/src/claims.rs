//! The leader's part in the [ownership](arbiter_core::ownership) of routes: it records its cluster's claims, and writes them into the tags.
//!
//! Nothing waits for this. A failover is planned and made whether or not a tag can be written.

use crate::tasks::Tasks;
use arbiter_core::command::Record;
use arbiter_core::ids::LogIndex;
use arbiter_core::ownership::{Duties, OwnerTags, Owners, TagWrite, WriteResult};
use arbiter_core::plan::Situation;
use arbiter_core::state::{BATCH_LIMIT, ClusterState};
use arbiter_core::time::MonoMs;
use std::collections::VecDeque;

#[derive(Debug, Default)]
pub(crate) struct Claims {
    pub owners: Owners,
    /// The newest log entry when `due` was found. `None` if a read has outdated it.
    found_at: Option<LogIndex>,
    due: VecDeque<TagWrite>,
    /// The table whose tag is being written.
    writing: Option<String>,
}

impl Claims {
    pub fn read_ended(&mut self, tags: &OwnerTags, state: &ClusterState, started: MonoMs) {
        self.owners.note_read(tags, state, started);
        self.found_at = None;
    }

    pub fn write_ended(&mut self, result: WriteResult, now: MonoMs) {
        let Some(table) = self.writing.take() else { return };
        if let WriteResult::Refused(why) = &result {
            tracing::warn!(table, why, "the cluster's claim could not be written");
        }

        self.due.retain(|write| write.table != table);
        self.owners.note_write(&table, result, now);
    }

    /// Finds the writes that are due, and returns the new claims to record. Only a read or a log entry can change these.
    pub fn plan(&mut self, situation: &Situation<'_>, now: MonoMs) -> Vec<Record> {
        let state = situation.state;
        if self.found_at == Some(state.applied.index) || !state.takes_new_entries() {
            return Vec::new();
        }

        let Duties { mut records, writes } =
            self.owners.duties(state, |route| situation.can_move(&route.id), now);
        self.found_at = Some(state.applied.index);
        self.due = writes.into();

        records.truncate(BATCH_LIMIT);
        records
    }

    /// Begins the next write, unless one is under way.
    pub fn write_next(&mut self, state: &ClusterState, tasks: &mut Tasks) {
        if self.writing.is_some() || self.found_at != Some(state.applied.index) {
            return;
        }
        let Some(write) = self.due.pop_front() else { return };

        tracing::info!(table = write.table, value = write.value, "writing the cluster's claim");
        self.writing = Some(write.table.clone());
        tasks.write_owner_tag(write);
    }
}
