//! Processes that are stopped, and hosts that shut down or die.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS, has_alarm, route_of};
use arbiter_core::bad_days::bad_day;
use rustix::process::Signal;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use tokio::time::Instant;

/// A process must end within this time after the signal, before systemd kills it.
const AT_MOST: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_process_moves_no_route_before_the_grace_period_ends() {
    bad_day("gateway-node-upgraded");
    let mut cluster = Cluster::start(&Plan { unknown_grace: "4s", ..Plan::default() }).await;
    // The node can't be silent before this moment, however long it takes to end.
    let (told, told_ms) = (Instant::now(), cluster.ec2.now_ms());
    cluster.signal(ONE, Signal::TERM);
    assert!(cluster.ended(ONE).await.success());
    assert!(told.elapsed() < AT_MOST, "{:?}", told.elapsed());
    let status = cluster
        .until_status(TWO, "the path of the silent node Unknown", |status| {
            has_alarm(status, "path-unknown", "private-1")
        })
        .await;
    let gateway = status.gateways.iter().find(|gateway| gateway.id == "strongswan-1").unwrap();
    assert_eq!(gateway.verdict(), arbiter_proto::v1::Verdict::Up, "its host answers: {:?}", gateway.reasons);
    assert_eq!(route_of(&status, "private-1").committed, "tunnel-1");
    assert_eq!(cluster.mutations(), [], "S4");
    // It stays away longer than the grace period for an upgrade.
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    let moved = cluster.mutations();
    assert_eq!(moved.len(), 1);
    assert!(moved[0].arrived_ms >= told_ms + 4_000, "S4: {} after {told_ms}", moved[0].arrived_ms);
    let history = cluster.history(WITNESS).await.unwrap();
    assert!(history.iter().any(|event| event.kind == "intended" && event.cause == "unknown-grace"));
    cluster.start_node(ONE);
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_host_that_shuts_down_announces_it_and_its_routes_move_at_once() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    // The host still answers probes while it shuts down, so only the announcement can be the cause.
    cluster.signal(ONE, Signal::POWER);
    assert!(cluster.ended(ONE).await.success());
    // The node ends only when EC2 shows the route elsewhere.
    let moved = cluster.mutations();
    assert!(moved.iter().any(|call| call.action == "ReplaceRoute" && call.applied_ms.is_some()), "{moved:?}");
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster.start_node(ONE);
    cluster.until_well().await;

    // SIGTERM means the same if systemd says that the system shuts down.
    let systemctl = cluster.folder().join("bin/systemctl");
    std::fs::write(&systemctl, "#!/bin/sh\necho stopping\n").unwrap();
    std::fs::set_permissions(&systemctl, std::fs::Permissions::from_mode(0o755)).unwrap();
    cluster.signal(TWO, Signal::TERM);
    assert!(cluster.ended(TWO).await.success());
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    std::fs::remove_file(systemctl).unwrap();
    cluster.start_node(TWO);
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_transfers_the_leadership_before_it_ends() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.until_status(TWO, "the witness leads", |status| status.leader == WITNESS.name()).await;
    let before = cluster.until_led_by(TWO, ONE).await;
    let told = Instant::now();
    cluster.signal(ONE, Signal::TERM);
    assert!(cluster.ended(ONE).await.success());
    assert!(told.elapsed() < AT_MOST, "{:?}", told.elapsed());
    assert!(!cluster.log(ONE).contains("will elect a leader"), "the transfer worked");
    let after = cluster
        .until_status(TWO, "another leader, with a new epoch", |status| {
            status.leader != ONE.name() && status.epoch > before.epoch
        })
        .await;
    assert_eq!(after.leader, WITNESS.name(), "the witness is preferred");
    cluster.start_node(ONE);
    cluster.until_well().await;
    // A follower ends quickly.
    let told = Instant::now();
    cluster.signal(TWO, Signal::INT);
    assert!(cluster.ended(TWO).await.success());
    assert!(told.elapsed() < AT_MOST, "{:?}", told.elapsed());
    cluster.start_node(TWO);
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_routes_of_a_dead_host_move_away() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.kill(ONE).await;
    cluster.hosts[ONE.index()].set_silent(true).await.unwrap();
    let status = cluster.until_on(TWO, "private-1", "tunnel-2").await;
    assert!(has_alarm(&status, "gateway-down", "strongswan-1"), "{:?}", status.alarms);
    cluster.hosts[ONE.index()].set_silent(false).await.unwrap();
    cluster.start_node(ONE);
    cluster.until_well().await;
    cluster.check_safety().await;
}
