//! S7: a node whose data directory was restored from a copy does not vote until it is admitted again, and no node panics.

use crate::harness::{Cluster, DEADLINE, ask_for_vote, header_of, others};
use arbiter_core::command::{Applied, Command, Operation, Proposal, Stamp};
use arbiter_core::ids::NodeId;
use arbiter_core::time::UnixMs;
use arbiter_raft::Standing;
use arbiter_raft::network::WireError;
use std::path::Path;
use tempfile::TempDir;

/// The leader, the node whose disk is restored from a copy, and the third node.
struct Roles {
    leader: u64,
    victim: u64,
    third: u64,
}

async fn formed() -> (Cluster, Roles) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.form().await;
    let [victim, third] = others(leader);
    propose(&cluster, leader, Command::BeginEpoch { node: NodeId(leader) }).await;
    cluster.until("all have the epoch", |cluster| has_all_of(cluster, leader, &[victim, third])).await;
    (cluster, Roles { leader, victim, third })
}

fn has_all_of(cluster: &Cluster, leader: u64, others: &[u64]) -> bool {
    let last = cluster.view(leader).last_log;
    others.iter().all(|id| cluster.view(*id).applied >= last && cluster.is_member(*id))
}

async fn propose(cluster: &Cluster, leader: u64, command: Command) {
    let proposal = Proposal { wall_ms: UnixMs(1), command };
    let (_, applied) = cluster.node(leader).propose(proposal, DEADLINE).await.unwrap();
    assert_eq!(applied, Applied::Accepted);
}

/// Does the same as `arbiterctl pause`.
async fn pause(cluster: &Cluster, leader: u64) {
    let stamp = Stamp { epoch: cluster.state(leader).tenure.epoch, elapsed_ms: 1 };
    let operation = Operation::Pause { reason: "works at the data centre".to_owned(), for_ms: None };
    let (request, by) = ("a request".to_owned(), "anna".to_owned());
    propose(cluster, leader, Command::Operator { stamp, request, by, operation }).await;
}

fn is_paused(cluster: &Cluster, id: u64) -> bool {
    cluster.state(id).overrides.pause.is_some()
}

/// Copies a node's data directory like `cp -a`.
fn copy_of(cluster: &Cluster, id: u64) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    copy_folder(&cluster.data_dir(id), copy.path());
    copy
}

