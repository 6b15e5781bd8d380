//! S7: a node that lost its disk does not vote until it is admitted again.

use crate::harness::{Cluster, ask_for_vote, header_of, others, send, until_accepted};
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::PeerHeader;
use arbiter_raft::Standing;
use arbiter_raft::network::{Call, WireError};
use arbiter_raft::types::{TypeConfig, Vote};
use openraft::raft::AppendEntriesRequest;

async fn formed() -> (Cluster, u64, u64) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.form().await;
    let [_, victim] = others(leader);
    (cluster, leader, victim)
}

fn refused(cluster: &Cluster, id: u64) -> Option<String> {
    match cluster.view(id).standing {
        Standing::Refused { reason } => Some(reason),
        _ => None,
    }
}

/// What `arbiterctl member replace` does.
async fn readmit(cluster: &Cluster, leader: u64, node: u64) {
    until_accepted("the new disk", async || cluster.node(leader).replace_disk(NodeId(node), "test").await)
        .await;
}

/// Whether the leader has recorded the node's current disk.
fn is_recorded(cluster: &Cluster, leader: u64, node: u64) -> bool {
    let state = cluster.state(leader);
    let member = state.members.get(&NodeId(node));
    member.and_then(|member| member.incarnation) == Some(cluster.view(node).incarnation)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_a_wiped_node_is_refused_until_it_is_readmitted() {
    let (mut cluster, leader, victim) = formed().await;
    cluster.remember(leader, 1).await.unwrap();
    cluster.stop(victim).await;
    cluster.wipe(victim);
    cluster.start(victim).await;

    cluster.until("the wiped node is refused", |cluster| refused(cluster, victim).is_some()).await;
    let reason = refused(&cluster, victim).unwrap();
    assert!(reason.contains(&format!("arbiterctl member replace node-{victim}")), "{reason}");
    let denied =
        ask_for_vote(&cluster, leader, victim, header_of(&cluster, leader, victim)).await.unwrap_err();
    assert!(matches!(&denied, WireError::Refused(_)), "{denied}");
    assert_eq!(cluster.view(victim).term.0, 0, "it has voted for no node");
    assert_eq!(cluster.view(victim).last_log.0, 0, "it has stored nothing");

    // The other nodes continue, and the questions of the wiped node add nothing to the log.
    let before = cluster.view(leader).last_log.0;
    let asked = cluster.links.queries(victim);
    cluster.until("it has asked again", |cluster| cluster.links.queries(victim) >= asked + 4).await;
    assert_eq!(cluster.view(leader).last_log.0, before);
    cluster.remember(leader, 2).await.unwrap();

    // The second time the operator repeats the command to be sure. The disk that was admitted in between can join again.
    for _ in 1..=2 {
        readmit(&cluster, leader, victim).await;
        cluster.until("it is recorded", |cluster| is_recorded(cluster, leader, victim)).await;
        cluster
            .until("it is back", |cluster| cluster.is_member(victim) && cluster.remembers(victim, 2))
            .await;
    }

    // The node is a full voter again: without the old leader the two remaining nodes elect a leader and commit.
    let [third, _] = others(leader);
    cluster.stop(leader).await;
    cluster.elections(true);
    let next = cluster.until_leader().await;
    assert!([third, victim].contains(&next));
    cluster.remember(next, 3).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_is_replaced_before_the_log_reaches_it_asks_again() {
    let (mut cluster, leader, victim) = formed().await;
    cluster.stop(victim).await;
    cluster.wipe(victim);
    cluster.links.lose_log_for(victim);
    cluster.start(victim).await;
    cluster.until("the wiped node is refused", |cluster| refused(cluster, victim).is_some()).await;
    readmit(&cluster, leader, victim).await;
    cluster.until("it is admitted", |cluster| cluster.view(victim).standing == Standing::Member).await;
    assert!(is_recorded(&cluster, leader, victim));
    // The operator repeats the command to be sure. From now on the leader ignores the answers of this disk, so it never
    // learns where the log of this disk ends.
    readmit(&cluster, leader, victim).await;
    assert!(!is_recorded(&cluster, leader, victim));
    cluster.links.heal();
    cluster.remember(leader, 1).await.unwrap();
    cluster.until("it is back", |cluster| cluster.is_member(victim) && cluster.remembers(victim, 1)).await;
    assert!(is_recorded(&cluster, leader, victim));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_has_missed_its_own_replacement_returns_under_a_new_leader() {
    let (cluster, leader, victim) = formed().await;
    let [successor, _] = others(leader);
    cluster.until_caught_up(leader, victim).await;
    cluster.links.lose_log_for(victim);
    for number in 1..=20 {
        cluster.remember(leader, number).await.unwrap();
    }
    readmit(&cluster, leader, victim).await;

    // The new leader does not know where the log of this disk ends, and ignores its answers.
    cluster.node(leader).handover_to(NodeId(successor)).await.unwrap();
    cluster.links.heal();
    cluster.until("it is back", |cluster| cluster.is_member(victim) && cluster.remembers(victim, 20)).await;
    assert!(is_recorded(&cluster, successor, victim));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_disks_that_are_replaced_at_once_do_not_cost_the_majority() {
    let (cluster, leader, victim) = formed().await;
    let [third, _] = others(leader);
    tokio::join!(readmit(&cluster, leader, victim), readmit(&cluster, leader, third));
    for node in [victim, third] {
        cluster.until("it is recorded again", |cluster| is_recorded(cluster, leader, node)).await;
    }
    cluster.remember(leader, 1).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_a_wiped_first_node_forms_no_second_cluster() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    cluster.until_formed().await;
    let before = cluster.state(2).cluster_id.clone();
    cluster.stop(1).await;
    cluster.wipe(1);
    cluster.start(1).await;
    cluster.elections(true);
    cluster.until("the wiped node is refused", |cluster| refused(cluster, 1).is_some()).await;
    assert_eq!(cluster.state(1).cluster_id, None);
    assert_eq!(cluster.state(2).cluster_id, before);
    let leader = cluster.until_leader().await;
    cluster.remember(leader, 1).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_a_disk_that_is_wiped_during_the_formation_is_another_disk() {
    let mut cluster = Cluster::new(3);
    cluster.links.lose_votes(true);
    cluster.start(1).await;
    cluster.start(2).await;
    let founding = |cluster: &Cluster, id| matches!(cluster.view(id).standing, Standing::Founding { .. });
    cluster.until("both hold the founding record", |c| founding(c, 1) && founding(c, 2)).await;
    cluster.stop(2).await;
    cluster.wipe(2);
    cluster.start(2).await;
    cluster.links.lose_votes(false);
    // The old disk may have voted already, so the new one must not vote, although no cluster is formed yet.
    cluster.until("it has queried the other nodes", |cluster| cluster.links.queries(2) > 8).await;
    assert!(matches!(cluster.view(2).standing, Standing::Waiting { .. }), "{:?}", cluster.view(2).standing);
    assert_eq!(cluster.view(2).term.0, 0);
    assert_eq!(cluster.state(1).cluster_id, None);
    assert!(!cluster.view(1).leads());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_formation_continues_after_a_restart() {
    let mut cluster = Cluster::new(3);
    cluster.links.lose_votes(true);
    cluster.start(1).await;
    cluster.start(2).await;
    let founding = |cluster: &Cluster, id| matches!(cluster.view(id).standing, Standing::Founding { .. });
    cluster.until("both hold the founding record", |c| founding(c, 1) && founding(c, 2)).await;
    cluster.stop(1).await;
    cluster.stop(2).await;
    cluster.links.lose_votes(false);
    cluster.start_all().await;
    cluster.until_formed().await;
    cluster.until("the third one is recorded", |cluster| cluster.state(1).members.len() == 3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_of_another_cluster_node_disk_or_version_are_refused() {
    let (cluster, leader, other) = formed().await;
    let good = header_of(&cluster, other, leader);
    let wrong = [
        (
            PeerHeader { cluster_id: "elsewhere".to_owned(), ..good.clone() },
            "belongs to the cluster elsewhere",
        ),
        (PeerHeader { cluster_id: String::new(), ..good.clone() }, "belongs to the cluster"),
        (
            PeerHeader { cluster_name: "green".to_owned(), ..good.clone() },
            "cluster `green`, this node to `test`",
        ),
        (PeerHeader { target: other, ..good.clone() }, "is for node"),
        (PeerHeader { incarnation: good.incarnation ^ 1, ..good.clone() }, "not the one recorded"),
        (PeerHeader { version: 7, ..good.clone() }, "protocol version 7"),
    ];
    let term = cluster.view(leader).term;
    for (header, words) in wrong {
        let refused = ask_for_vote(&cluster, other, leader, header).await.unwrap_err();
        assert!(matches!(&refused, WireError::Refused(reason) if reason.contains(words)), "{refused}");
    }
    ask_for_vote(&cluster, other, leader, good).await.unwrap();
    assert_eq!(cluster.view(leader).term, term, "voters that hold the leader's lease reject the candidate");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_another_cluster_does_not_know_is_refused() {
    let mut one = Cluster::new(1);
    one.start(1).await;
    one.until_formed().await;
    let mut mixed = Cluster::new(3);
    mixed.redirect(1, one.address(1));
    mixed.start(3).await;
    // Node 1 belongs to another cluster, which does not know node 3.
    mixed.until("it is refused", |cluster| refused(cluster, 3).is_some()).await;
    let reason = refused(&mixed, 3).unwrap();
    assert!(reason.contains("not a member"), "{reason}");
    assert_eq!(mixed.state(3).cluster_id, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_disk_follows_no_leader_from_before_its_admission() {
    let (mut cluster, leader, victim) = formed().await;
    cluster.elections(false);
    cluster.stop(victim).await;
    cluster.wipe(victim);
    cluster.links.lose_log_for(victim);
    cluster.links.lose_votes(true);
    readmit(&cluster, leader, victim).await;
    cluster.start(victim).await;
    cluster.until("it is admitted", |cluster| cluster.view(victim).standing == Standing::Member).await;

    let [deposed, _] = others(leader);
    let vote = Vote::new_committed(cluster.view(leader).term.0 - 1, deposed);
    let heartbeat =
        AppendEntriesRequest::<TypeConfig> { vote, prev_log_id: None, entries: vec![], leader_commit: None };
    let header = header_of(&cluster, deposed, victim);
    let refused = send(&cluster, victim, header, Call::AppendEntries, &heartbeat).await.unwrap_err();
    assert!(refused.to_string().contains("a later leader"), "{refused}");

    cluster.links.heal();
    cluster.remember(leader, 1).await.unwrap();
    cluster.until("it follows its leader", |cluster| cluster.remembers(victim, 1)).await;
}
