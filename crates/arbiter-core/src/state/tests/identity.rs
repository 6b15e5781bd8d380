//! Remembered state belongs to a table, destination or instance, and not to a name.

use super::failing_over;
use crate::command::{Action, Applied, Cause, Operation, Outcome, Refusal, RestartEnding};
use crate::evidence::{Evidence, InstanceState};
use crate::fixture::{
    Cluster, a_route, eni, failed, gateway, instance, key, policy, policy_with, route, set, start, stop,
    tunnel,
};
use crate::ids::{PolicyVersion, RouteId};
use crate::policy::{Gateway, Path, Policy, Role, Target};
use crate::rules::proves;
use crate::time::LogMs;

fn renamed() -> Policy {
    policy_with(|policy| policy.routes[0].id = "office".into())
}

/// A move of route 1 to a path, under the current name of the route.
fn set_office(before: u64, to: u64) -> Action {
    let Action::SetRoute { before, path, after, key, .. } = set(1, Some(eni(before)), to) else {
        unreachable!()
    };
    Action::SetRoute { route: "office".into(), before, path, after, key }
}

#[test]
fn an_unsettled_call_blocks_its_route_even_under_a_new_name() {
    proves("policy.names-are-for-people");
    let (mut cluster, _, id) = failing_over();
    cluster.changes(renamed());
    let office = RouteId::from("office");
    assert_eq!(cluster.state.assignments[&office].path, tunnel(2), "its assignment has come along");
    let back = Evidence::healthy(&cluster.state.policy).tunnel_down(2, 500);
    assert_eq!(
        cluster.plan(&back).actions.iter().filter(|it| it.action.subject() == "route office").count(),
        0
    );
    let refused = cluster.intends(set_office(2, 1), Cause::Failover, &back.clone().unread(1));
    assert_eq!(refused, Err(Refusal::Unsettled(id)));
    // The next leader waits for it, too.
    cluster.led_by(1);
    let refused = cluster.intends(set_office(2, 1), Cause::Failover, &back);
    assert_eq!(refused, Err(Refusal::Unsettled(id)));
    cluster.settles(vec![id]);
    assert!(cluster.state.assignments[&office].own.back().is_some_and(|own| own.id == id && own.may_stray()));
}

#[test]
fn under_the_first_rules_a_renamed_route_is_a_new_one() {
    let mut cluster = Cluster::by_first_rules(&policy());
    let evidence = Evidence::healthy(&cluster.state.policy).tunnel_down(1, 500);
    cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &evidence).unwrap();
    cluster.changes(renamed());
    assert!(!cluster.state.assignments.contains_key(&RouteId::from("office")));
}

#[test]
fn an_assignment_stays_with_its_table_if_the_name_gets_another_one() {
    proves("policy.names-are-for-people");
    let (mut cluster, _, id) = failing_over();
    cluster.changes(policy_with(|policy| policy.routes[0].set_table("rtb-99999999")));
    assert!(!cluster.state.assignments.contains_key(&route(1)), "nothing is agreed of the other table");
    assert_eq!(cluster.state.retired[0].key, key(1));
    // It is added again while the call is unsettled, and is recognised.
    let mut returned = cluster.clone();
    returned.changes(policy());
    assert_eq!((returned.path_of(1), returned.state.retired.len()), (tunnel(2), 0));
    cluster.ended(id, Outcome::Done);
    assert!(cluster.state.retired.is_empty());
}

#[test]
fn overrides_are_kept_when_routes_and_paths_are_renamed() {
    proves("policy.names-are-for-people");
    let mut cluster = Cluster::reference();
    cluster.told(Operation::Pin { route: route(1), path: tunnel(2), reason: "line work".into() });
    cluster.told(Operation::Drain { gateway: gateway(1), reason: "upgrade".into() });
    let mut policy = renamed();
    policy.paths[1].id = "b".into();
    policy.gateways[0].id = "gw-a".into();
    policy.paths[0].gateway = Some("gw-a".into());
    policy.routes.iter_mut().for_each(|route| {
        route.paths.iter_mut().filter(|path| **path == tunnel(2)).for_each(|path| *path = "b".into());
    });
    cluster.changes(policy);
    assert_eq!(cluster.state.overrides.pins, [("office".into(), "b".into())].into());
    assert_eq!(cluster.state.overrides.pin_reasons, [("office".into(), "line work".into())].into());
    assert_eq!(cluster.state.assignments[&route(2)].path, "b".into(), "no move because of a name");
    assert!(cluster.state.is_drained(&"gw-a".into()));
}

