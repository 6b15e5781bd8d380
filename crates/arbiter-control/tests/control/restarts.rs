//! Restarts that operators request: the routes move away, then there is one stop and one start.

use crate::world::{Called, ONE, TWO, WITNESS, World, reference};
use arbiter_control::Answer;
use arbiter_control::provider::Mutation;
use arbiter_core::command::{Applied, Cause, Command, Operation, Refusal};
use arbiter_core::evidence::{InstanceState, Verdict};
use arbiter_core::health::Code;
use arbiter_core::ids::NodeId;
use arbiter_core::rules::proves;
use arbiter_core::state::{Event, RESTART_WAITS_MS};

fn restart(force: bool) -> Operation {
    Operation::RestartGateway { gateway: "strongswan-1".into(), reason: "it leaks memory".to_owned(), force }
}

/// Sends a command, which must be accepted.
async fn asked(world: &World, leader: NodeId, operation: Operation) -> Answer {
    let answer = world.operate(leader, operation).await.expect("the leader answers");
    assert_eq!(answer.applied, Applied::Accepted);
    answer
}

/// The host stops when EC2 stops its instance, and returns when the instance runs again.
async fn goes_and_comes_back(world: &mut World) {
    // A new leader first waits until no call of its predecessor can take effect any more.
    world.until("it is stopped", 10_000, |w| w.instance_calls() == ["stop i-1"]).await;
    world.host_dies(ONE).await;
    let started = |w: &World| w.instance_calls() == ["stop i-1", "start i-1"];
    world.until("it is started", 40_000, started).await;
    world.until("it runs again", 30_000, |w| w.cloud.instance("i-1") == InstanceState::Running).await;
    world.pass(1_000).await;
    world.host_returns(ONE);
    world.until("the slot closes", 40_000, |w| w.state().slot.is_none()).await;
}

fn position(calls: &[Called], is: impl Fn(&Mutation) -> bool) -> usize {
    calls.iter().position(|called| is(&called.call.mutation)).expect("it was called")
}

#[tokio::test(start_paused = true)]
async fn the_route_leaves_before_the_restart_and_returns_after_it_under_any_leader() {
    proves("restart.routes-first");
    proves("restart.one-request-one-stop");
    proves("remediate.without-os-shutdown");
    for leader in [WITNESS, TWO, ONE] {
        let mut world = World::settled(reference(), leader).await;
        asked(&world, leader, restart(false)).await;
        goes_and_comes_back(&mut world).await;
        world.until("private-1 comes home", 30_000, |w| w.target("private-1") == "eni-1").await;
        world.pass(60_000).await;
        assert_eq!(world.instance_calls(), ["stop i-1", "start i-1"], "{}", world.dump());
        let calls = world.cloud.calls();
        assert_eq!(calls.len(), 4, "{}", world.dump());
        let left = position(&calls, |mutation| matches!(mutation, Mutation::SetRoute { .. }));
        // The operating system can shut down properly.
        let stop =
            position(&calls, |mutation| matches!(mutation, Mutation::Stop { skip_os_shutdown: false, .. }));
        assert!(left < stop, "{}", world.dump());
        let causes: Vec<Cause> = world.intended().into_iter().map(|(_, _, cause, _)| cause).collect();
        assert_eq!(causes, [Cause::Drain, Cause::OperatorRestart, Cause::StartOwed, Cause::Failback]);
        world.check_safety();
    }
}

