//! A leader whose process stops for a while and then continues.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS};
use arbiter_core::bad_days::bad_day;
use rustix::process::{Signal, kill_process};
use std::time::Duration;

/// How long the leader stops, as on a throttled instance, and how long it runs in between: less than the grace period.
const STALL: Duration = Duration::from_millis(150);
const BETWEEN: Duration = Duration::from_millis(1_350);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s1_a_leader_that_continues_after_another_was_elected_changes_no_route() {
    bad_day("leader-halted-past-the-window");
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.until_led_by(ONE, WITNESS).await;
    // Stop it at the worst moment: it has just found a tunnel Down.
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.signal(WITNESS, Signal::STOP);
    let status = cluster
        .until_status(ONE, "another leader", |status| status.leader != WITNESS.name() && status.epoch > 0)
        .await;
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    // Meanwhile the tunnel works again: what the old leader knows and plans is outdated.
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster
        .until_status(TWO, "the route home again", |status| {
            status.routes.iter().all(|route| route.committed == route.home && route.right)
        })
        .await;
    let before = cluster.mutations().len();
    cluster.signal(WITNESS, Signal::CONT);
    cluster
        .until("the old leader follows", async |cluster| {
            let own = cluster.status(WITNESS, true).await.ok()?;
            (own.leader != WITNESS.name() && !own.leader.is_empty() && own.epoch >= status.epoch)
                .then_some(())
        })
        .await;
    cluster.until_well().await;
    for call in &cluster.mutations()[before..] {
        assert!(call.caller.as_deref() != Some(WITNESS.access_key()), "S1: {call:?}");
    }
    assert!(cluster.log(WITNESS).contains("stood still"), "it noticed");
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn short_stalls_of_the_leader_keep_no_route_on_an_unknown_path() {
    let mut cluster = Cluster::start(&Plan { unknown_grace: "4s", ..Plan::default() }).await;
    cluster.until_led_by(ONE, WITNESS).await;
    let leader = cluster.pid(WITNESS);
    let stalls = tokio::spawn(async move {
        loop {
            kill_process(leader, Signal::STOP).unwrap();
            tokio::time::sleep(STALL).await;
            kill_process(leader, Signal::CONT).unwrap();
            tokio::time::sleep(BETWEEN).await;
        }
    });
    // Its host still answers, so the path is Unknown, not Down.
    cluster.kill(ONE).await;
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    stalls.abort();
    assert!(stalls.await.unwrap_err().is_cancelled(), "the leader stood still now and then until the end");
    cluster.signal(WITNESS, Signal::CONT);
    cluster.start_node(ONE);
    cluster.until_well().await;
    cluster.check_safety().await;
}
