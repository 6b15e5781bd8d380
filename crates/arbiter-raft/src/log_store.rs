//! Raft's log and vote on the disk.

mod read;

use crate::disk::Disk;
use crate::planted::{Bug, planted};
use crate::record::{self, LOG, meta_key};
use crate::store::{Batch, Store, StoreError};
use crate::types::{Entry, LogId, TypeConfig, Vote};
use arbiter_core::ids::LogIndex;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How many of the newest entries stay in memory, so that replicating and applying them needs no disk reads.
const RECENT_ENTRIES: usize = 64;
/// The same limit in bytes.
const RECENT_BYTES: usize = 512 * 1024;
/// How many bytes of entries are sent to a peer in one message. A single entry may be longer.
const SEND_BYTES: usize = 1024 * 1024;

/// The log and the vote. Clones share them.
#[derive(Clone)]
pub struct LogStore {
    disk: Disk,
    log: Arc<Mutex<Log>>,
    committed: watch::Sender<LogIndex>,
}

/// The state of the log in memory.
#[derive(Default)]
struct Log {
    purged: Option<LogId>,
    last: Option<LogId>,
    /// The newest entries, without a gap. An entry that is not written yet is always here.
    recent: BTreeMap<u64, Recent>,
    recent_bytes: usize,
    vote_write: Option<VoteWrite>,
}

/// The newest write of a vote.
#[derive(Clone, Copy)]
enum VoteWrite {
    UnderWay,
    Ended(Instant),
}

struct Recent {
    entry: Entry,
    bytes: usize,
    written: bool,
}

impl Log {
    fn push(&mut self, entry: Entry, bytes: usize) {
        self.last = Some(entry.log_id);
        self.recent_bytes += bytes;
        self.recent.insert(entry.log_id.index, Recent { entry, bytes, written: false });
    }

    /// The entries up to `upto` are written, so they can be read from the disk.
    fn written(&mut self, upto: u64) {
        for (_, recent) in self.recent.range_mut(..=upto) {
            recent.written = true;
        }
        // The newest one stays, however long it is: it is sent again and again until every peer has it.
        while self.recent.len() > 1
            && (self.recent.len() > RECENT_ENTRIES || self.recent_bytes > RECENT_BYTES)
        {
            match self.recent.first_entry() {
                Some(oldest) if oldest.get().written => self.recent_bytes -= oldest.remove().bytes,
                _ => break,
            }
        }
    }

    fn retain(&mut self, keep: impl Fn(u64) -> bool) {
        self.recent.retain(|index, _| keep(*index));
        self.recent_bytes = self.recent.values().map(|recent| recent.bytes).sum();
    }
}

impl LogStore {
    /// Opens the log and reads it completely, so that an unreadable entry or a gap is found before this node sends any
    /// message.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`], [`StoreError::Newer`] or [`StoreError::Unknown`], or a read error.
    pub fn open(disk: Disk) -> Result<Self, StoreError> {
        let (purged, last) = read_whole(disk.store(), &mut |_| ())?;
        // Raft reads these first, and its own error would not say what is wrong with them.
        let _: Option<Vote> = read_meta(disk.store(), "vote")?;
        let _: Option<Option<LogId>> = read_meta(disk.store(), "committed")?;
        let log = Log { purged, last, ..Log::default() };
        Ok(Self { disk, log: Arc::new(Mutex::new(log)), committed: watch::Sender::default() })
    }

    pub fn disk(&self) -> Disk {
        self.disk.clone()
    }

    /// The newest committed index that Raft has reported since the start, or zero.
    pub fn committed(&self) -> watch::Receiver<LogIndex> {
        self.committed.subscribe()
    }

    /// The last entry of the log, even if it is purged.
    pub fn last(&self) -> Option<LogId> {
        self.lock().last
    }

    /// How long ago this process has stored a vote, for itself or for another node. Zero while it stores one.
    pub fn voted(&self) -> Option<Duration> {
        self.lock().vote_write.map(|write| match write {
            VoteWrite::UnderWay => Duration::ZERO,
            VoteWrite::Ended(at) => at.elapsed(),
        })
    }

