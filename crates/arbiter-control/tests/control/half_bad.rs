//! Days on which something works only in part. The cluster does what it can, and its status names the cause while it lasts.

use crate::leadership::may_change_no_route;
use crate::world::{ONE, PreflightAnswer, TWO, WITNESS, World, reference};
use arbiter_core::command::Operation;
use arbiter_core::evidence::Verdict;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::PolicyVersion;
use arbiter_core::problems::problems;

/// The alarms with this code that the leader shows.
async fn shown(world: &World, code: Code) -> Vec<Alarm> {
    let alarms = world.snapshot(world.log.leader().expect("a leader")).await.alarms;
    alarms.into_iter().filter(|alarm| alarm.code == code).collect()
}

#[tokio::test(start_paused = true)]
async fn a_route_leaves_a_gateway_whose_process_crashes_again_and_again() {
    let mut world = World::settled(reference(), WITNESS).await;
    // No run lasts until its probe has a verdict.
    world.tunnel(ONE, Verdict::Unknown);
    for run in 1..=7 {
        world.kill(ONE);
        world.pass(2_000).await;
        if run > 5 {
            let snapshot = world.snapshot(WITNESS).await;
            let problems = problems(&snapshot.state, &snapshot.alarms);
            let causes: Vec<_> = problems.iter().map(|it| (it.cause.code, &*it.cause.subject)).collect();
            assert_eq!(causes, [(Code::NodeCrashes, "strongswan-1")], "{problems:#?}");
        }
        world.start(ONE);
        world.pass(300).await;
    }
    assert_eq!(world.target("private-1"), "eni-2");
    assert!(world.instance_calls().is_empty(), "{}", world.dump());
    world.pass(12_000).await;
    assert_eq!(shown(&world, Code::NodeCrashes).await, []);
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_gateway_that_never_answered_a_ping_is_not_stopped_when_its_process_ends() {
    let mut policy = reference();
    let pings = policy.probes.remove(0);
    let mut world = World::settled(policy.clone(), WITNESS).await;
    for observer in [TWO, WITNESS] {
        world.probers[&observer].never_answered(pings.id.as_str());
    }
    policy.probes.push(pings);
    let apply = Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(policy) };
    world.operate(WITNESS, apply).await.unwrap();
    world.pass(1_000).await;
    world.kill(ONE);
    world.pass(300_000).await;
    assert!(world.instance_calls().is_empty(), "{}", world.dump());
    let mute = shown(&world, Code::ProbeUnanswered).await;
    assert_eq!(mute.iter().map(|it| &*it.detail).collect::<Vec<_>>(), ["from strongswan-2", "from witness"]);
}

#[tokio::test(start_paused = true)]
async fn a_frozen_route_leaves_a_gateway_that_dies() {
    let mut world = World::settled(reference(), WITNESS).await;
    for (failing, other) in [(ONE, "eni-2"), (TWO, "eni-1")].repeat(2) {
        world.tunnel(failing, Verdict::Down);
        world.until("the route moves", 5_000, |w| w.target("private-1") == other).await;
        world.tunnel(failing, Verdict::Up);
        world.pass(1_000).await;
    }
    world.tunnel(ONE, Verdict::Down);
    world.pass(1_000).await;
    assert!(shown(&world, Code::Frozen).await.iter().any(|alarm| alarm.subject == "private-1"));
    world.host_dies(ONE).await;
    world.until("the route leaves", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert_eq!(shown(&world, Code::GatewayDown).await.len(), 1);
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_its_permission_again_keeps_the_leadership_that_it_is_given() {
    let world = World::settled(reference(), WITNESS).await;
    may_change_no_route(&world, &[WITNESS]);
    world.tunnel(ONE, Verdict::Down);
    world.until("another node moves the route", 10_000, |w| w.target("private-1") == "eni-2").await;
    world.pass(1_000).await;
    assert_eq!(shown(&world, Code::ProviderDenied).await.len(), 1);

    world.cloud.reset_fates();
    world.examiners.set(WITNESS, PreflightAnswer::Finds(Vec::new()));
    world.control(world.log.leader().unwrap()).hand_over(WITNESS).await.unwrap();
    world.pass(1_000).await;
    assert_eq!(shown(&world, Code::ProviderDenied).await, []);
    world.pass(60_000).await;
    assert_eq!((world.log.leader(), world.log.handovers().len()), (Some(WITNESS), 2), "{}", world.dump());
}

#[tokio::test(start_paused = true)]
async fn a_gateway_that_boots_for_longer_than_its_grace_is_stopped_only_once() {
    let mut world = World::settled(reference(), WITNESS).await;
    world.host_dies(ONE).await;
    world.until("it is stopped and started", 30_000, |w| w.instance_calls().len() == 2).await;
    world.cloud.edit_instance("i-1", |instance| instance.initializing = true);
    world.pass(30 * world.policy.remediation.boot_grace_ms).await;
    assert_eq!(world.instance_calls(), ["stop i-1", "start i-1"]);
    let held = shown(&world, Code::RemediationHeld).await;
    assert!(held.iter().any(|alarm| alarm.detail.contains("it still boots")), "{held:?}");
    world.check_safety();
}
