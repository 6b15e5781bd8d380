//! Operations of several operators, one after the other.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS, route_of};
use crate::operating::{pause, resume, switchover};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn switchovers_don_t_freeze_a_route() {
    let plan = Plan { freeze_moves: 4, ..Plan::default() };
    let mut cluster = Cluster::start(&plan).await;
    for path in ["tunnel-2", "tunnel-1", "tunnel-2", "tunnel-1"] {
        cluster.accepted(ONE, switchover("private-1", path)).await;
        cluster.until_on(TWO, "private-1", path).await;
    }
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let status = cluster.until_on(TWO, "private-1", "tunnel-2").await;
    assert_eq!(route_of(&status, "private-1").frozen_for_ms, None);
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pause_outlasts_a_shorter_one_and_no_restart_waits_for_its_end() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.accepted(ONE, pause("the provider works on its network")).await;
    let brief = v1::PauseCluster { reason: "a quick look".to_owned(), for_ms: Some(5_000) };
    let in_force = cluster.accepted(TWO, Operation::Pause(brief)).await.pause.unwrap();
    assert_eq!((in_force.reason.as_str(), in_force.left_ms), ("the provider works on its network", None));

    let gateway = "strongswan-1".to_owned();
    let restart = v1::RestartGateway { gateway, reason: "new kernel".to_owned(), force: false };
    let refused = cluster.decided(ONE, Operation::RestartGateway(restart)).await.unwrap();
    assert!(!refused.accepted && refused.refusal.contains("paused"), "{refused:?}");

    let ended = cluster.accepted(WITNESS, resume()).await.pause.unwrap();
    assert_eq!((ended.by.as_str(), ended.reason), ("anna", in_force.reason));
    // If the refused restart had waited for the end of the pause, it would come before this move.
    cluster.accepted(ONE, switchover("private-1", "tunnel-2")).await;
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    let calls = cluster.mutations();
    assert!(calls.iter().all(|call| call.action == "ReplaceRoute"), "{calls:?}");
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drain_for_a_while_ends_by_itself() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let (gateway, reason) = ("strongswan-2".to_owned(), "new kernel".to_owned());
    let drain = v1::DrainFor { gateway, reason, for_ms: 5_000 };
    cluster.accepted(ONE, Operation::DrainFor(drain)).await;
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    cluster.until_well().await;
    cluster.check_safety().await;
}