#[test]
fn a_new_instance_is_not_stopped_for_the_silence_of_the_one_before() {
    proves("remediate.not-for-its-predecessor");
    let mut cluster = Cluster::reference();
    let limits = cluster.state.policy.remediation.clone();
    let dead = Evidence::healthy(&cluster.state.policy).dead(1, limits.remediate_after_ms);
    cluster.does(&dead.clone().dead(1, 1_000));
    let interface = eni(7).to_string();
    cluster.told(Operation::ReplaceGateway { gateway: gateway(1), instance: instance(7), interface });
    let dead = dead.points_at(1, 2);
    assert_eq!(cluster.plan(&dead).actions, []);
    let stop_7 = Action::Stop { gateway: gateway(1), instance: instance(7), force: false };
    for wait_ms in [0, limits.remediate_after_ms] {
        cluster.after(wait_ms);
        assert!(cluster.intends(stop_7.clone(), Cause::Remediate, &dead).is_err(), "it may still be set up");
    }
    cluster.after(limits.boot_grace_ms);
    assert_eq!(cluster.only_action(&dead).action, stop_7);
    assert!(cluster.intends(stop_7, Cause::Remediate, &dead).is_ok());
}

/// Three gateways, of which the first was stopped by the cluster with an acknowledgement of EC2.
fn one_of_three_stopped() -> (Cluster, Evidence) {
    let policy = policy_with(|policy| {
        let third = Gateway { id: gateway(3), node: crate::ids::NodeId(3), ..policy.gateways[1].clone() };
        let third = Gateway { instance: instance(3), interface: eni(3).to_string(), ..third };
        policy.gateways.push(third);
        let path =
            Path { id: tunnel(3), gateway: Some(gateway(3)), target: eni(3), ..policy.paths[1].clone() };
        policy.paths.push(path);
    });
    let mut cluster = Cluster::formed(&policy);
    let dead = Evidence::healthy(&policy).dead(1, 500_000);
    cluster.does(&dead);
    let dead = dead.points_at(1, 2);
    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    cluster.ended(id, Outcome::Done);
    (cluster, dead)
}

#[test]
fn another_interface_for_the_same_instance_does_not_close_its_slot() {
    proves("slot.belongs-to-its-instance");
    let (mut cluster, dead) = one_of_three_stopped();
    let interface = eni(7).to_string();
    cluster.told(Operation::ReplaceGateway { gateway: gateway(1), instance: instance(1), interface });
    assert!(cluster.state.slot.is_some(), "it is still stopped");
    let both = dead.dead(2, 500_000);
    let second = cluster.intends(stop(2), Cause::Remediate, &both);
    assert!(matches!(second, Err(Refusal::Remediation(_))), "{second:?}");
    let stopped = both.instance(1, InstanceState::Stopped, 1_000);
    assert_eq!(cluster.only_action(&stopped).action, start(1));
}

#[test]
fn a_slot_follows_its_instance_to_another_name() {
    proves("slot.belongs-to-its-instance");
    let (mut cluster, dead) = one_of_three_stopped();
    let mut policy = Policy::clone(&cluster.state.policy);
    policy.gateways[0].id = "gw-a".into();
    policy.paths[0].gateway = Some("gw-a".into());
    cluster.changes(policy);
    assert_eq!(cluster.state.slot.as_ref().map(|slot| slot.gateway.clone()), Some("gw-a".into()));
    assert!(cluster.state.is_blocked(&"gw-a".into()));
    assert_eq!(dead.voters.len(), 3);
}

#[test]
fn a_gateway_that_the_lost_nodes_may_have_stopped_is_started() {
    proves("recovery.starts-what-is-stopped");
    let mut cluster = Cluster::reference();
    cluster.recovered_on(2);
    assert!(!cluster.state.is_quiet(), "calls of the lost side may still land");
    cluster.after(cluster.state.first_wait_ms());
    assert!(cluster.state.is_quiet());
    let stopped = Evidence::healthy(&cluster.state.policy).dead(1, 9_000).points_at(1, 2);
    let stopped = stopped.instance(1, InstanceState::Stopped, 9_000);
    let starts = |cluster: &Cluster| cluster.plan(&stopped).actions.iter().any(|it| it.action == start(1));
    assert!(starts(&cluster));
    let mut drained = cluster.clone();
    drained.told(Operation::Drain { gateway: gateway(1), reason: "it stays off".into() });
    assert!(!starts(&drained));
    cluster.after(cluster.state.policy.remediation.start_owed_for_ms);
    assert!(!starts(&cluster), "somebody means it");
}

