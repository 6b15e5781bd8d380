//! Restarts that operators request: what they wait for, and what prevents them.

use super::reference;
use crate::command::{Action, Applied, Cause, Operation, Outcome, Refusal, RestartEnding};
use crate::evidence::Evidence;
use crate::evidence::InstanceState::{Pending, Running, Stopped, Stopping};
use crate::evidence::Verdict::Unknown;
use crate::fixture::{
    Cluster, LONG_MS, eni, force_stop, gateway, no_answer, policy_with, route, set, start, stop, tunnel,
};
use crate::health::Code;
use crate::ids::{InstanceId, NodeId, PolicyVersion};
use crate::plan::Readiness;
use crate::rules::proves;
use crate::state::{Event, RESTART_WAITS_MS};

fn restart(n: u64, force: bool) -> Operation {
    Operation::RestartGateway { gateway: gateway(n), reason: "it leaks memory".into(), force }
}

fn cancel(n: u64) -> Operation {
    Operation::CancelRestart { gateway: gateway(n) }
}

/// Everything works, and a restart of gateway 1 is requested. Its route has moved, and is observed on the other path.
fn left() -> (Cluster, Evidence) {
    let (mut cluster, healthy) = reference();
    cluster.told(restart(1, false));
    let moved = cluster.does(&healthy);
    assert_eq!(moved.len(), 1, "{moved:#?}");
    (cluster, healthy.points_at(1, 2))
}

/// The stop is neither planned nor accepted, and the alarm gives this reason. Returns the status of the restart.
fn held(cluster: &Cluster, evidence: &Evidence, why: &str) -> Readiness {
    let plan = cluster.plan(evidence);
    assert!(!plan.actions.iter().any(|planned| matches!(planned.action, Action::Stop { .. })), "{why}");
    let told = plan.alarms.iter().filter(|alarm| alarm.code == Code::RestartWaits);
    assert!(told.clone().any(|alarm| alarm.detail.contains(why)), "{why}: {:?}", told.collect::<Vec<_>>());
    let refused = cluster.clone().intends(stop(1), Cause::OperatorRestart, evidence);
    assert!(refused.is_err(), "{why}");
    plan.restart.expect("one is asked for")
}

fn hindered(cluster: &Cluster, evidence: &Evidence, why: &str) {
    let stand = held(cluster, evidence, why);
    assert!(matches!(&stand, Readiness::Blocked(said) if said.contains(why)), "{stand:?}");
}

fn waits(cluster: &Cluster, evidence: &Evidence, why: &str) {
    let stand = held(cluster, evidence, why);
    assert!(matches!(&stand, Readiness::Waits(said) if said.contains(why)), "{stand:?}");
}

/// The gateway is stopped and started, becomes healthy, and its route returns.
#[test]
fn a_healthy_gateway_is_emptied_stopped_started_and_gets_its_route_back() {
    proves("restart.routes-first");
    proves("restart.by-request-only");
    let (mut cluster, healthy) = reference();
    cluster.told(restart(1, false));
    waits(&cluster, &healthy, "route private-1 moves to tunnel-2 first");
    assert_eq!(cluster.action_for(1, &healthy), Some((tunnel(2), Cause::Drain)));
    cluster.does(&healthy);
    // The route is assigned to the other path, but not observed there yet.
    waits(&cluster, &healthy, "route private-1 is still seen pointing at eni-1");
    waits(&cluster, &healthy.clone().unread(1), "route private-1 has not been read recently");
    let moved = healthy.clone().points_at(1, 2);
    let planned = cluster.only_action(&moved);
    assert_eq!((planned.action.clone(), planned.cause), (stop(1), Cause::OperatorRestart));
    assert!(planned.reasons[0].contains("ops asked for it: it leaks memory"), "{:?}", planned.reasons);
    assert_eq!(cluster.plan(&moved).restart, Some(Readiness::Now));
    cluster.does(&moved);
    assert!(cluster.state.overrides.restart.is_none(), "one request, one stop");
    for state in [Running, Stopping] {
        let plan = cluster.plan(&moved.clone().instance(1, state, 9));
        assert!(plan.actions.is_empty() && plan.close.is_none(), "{state}");
    }
    let down = moved.clone().dead(1, 60_000).instance(1, Stopped, 1_000);
    assert_eq!(cluster.only_action(&down).action, start(1));
    cluster.does(&down);
    let boots = down.instance(1, Pending, 1_000);
    assert!(cluster.plan(&boots).close.is_none());
    // The gateway is up again. The slot closes, and only then the route returns, by the usual rule.
    assert_eq!(cluster.action_for(1, &moved), None);
    assert_eq!(cluster.plan(&moved).close, Some((gateway(1), RestartEnding::Healthy)));
    assert_eq!(cluster.closes(1, RestartEnding::Healthy, &moved), Applied::Accepted);
    assert_eq!(cluster.action_for(1, &moved), Some((tunnel(1), Cause::Failback)));
}