#[tokio::test(start_paused = true)]
async fn an_impossible_restart_is_refused_without_a_log_entry() {
    proves("restart.not-the-last-path");
    let world = World::settled(reference(), WITNESS).await;
    world.tunnel(TWO, Verdict::Down);
    world.until("private-2 moves", 1_000, |w| w.target("private-2") == "eni-1").await;
    world.pass(1_000).await;
    let entries = world.log.entries().len();
    let answer = world.operate(WITNESS, restart(false)).await.expect("the leader answers");
    let Applied::Refused(Refusal::Other(why)) = &answer.applied else { panic!("{answer:?}") };
    assert!(why.contains("would lose tunnel-1") && why.contains("--force"), "{why}");
    assert_eq!(answer.entry, None);
    world.pass(500).await;
    assert_eq!(world.log.entries().len(), entries, "not even a refusal is in the log");
    // With `force`, the gateway is stopped although a route is on it.
    asked(&world, WITNESS, restart(true)).await;
    world.until("it is stopped", 5_000, |w| w.instance_calls() == ["stop i-1"]).await;
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_carries_out_a_requested_restart() {
    proves("restart.one-request-one-stop");
    let mut world = World::settled(reference(), WITNESS).await;
    // The leader restarts before the moves of the routes have an outcome, so it can't stop the gateway yet.
    asked(&world, WITNESS, restart(false)).await;
    world.until("private-1 leaves", 1_000, |w| w.path("private-1") == "tunnel-2").await;
    world.restart(WITNESS);
    goes_and_comes_back(&mut world).await;
    world.until("private-1 comes home", 30_000, |w| w.target("private-1") == "eni-1").await;
    assert_eq!(world.instance_calls(), ["stop i-1", "start i-1"], "{}", world.dump());
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_delayed_restart_expires_by_a_log_entry_and_the_route_returns() {
    proves("restart.runs-out");
    // With fewer reports, ten minutes take less real time.
    let mut policy = reference();
    (policy.timing.report_interval_ms, policy.timing.report_stale_after_ms) = (2_000, 6_000);
    let world = World::settled(policy, WITNESS).await;
    asked(&world, WITNESS, restart(false)).await;
    asked(&world, WITNESS, Operation::Pause { reason: "wait".to_owned(), for_ms: None }).await;
    world.pass(RESTART_WAITS_MS - 1_000).await;
    assert!(world.state().overrides.restart.is_some());
    let from = world.log.entries().len();
    world.until("it runs out", 2_000, |w| w.state().overrides.restart.is_none()).await;
    assert!(matches!(world.log.entries()[from].command, Command::Tick { .. }), "an entry ended it");
    let expired = |event: &Event| matches!(event, Event::RestartExpired { .. });
    assert!(world.state().history.iter().any(|entry| expired(&entry.event)));
    asked(&world, WITNESS, Operation::Resume).await;
    world.pass(60_000).await;
    assert!(world.instance_calls().is_empty(), "{}", world.dump());
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_gateway_is_not_restarted_while_the_other_one_stores_nothing() {
    proves("remediate.leaves-a-majority");
    let world = World::settled(reference(), WITNESS).await;
    // Its reports still arrive.
    world.log.cut(TWO);
    world.pass(1_000).await;
    let alarms = world.snapshot(WITNESS).await.alarms;
    let named =
        |code: Code| alarms.iter().filter(|it| it.code == code).map(|it| &*it.subject).collect::<Vec<_>>();
    assert_eq!(named(Code::NotStoring), ["strongswan-2"]);
    assert_eq!(named(Code::QuorumAtRisk), ["vpn"]);
    let refused = world.operate(WITNESS, restart(false)).await;
    assert!(format!("{refused:?}").contains("strongswan-2 must come back first"), "{refused:?}");
    world.pass(30_000).await;
    assert!(world.instance_calls().is_empty(), "{}", world.dump());
    world.log.mend(TWO);
    world.pass(1_000).await;
    asked(&world, WITNESS, restart(false)).await;
    world.until("it is stopped", 10_000, |w| w.instance_calls() == ["stop i-1"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_gateway_is_not_restarted_while_the_witness_is_down() {
    proves("remediate.leaves-a-majority");
    let mut world = World::settled(reference(), TWO).await;
    world.kill(WITNESS);
    world.pass(5_000).await;
    let alarms = world.snapshot(TWO).await.alarms;
    assert!(alarms.iter().any(|it| it.code == Code::NodeSilent && it.subject == "witness"), "{alarms:?}");
    for force in [false, true] {
        let refused = world.operate(TWO, restart(force)).await;
        assert!(format!("{refused:?}").contains("witness must come back first"), "{refused:?}");
    }
    world.pass(30_000).await;
    assert!(world.instance_calls().is_empty(), "{}", world.dump());
}
