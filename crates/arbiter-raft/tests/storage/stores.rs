//! Data folders of released versions: this program must open them, find the original content and continue with them.

use crate::contents::{CLUSTER, NODE, Opened, in_lines, lacking};
use crate::folder::{pack, unpack};
use crate::script::{self, IN_SNAPSHOT, PURGED};
use crate::{variants, wire};
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_core::time::UnixMs;
use arbiter_raft::disk::Disk;
use arbiter_raft::identity::Identity;
use arbiter_raft::recovery::{Decision, Survivor};
use arbiter_raft::store::{Batch, SledStore, Store};
use arbiter_raft::types::{Entry, LogId, Vote};
use openraft::EntryPayload;
use openraft::RaftSnapshotBuilder;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use serde_json::Value;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// If this variable is set, the fixtures of this version are written.
pub const SWITCH: &str = "WRITE_FORMAT_FIXTURES";

/// The fixtures of each version: a member with entries after its snapshot, and the same member after a recovery.
pub const KINDS: [&str; 2] = ["member", "recovered"];

pub fn fixtures(what: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(what)
}

/// Unpacks the folder of a fixture.
pub fn folder_of(version: &str, kind: &str) -> tempfile::TempDir {
    let text =
        std::fs::read_to_string(fixtures("stores").join(version).join(format!("{kind}.folder"))).unwrap();
    let folder = tempfile::tempdir().unwrap();
    unpack(&text, folder.path());
    folder
}

pub fn versions(what: &str) -> Vec<String> {
    let mut versions: Vec<String> = std::fs::read_dir(fixtures(what))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    versions.sort();
    versions
}

/// Writes the folder of a member with the same code as a node.
async fn write_member(folder: &Path) {
    let disk = Disk::start(Arc::new(SledStore::open(folder).unwrap())).unwrap();
    let identity = Identity {
        cluster_name: CLUSTER.to_owned(),
        node: NODE,
        incarnation: Incarnation(1_003),
        cluster: Some(ClusterId::from("c-1")),
        founders: [1, 2, 3].map(|n| (NodeId(n), Incarnation(1_000 + n))).into(),
        founder: None,
        admitted_at: 0,
        admitted_by: None,
        succeeded_by: None,
    };
    identity.write(&disk).await.unwrap();
    let mut opened = Opened::on(disk, identity);
    let mut entries = script::entries();
    let ids: Vec<LogId> = entries.iter().map(|entry| entry.log_id).collect();
    let last = *ids.last().unwrap();
    opened.log.save_vote(&Vote::new_committed(1, 3)).await.unwrap();
    let rest = entries.split_off(IN_SNAPSHOT);
    opened.log.blocking_append(entries.clone()).await.unwrap();
    opened.machine.apply_batch(entries).await.unwrap();
    opened.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    opened.log.purge(ids[PURGED]).await.unwrap();
    opened.log.blocking_append(rest).await.unwrap();
    opened.log.save_vote(&Vote::new_committed(last.leader_id.term, last.leader_id.node_id)).await.unwrap();
    opened.log.save_committed(Some(last)).await.unwrap();
    opened.log.disk().settle().await.unwrap();
    opened.close().await;
}

fn recover(folder: &Path) {
    let store = SledStore::open(folder).unwrap();
    let decision = Decision {
        key: None,
        copy: None,
        by: "anna".to_owned(),
        wall_ms: UnixMs(1_790_000_100_000),
        cluster_id: ClusterId::from("c-2"),
        incarnation: Incarnation(2_003),
        address: "127.0.0.3:7400".to_owned(),
    };
    Survivor::examine(&store, NODE, CLUSTER).unwrap().recover(&store, &decision).unwrap();
}

/// Copies all records to a new store. Its files are only a quarter as long, because sled keeps overwritten records for
/// a long time.
fn copy_records(from: &Path, to: &Path) {
    let (from, to) = (SledStore::open(from).unwrap(), SledStore::open(to).unwrap());
    let mut batch = Batch::default();
    from.scan(&[0], b"~", &mut |key, value| {
        batch.put(key.to_vec(), value.to_vec());
        ControlFlow::Continue(())
    })
    .unwrap();
    to.apply(&batch).unwrap();
    to.sync().unwrap();
}

