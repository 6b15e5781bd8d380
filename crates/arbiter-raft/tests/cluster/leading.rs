//! Tests elections, proposals, catching up and the leadership transfer.

use crate::harness::{Cluster, DEADLINE, others, remember};
use arbiter_core::command::Applied;
use arbiter_core::ids::NodeId;
use arbiter_raft::{LogBounds, NotConfirmed, ProposeError};
use std::time::Duration;

async fn formed(bounds: LogBounds) -> (Cluster, u64) {
    let mut cluster = Cluster::new(3);
    cluster.bounds = bounds;
    let leader = cluster.form().await;
    (cluster, leader)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn committed_entries_survive_a_lost_leader_and_a_restart() {
    let (mut cluster, leader) = formed(LogBounds::default()).await;
    let (at, applied) = cluster.remember(leader, 1).await.unwrap();
    assert_eq!(applied, Applied::Accepted);
    assert_eq!(at.node, NodeId(leader), "the entry names its leader");
    assert_eq!(at.term, cluster.view(leader).term);
    assert!(cluster.remembers(leader, 1), "the entry is applied before the answer");

    cluster.stop(leader).await;
    cluster.elections(true);
    let next = cluster.until_leader().await;
    // The new leader has the entry, or it would not have been elected. It applies it when it knows that it is committed.
    cluster.until("the new leader has applied the entry", |cluster| cluster.remembers(next, 1)).await;
    let (at, _) = cluster.remember(next, 2).await.unwrap();
    assert_eq!(at.node, NodeId(next));

    cluster.start(leader).await;
    cluster
        .until("it caught up", |cluster| cluster.remembers(leader, 1) && cluster.remembers(leader, 2))
        .await;
    let states: Vec<_> = (1..=3).map(|id| cluster.state(id)).collect();
    cluster
        .until("all agree", |cluster| {
            cluster.state(1) == cluster.state(2) && cluster.state(2) == cluster.state(3)
        })
        .await;
    assert_eq!(states[0].cluster_id, states[2].cluster_id);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_proposes_nothing_and_names_the_leader() {
    let (cluster, leader) = formed(LogBounds::default()).await;
    let follower = others(leader)[0];
    cluster.until("it knows the leader", |cluster| cluster.view(follower).leader.is_some()).await;
    let error = cluster.remember(follower, 1).await.unwrap_err();
    assert_eq!(error, ProposeError::NotLeader { leader: Some(NodeId(leader)) });
    assert!(error.is_certainly_not_proposed());
    let error = cluster.node(follower).confirm_leadership(Duration::from_secs(5)).await.unwrap_err();
    assert_eq!(error, NotConfirmed::NotLeader { leader: Some(NodeId(leader)) });
    let read = cluster.node(leader).confirm_leadership(Duration::from_secs(5)).await.unwrap();
    assert!(cluster.view(leader).applied >= read);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_asks_again_if_the_voters_were_only_slow() {
    let (cluster, leader) = formed(LogBounds::default()).await;
    let read = async {
        loop {
            // One for each voter and for each regular heartbeat, and some more. So the first attempt of a read always fails.
            cluster.links.lose_next(6);
            // On a very busy machine the last answer can be too old for a second attempt.
            if cluster.node(leader).confirm_leadership(DEADLINE).await.is_ok() {
                break;
            }
        }
    };
    tokio::time::timeout(DEADLINE, read).await.expect("a read is confirmed by its second attempt");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_outcome_of_a_proposal_on_an_isolated_leader_is_unknown() {
    let (cluster, old) = formed(LogBounds::default()).await;
    cluster.links.isolate(old, &[1, 2, 3]);
    let error = cluster.node(old).propose(remember(1), Duration::from_millis(700)).await.unwrap_err();
    assert!(matches!(error, ProposeError::Unknown(_)), "{error}");
    assert!(!error.is_certainly_not_proposed());
    let error = cluster.node(old).confirm_leadership(Duration::from_millis(700)).await.unwrap_err();
    assert!(matches!(error, NotConfirmed::NoQuorum(_)), "{error}");
    assert!(!error.to_string().contains('{'), "no debug output of openraft: {error}");
    cluster
        .until("its last acknowledgement is old", |cluster| {
            cluster.view(old).millis_since_quorum_ack.is_some_and(|age| age > 900)
        })
        .await;
    let error = cluster.node(old).propose(remember(3), Duration::from_millis(700)).await.unwrap_err();
    assert_eq!(error, ProposeError::NoMajority, "after its lease it appends nothing");

    cluster.elections(true);
    cluster
        .until("another one leads", |cluster| others(old).iter().any(|id| cluster.view(*id).leads()))
        .await;
    let new = others(old).into_iter().find(|id| cluster.view(*id).leads()).unwrap();
    cluster.remember(new, 2).await.unwrap();
    assert!(cluster.view(old).leads(), "the isolated leader does not know about the new one");
    cluster.links.heal();
    cluster.until("it follows", |cluster| !cluster.view(old).leads() && cluster.remembers(old, 2)).await;
    assert!(!cluster.remembers(old, 1), "the uncommitted entry was truncated");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_proposal_waits_for_a_majority_that_comes_back() {
    let (cluster, leader) = formed(LogBounds::default()).await;
    cluster.links.isolate(leader, &[1, 2, 3]);
    let is_old =
        |cluster: &Cluster| cluster.view(leader).millis_since_quorum_ack.is_some_and(|age| age > 900);
    cluster.until("its lease is over", is_old).await;

    let (proposed, ()) = tokio::join!(cluster.remember(leader, 1), async { cluster.links.heal() });
    assert_eq!(proposed.unwrap().1, Applied::Accepted);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lacks_purged_entries_gets_the_snapshot() {
    let (mut cluster, leader) = formed(LogBounds { snapshot_every: 20, keep: 5 }).await;
    let behind = others(leader)[1];
    cluster.stop(behind).await;
    for number in 1..=70 {
        cluster.remember(leader, number).await.unwrap();
    }
    cluster.until("the leader has a snapshot", |cluster| cluster.view(leader).snapshot.0 >= 40).await;
    cluster.start(behind).await;
    cluster.until("it caught up", |cluster| (1..=70).all(|number| cluster.remembers(behind, number))).await;
    assert!(cluster.view(behind).snapshot.0 >= 40, "the log was purged, so it needs the snapshot");
    cluster.until("they agree", |cluster| cluster.state(behind) == cluster.state(leader)).await;
    // A start rebuilds the state from the snapshot and the short log after it.
    cluster.stop(behind).await;
    cluster.start(behind).await;
    cluster.until("it is back", |cluster| cluster.state(behind) == cluster.state(leader)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leadership_is_transferred_to_a_given_node() {
    let (cluster, leader) = formed(LogBounds::default()).await;
    let [_, successor] = others(leader);
    cluster
        .until("it has caught up", |cluster| {
            cluster.view(leader).lag.get(&NodeId(successor)).copied().flatten() == Some(0)
        })
        .await;
    cluster.node(leader).handover_to(NodeId(successor)).await.unwrap();
    cluster.until("the successor leads", |cluster| cluster.leader() == Some(successor)).await;
    cluster.remember(successor, 1).await.unwrap();
    cluster.until("the old leader follows", |cluster| cluster.remembers(leader, 1)).await;
    let error = cluster.node(leader).handover_to(NodeId(successor)).await.unwrap_err();
    assert_eq!(error.to_string(), "this node does not lead");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_failed_transfer_the_leader_stays() {
    let (mut cluster, leader) = formed(LogBounds::default()).await;
    let [_, gone] = others(leader);
    cluster
        .until("it has caught up", |cluster| {
            cluster.view(leader).lag.get(&NodeId(gone)).copied().flatten() == Some(0)
        })
        .await;
    let term = cluster.view(leader).term;
    cluster.stop(gone).await;
    cluster.node(leader).handover_to(NodeId(gone)).await.unwrap_err();
    assert!(cluster.view(leader).leads());
    assert_eq!(cluster.view(leader).term, term, "it needs no election for that");
    cluster.remember(leader, 1).await.unwrap();
}
