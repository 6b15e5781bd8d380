use super::*;
use crate::store::{MemStore, SledStore};
use arbiter_core::command::{Command, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::time::UnixMs;
use openraft::EntryPayload;
use openraft::storage::RaftLogStorageExt;

fn blank(term: u64, index: u64) -> Entry {
    let log_id = crate::types::log_id(term, 1, index);
    Entry { log_id, payload: EntryPayload::Blank }
}

fn open(store: &MemStore) -> LogStore {
    LogStore::open(Disk::start(Arc::new(store.clone())).unwrap()).unwrap()
}

async fn indexes(log: &mut LogStore) -> Vec<(u64, u64)> {
    let entries = log.try_get_log_entries(..).await.unwrap();
    entries.iter().map(|entry| (entry.log_id.leader_id.term, entry.log_id.index)).collect()
}

#[tokio::test]
async fn votes_entries_and_truncations_are_durable() {
    let store = MemStore::new();
    let mut log = open(&store);
    log.save_vote(&Vote::new(3, 1)).await.unwrap();
    log.blocking_append((0..5).map(|index| blank(1, index))).await.unwrap();
    log.truncate_after(Some(blank(1, 2).log_id)).await.unwrap();
    let store = store.crash(0);
    let mut log = open(&store);
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(3, 1)));
    assert_eq!(indexes(&mut log).await, [(1, 0), (1, 1), (1, 2)]);
    // Entries of another leader replace the truncated ones.
    log.blocking_append([blank(2, 3)]).await.unwrap();
    let mut log = open(&store.crash(0));
    assert_eq!(indexes(&mut log).await, [(1, 0), (1, 1), (1, 2), (2, 3)]);
    assert_eq!(log.get_log_state().await.unwrap().last_log_id, Some(blank(2, 3).log_id));
}

#[tokio::test]
async fn entries_that_are_not_in_memory_are_read_from_the_disk() {
    let mut log = open(&MemStore::new());
    let count = RECENT_ENTRIES as u64 * 3;
    for index in 0..count {
        log.blocking_append([blank(1, index)]).await.unwrap();
    }
    assert!(log.lock().recent.len() <= RECENT_ENTRIES);
    let all: Vec<(u64, u64)> = (0..count).map(|index| (1, index)).collect();
    assert_eq!(indexes(&mut log).await, all);
    let some = log.limited_get_log_entries(10, count - 10).await.unwrap();
    assert_eq!(some.len() as u64, count - 20);
}

#[tokio::test]
async fn after_a_lost_purge_the_log_is_unchanged() {
    let store = MemStore::new();
    let mut log = open(&store);
    log.blocking_append((0..5).map(|index| blank(1, index))).await.unwrap();
    log.purge(blank(1, 2).log_id).await.unwrap();
    assert_eq!(indexes(&mut log).await, [(1, 3), (1, 4)]);
    let mut log = open(&store.crash(0));
    assert_eq!(log.get_log_state().await.unwrap().last_purged_log_id, None);
    assert_eq!(indexes(&mut log).await.len(), 5);
}

#[tokio::test]
async fn a_log_with_a_gap_is_refused() {
    let store = MemStore::new();
    let mut log = open(&store);
    log.blocking_append((0..5).map(|index| blank(1, index))).await.unwrap();
    let mut batch = Batch::default();
    record::delete_records(&store, &mut batch, LOG, 2, Some(3)).unwrap();
    store.apply(&batch).unwrap();
    let error = LogStore::open(log.disk()).err().unwrap();
    assert!(matches!(&error, StoreError::Corrupt(_)), "{error}");
    assert!(error.to_string().contains("entry 2 must follow"), "{error}");
}

#[tokio::test]
async fn a_log_that_is_purged_beyond_its_snapshot_is_refused() {
    let store = MemStore::new();
    let mut log = open(&store);
    log.blocking_append((0..5).map(|index| blank(1, index))).await.unwrap();
    log.purge(blank(1, 9).log_id).await.unwrap();
    log.blocking_append([blank(1, 10)]).await.unwrap();

    let mut log = open(&store.crash(0));
    assert_eq!(indexes(&mut log).await, [(1, 10)], "the purge is on the disk before the entry");
    assert!(log.check_covered(Some(blank(1, 8).log_id)).is_err());
    log.check_covered(Some(blank(1, 9).log_id)).unwrap();
}

/// sled shows a batch to readers while it is applied, unlike the store in memory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_entry_can_be_read_while_another_leader_replaces_it() {
    let folder = tempfile::tempdir().unwrap();
    let store = Arc::new(SledStore::open(folder.path()).unwrap());
    let mut log = LogStore::open(Disk::start(store).unwrap()).unwrap();
    let by = "x".repeat(2 * RECENT_BYTES);
    for term in 1..=20 {
        let command = Command::Readmit { node: NodeId(1), incarnation: None, address: None, by: by.clone() };
        let payload = EntryPayload::Normal(Proposal { wall_ms: UnixMs(1), command });
        let long = Entry { payload, ..blank(term, 0) };
        log.blocking_append([long]).await.unwrap();
        // Out of the memory, which keeps the newest entry.
        log.blocking_append([blank(term, 1)]).await.unwrap();
        let mut reader = log.clone();
        let reading = tokio::spawn(async move {
            // Until it is deleted.
            while !reader.limited_get_log_entries(0, 1).await.unwrap().is_empty() {}
        });
        log.truncate_after(None).await.unwrap();
        reading.await.unwrap();
    }
}
