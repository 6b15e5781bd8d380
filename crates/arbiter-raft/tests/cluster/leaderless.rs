//! Tests that nodes without a leader elect one by themselves, when the control loop starts no election.

use crate::harness::{Cluster, others};

async fn formed() -> (Cluster, u64) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.form().await;
    cluster.elections(false);
    (cluster, leader)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_without_a_leader_ask_each_other_and_elect_one() {
    let (mut cluster, leader) = formed().await;
    cluster.stop(leader).await;
    cluster.until("another one leads", |cluster| cluster.leader().is_some()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_alone_hears_no_leader_starts_no_election() {
    let (cluster, leader) = formed().await;
    let [follower, _] = others(leader);
    let term = cluster.view(leader).term;
    cluster.until("it follows", |cluster| cluster.view(follower).term == term).await;
    cluster.links.isolate(follower, &[leader]);
    // Each time it asks the two other voters, after it has heard no leader for long enough.
    let before = cluster.links.queries(follower);
    cluster.until("it has asked twice", |cluster| cluster.links.queries(follower) >= before + 4).await;
    assert_eq!(
        cluster.view(follower).term,
        term,
        "it started an election although another voter hears the leader"
    );
    assert!(cluster.view(leader).leads());
}