#[test]
fn no_route_returns_while_the_restart_waits() {
    proves("restart.routes-first");
    let (mut cluster, evidence) = left();
    cluster.told(Operation::Pause { reason: "wait".into(), for_ms: None });
    waits(&cluster, &evidence, "the cluster is paused (wait, by ops)");
    cluster.told(Operation::Resume);
    cluster.in_flight.insert(stop(1).resource());
    assert_eq!(cluster.action_for(1, &evidence), None);
    for cause in [Cause::Failback, Cause::Drain] {
        let back = cluster.clone().intends(set(1, Some(eni(2)), 1), cause, &evidence);
        assert!(matches!(back, Err(Refusal::Unsupported(why)) if why.contains("drained")), "{cause}");
    }
    let switch = Operation::Switchover { route: route(1), path: tunnel(1), reason: String::new() };
    let Applied::Refused(why) = cluster.asked(switch) else { panic!("a switchover onto it") };
    assert!(why.to_string().contains("--cancel"), "{why}");
    assert_eq!(cluster.action_for(2, &evidence), None, "the other gateway's route has nothing to do with it");
}

#[test]
fn only_a_requested_restart_stops_a_healthy_gateway() {
    proves("restart.by-request-only");
    let (cluster, evidence) = left();
    let refusal = |cluster: &Cluster, action: Action| {
        let refused =
            cluster.clone().intends(action, Cause::OperatorRestart, &evidence.clone().points_at(2, 1));
        refused.expect_err("nobody asked for it").to_string()
    };
    // The restart was requested for another gateway, was withdrawn, was for an instance that the policy no longer has, or has expired.
    let mut moved = cluster.clone();
    moved.told(Operation::Drain { gateway: gateway(2), reason: "x".into() });
    assert!(refusal(&moved, stop(2)).contains("nobody asked for a restart of strongswan-2"));
    let mut withdrawn = cluster.clone();
    withdrawn.told(cancel(1));
    assert!(refusal(&withdrawn, stop(1)).contains("nobody asked"));
    let mut other = cluster.clone();
    if let Some(asked) = &mut other.state.overrides.restart {
        asked.instance = InstanceId("i-0ther".into());
    }
    assert!(refusal(&other, stop(1)).contains("nobody asked"));
    assert!(other.plan(&evidence).restart.is_none());
    let mut late = cluster.clone();
    late.after(RESTART_WAITS_MS);
    assert!(refusal(&late, stop(1)).contains("nobody asked"));
    // The stop is neither forced nor repeated.
    assert!(refusal(&cluster, force_stop(1)).contains("not forced"));
    let mut begun = cluster.clone();
    begun.does(&evidence);
    assert_eq!(
        begun.closes(1, RestartEnding::Healthy, &evidence),
        Applied::Refused(Refusal::Unsupported("no start was acknowledged since its last stop".into(),))
    );
    assert!(refusal(&begun, stop(1)).contains("nobody asked"));
}

