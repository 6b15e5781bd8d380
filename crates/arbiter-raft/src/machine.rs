//! The state machine: applies committed entries to the replicated state, and takes and installs snapshots.
//!
//! The state lives in memory. Its persistent form is the newest snapshot and the log after it. A start loads the
//! snapshot and applies the committed entries again. So `apply` writes nothing, and no second copy can disagree with
//! the log.

use crate::disk::Disk;
use crate::planted::{Bug, planted};
use crate::record::{self, SNAPSHOT, meta_key};
use crate::store::{Batch, Store, StoreError};
use crate::types::{Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, entry_id};
use arbiter_core::command::Applied;
use arbiter_core::state::ClusterState;
use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use serde::{Deserialize, Serialize};
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use tokio::sync::{Mutex, watch};

/// How many parts of a snapshot are written in one batch. A batch has at most 384 KiB, so that a vote does not wait for
/// megabytes.
const PARTS_PER_BATCH: usize = 64;

/// openraft with our types and our state machine.
pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;

pub struct StateMachine {
    disk: Disk,
    state: Arc<ClusterState>,
    applied: Option<LogId>,
    membership: StoredMembership,
    readers: watch::Sender<Arc<ClusterState>>,
    current: Arc<Mutex<Option<Pointer>>>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Pointer {
    /// The number of the snapshot. Each snapshot has a larger one than those before.
    generation: u64,
    pub(crate) meta: SnapshotMeta,
}

#[derive(Serialize, Deserialize)]
struct SnapshotContent<S> {
    state: S,
}

impl StateMachine {
    /// Loads the current snapshot, if there is one. `readers` gets the state after each batch of entries.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`], [`StoreError::Newer`], [`StoreError::Unknown`] or [`StoreError::NewerRules`], or a read
    /// error.
    pub fn open(disk: Disk, readers: watch::Sender<Arc<ClusterState>>) -> Result<Self, StoreError> {
        let (pointer, state) = load(disk.store())?;
        let state = Arc::new(state);
        readers.send_replace(state.clone());
        let mut meta = pointer.as_ref().map(|pointer| pointer.meta.clone()).unwrap_or_default();
        if planted(Bug::AppliedApart)
            && let Some(bytes) = disk.store().get(&meta_key("applied"))?
        {
            meta.last_log_id = record::decode("applied", &bytes)?;
        }
        Ok(Self {
            disk,
            state,
            applied: meta.last_log_id,
            membership: meta.last_membership,
            readers,
            current: Arc::new(Mutex::new(pointer)),
        })
    }

    /// The last entry that the state contains. At the start, that is the end of the snapshot.
    pub fn applied(&self) -> Option<LogId> {
        self.applied
    }