    /// Whether no vote and no entry was ever stored.
    ///
    /// # Errors
    /// The vote can't be read.
    pub fn is_pristine(&self) -> Result<bool, StoreError> {
        let vote: Option<Vote> = read_meta(self.disk.store(), "vote")?;
        Ok(vote.is_none() && self.lock().last.is_none())
    }

    /// The stored vote.
    ///
    /// # Errors
    /// The vote can't be read.
    pub fn stored_vote(&self) -> Result<Option<Vote>, StoreError> {
        read_meta(self.disk.store(), "vote")
    }

    fn lock(&self) -> MutexGuard<'_, Log> {
        // No code panics while it holds the lock. If it did, each field would still be valid.
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that the snapshot, which ends with `covered`, contains all purged entries.
    ///
    /// # Errors
    /// Entries are missing, for example after a power cut under a version that purged too early.
    pub fn check_covered(&self, covered: Option<LogId>) -> Result<(), StoreError> {
        check_snapshot_covers(covered, self.lock().purged)
    }

    /// Entries with `from <= index < to`, up to `cap_bytes` in total, but at least one if there is any.
    async fn entries(&self, from: u64, to: Option<u64>, cap_bytes: usize) -> Result<Vec<Entry>, StoreError> {
        let (from, oldest, recent) = {
            let log = self.lock();
            let from = log.purged.map_or(from, |purged| from.max(purged.index.saturating_add(1)));
            let end = to.unwrap_or(u64::MAX).max(from);
            let oldest = log.recent.first_key_value().map_or(u64::MAX, |(index, _)| *index);
            let recent: Vec<(Entry, usize)> =
                log.recent.range(from..end).map(|(_, recent)| (recent.entry.clone(), recent.bytes)).collect();
            (from, oldest, recent)
        };
        let mut left = cap_bytes;
        let mut found = Vec::new();
        let disk_end = to.map_or(oldest, |to| to.min(oldest));
        if from < disk_end {
            (found, left) =
                read::entries(&self.disk, from, (disk_end != u64::MAX).then_some(disk_end), left).await?;
        }
        for (entry, bytes) in recent {
            if left < bytes && !found.is_empty() {
                break;
            }
            left = left.saturating_sub(bytes);
            found.push(entry);
        }
        Ok(found)
    }

    async fn put_meta<T: serde::Serialize>(&self, name: &str, value: &T) -> Result<(), StoreError> {
        let mut batch = Batch::default();
        batch.put(meta_key(name), record::encode(name, value)?);
        self.disk.write(batch, !planted(Bug::VoteBeforeSync)).await
    }
}

/// Reads the whole log. Returns the last purged entry and the last entry.
///
/// # Errors
/// [`StoreError::Corrupt`], also for a gap, or [`StoreError::Newer`], or a read error.
pub(crate) fn read_whole(
    store: &dyn Store,
    visit: &mut dyn FnMut(Entry),
) -> Result<(Option<LogId>, Option<LogId>), StoreError> {
    let purged: Option<LogId> = read_meta(store, "purged")?;
    let mut last = purged;
    let mut failed = None;
    record::visit_records(store, LOG, 0, None, &mut |index, bytes| {
        let checked = record::decode::<Entry>("a log entry", bytes)
            .and_then(|entry| check_follows(last, index, &entry).map(|log_id| (log_id, entry)));
        match checked {
            Ok((log_id, entry)) => {
                last = Some(log_id);
                visit(entry);
                ControlFlow::Continue(())
            }
            Err(error) => {
                failed = Some(error);
                ControlFlow::Break(())
            }
        }
    })?;
    failed.map_or(Ok((purged, last)), Err)
}

pub(crate) fn read_meta<T: serde::de::DeserializeOwned>(
    store: &dyn Store,
    name: &str,
) -> Result<Option<T>, StoreError> {
    store.get(&meta_key(name))?.map(|bytes| record::decode(name, &bytes)).transpose()
}

/// Checks that a snapshot up to `covered` contains all purged entries.
pub(crate) fn check_snapshot_covers(covered: Option<LogId>, purged: Option<LogId>) -> Result<(), StoreError> {
    match purged {
        Some(purged) if covered < Some(purged) => Err(StoreError::Corrupt(format!(
            "the log begins after entry {}, but no snapshot reaches that entry",
            purged.index
        ))),
        _ => Ok(()),
    }
}

