//! The data directories in `tests/releases`. Real clusters of the released programs have left them in a crash.

use crate::contents::{Opened, lacking};
use arbiter_releases::Recording;
use openraft::storage::RaftStateMachine;
use serde_json::Value;
use std::process::Command;

/// The fields of the state that a recovery changes. It also adds an entry to the history, and skips serial numbers.
const OF_RECOVERY: [&str; 6] =
    ["applied", "cluster_id", "predecessors", "formed_at", "recovered_at", "members"];

fn unpack(recording: Recording, archive: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let tar =
        Command::new("tar").arg("-xzf").arg(recording.file(archive)).current_dir(folder.path()).status();
    assert!(tar.unwrap().success());
    folder
}

/// The state in the snapshot, as the release has written it.
async fn written_state(opened: &mut Opened) -> Value {
    let record = opened.machine.get_current_snapshot().await.unwrap().unwrap().snapshot;
    let (_format, json) = record.split_first().unwrap();
    serde_json::from_slice::<Value>(json).unwrap()["state"].take()
}

fn keep_what_a_replay_gives(state: &mut Value) {
    state.as_object_mut().unwrap().retain(|field, _| !OF_RECOVERY.contains(&field.as_str()));
    state["history"].as_array_mut().unwrap().pop();
    if let Some(Value::Object(access)) = state.get_mut("access") {
        access.remove("serial");
    }

    // Rules 8 copy these from the evidence in the history, for their own check.
    for assignment in state["assignments"].as_object_mut().unwrap().values_mut() {
        if let Some(Value::Object(trial)) = assignment.get_mut("trial") {
            trial.remove("counted");
        }
    }
}

#[tokio::test]
async fn each_snapshot_opens_whole() {
    let mut lacks = Vec::new();
    for recording in arbiter_releases::all() {
        for archive in ["data.tar.gz", "recovered.tar.gz"] {
            let folder = unpack(recording, archive);
            let mut opened = Opened::open(folder.path()).await;

            let found = serde_json::to_value(&**opened.state.borrow()).unwrap();
            lacking(recording.name, &written_state(&mut opened).await, &found, &mut lacks);
            opened.close().await;
        }
    }
    assert!(lacks.is_empty(), "{lacks:#?}");
}

/// To recover a node, the release has applied the same log, and has written the result as a snapshot.
#[tokio::test]
async fn each_log_gives_the_state_that_its_release_has_computed() {
    let mut lacks = Vec::new();
    for recording in arbiter_releases::all() {
        let folder = unpack(recording, "recovered.tar.gz");
        let mut recovered = Opened::open(folder.path()).await;
        let mut of_release = written_state(&mut recovered).await;
        recovered.close().await;
        keep_what_a_replay_gives(&mut of_release);

        let folder = unpack(recording, "data.tar.gz");
        let mut crashed = Opened::open(folder.path()).await;
        let found = crashed.contents().await;
        crashed.close().await;

        assert!(!found["snapshot"].is_null() && found["snapshot"] != found["last"], "{}", recording.name);
        assert_ne!(found["unsettled"], Value::Array(Vec::new()), "{}", recording.name);
        lacking(recording.name, &of_release, &found["state"], &mut lacks);
    }
    assert!(lacks.is_empty(), "{lacks:#?}");
}
