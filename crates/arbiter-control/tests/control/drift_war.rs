//! Another program changes a route again and again, for example Terraform in a pipeline or an old script.

use crate::world::{DESTINATION, ONE, WITNESS, World, reference};
use arbiter_core::bad_days::bad_day;
use arbiter_core::command::{Applied, Cause, Operation};
use arbiter_core::evidence::Verdict;
use arbiter_core::health::{Alarm, Code, Severity};
use arbiter_core::policy::Policy;
use arbiter_core::rules::proves;
use arbiter_core::state::Event;

const TABLE: &str = "rtb-00000001";

/// The time between two changes by the other program.
const APPLIES_EVERY_MS: u64 = 20_000;

/// The reference policy, with a shorter window for counted repairs.
fn with_short_window() -> Policy {
    let mut policy = reference();
    policy.timing.drift_window_ms = 240_000;
    policy
}

/// The other program changes the route this many times.
async fn changes_route(world: &World, target: &str, times: u64) {
    for _ in 0..times {
        world.cloud.set_target(TABLE, DESTINATION, target);
        world.pass(APPLIES_EVERY_MS).await;
    }
}

fn repairs(world: &World) -> usize {
    world.intended().iter().filter(|(_, _, cause, _)| *cause == Cause::DriftRepair).count()
}

async fn alarm(world: &World, code: Code) -> Option<Alarm> {
    let alarms = world.snapshot(WITNESS).await.alarms;
    alarms.into_iter().find(|alarm| alarm.code == code && alarm.subject == "private-1")
}

#[tokio::test(start_paused = true)]
async fn after_three_repairs_drift_is_only_reported_until_it_ends() {
    bad_day("terraform-fights-us");
    proves("reconcile.three-repairs");
    let world = World::settled(with_short_window(), WITNESS).await;
    changes_route(&world, "eni-terraform", 3).await;
    assert_eq!((repairs(&world), world.target("private-1").as_str()), (3, "eni-1"), "{}", world.dump());
    assert_eq!(alarm(&world, Code::DriftWar).await, None, "so far it has been repaired");
    changes_route(&world, "eni-terraform", 6).await;
    assert_eq!((repairs(&world), world.target("private-1").as_str()), (3, "eni-terraform"));
    let war = alarm(&world, Code::DriftWar).await.expect("an alarm says that it is no longer repaired");
    assert_eq!(war.code.urgency(), Severity::Critical);
    for word in ["tunnel-1 (eni-1)", "points at eni-terraform", "repaired 3 times"] {
        assert!(war.detail.contains(word), "`{word}` in: {war:?}");
    }
    let seen = |event: &Event| matches!(event, Event::DriftSeen { .. });
    let noted = world.state().history.iter().filter(|entry| seen(&entry.event)).count();
    assert_eq!(noted, 4, "each time in the history that it came after a repair, and once while it lasts");
    // The other program has stopped. When the oldest repair no longer counts, the route is repaired.
    world.until("it is repaired", 240_000, |w| w.target("private-1") == "eni-1").await;
    world.pass(20_000).await;
    assert_eq!(repairs(&world), 4);
    assert_eq!(alarm(&world, Code::DriftWar).await, None);
    assert_eq!(world.cloud.calls().len(), 4, "{}", world.dump());
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_switchover_ends_a_drift_war() {
    bad_day("terraform-fights-us");
    let world = World::settled(reference(), WITNESS).await;
    // Like Terraform after a failover: it sets the route back to the target in its own file, on the dead path.
    world.tunnel(ONE, Verdict::Down);
    world.until("private-1 moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    world.pass(10_000).await;
    changes_route(&world, "eni-1", 5).await;
    assert_eq!((repairs(&world), world.target("private-1").as_str()), (3, "eni-2"), "{}", world.dump());
    // A route leaves a dead path of its own without a limit. Nothing is known of another target.
    changes_route(&world, "eni-terraform", 1).await;
    assert!(alarm(&world, Code::DriftWar).await.is_some());
    let there =
        Operation::Switchover { route: "private-1".into(), path: "tunnel-2".into(), reason: String::new() };
    let answer = world.operate(WITNESS, there).await.expect("it leads");
    assert_eq!(answer.applied, Applied::Accepted);
    let ms = world.until("it is put right", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert!(ms <= 500, "{ms}");
    world.pass(10_000).await;
    assert_eq!(alarm(&world, Code::DriftWar).await, None);
    world.check_safety();
}
