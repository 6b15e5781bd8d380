//! Tests the leadership transfer while a client reads.

use crate::harness::{Cluster, DEADLINE};
use arbiter_core::ids::NodeId;
use arbiter_raft::{NotConfirmed, RaftNode};
use futures::FutureExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;

/// Reads repeatedly on one node, much more often than a real client.
struct Reader {
    stop: Arc<AtomicBool>,
    task: JoinHandle<Vec<Result<(), NotConfirmed>>>,
}

impl Reader {
    fn begin(node: RaftNode) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let ends = Arc::clone(&stop);
        let task = tokio::spawn(async move {
            let mut answers = Vec::new();
            while !ends.load(Ordering::SeqCst) {
                answers.push(node.confirm_leadership(Duration::from_secs(10)).await.map(drop));
                tokio::time::sleep(Duration::from_millis(40)).await;
            }
            answers
        });
        Self { stop, task }
    }

    async fn end(self) -> Vec<Result<(), NotConfirmed>> {
        self.stop.store(true, Ordering::SeqCst);
        self.task.await.unwrap()
    }
}

/// Returns the leader and a voter with a complete log.
async fn formed(size: u64) -> (Cluster, u64, u64) {
    let mut cluster = Cluster::new(size);
    let leader = cluster.form().await;
    cluster.elections(false);
    let successor = (1..=size).rev().find(|id| *id != leader).unwrap();
    cluster.until_caught_up(leader, successor).await;
    (cluster, leader, successor)
}

async fn readers_are_answered_and_hinder_nothing(size: u64) {
    let (cluster, leader, successor) = formed(size).await;
    let reader = Reader::begin(cluster.node(leader).clone());
    cluster.node(leader).handover_to(NodeId(successor)).await.unwrap();
    cluster.until("the successor leads", |cluster| cluster.leader() == Some(successor)).await;
    let answers = reader.end().await;
    let confirmed = answers.iter().take_while(|answer| answer.is_ok()).count();
    let next = Err(NotConfirmed::NotLeader { leader: Some(NodeId(successor)) });
    let others: Vec<_> = answers.iter().skip(confirmed).filter(|answer| **answer != next).collect();
    assert!(others.is_empty(), "later reads name the new leader: {others:?}");
    cluster.remember(successor, 1).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_transfer_among_three_voters_during_reads() {
    readers_are_answered_and_hinder_nothing(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_transfer_among_five_voters_during_reads() {
    readers_are_answered_and_hinder_nothing(5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_transfer_among_seven_voters_during_reads() {
    readers_are_answered_and_hinder_nothing(7).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_successor_calls_no_election_leads_again() {
    let (cluster, leader, successor) = formed(3).await;
    let term = cluster.view(leader).term;
    cluster.links.lose_transfers();
    // Nobody waits for the end.
    let handover = cluster.node(leader).handover_to(NodeId(successor));
    assert!(handover.now_or_never().is_none());

    let leads_again = |cluster: &Cluster| cluster.view(leader).leads() && cluster.view(leader).term > term;
    cluster.until("it leads in a later term", leads_again).await;
    cluster.node(leader).confirm_leadership(DEADLINE).await.unwrap();
}

/// On one thread, Raft can't answer while the reader is still running.
#[tokio::test]
async fn a_read_that_is_resumed_after_a_handover_gets_no_answer_from_the_middle_of_it() {
    let (cluster, leader, successor) = formed(3).await;
    let term = cluster.view(leader).term;
    cluster.links.lose_log_for(leader);
    let mut handover = cluster.node(leader).handover_to(NodeId(successor));
    assert!((&mut handover).now_or_never().is_none());
    cluster.until("it has voted for the successor", |cluster| cluster.view(leader).term > term).await;

    // Raft answers at once that it knows no leader. The reader does not run until the handover is over.
    let mut read = cluster.node(leader).confirm_leadership(DEADLINE).boxed();
    assert!((&mut read).now_or_never().is_none());
    cluster.links.heal();
    handover.await.unwrap();

    assert_eq!(read.await, Err(NotConfirmed::NotLeader { leader: Some(NodeId(successor)) }));
}
