//! The majority is lost for good and one node is recovered: tests this node and the nodes that were left out.

use crate::harness::{Cluster, DEADLINE, ask_for_vote, header_of, until_accepted};
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::rules::proves;
use arbiter_core::state::{Entry, Event};
use arbiter_raft::network::WireError;
use arbiter_raft::recovery::{Decision, Survivor};
use arbiter_raft::store::SledStore;
use arbiter_raft::{MemberError, ProposeError, Standing};
use std::collections::BTreeMap;
use std::sync::Arc;

fn recover(cluster: &Cluster, id: u64) {
    let store = SledStore::open(&cluster.data_dir(id)).unwrap();
    let survivor = Survivor::examine(&store, NodeId(id), "test").unwrap();
    let decision = Decision::draw("anna", &cluster.address(id)).unwrap();
    survivor.recover(&store, &decision).unwrap();
}

/// Three nodes with a committed entry, all stopped. Node 1 is recovered alone. Also returns the last log index of each node.
async fn recovered() -> (Cluster, BTreeMap<u64, LogIndex>) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.form().await;
    let (at, _) = cluster.remember(leader, 1).await.unwrap();
    let have_it = |cluster: &Cluster| (1..=3).all(|id| cluster.view(id).last_log >= at.index);
    cluster.until("all have it", have_it).await;
    let logs = (1..=3).map(|id| (id, cluster.view(id).last_log)).collect();
    for id in 1..=3 {
        cluster.stop(id).await;
    }
    recover(&cluster, 1);
    (cluster, logs)
}

fn reason(cluster: &Cluster, id: u64) -> String {
    match cluster.view(id).standing {
        Standing::Refused { reason } => reason,
        other => format!("{other:?}"),
    }
}

fn left_behind(cluster: &Cluster, id: u64) -> bool {
    reason(cluster, id).contains("was recovered without")
}

async fn asks_for_vote(cluster: &Cluster, from: u64, to: u64) -> String {
    match ask_for_vote(cluster, from, to, header_of(cluster, from, to)).await {
        Err(WireError::Refused(reason)) => reason,
        other => panic!("not refused: {other:?}"),
    }
}