fn put_back(cluster: &Cluster, id: u64, copy: &TempDir) {
    cluster.wipe(id);
    copy_folder(copy.path(), &cluster.data_dir(id));
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

fn refused(cluster: &Cluster, id: u64) -> Option<String> {
    match cluster.view(id).standing {
        Standing::Refused { reason } => Some(reason),
        _ => None,
    }
}

fn is_refused_as_a_copy(cluster: &Cluster, id: u64) -> bool {
    refused(cluster, id).is_some_and(|reason| reason.contains("is an older copy"))
}

fn nobody_has_panicked(cluster: &Cluster) {
    for id in cluster.live() {
        assert_eq!(cluster.view(id).fatal, None, "node {id}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_a_restored_folder_can_not_undo_a_committed_pause() {
    let (mut cluster, Roles { leader, victim, third }) = formed().await;
    cluster.stop(victim).await;
    let copy = copy_of(&cluster, victim);
    let asked = cluster.links.queries(victim);
    cluster.start(victim).await;
    // Its questions tell both other nodes that it runs again.
    cluster.until("it has asked both", |cluster| cluster.links.queries(victim) >= asked + 2).await;
    cluster.stop(third).await;
    pause(&cluster, leader).await;
    cluster.stop(victim).await;
    cluster.stop(leader).await;
    put_back(&cluster, victim, &copy);

    // These two nodes are a majority, and neither of them has the pause.
    cluster.start(third).await;
    cluster.start(victim).await;
    cluster.elections(true);
    let decided = |cluster: &Cluster| is_refused_as_a_copy(cluster, victim) || cluster.leader().is_some();
    cluster.until("the restored node is refused, or somebody leads", decided).await;
    assert_eq!(cluster.leader(), None, "a leader without the committed pause was elected");
    let reason = refused(&cluster, victim).unwrap();
    assert!(reason.contains(&format!("arbiterctl member replace node-{victim}")), "{reason}");

    // With the node that has the pause the cluster continues.
    cluster.start(leader).await;
    cluster.elections(true);
    cluster.until("somebody leads", |cluster| cluster.leader().is_some()).await;
    cluster.until("the third one is paused too", |cluster| is_paused(cluster, third)).await;
    let now = cluster.leader().unwrap();
    assert!(is_paused(&cluster, now));
    assert!(is_refused_as_a_copy(&cluster, victim));
    let denied = ask_for_vote(&cluster, now, victim, header_of(&cluster, now, victim)).await.unwrap_err();
    assert!(matches!(&denied, WireError::Refused(reason) if reason.contains("older copy")), "{denied}");
    nobody_has_panicked(&cluster);

    // The directory is removed, and the node is admitted again like one that lost its disk.
    cluster.stop(victim).await;
    cluster.wipe(victim);
    cluster.start(victim).await;
    let readmit =
        Command::Readmit { node: NodeId(victim), incarnation: None, address: None, by: "anna".to_owned() };
    propose(&cluster, now, readmit).await;
    cluster.until("it is back", |cluster| cluster.is_member(victim) && is_paused(cluster, victim)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_a_copy_of_a_running_node_is_detected_and_stays_refused() {
    let (mut cluster, Roles { leader, victim, third }) = formed().await;
    // Nothing is written meanwhile, so the copy is the same as a snapshot of the volume.
    let copy = copy_of(&cluster, victim);
    cluster.stop(third).await;
    pause(&cluster, leader).await;
    cluster.stop(victim).await;
    put_back(&cluster, victim, &copy);
    cluster.start(victim).await;
    cluster.until("it is refused", |cluster| is_refused_as_a_copy(cluster, victim)).await;
    assert!(!is_paused(&cluster, victim), "the rolled-back node accepts no entries");

    // The node has stored this, so it also holds when no other node can tell it.
    cluster.stop(victim).await;
    cluster.stop(leader).await;
    cluster.start(victim).await;
    cluster.start(third).await;
    cluster.elections(true);
    cluster.until("it is refused", |cluster| is_refused_as_a_copy(cluster, victim)).await;
    assert_eq!(cluster.leader(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_committed_entries_is_refused_with_the_reason() {
    let (mut cluster, Roles { leader, victim, third }) = formed().await;
    let copy = copy_of(&cluster, victim);
    cluster.stop(third).await;
    pause(&cluster, leader).await;
    cluster.stop(victim).await;
    cluster.stop(leader).await;
    put_back(&cluster, victim, &copy);
    // The third node was down and knows nothing that the copy lacks. The only node that does is stopped. So the copy
    // can't be detected.
    cluster.start(third).await;
    cluster.start(victim).await;
    cluster.elections(true);
    let elected = cluster.until_leader().await;
    cluster.remember(elected, 1).await.unwrap();

    // Twice, because the node must be excluded again after a restart.
    for _ in 0..2 {
        cluster.start(leader).await;
        let diverged = |cluster: &Cluster| {
            refused(cluster, leader).is_some_and(|reason| reason.contains("as committed"))
        };
        cluster.elections(true);
        cluster.until("the restored node is refused", |cluster| is_refused_as_a_copy(cluster, victim)).await;
        cluster.until("the good disk refuses the others' log", diverged).await;
        let reason = refused(&cluster, leader).unwrap();
        assert!(reason.contains("member replace") && !reason.contains("arbiterd recover"), "{reason}");
        assert!(is_paused(&cluster, leader), "the committed pause is kept");
        nobody_has_panicked(&cluster);
        cluster.stop(leader).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_was_down_joins_at_once_and_restarts_are_not_taken_for_copies() {
    let (mut cluster, Roles { leader, victim, third }) = formed().await;
    cluster.stop(victim).await;
    for number in 1..=5 {
        cluster.remember(leader, number).await.unwrap();
    }
    cluster.start(victim).await;
    cluster.until("it is back", |cluster| has_all_of(cluster, leader, &[victim, third])).await;
    // Stop and start all nodes, several times.
    for number in 6..=8 {
        for id in 1..=3 {
            cluster.stop(id).await;
        }
        cluster.start_all().await;
        cluster.elections(true);
        let leader = cluster.until_leader().await;
        cluster.remember(leader, number).await.unwrap();
        cluster.until("all have it", |cluster| (1..=3).all(|id| cluster.remembers(id, number))).await;
    }
    for id in 1..=3 {
        assert_eq!(cluster.view(id).standing, Standing::Member, "node {id}");
    }
}
