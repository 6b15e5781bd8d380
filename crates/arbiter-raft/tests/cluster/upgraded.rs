//! A node of this version among those of earlier releases.

use crate::harness::{Cluster, DEADLINE, others};
use arbiter_core::command::{Applied, Command, Proposal, Stamp};
use arbiter_core::ids::NodeId;
use arbiter_core::state::{LAST_RELEASED_RULES, RULES_VERSION};
use arbiter_core::time::UnixMs;
use arbiter_raft::Standing;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_stays_away_from_builds_before_the_last_release_and_says_what_to_do() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.form().await;
    let [upgraded, _] = others(leader);
    cluster.stop(upgraded).await;
    cluster.remember(leader, 1).await.unwrap();

    cluster.links.claim_rules(LAST_RELEASED_RULES - 1);
    cluster.start(upgraded).await;
    let says_what_to_do = |cluster: &Cluster| match cluster.view(upgraded).standing {
        Standing::Refused { reason } => reason.contains("stop `arbiterd` on all nodes"),
        _ => false,
    };
    cluster.until("it says what to do", says_what_to_do).await;

    // It asks again, and still takes no part.
    let asked = cluster.links.queries(upgraded);
    cluster.until("it has asked again", |cluster| cluster.links.queries(upgraded) > asked + 2).await;
    assert!(!cluster.remembers(upgraded, 1));

    cluster.links.claim_rules(LAST_RELEASED_RULES);
    cluster
        .until("it has the log", |cluster| cluster.is_member(upgraded) && cluster.remembers(upgraded, 1))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_node_takes_a_snapshot_when_the_rules_are_raised() {
    let mut cluster = Cluster::new(3);
    cluster.links.claim_rules(LAST_RELEASED_RULES);
    let leader = cluster.form().await;
    let propose = async |command| {
        let proposal = Proposal { wall_ms: UnixMs(1), command };
        let (at, answer) = cluster.node(leader).propose(proposal, DEADLINE).await.unwrap();
        assert!(!matches!(answer, Applied::Refused(_)), "{answer:?}");
        at.index
    };

    propose(Command::BeginEpoch { node: NodeId(leader) }).await;
    let stamp = Stamp { epoch: cluster.state(leader).tenure.epoch, elapsed_ms: 0 };
    let supported_by = [1, 2, 3].map(NodeId).into();
    let raised = propose(Command::RaiseRules { stamp, version: RULES_VERSION, supported_by }).await;

    for node in cluster.ids() {
        cluster
            .until("its snapshot has the new rules", |cluster| cluster.view(node).snapshot >= raised)
            .await;
    }
}