/// Checks that the entry follows the last one.
fn check_follows(last: Option<LogId>, index: u64, entry: &Entry) -> Result<LogId, StoreError> {
    // No entry can follow the largest index.
    let next = last.map_or(Some(0), |last| last.index.checked_add(1));
    if entry.log_id.index != index || Some(index) != next || Some(entry.log_id) <= last {
        return Err(StoreError::Corrupt(format!(
            "the log has {} at position {index}, where {} must follow",
            entry.log_id,
            next.map_or_else(|| "no entry".to_owned(), |next| format!("entry {next}"))
        )));
    }
    Ok(entry.log_id)
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, Option<u64>) {
    let from = match range.start_bound() {
        Bound::Included(from) => *from,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(last) => Some(last.saturating_add(1)),
        Bound::Excluded(to) => Some(*to),
        Bound::Unbounded => None,
    };
    (from, to)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let (from, to) = bounds(&range);
        self.entries(from, to, usize::MAX).await.map_err(io::Error::from)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.entries(start, Some(end), SEND_BYTES).await.map_err(io::Error::from)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.stored_vote().map_err(io::Error::from)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let log = self.lock();
        Ok(LogState { last_purged_log_id: log.purged, last_log_id: log.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.lock().vote_write = Some(VoteWrite::UnderWay);
        let written = self.put_meta("vote", vote).await;
        self.lock().vote_write = Some(VoteWrite::Ended(Instant::now()));
        written.map_err(io::Error::from)
    }

    /// The committed index tells the next start how far it can apply the log at once. If it is lost, the leader sends
    /// it again. So it needs no barrier of its own and becomes durable with the next one.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let mut batch = Batch::default();
        batch.put(meta_key("committed"), record::encode("committed", &committed)?);
        self.disk.submit(batch, false, |_| ()).await;
        if let Some(committed) = committed {
            self.committed.send_replace(LogIndex(committed.index));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.disk.settle().await?;
        let committed: Option<Option<LogId>> = read_meta(self.disk.store(), "committed")?;
        // The committed index may be durable although a truncation or a crash removed the entries.
        let last = self.lock().last;
        Ok(committed.flatten().map(|committed| last.map_or(committed, |last| committed.min(last))))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut batch = Batch::default();
        let mut upto = None;
        for entry in entries {
            let bytes = record::encode("a log entry", &entry)?;
            record::put_parts(&mut batch, LOG, entry.log_id.index, &bytes);
            upto = Some(entry.log_id.index);
            self.lock().push(entry, bytes.len());
        }
        let log = self.log.clone();
        let done = move |result: Result<(), StoreError>| {
            if let (Ok(()), Some(upto)) = (&result, upto) {
                log.lock().unwrap_or_else(PoisonError::into_inner).written(upto);
            }
            callback.io_completed(result.map_err(io::Error::from));
        };
        self.disk.submit(batch, !planted(Bug::EntriesBeforeSync), done).await;
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.disk.settle().await?;
        let from = last.map_or(0, |last| last.index.saturating_add(1));
        {
            let mut log = self.lock();
            log.retain(|index| index < from);
            log.last = log.last.min(last).max(log.purged);
        }

        let mut batch = Batch::default();
        record::delete_records(self.disk.store(), &mut batch, LOG, from, None)?;
        self.disk.write(batch, true).await.map_err(io::Error::from)
    }

    /// Raft purges only what a durable snapshot covers. So this needs no barrier: if a crash brings the entries back, they
    /// are purged again.
    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        {
            let mut log = self.lock();
            if log.purged >= Some(upto) {
                return Ok(());
            }
            log.purged = Some(upto);
            log.last = log.last.max(Some(upto));
            log.retain(|index| index > upto.index);
        }

        self.disk.settle().await?;
        let mut batch = Batch::default();
        batch.put(meta_key("purged"), record::encode("purged", &upto)?);
        record::delete_records(self.disk.store(), &mut batch, LOG, 0, Some(upto.index.saturating_add(1)))?;
        self.disk.write(batch, false).await.map_err(io::Error::from)
    }
}

#[cfg(test)]
mod tests;
