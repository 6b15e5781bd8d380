//! This program must read the Raft messages of released versions. An unknown value of a later version must be refused
//! with the same message each time.

use crate::contents::lacking;
use crate::script;
use crate::stores::{fixtures, versions};
use arbiter_raft::network::Payload;
use arbiter_raft::network::messages::{AppendReply, Chunk, ChunkMeta, ChunkTaken};
use arbiter_raft::types::{Entry, LogId, StoredMembership, TypeConfig, Vote};
use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, VoteRequest, VoteResponse};
use serde_json::{Value, json};
use std::path::Path;

fn at(index: u64) -> LogId {
    arbiter_raft::types::log_id(2, 3, index)
}

/// One entry of each kind: a membership, a blank entry of a new leader and a command.
fn append() -> AppendEntriesRequest<TypeConfig> {
    let entries: Vec<Entry> = script::entries().into_iter().take(3).collect();
    let vote = Vote::new_committed(2, 3);
    AppendEntriesRequest { vote, prev_log_id: Some(at(7)), entries, leader_commit: Some(at(7)) }
}

fn message(kind: Payload) -> Value {
    let vote = Vote::new(3, 1);
    match kind {
        Payload::AppendEntries => json!(append()),
        Payload::AppendEntriesReply => json!(AppendReply::PartialSuccess(Some(at(8)))),
        Payload::Vote => json!(VoteRequest::<TypeConfig>::new(vote, Some(at(8)))),
        Payload::VoteReply => json!(VoteResponse::<TypeConfig>::new(vote, Some(at(9)), true)),
        Payload::InstallSnapshot => {
            let membership = script::entries().into_iter().find_map(|entry| match entry.payload {
                EntryPayload::Membership(membership) => Some(StoredMembership::new(Some(at(0)), membership)),
                _ => None,
            });
            let last_membership = membership.unwrap();
            let meta =
                ChunkMeta { last_log_id: Some(at(7)), last_membership, snapshot_id: "2-3-7".to_owned() };
            // The data of the chunk is sent separately.
            json!(Chunk { vote, meta, offset: 0, data: vec![], done: true })
        }
        Payload::InstallSnapshotReply => json!({ "Ok": ChunkTaken { vote } }),
    }
}

pub fn write(messages: &Path, version: &str) {
    let target = messages.join(version);
    assert!(!target.exists(), "{} is there already: written once", target.display());
    std::fs::create_dir_all(&target).unwrap();
    for kind in Payload::ALL {
        std::fs::write(target.join(format!("{}.json", kind.name())), format!("{}\n", message(kind))).unwrap();
    }
}

#[test]
fn the_messages_of_each_released_version_are_read() {
    for version in versions("wire") {
        for kind in Payload::ALL {
            let path = fixtures("wire").join(&version).join(format!("{}.json", kind.name()));
            let sent = std::fs::read(path).unwrap();
            let taken = kind.read_and_write(&sent).unwrap_or_else(|error| panic!("{version}: {error}"));
            let (sent, taken): (Value, Value) =
                (serde_json::from_slice(&sent).unwrap(), serde_json::from_slice(&taken).unwrap());
            let mut lacks = Vec::new();
            lacking(kind.name(), &sent, &taken, &mut lacks);
            assert!(lacks.is_empty(), "of version {version}: {lacks:#?}");
        }
    }
}

#[test]
fn a_later_command_is_refused_with_the_same_message_each_time() {
    let refused = |entries: usize| {
        let mut message = json!(AppendEntriesRequest::<TypeConfig> {
            entries: script::entries().into_iter().take(entries).collect(),
            ..append()
        });
        let last = message["entries"].as_array_mut().unwrap().last_mut().unwrap();
        last["payload"] = json!({"Normal": {"wall_ms": 1, "command": {"teleport": {"route": "private-1"}}}});
        Payload::AppendEntries.read_and_write(message.to_string().as_bytes()).unwrap_err()
    };
    let words = refused(3);
    for word in [
        "unknown variant `teleport`",
        "install the version of the program that sent it",
        "the message was ignored",
    ] {
        assert!(words.contains(word), "`{word}` in: {words}");
    }
    assert_eq!(words, refused(2), "otherwise the repeated messages of a leader would fill the log");
    let cut = Payload::Vote.read_and_write(b"{\"vote\":").unwrap_err();
    assert!(cut.contains("the message can't be read"), "{cut}");
}