    /// Applies committed entries, and then gives the state to the readers. Returns the result of each.
    ///
    /// # Errors
    /// [`StoreError::NewerRules`]. Raft stops then, and readers never get this state.
    pub async fn apply_batch(&mut self, entries: Vec<Entry>) -> Result<Vec<Applied>, StoreError> {
        // Readers still hold the old state. This copies it, which is cheap because most of the data is shared.
        let state = Arc::make_mut(&mut self.state);
        let mut answers = Vec::new();
        for entry in entries {
            let log_id = entry.log_id;
            answers.push(apply_entry(state, &mut self.membership, entry)?);
            self.applied = Some(log_id);
        }

        if planted(Bug::AppliedApart) {
            let mut batch = Batch::default();
            batch.put(meta_key("applied"), record::encode("applied", &self.applied)?);
            self.disk.submit(batch, false, |_| ()).await;
        }
        self.readers.send_replace(self.state.clone());
        Ok(answers)
    }
}

/// Reads the current snapshot and its state.
pub(crate) fn load(store: &dyn Store) -> Result<(Option<Pointer>, ClusterState), StoreError> {
    let Some(bytes) = store.get(&meta_key("snapshot"))? else { return Ok((None, ClusterState::default())) };
    let pointer: Pointer = record::decode("the snapshot's description", &bytes)?;
    let bytes = read_snapshot(store, pointer.generation)?
        .ok_or_else(|| StoreError::Corrupt(format!("snapshot {} is missing", pointer.generation)))?;
    Ok((Some(pointer), decode_state(&bytes)?))
}

/// Applies one entry to a state.
///
/// # Errors
/// [`StoreError::NewerRules`]: from this entry on the cluster uses rules that this program does not know. The state
/// must not be used any more.
pub(crate) fn apply_entry(
    state: &mut ClusterState,
    membership: &mut StoredMembership,
    entry: Entry,
) -> Result<Applied, StoreError> {
    let at = entry_id(&entry.log_id);
    match entry.payload {
        EntryPayload::Normal(proposal) => {
            let applied = state.apply(at, &proposal);
            record::check_rules("the log", state).map(|()| applied)
        }
        EntryPayload::Blank => {
            state.skip(at);
            Ok(Applied::Nothing)
        }
        EntryPayload::Membership(changed) => {
            state.skip(at);
            *membership = StoredMembership::new(Some(entry.log_id), changed);
            Ok(Applied::Nothing)
        }
    }
}

fn decode_state(bytes: &[u8]) -> Result<ClusterState, StoreError> {
    let content: SnapshotContent<ClusterState> = record::decode("a snapshot", bytes)?;
    record::check_rules("a snapshot", &content.state).map(|()| content.state)
}

fn read_snapshot(store: &dyn Store, generation: u64) -> Result<Option<Vec<u8>>, StoreError> {
    let mut found = None;
    record::visit_records(store, SNAPSHOT, generation, generation.checked_add(1), &mut |_, bytes| {
        found = Some(bytes.to_vec());
        ControlFlow::Break(())
    })?;
    Ok(found)
}

/// Writes a snapshot durably and makes it the current one, unless a later one is current.
async fn save_snapshot(
    disk: &Disk,
    current: &Mutex<Option<Pointer>>,
    meta: &SnapshotMeta,
    bytes: &[u8],
) -> Result<(), StoreError> {
    let mut current = current.lock().await;
    if current.as_ref().is_some_and(|current| current.meta.last_log_id > meta.last_log_id) {
        return Ok(());
    }
    let Staged { before, switch, pointer } = stage(disk.store(), current.as_ref(), meta, bytes)?;
    for batch in before {
        disk.write(batch, false).await?;
    }
    disk.write(switch, true).await?;
    *current = Some(pointer);
    Ok(())
}

/// The batches that write a snapshot. It becomes the current one only with the last of them, `switch`.
pub(crate) struct Staged {
    /// To be written in this order, before `switch`.
    pub(crate) before: Vec<Batch>,
    /// Makes the snapshot the current one. A barrier must follow.
    pub(crate) switch: Batch,
    pointer: Pointer,
}

/// Prepares the batches that replace the snapshot `current` with a new one.
pub(crate) fn stage(
    store: &dyn Store,
    current: Option<&Pointer>,
    meta: &SnapshotMeta,
    bytes: &[u8],
) -> Result<Staged, StoreError> {
    let last = current.map_or(0, |current| current.generation);
    let generation = last.checked_add(1).ok_or_else(|| {
        StoreError::Corrupt(format!("the snapshot has the number {last}, which is the largest possible one"))
    })?;
    let pointer = Pointer { generation, meta: meta.clone() };
    // A crash may have left parts with this number that are not in use. There may be more of them than the new snapshot has.
    let mut leftovers = Batch::default();
    record::delete_records(store, &mut leftovers, SNAPSHOT, generation, None)?;
    let mut before = vec![leftovers];
    for parts in record::parts(SNAPSHOT, generation, bytes).chunks(PARTS_PER_BATCH) {
        let mut batch = Batch::default();
        for (key, value) in parts {
            batch.put(key.clone(), value.clone());
        }
        before.push(batch);
    }
    let mut switch = Batch::default();
    switch.put(meta_key("snapshot"), record::encode("the snapshot's description", &pointer)?);
    record::delete_records(store, &mut switch, SNAPSHOT, 0, Some(generation))?;
    Ok(Staged { before, switch, pointer })
}

/// Encodes a state as the content of a snapshot.
pub(crate) fn encode_state(state: &ClusterState) -> Result<Vec<u8>, StoreError> {
    record::encode("a snapshot", &SnapshotContent { state })
}

/// Builds a snapshot of the state at the time when the builder was created.
pub struct SnapshotBuilder {
    disk: Disk,
    state: Arc<ClusterState>,
    meta: SnapshotMeta,
    current: Arc<Mutex<Option<Pointer>>>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let state = self.state.clone();
        // Encoding thousands of history records takes milliseconds, so it does not run on the async runtime.
        let bytes = self.disk.read(move |_| encode_state(&state)).await?;
        save_snapshot(&self.disk, &self.current, &self.meta, &bytes).await?;
        Ok(Snapshot { meta: self.meta.clone(), snapshot: bytes })
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let (entries, proposers): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        let answers = self.apply_batch(entries).await?;

        // Readers have the new state by now. So a proposer finds its change in it.
        for (proposer, answer) in proposers.into_iter().zip(answers) {
            if let Some(proposer) = proposer {
                proposer.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            disk: self.disk.clone(),
            state: self.state.clone(),
            meta: SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() },
            current: self.current.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, bytes: Vec<u8>) -> io::Result<()> {
        let state = decode_state(&bytes)?;
        save_snapshot(&self.disk, &self.current, meta, &bytes).await?;

        self.state = Arc::new(state);
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.readers.send_replace(self.state.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        // The lock is held while reading, so that the parts are not replaced meanwhile.
        let current = self.current.lock().await;
        let Some(Pointer { generation, meta }) = current.clone() else { return Ok(None) };
        let found = self.disk.read(move |store| read_snapshot(store, generation)).await?;
        let bytes = found.ok_or_else(|| StoreError::Corrupt("the current snapshot is missing".to_owned()))?;
        Ok(Some(Snapshot { meta, snapshot: bytes }))
    }
}