#[test]
fn every_node_applies_a_committed_policy_even_if_its_version_finds_errors() {
    proves("policy.judged-once");
    let broken = || Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::default() };
    let mut cluster = Cluster::reference();
    assert_eq!(cluster.clone().asked(broken()), Applied::Accepted);
    // The leader does not propose it, and explains why.
    assert!(matches!(cluster.objects_to(broken()), Some(Refusal::InvalidPolicy(_))));
    assert_eq!(cluster.objects_to(Operation::Resume), None);
    cluster.state.rules_version = 1;
    assert!(matches!(cluster.asked(broken()), Applied::Refused(Refusal::InvalidPolicy(_))));
}

#[test]
fn two_gateways_never_get_the_same_instance_or_interface() {
    proves("policy.judged-once");
    let mut cluster = Cluster::reference();
    for (new, interface) in [(instance(2), eni(7)), (instance(7), eni(2))] {
        let interface = interface.to_string();
        let replace = Operation::ReplaceGateway { gateway: gateway(1), instance: new, interface };
        assert!(matches!(cluster.asked(replace), Applied::Refused(Refusal::Other(_))));
    }
}

#[test]
fn enough_moves_and_repairs_are_remembered_for_every_limit() {
    proves("choose.fourth-move-freezes");
    let mut cluster = Cluster::formed(&policy_with(|policy| {
        policy.timing.freeze_moves = 40;
        policy.timing.drift_repairs = 40;
    }));
    let mut on = 1;
    for _ in 0..40 {
        let evidence = Evidence::healthy(&cluster.state.policy).points_at(1, on).tunnel_down(on, 500);
        let id = cluster.intends(set(1, Some(eni(on)), 3 - on), Cause::Failover, &evidence).unwrap();
        cluster.ended(id, Outcome::Done);
        on = 3 - on;
    }
    let evidence = Evidence::healthy(&cluster.state.policy).points_at(1, on).tunnel_down(on, 500);
    let evidence = evidence.tunnel(3 - on, crate::evidence::Verdict::Up, 100);
    let refused = cluster.intends(set(1, Some(eni(on)), 3 - on), Cause::Failover, &evidence);
    assert!(matches!(refused, Err(Refusal::Frozen { moves: 40, .. })), "{refused:?}");
}

#[test]
fn moves_by_operators_do_not_count_towards_a_freeze() {
    proves("choose.people-do-not-flap");
    let mut cluster = Cluster::reference();
    for to in [2, 1, 2, 1, 2, 1] {
        cluster.told(Operation::Switchover { route: route(1), path: tunnel(to), reason: String::new() });
        let seen = Evidence::healthy(&cluster.state.policy).points_at(1, 3 - to);
        let id = cluster.intends(set(1, Some(eni(3 - to)), to), Cause::Switchover, &seen).unwrap();
        cluster.ended(id, Outcome::Done);
    }
    let down = Evidence::healthy(&cluster.state.policy).tunnel_down(1, 500);
    assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &down).is_ok());
}

#[test]
fn of_two_pauses_the_longer_one_is_kept() {
    proves("pause.longer-stands");
    let mut cluster = Cluster::reference();
    let pause = |reason: &str, for_ms| Operation::Pause { reason: reason.into(), for_ms };
    let said = |cluster: &Cluster| cluster.state.overrides.pause.as_ref().map(|it| it.reason.clone());
    cluster.told(pause("a minute", Some(60_000)));
    cluster.told(pause("five seconds", Some(5_000)));
    assert_eq!(said(&cluster).as_deref(), Some("a minute"));
    cluster.told(pause("until resumed", None));
    cluster.told(pause("an hour", Some(3_600_000)));
    assert_eq!(said(&cluster).as_deref(), Some("until resumed"));
}

#[test]
fn no_restart_can_be_requested_while_paused() {
    proves("restart.same-guards");
    let mut cluster = Cluster::reference();
    cluster.told(Operation::Pause { reason: "maintenance".into(), for_ms: None });
    let restart = Operation::RestartGateway { gateway: gateway(1), reason: String::new(), force: false };
    let Applied::Refused(why) = cluster.asked(restart) else {
        panic!("it would begin when somebody resumes")
    };
    assert!(why.to_string().contains("maintenance"), "{why}");
}