#[test]
fn only_force_takes_the_last_working_path_of_a_route() {
    proves("restart.not-the-last-path");
    let (mut cluster, healthy) = reference();
    let mut forced = cluster.clone();
    cluster.told(restart(1, false));
    forced.told(restart(1, true));
    let lost = "route private-1 would lose tunnel-1, which is Up, and no other path can take it: ";
    for (evidence, word) in [
        (healthy.clone().tunnel_down(2, 9), "tunnel-2 is Down; `--force`"),
        (healthy.clone().tunnel(2, Unknown, 9), "tunnel-2 is Unknown; `--force`"),
    ] {
        hindered(&cluster, &evidence, &format!("{lost}{word}"));

        // A failover of the other route comes first, because no gateway is stopped while such a call is unsettled.
        let mut forced = forced.clone();
        let mut evidence = evidence;
        if forced.action_for(2, &evidence).is_some() {
            assert_eq!(forced.does(&evidence).len(), 1, "{word}");
            evidence = evidence.points_at(2, 1);
        }
        let planned = forced.only_action(&evidence);
        assert_eq!((planned.action.clone(), planned.cause), (stop(1), Cause::OperatorRestart), "{word}");
        assert!(planned.reasons.iter().any(|reason| reason.contains("by force")));
        assert!(forced.grants(&planned, &evidence).is_ok(), "{word}");
    }
    // A path that is Unknown may be lost. A drained gateway can't take the route.
    let unsure = healthy.clone().tunnel(1, Unknown, 9).tunnel_down(2, 9);
    hindered(&cluster, &unsure, "tunnel-1, which is Unknown");
    cluster.told(Operation::Drain { gateway: gateway(2), reason: "x".into() });
    hindered(&cluster, &healthy, "tunnel-2 is drained");
    // Even with `force`, routes that can move do so first.
    waits(&forced, &healthy, "route private-1 moves to tunnel-2 first");
}

#[test]
fn a_route_without_a_better_path_does_not_delay_the_restart() {
    proves("restart.not-the-last-path");
    let (mut cluster, healthy) = reference();
    cluster.told(restart(1, false));
    let both = healthy.clone().tunnel_down(1, 9).tunnel_down(2, 9);
    let planned = cluster.only_action(&both);
    assert_eq!(planned.cause, Cause::OperatorRestart);
    assert!(cluster.clone().grants(&planned, &both).is_ok());
    // The route could move to a path that is Unknown, so it does that first.
    waits(&cluster, &healthy.tunnel_down(1, 9).tunnel(2, Unknown, 9), "could move to tunnel-2");
}

#[test]
fn an_unsettled_call_on_a_route_of_the_gateway_delays_the_restart() {
    proves("restart.routes-first");
    let (mut cluster, healthy) = reference();
    for force in [false, true] {
        let mut cluster = cluster.clone();
        cluster.told(restart(1, force));
        let id = cluster.intends(set(1, Some(eni(1)), 2), Cause::Drain, &healthy).unwrap();
        let moved = healthy.clone().points_at(1, 2);
        waits(&cluster, &moved, &format!("route private-1: intent {id} is unsettled"));
        cluster.ended(id, no_answer());
        assert_eq!(cluster.only_action(&moved).action, stop(1));
    }
    cluster.told(restart(1, false));
    cluster.does(&healthy);
    // An unsettled stop or start of another gateway delays it, because only one is stopped at a time.
    let evidence = healthy.points_at(1, 2);
    let mut doubtful = cluster.clone();
    doubtful.in_flight.insert(stop(1).resource());
    assert!(doubtful.plan(&evidence).actions.is_empty());
}