/// Writes the fixtures of a version. It never overwrites any, because released fixtures must not change.
async fn write(stores: &Path, version: &str) -> Result<(), String> {
    let target = stores.join(version);
    if target.exists() {
        return Err(format!(
            "{} is there already: the fixtures of a version are written once. If it was not released yet, remove them by \
             hand; if it was, raise the version in Cargo.toml",
            target.display()
        ));
    }
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join("data");
    write_member(&folder).await;
    let mut files = Vec::new();
    for kind in KINDS {
        if kind == "recovered" {
            recover(&folder);
        }
        let fresh = home.path().join(format!("fresh-{kind}"));
        copy_records(&folder, &fresh);
        let remark = format!(
            "A data folder ({kind}), as version {version} has written it. tests/storage/folder.rs reads it."
        );
        files.push((format!("{kind}.folder"), pack(&fresh, &remark)));
        // Opening a folder changes its files slightly, so a copy is opened.
        let copy = home.path().join(kind);
        unpack(&pack(&fresh, ""), &copy);
        let mut opened = Opened::open(&copy).await;
        files.push((format!("{kind}.golden.json"), in_lines(&opened.contents().await)));
        opened.close().await;
    }
    // Write all files or none.
    std::fs::create_dir_all(&target).unwrap();
    for (name, text) in files {
        std::fs::write(target.join(name), text).unwrap();
    }
    Ok(())
}

fn golden(stores: &Path, version: &str, kind: &str) -> Value {
    let path = stores.join(version).join(format!("{kind}.golden.json"));
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

#[tokio::test]
async fn the_fixtures_of_this_version_contain_every_variant() {
    if std::env::var_os(SWITCH).is_some_and(|value| !value.is_empty()) {
        write(&fixtures("stores"), VERSION).await.unwrap();
        wire::write(&fixtures("wire"), VERSION);
    }
    for what in ["stores", "wire"] {
        assert!(
            versions(what).iter().any(|version| version == VERSION),
            "there are no fixtures in tests/fixtures/{what} of version {VERSION}: write them with {SWITCH}=1"
        );
    }
    let folder = folder_of(VERSION, "member");
    let mut opened = Opened::open(folder.path()).await;
    let (snapshot, _) = opened.machine.applied_state().await.unwrap();
    let entries = opened.entries().await;
    let after: Vec<Entry> = entries.into_iter().filter(|entry| Some(entry.log_id) > snapshot).collect();
    assert!(after.iter().any(|entry| matches!(entry.payload, EntryPayload::Membership(_))));
    let missing: Vec<_> = variants::all().difference(&variants::in_log(&after)).cloned().collect();
    assert!(
        missing.is_empty(),
        "the log of version {VERSION}'s fixture lacks {missing:?}: bring them into tests/storage/script.rs, raise the \
         version in Cargo.toml (or remove the fixtures, if it was never released), and write it with {SWITCH}=1"
    );
}

#[tokio::test]
async fn the_folders_of_each_released_version_keep_their_content_and_can_be_used() {
    for version in versions("stores") {
        for kind in KINDS {
            let folder = folder_of(&version, kind);
            let mut opened = Opened::open(folder.path()).await;
            let found = opened.contents().await;
            let mut lacks = Vec::new();
            lacking(kind, &golden(&fixtures("stores"), &version, kind), &found, &mut lacks);
            assert!(lacks.is_empty(), "of version {version}: {lacks:#?}");

            // The folder can still be used: store a vote and an entry, take a snapshot and purge the log.
            let last = opened.log.last().unwrap();
            let term = last.leader_id.term + 1;
            let next = arbiter_raft::types::log_id(term, NODE.0, last.index + 1);
            let entry = Entry { log_id: next, payload: EntryPayload::Blank };
            opened.log.save_vote(&Vote::new_committed(term, NODE.0)).await.unwrap();
            opened.log.blocking_append([entry.clone()]).await.unwrap();
            opened.machine.apply_batch(vec![entry]).await.unwrap();
            opened.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
            opened.log.purge(next).await.unwrap();
            let state = opened.state.borrow().clone();
            opened.close().await;

            let mut opened = Opened::open(folder.path()).await;
            assert_eq!(opened.log.last(), Some(next));
            assert_eq!(opened.log.stored_vote().unwrap(), Some(Vote::new_committed(term, NODE.0)));
            assert_eq!(opened.entries().await.len(), 0);
            assert_eq!(*opened.state.borrow(), state, "{version} {kind}");
            opened.close().await;
        }
    }
}

#[tokio::test]
async fn the_fixtures_of_a_version_are_written_once() {
    let home = tempfile::tempdir().unwrap();
    write(home.path(), "9.9.9").await.unwrap();
    let held = golden(home.path(), "9.9.9", "member");
    assert_eq!(
        held["unsettled"].as_array().unwrap().len(),
        1,
        "one call is unsettled: {}",
        held["unsettled"]
    );
    assert_eq!(held["membership"]["membership"]["nodes"].as_object().unwrap().len(), 4, "and a learner");
    let recovered = golden(home.path(), "9.9.9", "recovered");
    assert_eq!(recovered["unsettled"], held["unsettled"], "a recovery keeps the unsettled call");
    let file = home.path().join("9.9.9/member.folder");
    std::fs::write(&file, "released").unwrap();
    let refused = write(home.path(), "9.9.9").await.unwrap_err();
    assert!(refused.contains("9.9.9 is there already") && refused.contains("raise the version"), "{refused}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "released");
}