/// The other nodes join again with their old ids and empty disks, and get entry number 2.
async fn add_the_others(cluster: &mut Cluster) {
    for id in [2, 3] {
        cluster.wipe(id);
        let address = cluster.address(id);
        cluster.node(1).add_learner(NodeId(id), &address, "anna").await.unwrap();
        cluster.start(id).await;
        cluster.until("it is admitted", |cluster| cluster.is_member(id) && cluster.remembers(id, 2)).await;
        until_accepted("the promotion", async || {
            cluster.node(1).promote(NodeId(id), "anna").await.inspect_err(|error| {
                let waits = matches!(error, MemberError::Behind { .. } | MemberError::Silent(_));
                assert!(waits || matches!(error, MemberError::NoDisk(_)), "{error}");
            })
        })
        .await;
    }
    cluster.until("three vote", |cluster| cluster.view(3).voters.len() == 3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovered_node_keeps_the_committed_state_and_accepts_new_members() {
    proves("recovery.new-cluster");
    let (mut cluster, _) = recovered().await;
    cluster.start(1).await;
    assert_eq!(cluster.until_leader().await, 1);
    let agreed = |entry: &Arc<Entry>| matches!(entry.event, Event::Admitted { node: NodeId(1_001), .. });
    assert!(cluster.state(1).history.iter().any(agreed), "the committed entry is still there");
    assert_eq!(cluster.state(1).remaining().collect::<Vec<_>>(), [NodeId(1)]);
    cluster.remember(1, 2).await.unwrap();
    cluster.node(1).confirm_leadership(DEADLINE).await.unwrap();
    // The entry is still there after a restart.
    cluster.stop(1).await;
    cluster.start(1).await;
    cluster.until_leader().await;
    cluster.until("it has it", |cluster| cluster.remembers(1, 2)).await;

    add_the_others(&mut cluster).await;
    // The two new nodes are a majority without the recovered one.
    cluster.stop(1).await;
    cluster.elections(true);
    cluster.until("another leads", |cluster| cluster.leader().is_some()).await;
    let leader = cluster.leader().unwrap();
    cluster.remember(leader, 3).await.unwrap();
    assert!(
        cluster.state(leader).predecessors.len() == 1,
        "the new nodes know from which cluster theirs was recovered"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_nodes_without_the_recovery_stay_excluded_although_they_are_a_majority() {
    proves("recovery.left-behind-stand-still");
    let (mut cluster, logs) = recovered().await;
    for id in 1..=3 {
        cluster.start(id).await;
    }
    cluster.elections(true);
    cluster
        .until("both old nodes are excluded", |cluster| left_behind(cluster, 2) && left_behind(cluster, 3))
        .await;
    for old_node in [2, 3] {
        let said = reason(&cluster, old_node);
        let new = cluster.state(1).cluster_id.clone().unwrap().0;
        assert!(said.contains(&new) && said.contains(&format!("member replace node-{old_node}")), "{said}");
        let refused = asks_for_vote(&cluster, old_node, 1).await;
        assert!(refused.contains("still belongs to the cluster"), "{refused}");
        let refused = asks_for_vote(&cluster, 1, old_node).await;
        assert!(refused.contains("belongs to the cluster"), "{refused}");
        assert!(!cluster.view(old_node).leads(), "the old node is not a leader");
        assert_eq!(cluster.view(old_node).last_log, logs[&old_node], "there was no election before");
        let proposed = cluster.remember(old_node, 9).await.unwrap_err();
        assert!(matches!(proposed, ProposeError::NotLeader { leader: None }), "{proposed}");
    }
    cluster.remember(1, 2).await.unwrap();

    // They have stored this, so it also holds when no other node can tell them.
    for id in 1..=3 {
        cluster.stop(id).await;
    }
    for old_node in [2, 3] {
        cluster.start(old_node).await;
    }
    cluster.elections(true);
    cluster
        .until("both old nodes are excluded", |cluster| left_behind(cluster, 2) && left_behind(cluster, 3))
        .await;
    assert!(asks_for_vote(&cluster, 2, 3).await.contains("was recovered without it"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_majority_with_a_leader_stops_when_it_learns_of_the_recovery() {
    proves("recovery.left-behind-stand-still");
    let (mut cluster, _) = recovered().await;
    for old_node in [2, 3] {
        cluster.start(old_node).await;
    }
    cluster.elections(true);
    // No node can tell them about the recovery, so the majority of the old cluster continues.
    cluster.until_leader().await;
    cluster.start(1).await;
    cluster
        .until("both old nodes are excluded", |cluster| left_behind(cluster, 2) && left_behind(cluster, 3))
        .await;
    cluster.until("the survivor leads", |cluster| cluster.view(1).leads()).await;
    cluster.remember(1, 2).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_the_survivors_next_disk_does_not_lead_by_the_snapshot_of_the_recovery() {
    proves("members.new-disk-has-no-past");
    let (mut cluster, _) = recovered().await;
    cluster.start(1).await;
    cluster.until_leader().await;
    cluster.remember(1, 2).await.unwrap();
    add_the_others(&mut cluster).await;
    cluster.stop(1).await;
    cluster.wipe(1);
    cluster.elections(true);
    let leader = cluster.until_leader().await;

    cluster.links.lose_log_after_snapshot(1);
    until_accepted("the new disk", async || cluster.node(leader).replace_disk(NodeId(1), "anna").await).await;
    cluster.start(1).await;
    cluster
        .until("the snapshot names it as the only voter", |cluster| cluster.view(1).voters.len() == 1)
        .await;

    cluster.node(1).elections(true);
    cluster.node(1).trigger_election().await.unwrap();
    // A node asks about its disk when it has had no entry for seconds. That is longer than all timers of elections.
    let asked = cluster.links.admissions(1);
    let has_waited = |cluster: &Cluster| cluster.links.admissions(1) > asked + 2 || cluster.view(1).leads();
    cluster.until("its timers have expired", has_waited).await;
    assert!(!cluster.view(1).leads());

    cluster.links.heal();
    cluster.remember(leader, 3).await.unwrap();
    cluster.until("it has caught up", |cluster| cluster.remembers(1, 3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_disks_that_know_of_a_cluster_wait_for_it_and_vote_after_one_command() {
    let (mut cluster, _) = recovered().await;
    cluster.may_found = false;
    for id in [2, 3] {
        cluster.wipe(id);
        cluster.start(id).await;
        cluster.until("it waits", |cluster| reason(cluster, id).contains("none of its nodes answers")).await;
    }

    cluster.start(1).await;
    cluster.until_leader().await;
    for id in [2, 3] {
        until_accepted("the new disk", async || cluster.node(1).replace_disk(NodeId(id), "anna").await).await;
    }
    cluster.until("three vote", |cluster| cluster.view(3).voters.len() == 3).await;
}