#[test]
fn a_requested_restart_obeys_the_other_conditions_of_a_stop() {
    proves("restart.same-guards");
    let (cluster, evidence) = left();
    let mut bare = evidence.clone();
    bare.host(1).keeps_address = false;
    hindered(&cluster, &bare, "no Elastic IP");
    let mut grouped = evidence.clone();
    grouped.host(1).auto_scaling_group = Some("asg-1".into());
    hindered(&cluster, &grouped, "asg-1");
    hindered(
        &cluster,
        &evidence.clone().instance(1, crate::evidence::InstanceState::Terminated, 9),
        "launch a new one",
    );
    hindered(&cluster, &evidence.clone().instance(1, Pending, 9), "EC2 reports its instance as pending");
    hindered(&cluster, &evidence.clone().instance(2, Stopping, 9), "no other gateway is running");
    let mut unread = evidence.clone();
    unread.host(1).age_ms = LONG_MS;
    waits(&cluster, &unread, "EC2 has not reported the state");
    let mut observing = cluster.clone();
    observing.told(Operation::SetMode(crate::command::Mode::Observe));
    waits(&observing, &evidence, "the cluster is in observe mode");
    let forbidden = policy_with(|policy| policy.gateways[0].remediate = false);
    let mut cluster = cluster;
    cluster.told(Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(forbidden) });
    hindered(&cluster, &evidence, "the policy forbids it");
    assert!(matches!(Cluster::formed(&cluster.state.policy).asked(restart(1, true)), Applied::Refused(_)));
}

#[test]
fn a_requested_restart_obeys_zone_slot_budget_and_cooldown() {
    proves("restart.same-guards");
    let (cluster, evidence) = left();
    let mut zone = evidence.clone();
    let mut beside = cluster.clone();
    let policy = policy_with(|policy| {
        let mut node = policy.nodes[2].clone();
        (node.id, node.name, node.zone) = (NodeId(4), "beside".into(), "cn-north-1a".into());
        policy.nodes.push(node);
    });
    beside.told(Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(policy) });
    zone.node(4).age_ms = Some(100_000);
    hindered(&beside, &zone, "beside in the same zone is silent");

    let mut again = cluster.clone();
    again.does(&evidence);
    let Applied::Refused(why) = again.asked(restart(2, false)) else { panic!("one at a time") };
    assert!(why.to_string().contains("strongswan-1 is being stopped and started"), "{why}");
    let down = evidence.clone().instance(1, Stopped, 9);
    again.does(&down);
    assert_eq!(again.closes(1, RestartEnding::Healthy, &evidence), Applied::Accepted);
    again.told(restart(1, false));
    hindered(&again, &evidence, "to boot");
    again.after(again.state.policy.remediation.boot_grace_ms);
    hindered(&again, &evidence, "cooldown");
    let limits = again.state.policy.remediation.clone();
    let mut used_up = again.clone();
    let record = used_up.state.instances.values_mut().next().expect("it was stopped");
    record.stops = std::iter::repeat_n(record.stops[0], 3).collect();
    hindered(&used_up, &evidence, "the budget is used up");
    again.told(cancel(1));
    again.after(limits.cooldown_ms);
    again.told(restart(1, false));
    assert_eq!(again.only_action(&evidence).action, stop(1));
}

#[test]
fn one_that_an_operator_drained_is_restarted_if_that_is_asked_for() {
    proves("slot.drained-gets-no-stop");
    let (mut cluster, healthy) = reference();
    cluster.told(Operation::Drain { gateway: gateway(1), reason: "new kernel".into() });
    cluster.does(&healthy);
    let moved = healthy.points_at(1, 2);
    assert!(cluster.plan(&moved).actions.is_empty());
    cluster.told(restart(1, false));
    assert_eq!(cluster.only_action(&moved).action, stop(1));
    cluster.does(&moved);
    cluster.does(&moved.clone().dead(1, 9_000).instance(1, Stopped, 9));
    assert_eq!(cluster.closes(1, RestartEnding::Healthy, &moved), Applied::Accepted);
    // The gateway is still drained, so its route returns only when the operator ends the drain.
    assert_eq!(cluster.action_for(1, &moved), None);
}

