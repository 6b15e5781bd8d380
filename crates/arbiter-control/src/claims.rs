//! The leader's part in the [ownership](arbiter_core::ownership) of routes: it records its cluster's claims, and writes them into the tags.
//!
//! Nothing waits for this. A failover is planned and made whether or not a tag can be written.

use crate::compat;
use crate::proposals::{Proposals, Proposer};
use crate::tasks::EntryKind;
use arbiter_core::command::Command;
use arbiter_core::ids::LogIndex;
use arbiter_core::ownership::{Duties, OwnerTags, Owners, WriteResult};
use arbiter_core::plan::Situation;
use arbiter_core::state::{BATCH_LIMIT, ClusterState};
use arbiter_core::time::MonoMs;

#[derive(Debug, Default)]
pub(crate) struct Claims {
    pub owners: Owners,
    is_writing: bool,
    /// The log entry at which nothing was due. Only a read, a write or another entry can change that.
    idle_at: Option<LogIndex>,
}

impl Claims {
    pub fn read_ended(&mut self, tags: &OwnerTags, state: &ClusterState, started: MonoMs) {
        self.owners.note_read(tags, state, started);
        self.idle_at = None;
    }

    pub fn write_ended(&mut self, table: &str, result: WriteResult, now: MonoMs) {
        if let WriteResult::Refused(why) = &result {
            tracing::warn!(table, why, "the cluster's claim could not be written");
        }
        self.owners.note_write(table, result, now);
        self.is_writing = false;
    }

    /// Begins what is due.
    pub fn keep(&mut self, situation: &Situation<'_>, proposals: &mut Proposals, by: &mut Proposer<'_>) {
        let applied = by.state.applied.index;
        if self.is_writing || self.idle_at == Some(applied) || !compat::records_claims(by.state) {
            return;
        }

        let Duties { mut records, writes } =
            self.owners.duties(by.state, |route| situation.can_move(&route.id), by.now);
        self.idle_at = (records.is_empty() && writes.is_empty()).then_some(applied);

        if !records.is_empty() {
            let stamp = by.stamp();
            records.truncate(BATCH_LIMIT);
            proposals.propose(EntryKind::Claims, by.tasks, by.now, || Command::Records { stamp, records });
        }
        if let Some(write) = writes.into_iter().next() {
            tracing::info!(table = write.table, value = write.value, "writing the cluster's claim");
            self.is_writing = true;
            by.tasks.write_owner_tag(write);
        }
    }
}
