//! The call log: the caller, time, tag and outcome of every call.

mod record;
mod tag;

pub use record::{CallRecord, Outcome, Reply};
pub use tag::Tag;

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// The number of records of each kind in memory. With about 1 KiB per record this is at most 20 MiB, and covers an hour of the reference
/// case at its busiest. A file keeps more.
const MAX_RECORDS: usize = 10_000;

/// The log. Clones share it.
///
/// Mutations and writes of tags are kept apart from describes, so that many describes can't displace an important call. [`Slice::complete`] says whether
/// records were dropped: a test that has missed records must not conclude that nothing happened.
#[derive(Debug, Clone)]
pub struct CallLog {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    state: Mutex<State>,
    /// Counts every new or changed record, so that others can wait without polling.
    version: watch::Sender<u64>,
}

#[derive(Debug)]
struct State {
    next_seq: u64,
    mutations: Kept,
    others: Kept,
    file: Option<File>,
}

#[derive(Debug, Default)]
struct Kept {
    records: VecDeque<CallRecord>,
    /// The highest number of a dropped record. Zero if none was dropped.
    dropped_seq: u64,
}

impl Kept {
    fn push(&mut self, record: CallRecord) {
        if self.records.len() >= MAX_RECORDS
            && let Some(old) = self.records.pop_front()
        {
            self.dropped_seq = old.seq;
        }
        self.records.push_back(record);
    }

    fn find(&mut self, seq: u64) -> Option<&mut CallRecord> {
        let index = self.records.binary_search_by_key(&seq, |record| record.seq).ok()?;
        self.records.get_mut(index)
    }

