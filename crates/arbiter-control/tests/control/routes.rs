//! Routes when tunnels fail and recover.

use crate::world::{CALL_MS, ONE, TWO, WITNESS, World, reference};
use arbiter_control::{Counters, Stage};
use arbiter_core::command::Cause;
use arbiter_core::evidence::Verdict;
use arbiter_core::health::Code;
use arbiter_core::rules::proves;

#[tokio::test(start_paused = true)]
async fn a_tunnel_fails_and_heals() {
    proves("choose.leaves-only-when-down");
    proves("choose.best-up");
    proves("choose.failback-after");
    proves("decision.carries-reasons");
    let world = World::settled(reference(), WITNESS).await;
    assert!(world.cloud.calls().is_empty(), "nothing is touched while all is well");
    world.tunnel(ONE, Verdict::Down);
    let ms = world.until("private-1 moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert!(ms <= 100, "detected, committed and done without polling: {ms} ms");
    assert_eq!(world.path("private-1"), "tunnel-2");
    assert_eq!(world.target("private-2"), "eni-2");
    world.pass(3_000).await;
    world.tunnel(ONE, Verdict::Up);
    let ms = world.until("private-1 comes home", 8_000, |w| w.target("private-1") == "eni-1").await;
    assert!(ms >= world.policy.timing.failback_after_ms, "{ms}");
    world.pass(5_000).await;
    let causes: Vec<_> =
        world.intended().into_iter().map(|(_, _, cause, reasons)| (cause, reasons)).collect();
    assert_eq!(
        causes.iter().map(|(cause, _)| *cause).collect::<Vec<_>>(),
        [Cause::Failover, Cause::Failback]
    );
    assert!(causes[0].1.iter().any(|reason| reason.contains("tunnel-1")), "{causes:?}");
    assert_eq!(world.cloud.calls().len(), 2);
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn both_tunnels_fail_and_nothing_moves() {
    proves("choose.stays-when-all-down");
    let world = World::settled(reference(), WITNESS).await;
    world.tunnel(ONE, Verdict::Down);
    world.tunnel(TWO, Verdict::Down);
    world.pass(60_000).await;
    // The first tunnel that was reported down may have caused one move. No further move may follow.
    assert!(world.cloud.calls().len() <= 1, "{}", world.dump());
    let snapshot = world.snapshot(WITNESS).await;
    assert!(snapshot.alarms.iter().any(|alarm| alarm.code == Code::NoBetterPath), "{:?}", snapshot.alarms);
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_leader_at_rest_seldom_plans_and_still_fails_over_at_once() {
    let world = World::settled(reference(), WITNESS).await;
    world.pass(30_000).await;
    let before = world.snapshot(WITNESS).await.counters.plans();
    world.pass(61_234).await;
    let plans = world.snapshot(WITNESS).await.counters.plans() - before;
    assert!((6..=18).contains(&plans), "{plans} plans in a minute");
    world.tunnel(ONE, Verdict::Down);
    let ms = world.until("private-1 moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert!(ms <= 100, "{ms} ms");
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_at_rest_holds_until_there_is_news_or_for_some_seconds() {
    let world = World::settled(reference(), WITNESS).await;
    world.pass(30_000).await;
    let (control, mut new_ones) = (world.control(TWO), 0);
    let mut snapshot = world.snapshot(TWO).await;
    for _ in 0..60 {
        world.pass(1_000).await;
        if !control.still_holds(&snapshot).await {
            (snapshot, new_ones) = (world.snapshot(TWO).await, new_ones + 1);
        }
    }
    assert!((6..=18).contains(&new_ones), "{new_ones} snapshots in a minute");
    let snapshot = world.snapshot(TWO).await;
    assert!(control.still_holds(&snapshot).await);
    world.tunnel(ONE, Verdict::Down);
    world.pass(20).await;
    assert!(!control.still_holds(&snapshot).await);
}

#[tokio::test(start_paused = true)]
async fn counters_stay_when_a_node_is_no_longer_the_leader() {
    let world = World::settled(reference(), WITNESS).await;
    let before = world.snapshot(WITNESS).await;
    let done = |counters: &Counters| {
        let calls =
            Counters::ACTIONS.map(|action| Counters::OUTCOMES.map(|outcome| counters.calls(action, outcome)));
        (calls, Stage::ALL.map(|stage| counters.stage(stage)))
    };
    assert_eq!(done(&before.counters), done(&Counters::default()));
    assert!(before.counters.plans() > 0);
    assert!(before.plan_age_ms.is_some_and(|ms| ms <= 1_000), "{:?}", before.plan_age_ms);
    assert_eq!(world.snapshot(ONE).await.plan_age_ms, None, "only the leader plans");
    world.tunnel(ONE, Verdict::Down);
    world.until("private-1 moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    world.pass(3_000).await;
    let counters = world.snapshot(WITNESS).await.counters;
    assert_eq!(counters.calls("set-route", "done"), 1);
    let counted = |stage| counters.stage(stage).buckets.iter().sum::<u64>();
    assert_eq!(Stage::ALL.map(counted), [1, 1, 1, 1]);
    let whole_ms: u64 = Stage::ALL.iter().map(|stage| counters.stage(*stage).sum_ms).sum();
    assert!((CALL_MS..=CALL_MS + 100).contains(&whole_ms), "the shares are the whole: {whole_ms} ms");
    world.log.elect(ONE);
    world.pass(3_000).await;
    let after = world.snapshot(WITNESS).await;
    assert_eq!((after.epoch, after.plan_age_ms), (None, None));
    assert_eq!(done(&after.counters), done(&counters));
    assert!(after.counters.plans() >= counters.plans(), "no count ever goes back");
    world.pass(3_000).await;
    assert_eq!(world.snapshot(WITNESS).await.counters, after.counters, "only the leader plans");
    // A return home is counted as a call, but not in the times of failovers.
    world.tunnel(ONE, Verdict::Up);
    world.until("private-1 comes home", 40_000, |w| w.target("private-1") == "eni-1").await;
    world.pass(3_000).await;
    let home = world.snapshot(ONE).await.counters;
    assert_eq!(home.calls("set-route", "done"), 1);
    assert_eq!(Stage::ALL.map(|stage| home.stage(stage).sum_ms), [0; 4]);
}
