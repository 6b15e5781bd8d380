//! Two of three nodes are down.

use crate::cluster::{Cluster, Node, ONE, Plan, TWO, WITNESS, has_alarm};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use std::time::Duration;
use tokio::time::Instant;
use tonic::Code;

/// A node without a majority must answer within this time.
const SOON: Duration = Duration::from_secs(5);

/// A cluster in which only ONE still runs. Before, `leader` has led it.
async fn only_one_left(leader: Node) -> Cluster {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.until_led_by(TWO, leader).await;
    cluster.kill(TWO).await;
    cluster.kill(WITNESS).await;
    let own = cluster.status(ONE, true).await.unwrap().answered.unwrap();
    assert_eq!((own.by.as_str(), own.linearizable), (ONE.name(), false));
    cluster
}

/// Checks that ONE marks its answers as stale, and refuses commands.
async fn is_stale_and_refuses_commands(cluster: &mut Cluster) {
    let seen = cluster
        .until("the loss of the majority noticed", async |cluster| {
            let asked = Instant::now();
            let status = cluster.status(ONE, false).await.ok()?;
            assert!(asked.elapsed() < SOON, "{:?}", asked.elapsed());
            let alone = !status.answered.as_ref()?.linearizable && status.voters_heard == 1;
            (alone && has_alarm(&status, "no-leader", "test")).then_some(status)
        })
        .await;
    let because = seen.answered.unwrap().stale_because;
    assert!(["majority", "leader"].iter().any(|word| because.contains(word)), "{because}");
    assert!(seen.next_failure.contains("no majority"), "{}", seen.next_failure);
    for _ in 0..3 {
        let asked = Instant::now();
        let pause = v1::PauseCluster { reason: "nobody hears it".to_owned(), for_ms: None };
        let error = cluster.operate(ONE, Operation::Pause(pause)).await.unwrap_err();
        assert!(asked.elapsed() < SOON, "{:?}", asked.elapsed());
        assert_eq!(error.code(), Code::Unavailable, "{error}");
        assert!(["majority", "leader"].iter().any(|word| error.message().contains(word)), "{error}");
    }
}

/// Starts TWO again, and checks that the cluster works.
async fn comes_back(cluster: &mut Cluster) {
    cluster.start_node(TWO);
    let heard = |status: &v1::StatusReply| status.voters_heard == 2;
    let status = cluster.until_status(ONE, "a leader again", heard).await;
    assert_eq!(status.pause, None, "what was refused was not done");
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster.start_node(WITNESS);
    cluster.until_all_heard(ONE).await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_without_a_majority_is_stale_and_refuses_commands() {
    let mut cluster = only_one_left(WITNESS).await;
    is_stale_and_refuses_commands(&mut cluster).await;
    comes_back(&mut cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_a_majority_refuses_commands_even_after_a_restart() {
    let mut cluster = only_one_left(ONE).await;
    is_stale_and_refuses_commands(&mut cluster).await;
    cluster.kill(ONE).await;
    cluster.start_node(ONE);
    is_stale_and_refuses_commands(&mut cluster).await;
    assert_eq!(cluster.log(ONE).matches(" ready ").count(), 1, "it was before, and is not now");
    comes_back(&mut cluster).await;
    cluster
        .until("ready again", async |cluster| {
            (cluster.log(ONE).matches(" ready ").count() == 2).then_some(())
        })
        .await;
}
