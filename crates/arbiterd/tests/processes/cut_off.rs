//! A node is cut off from a healthy majority.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_raft::LogBounds;
use futures::future::join_all;
use std::time::Duration;

/// How long the leader stays cut off beyond that, in seconds. A leader that keeps a place for each proposal without an answer has
/// none left after 480 s: too long for every run, so only on request.
const CUT_OFF_FOR: &str = "ARBITER_TEST_CUT_OFF_S";

/// The other nodes elect a leader, and commit so many entries that they drop all entries that the witness has.
async fn outgrow_the_log_of_the_witness(cluster: &mut Cluster) {
    let led = |status: &v1::StatusReply| status.leader != WITNESS.name() && !status.leader.is_empty();
    cluster.until_status(ONE, "another leader", led).await;
    let observe = |observe| Operation::SetMode(v1::SetMode { observe });
    let first = cluster.accepted(ONE, observe(false)).await.index;
    let bounds = LogBounds::default();
    // There is a snapshot every `snapshot_every` entries; in the worst case the last one was just before the first of these.
    let enough = first + 2 * bounds.snapshot_every + bounds.keep;
    let mut newest = first;
    while newest < enough {
        // On a busy machine some of these fail, and all of them while there is no leader.
        let commit_some = async |cluster: &mut Cluster| {
            let batch = join_all((0..16).map(|_| cluster.operate(TWO, observe(false)))).await;
            batch.iter().flatten().map(|reply| reply.index).max()
        };
        newest = cluster.until("new entries", commit_some).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_log_was_replaced_by_a_snapshot_leads_again_and_acts() {
    let mut cluster = Cluster::prepare(&Plan { relays: true, ..Plan::default() }).await;
    for member in [WITNESS, ONE, TWO] {
        cluster.start_node(member);
    }
    cluster.until_well().await;
    cluster.until_led_by(ONE, WITNESS).await;

    cluster.lines.isolate(WITNESS);
    cluster.kill(WITNESS).await;
    // After the restart Raft still treats it as the leader: it proposes, and nobody answers.
    cluster.start_node(WITNESS);
    outgrow_the_log_of_the_witness(&mut cluster).await;
    if let Ok(seconds) = std::env::var(CUT_OFF_FOR) {
        tokio::time::sleep(Duration::from_secs(seconds.parse().unwrap())).await;
    }
    cluster.lines.heal();
    cluster.until_well().await;

    cluster.until_led_by(ONE, WITNESS).await;
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_whose_first_endpoint_is_cut_off_works_with_the_majority() {
    let mut cluster = Cluster::prepare(&Plan { relays: true, ..Plan::default() }).await;
    for member in [WITNESS, ONE, TWO] {
        cluster.start_node(member);
    }
    cluster.until_well().await;
    cluster.until_led_by(TWO, WITNESS).await;

    let admin = cluster.admin("admin").with("EDITOR", "sed -i s/private-1/private-9/");
    let first = cluster.policy(WITNESS).await.1;
    std::fs::write(admin.home.join("first.toml"), &first).unwrap();

    cluster.lines.isolate(ONE);
    admin.ctl("policy edit").await.says(0, "policy version 2");
    assert_eq!(admin.json("status").await["answered"]["linearizable"], true);
    admin.ctl("explain private-9").await.says(0, "private-9");

    admin.ctl("policy apply first.toml --version 2").await.says(1, "--version 3");
    admin.ctl("policy apply first.toml --version 3").await.says(0, "policy version 3");
    assert_eq!(cluster.policy(WITNESS).await, (3, first));
}
