//! A leader that stands still for a moment again and again. Its decisions are late by that time, but are not put off for ever.

use crate::world::{ONE, TWO, WITNESS, World, reference};
use arbiter_core::command::Cause;
use arbiter_core::evidence::Verdict;
use arbiter_core::health::Code;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::rules::proves;
use std::sync::Arc;
use std::time::Duration;

/// A wait that is longer than the time between two stalls.
const WAIT_MS: u64 = 15_000;

/// This node's process stands still for `stall_ms` once in `every_ms`, like a throttled instance.
fn stalls(world: &World, node: NodeId, stall_ms: u64, every_ms: u64) {
    let clock = Arc::clone(&world.clocks[&node]);
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_millis(every_ms)).await;
            clock.stall(stall_ms);
        }
    });
}

fn with_long_waits() -> Policy {
    let mut policy = reference();
    policy.timing.unknown_grace_ms = WAIT_MS;
    policy.remediation.remediate_after_ms = WAIT_MS;
    policy
}

#[tokio::test(start_paused = true)]
async fn short_stalls_keep_no_route_on_a_path_without_reports() {
    proves("report.stalled-leader-waits");
    proves("report.silence-less-stalls");
    for (stall_ms, every_ms) in [(150, 8_000), (110, 500), (400, 8_000)] {
        let mut world = World::settled(with_long_waits(), WITNESS).await;
        stalls(&world, WITNESS, stall_ms, every_ms);
        world.kill(ONE);
        world.tunnel(ONE, Verdict::Down);
        let ms = world.until("private-1 leaves", 60_000, |w| w.target("private-1") == "eni-2").await;
        // The test's clock does not count the stalls, but the wait does.
        let slept_ms = ms / every_ms * stall_ms;
        assert!(ms + slept_ms + 300 >= WAIT_MS, "{ms}");
        let late_ms = if every_ms < 1_000 { WAIT_MS } else { 3_000 };
        assert!(ms <= WAIT_MS + late_ms, "{ms} ms, standing still for {stall_ms} ms every {every_ms} ms");
        assert_eq!(world.intended()[0].2, Cause::UnknownGrace);
        world.check_safety();
    }
}

#[tokio::test(start_paused = true)]
async fn short_stalls_do_not_prevent_the_restart_of_a_dead_gateway() {
    proves("report.silence-less-stalls");
    proves("remediate.after-down-long-enough");
    let mut world = World::settled(with_long_waits(), WITNESS).await;
    stalls(&world, WITNESS, 150, 8_000);
    world.host_dies(ONE).await;
    let ms = world.until("it is stopped", 60_000, |w| !w.instance_calls().is_empty()).await;
    assert!((WAIT_MS - 1_000..=WAIT_MS + 5_000).contains(&ms), "{ms}");
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn short_stalls_do_not_prevent_a_failback() {
    proves("report.silence-less-stalls");
    proves("choose.failback-after");
    let mut policy = with_long_waits();
    policy.timing.failback_after_ms = WAIT_MS;
    let world = World::settled(policy, WITNESS).await;
    world.tunnel(ONE, Verdict::Down);
    world.until("private-1 leaves", 1_000, |w| w.target("private-1") == "eni-2").await;
    stalls(&world, WITNESS, 400, 8_000);
    world.tunnel(ONE, Verdict::Up);
    let ms = world.until("private-1 comes home", 60_000, |w| w.target("private-1") == "eni-1").await;
    assert!((WAIT_MS - 1_000..=WAIT_MS + 3_000).contains(&ms), "{ms}");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_silent_before_a_long_stall_can_report_after_it() {
    proves("report.silence-less-stalls");
    let mut world = World::settled(with_long_waits(), WITNESS).await;
    world.kill(ONE);
    world.pass(WAIT_MS - 1_000).await;
    // The node returns while the leader stands still, and only the leader can hear it.
    world.network.cut(ONE, TWO);
    world.clocks[&WITNESS].stall(60_000);
    world.start(ONE);
    world.pass(30_000).await;
    assert!(world.cloud.calls().is_empty(), "{}", world.dump());
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_mostly_stands_still_hands_over_and_an_alarm_names_it() {
    proves("lead.slow-disk-last");
    let world = World::settled(reference(), WITNESS).await;
    stalls(&world, WITNESS, 250, 60);
    world.until("it hands over", 3_000, |w| !w.log.handovers().is_empty()).await;
    assert_eq!(world.log.handovers()[0].0, WITNESS);
    world.pass(500).await;
    let alarms = world.snapshot(ONE).await.alarms;
    let short: Vec<_> = alarms.iter().filter(|alarm| alarm.code == Code::ProcessorShort).collect();
    assert!(short.len() == 1 && short[0].subject == "witness", "{alarms:?}");
    world.tunnel(ONE, Verdict::Down);
    world.until("the route moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    world.check_safety();
}