#[test]
fn a_drain_for_a_while_ends_by_itself() {
    proves("drain.runs-out");
    let mut cluster = Cluster::reference();
    let drain = Operation::DrainFor { gateway: gateway(1), reason: "upgrade".into(), for_ms: 60_000 };
    cluster.told(drain);
    cluster.after(59_999);
    assert!(cluster.state.is_drained(&gateway(1)));
    cluster.after(1);
    assert!(!cluster.state.is_drained(&gateway(1)) && cluster.state.overrides.drain_times.is_empty());
}

#[test]
fn a_path_whose_target_is_refused_gives_way_to_the_next_that_is_up() {
    proves("choose.refused-target");
    let mut cluster = Cluster::formed(&crate::fixture::policy_with_direct_connect());
    let evidence = Evidence::healthy(&cluster.state.policy).tunnel_down(1, 500);
    let id = cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &evidence).unwrap();
    let code = "InvalidNetworkInterfaceID.NotFound".to_owned();
    cluster.ended(id, Outcome::Failed { code, message: String::new() });
    let planned = cluster.plan(&evidence).actions.remove(0);
    assert_eq!(
        (planned.cause, planned.action.subject()),
        (Cause::TargetRefused, "route private-1".to_owned())
    );
    let Action::SetRoute { after, .. } = &planned.action else { panic!("{planned:?}") };
    assert_eq!(*after, Target::Gateway("vgw-1".into()));
    let id = cluster.grants(&planned, &evidence).unwrap();
    // A denial says nothing about the target, because another node may be allowed to make the call.
    let denied = Outcome::Failed { code: "UnauthorizedOperation".into(), message: String::new() };
    cluster.ended(id, denied);
    cluster.after(60_000);
    assert!(cluster.plan(&evidence).actions.iter().all(|planned| planned.cause != Cause::TargetRefused));
    for code in ["SignatureDoesNotMatch", "IncompleteSignature", "AccessDeniedException"] {
        let denied = Outcome::Failed { code: code.into(), message: String::new() };
        assert!(!denied.refuses_the_target(), "{code} is about the credentials");
    }
}

#[test]
fn an_intent_that_names_another_table_than_the_policy_is_refused() {
    proves("policy.names-are-for-people");
    let mut cluster = Cluster::reference();
    let down = Evidence::healthy(&cluster.state.policy).tunnel_down(1, 500);
    let Action::SetRoute { route, before, path, after, .. } = set(1, Some(eni(1)), 2) else { unreachable!() };
    for key in [None, Some(a_route(2, &[]).key())] {
        let (route, before, path, after) = (route.clone(), before.clone(), path.clone(), after.clone());
        let action = Action::SetRoute { route, before, path, after, key };
        assert!(matches!(cluster.intends(action, Cause::Failover, &down), Err(Refusal::Unknown { .. })));
    }
}

#[test]
fn a_refused_stop_frees_the_slot_for_the_next_gateway() {
    proves("slot.closes-unstopped");
    let mut cluster = Cluster::reference();
    let dead = Evidence::healthy(&cluster.state.policy).dead(1, 500_000);
    cluster.does(&dead);
    let dead = dead.points_at(1, 2);
    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    assert!(
        matches!(cluster.closes(1, RestartEnding::NotStopped, &dead), Applied::Refused(_)),
        "not known yet"
    );
    cluster.ended(id, failed());
    assert_eq!(cluster.closes(1, RestartEnding::NotStopped, &dead), Applied::Accepted);
    assert_eq!(cluster.state.slot, None);
    assert_eq!(cluster.state.instances[&instance(1)].last_stop, None::<LogMs>);
}

#[test]
fn a_further_interface_stays_when_its_gateway_is_replaced() {
    let mut cluster = Cluster::formed(&policy_with(|it| it.paths[0].target = eni(5)));
    cluster.told(Operation::ReplaceGateway {
        gateway: gateway(1),
        instance: instance(7),
        interface: eni(7).to_string(),
    });
    assert_eq!(cluster.state.policy.paths[0].target, eni(5));
}

#[test]
fn a_policy_can_not_drop_the_role_of_a_gateway_that_must_still_be_started() {
    let role = Role { arn: "arn:aws:iam::444455556666:role/vpn".into(), external_id: None };
    let mut policy = policy_with(|it| it.gateways[0].role = Some(role));
    let mut cluster = Cluster::formed(&policy);
    let dead = Evidence::healthy(&policy).dead(1, 600_000);
    cluster.does(&dead);
    cluster.does(&dead.points_at(1, 2));
    assert!(cluster.state.slot.is_some());
    policy.gateways[0].instance = instance(7);
    let answer =
        cluster.asked(Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(policy) });
    assert!(format!("{answer:?}").contains("must still be started"), "{answer:?}");
}