#[test]
fn a_requested_restart_of_a_dead_gateway_begins_at_once() {
    proves("restart.same-guards");
    let (mut cluster, healthy) = reference();
    let dead = healthy.dead(1, 5_000);
    cluster.does(&dead);
    let dead = dead.points_at(1, 2);
    assert!(cluster.plan(&dead).actions.is_empty());
    cluster.told(restart(1, false));
    let planned = cluster.only_action(&dead);
    assert_eq!(planned.cause, Cause::OperatorRestart);
    assert!(cluster.grants(&planned, &dead).is_ok());
}

#[test]
fn only_one_restart_can_be_requested_and_it_can_be_withdrawn_until_it_begins() {
    proves("restart.one-request-one-stop");
    let (mut cluster, evidence) = left();
    let says = |cluster: &mut Cluster, operation| match cluster.asked(operation) {
        Applied::Refused(refusal) => refusal.to_string(),
        other => panic!("{other:?}"),
    };
    assert!(
        says(&mut cluster, restart(2, true))
            .contains("a restart of strongswan-1 is asked for already, by ops")
    );
    assert!(says(&mut cluster, cancel(2)).contains("nobody asked for one"));
    let mut withdrawn = cluster.clone();
    withdrawn.told(cancel(1));
    assert_eq!(
        withdrawn.action_for(1, &evidence),
        Some((tunnel(1), Cause::Failback)),
        "its route comes home"
    );
    cluster.does(&evidence);
    assert!(says(&mut cluster, cancel(1)).contains("it has begun"));
    assert!(says(&mut cluster, restart(9, false)).contains("unknown gateway"));
}

#[test]
fn a_restart_that_never_begins_expires_by_a_log_entry() {
    proves("restart.runs-out");
    proves("logtime.expiry-is-an-entry");
    let (mut cluster, healthy) = reference();
    let alone = healthy.tunnel_down(2, 9);
    cluster.told(restart(1, false));
    cluster.after(RESTART_WAITS_MS - 1);
    assert!(cluster.plan(&alone).alarms.iter().any(|it| it.detail.contains("the request expires in 1ms")));
    // The request has expired, although the entry that ends it is not committed yet.
    cluster.elapsed_ms += 1;
    hindered(&cluster, &alone, "the request has expired");
    cluster.after(0);
    assert!(cluster.state.overrides.restart.is_none());
    assert!(matches!(cluster.last_event(), Event::RestartExpired { .. }), "{:?}", cluster.last_event());
    assert!(cluster.plan(&alone).restart.is_none());
}

#[test]
fn a_requested_restart_does_not_apply_to_a_new_instance() {
    proves("restart.by-request-only");
    let (mut cluster, _) = left();
    let mut dropped = cluster.clone();
    cluster.told(Operation::ReplaceGateway {
        gateway: gateway(1),
        instance: InstanceId("i-77".into()),
        interface: "eni-77".into(),
    });
    assert!(cluster.state.overrides.restart.is_none());
    let other = policy_with(|policy| policy.gateways[0].instance = InstanceId("i-78".into()));
    dropped.told(Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(other) });
    assert!(dropped.state.overrides.restart.is_none());
}

#[test]
fn a_failed_stop_ends_the_requested_restart() {
    proves("restart.one-request-one-stop");
    let (mut cluster, evidence) = left();
    let id = cluster.intends(stop(1), Cause::OperatorRestart, &evidence).unwrap();
    cluster.ended(id, Outcome::Failed { code: "UnauthorizedOperation".into(), message: "no".into() });
    assert_eq!(cluster.plan(&evidence).close, Some((gateway(1), RestartEnding::NotStopped)));
    assert!(matches!(cluster.closes(1, RestartEnding::NotStopped, &evidence), Applied::Accepted));
    assert!(!cluster.state.is_drained(&gateway(1)) && !cluster.state.is_blocked(&gateway(1)));
}
