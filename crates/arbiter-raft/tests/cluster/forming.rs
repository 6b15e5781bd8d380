//! Tests that a cluster is formed exactly once, in whatever order its nodes start.

use crate::found_alone::found_alone;
use crate::harness::Cluster;
use arbiter_core::ids::{Incarnation, NodeId};
use arbiter_core::state::RULES_VERSION;
use arbiter_raft::{OpenError, RaftNode, Standing};
use std::collections::BTreeMap;

fn recorded(cluster: &Cluster, on: u64) -> BTreeMap<NodeId, Option<Incarnation>> {
    cluster.state(on).members.iter().map(|(id, member)| (*id, member.incarnation)).collect()
}

/// Checks that all running nodes are members of the same cluster, and that exactly their disks are recorded.
async fn assert_formed_once(cluster: &Cluster) {
    cluster.until_formed().await;
    let shown: BTreeMap<NodeId, Option<Incarnation>> =
        cluster.live().into_iter().map(|id| (NodeId(id), Some(cluster.view(id).incarnation))).collect();
    cluster
        .until("all nodes have recorded all disks", |cluster| {
            cluster.live().into_iter().all(|id| recorded(cluster, id) == shown)
        })
        .await;
    let ids: Vec<_> = cluster.live().into_iter().map(|id| cluster.state(id).cluster_id.clone()).collect();
    assert!(ids.windows(2).all(|pair| pair[0] == pair[1]), "{ids:?}");
    let first = cluster.live()[0];
    assert_eq!(cluster.state(first).policy.cluster, "test", "the seed policy is in force");
    assert_eq!(cluster.state(first).policy_version.0, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_form_a_cluster_by_themselves() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    assert_formed_once(&cluster).await;
    assert_eq!(cluster.state(1).rules_version, RULES_VERSION, "it begins with the newest rules");
}

/// With one thread, no task of the node runs between its start and the assertion.
#[tokio::test]
async fn a_member_that_restarts_never_says_that_the_cluster_is_not_formed() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    assert_formed_once(&cluster).await;
    cluster.stop(2).await;
    cluster.start(2).await;
    assert_eq!(cluster.view(2).standing, Standing::Member);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_order_of_the_nodes_in_a_file_makes_no_difference() {
    let mut cluster = Cluster::new(3);
    cluster.own_first = true;
    cluster.start_all().await;
    assert_formed_once(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_founded_clusters_of_their_own_say_so_and_the_way_out_works() {
    let mut cluster = Cluster::new(3);
    for id in 1..=3 {
        found_alone(&cluster.data_dir(id), NodeId(id)).await;
    }
    cluster.start_all().await;
    let says = |cluster: &Cluster, id| {
        let Standing::Refused { reason } = cluster.view(id).standing else { return false };
        let others = (1..=3).filter(|other| *other != id);
        let named = others.map(|other| format!("node-{other}")).all(|name| reason.contains(&name));
        named && reason.contains("on all nodes, move their data directories away")
    };
    cluster.until("all of them say it", |cluster| (1..=3).all(|id| says(cluster, id))).await;
    for id in 1..=3 {
        cluster.stop(id).await;
        cluster.wipe(id);
    }
    cluster.start_all().await;
    assert_formed_once(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_node_that_forms_the_cluster_may_start_last_and_is_named_until_then() {
    let mut cluster = Cluster::new(3);
    cluster.start(2).await;
    cluster.start(3).await;
    cluster
        .until("both have queried the other nodes", |cluster| {
            cluster.links.queries(2) > 4 && cluster.links.queries(3) > 4
        })
        .await;
    for id in [2, 3] {
        let standing = format!("{:?}", cluster.view(id).standing);
        assert!(standing.starts_with("Waiting { reached: 2, needed: 2"), "{standing}");
        assert!(standing.contains("node-1") && !standing.contains("node-2"), "{standing}");
        assert_eq!(cluster.state(id).cluster_id, None, "only one node forms a cluster");
    }
    cluster.start(1).await;
    assert_formed_once(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_majority_forms_the_cluster_and_the_last_node_joins() {
    let mut cluster = Cluster::new(3);
    cluster.start(1).await;
    cluster.until("it has queried the other nodes", |cluster| cluster.links.queries(1) > 4).await;
    let standing = format!("{:?}", cluster.view(1).standing);
    assert!(standing.starts_with("Waiting { reached: 1, needed: 2"), "{standing}");
    assert!(standing.contains("node-2") && standing.contains("node-3"), "{standing}");
    cluster.start(2).await;
    assert_formed_once(&cluster).await;
    assert_eq!(cluster.state(1).members.len(), 2);
    cluster.start(3).await;
    assert_formed_once(&cluster).await;
    assert_eq!(cluster.state(1).members.len(), 3);
    let voters = cluster.view(3).voters;
    assert_eq!(voters.len(), 3, "all configured members vote: {voters:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_formed_cluster_is_the_same_after_a_restart() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    cluster.until_formed().await;
    let before = cluster.state(1).cluster_id.clone();
    for id in [1, 2, 3] {
        cluster.stop(id).await;
    }
    cluster.start_all().await;
    cluster.elections(true);
    cluster.until_leader().await;
    cluster.until_formed().await;
    assert!((1..=3).all(|id| cluster.state(id).cluster_id == before));
    assert_eq!(cluster.state(2).members.len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_of_another_node_or_in_use_is_refused() {
    let mut cluster = Cluster::new(3);
    cluster.start(1).await;
    let mut stranger = cluster.settings(2);
    stranger.data_dir = cluster.data_dir(1);
    let error = RaftNode::open(stranger.clone()).await.err().unwrap();
    assert!(matches!(&error, OpenError::Folder(_)) && error.to_string().contains("in use"), "{error}");
    cluster.stop(1).await;
    let error = RaftNode::open(stranger.clone()).await.err().unwrap();
    let why = std::error::Error::source(&error).unwrap().to_string();
    assert!(why.contains("belongs to node 1, this is node 2"), "{why}");
    stranger.node = NodeId(9);
    let error = RaftNode::open(stranger).await.err().unwrap();
    assert!(matches!(error, OpenError::NotConfigured(NodeId(9))), "{error}");
}