    fn since(&self, seq: u64) -> impl Iterator<Item = &CallRecord> {
        self.records.iter().skip(self.records.partition_point(|record| record.seq <= seq))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Slice {
    /// The records, in ascending order.
    pub calls: Vec<CallRecord>,
    /// False if records of this part were dropped.
    pub complete: bool,
}

impl CallLog {
    /// Creates an empty log. If a file is given, appends each settled record to it as a line of JSON.
    pub fn open(file: Option<&Path>) -> io::Result<Self> {
        let file = match file {
            Some(path) => Some(File::options().create(true).append(true).open(path)?),
            None => None,
        };
        let state = State { next_seq: 1, mutations: Kept::default(), others: Kept::default(), file };
        Ok(Self { inner: Arc::new(Inner { state: Mutex::new(state), version: watch::Sender::new(0) }) })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // A panic while the lock was held leaves at worst an incomplete record.
        self.inner.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn touched(&self) {
        self.inner.version.send_modify(|version| *version += 1);
    }

    /// Adds a new call and returns its number.
    pub(crate) fn begin(&self, mut record: CallRecord) -> u64 {
        let mut state = self.state();
        let seq = state.next_seq;
        state.next_seq += 1;
        record.seq = seq;
        let kept =
            if record.mutating || record.writes_tags() { &mut state.mutations } else { &mut state.others };
        kept.push(record);
        drop(state);
        self.touched();
        seq
    }

    /// Changes a record. If the record is then settled, writes it to the file.
    pub(crate) fn update(&self, seq: u64, change: impl FnOnce(&mut CallRecord)) {
        let mut guard = self.state();
        let state = &mut *guard;
        let Some(record) = state.mutations.find(seq).or_else(|| state.others.find(seq)) else { return };
        let was_settled = record.is_settled();
        change(record);
        if record.is_settled() && !was_settled {
            append(&mut state.file, record);
        }
        drop(guard);
        self.touched();
    }

    /// Writes all records that are not settled to the file. Must be the last call.
    pub(crate) fn close(&self) {
        let mut guard = self.state();
        let state = &mut *guard;
        let open = state.mutations.records.iter().chain(&state.others.records).filter(|r| !r.is_settled());
        for record in open {
            append(&mut state.file, record);
        }
        state.file = None;
    }

    /// The number of the newest call. Zero if there was none.
    pub fn last_seq(&self) -> u64 {
        self.state().next_seq - 1
    }

    /// All calls with a higher number than `seq`.
    pub fn since(&self, seq: u64) -> Slice {
        let state = self.state();
        let mut calls: Vec<_> = state.mutations.since(seq).chain(state.others.since(seq)).cloned().collect();
        calls.sort_by_key(|record| record.seq);
        Slice { calls, complete: state.mutations.dropped_seq <= seq && state.others.dropped_seq <= seq }
    }

    /// The mutating calls with a higher number than `seq`, with any outcome.
    pub fn mutations_since(&self, seq: u64) -> Slice {
        self.writes_since(seq, |record| record.mutating)
    }

    /// The calls of `CreateTags` with a higher number than `seq`, with any outcome, but without dry runs.
    pub fn tag_writes_since(&self, seq: u64) -> Slice {
        self.writes_since(seq, CallRecord::writes_tags)
    }

    fn writes_since(&self, seq: u64, is_wanted: fn(&CallRecord) -> bool) -> Slice {
        let state = self.state();
        let calls = state.mutations.since(seq).filter(|record| is_wanted(record)).cloned().collect();
        Slice { calls, complete: state.mutations.dropped_seq <= seq }
    }

    /// Signals every new or changed record. The value has no meaning.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.inner.version.subscribe()
    }

    /// Waits until the log satisfies a condition. It has no timeout.
    pub async fn wait_until(&self, mut condition: impl FnMut(&Self) -> bool) {
        let mut version = self.watch();
        // The channel can't close, because `self` owns the sender.
        while !condition(self) && version.changed().await.is_ok() {}
    }
}

fn append(file: &mut Option<File>, record: &CallRecord) {
    let Some(open) = file else { return };
    let written = serde_json::to_vec(record).map_err(io::Error::from).and_then(|mut line| {
        line.push(b'\n');
        open.write_all(&line)
    });
    if let Err(error) = written {
        tracing::error!(%error, seq = record.seq, "the call log's file can't be written and is closed");
        *file = None;
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::collections::BTreeMap;

    pub(crate) fn record(action: &str, mutating: bool) -> CallRecord {
        CallRecord {
            seq: 0,
            arrived_ms: 1,
            arrived_wall_ms: 2,
            applied_ms: None,
            replied_ms: None,
            caller: None,
            role: None,
            source: String::new(),
            user_agent: String::new(),
            tag: None,
            action: action.to_owned(),
            params: BTreeMap::new(),
            mutating,
            outcome: Outcome::Pending,
            reply: Reply::Pending,
            late: false,
            late_refusal: None,
            faults: Vec::new(),
            changed: Vec::new(),
        }
    }

    #[test]
    fn describes_never_displace_a_mutation() {
        let log = CallLog::open(None).unwrap();
        log.begin(record("ReplaceRoute", true));
        for _ in 0..=MAX_RECORDS {
            log.begin(record("DescribeRouteTables", false));
        }
        let mutations = log.mutations_since(0);
        assert_eq!((mutations.calls.len(), mutations.complete), (1, true));
        let all = log.since(0);
        assert_eq!((all.calls.len(), all.complete), (MAX_RECORDS + 1, false), "a describe was dropped");
        assert!(log.since(2).complete);
    }

    #[test]
    fn dropped_mutations_are_reported() {
        let log = CallLog::open(None).unwrap();
        for _ in 0..=MAX_RECORDS {
            log.begin(record("ReplaceRoute", true));
        }
        assert!(!log.mutations_since(0).complete);
        assert!(log.mutations_since(1).complete);
        assert_eq!(log.last_seq(), MAX_RECORDS as u64 + 1);
    }

    #[test]
    fn the_file_gets_each_record_once_when_it_is_settled() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("calls.jsonl");
        let log = CallLog::open(Some(&path)).unwrap();
        let first = log.begin(record("ReplaceRoute", true));
        let second = log.begin(record("DescribeRouteTables", false));
        log.update(first, |record| {
            record.outcome = Outcome::Refused("InvalidParameterValue".into());
            record.reply = Reply::Sent;
        });
        log.update(first, |record| record.replied_ms = Some(9));
        let lines = || std::fs::read_to_string(&path).unwrap().lines().map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(lines().len(), 1);
        assert!(lines()[0].contains(r#""outcome":{"refused":"InvalidParameterValue"}"#), "{}", lines()[0]);
        log.close();
        assert_eq!(lines().len(), 2, "an open record is written at the end");
        assert!(lines()[1].contains(&format!(r#""seq":{second}"#)));
    }
}
