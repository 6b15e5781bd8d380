//! No path is perfect, and the route must take the better one.

use crate::command::{Action, Cause, Operation};
use crate::evidence::{Evidence, InstanceState, ProbeFact, Verdict};
use crate::fixture::{
    Cluster, LONG_MS, a_route, eni, failed, gateway, no_answer, policy_with, probe, route, set, stop, tunnel,
};
use crate::ids::PathId;
use crate::plan::next;
use crate::policy::{DriftAction, Path, Probe, ProbeKind, Subject};
use crate::rules::proves;

/// The move of the first route, which `apply` must accept.
fn moves(cluster: &mut Cluster, evidence: &Evidence) -> Option<(PathId, Cause)> {
    let planned = cluster.action_for(1, evidence);
    cluster.does(evidence);
    planned
}

fn healthy(cluster: &Cluster) -> Evidence {
    Evidence::healthy(&cluster.state.policy)
}

#[test]
fn a_living_gateway_is_better_than_a_dead_one_although_no_probe_is_answered() {
    proves("choose.living-before-dead");
    let mut cluster = Cluster::reference();
    let unanswered = healthy(&cluster).tunnel_down(1, LONG_MS).tunnel_down(2, LONG_MS);
    assert_eq!(moves(&mut cluster, &unanswered), None);
    assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &unanswered).is_err());

    let dead = unanswered.dead(1, 500);
    let id = cluster.grants(&cluster.only_action(&dead), &dead).unwrap();
    cluster.ended(id, failed());
    assert_eq!(moves(cluster.after(1_000), &dead), Some((tunnel(2), Cause::Reissue)));
}

#[test]
fn a_lost_call_to_the_last_living_gateway_is_repeated_whatever_an_old_read_shows() {
    let mut cluster = Cluster::reference();
    let dead = healthy(&cluster).tunnel_down(2, LONG_MS).dead(1, 500);
    let id = cluster.grants(&cluster.only_action(&dead), &dead).unwrap();
    cluster.ended(id, failed());
    let mut outdated = dead.points_at(1, 2);
    outdated.routes.get_mut(&route(1)).unwrap().age_ms = LONG_MS;
    assert_eq!(moves(cluster.after(1_000), &outdated), Some((tunnel(2), Cause::Reissue)));
}

#[test]
fn no_freeze_holds_a_route_on_a_dead_gateway() {
    proves("choose.living-before-dead");
    let mut cluster = Cluster::reference();
    for on in [1, 2, 1, 2] {
        let evidence = healthy(&cluster).points_at(1, on).points_at(2, on).tunnel_down(on, 500);
        cluster.after(1_000).does(&evidence);
    }
    let just_up = healthy(&cluster).points_at(2, 1).tunnel(2, Verdict::Up, 500);
    assert_eq!(moves(&mut cluster, &just_up.clone().tunnel_down(1, 500)), None);
    assert_eq!(moves(&mut cluster, &just_up.dead(1, 500)), Some((tunnel(2), Cause::Failover)));
}

#[test]
fn the_kernels_forwarding_does_not_show_that_a_tunnel_works() {
    proves("path.up-needs-an-answer-through-it");
    for has_ping in [true, false] {
        let mut cluster = Cluster::formed(&policy_with(|policy| {
            let kernel = probe("kernel-2", Subject::Path(tunnel(2)), &[2], "169.254.200.1");
            policy.probes.push(Probe { kind: ProbeKind::Forwarding, ..kernel });
            policy.probes.retain(|probe| has_ping || probe.id.as_str() != "inner-2");
        }));
        cluster.told(Operation::Drain { gateway: gateway(1), reason: "patches".to_owned() });
        let mut evidence = healthy(&cluster);
        let never = ProbeFact { unproven: true, ..ProbeFact::new(Verdict::Unknown, LONG_MS) };
        evidence.node(2).probes.insert("inner-2".into(), never);
        assert_eq!(cluster.plan(&evidence).paths[&tunnel(2)].verdict, Verdict::Unknown);
        assert_eq!(moves(&mut cluster, &evidence), None);
        assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::Drain, &evidence).is_err());
        assert_eq!(moves(&mut cluster, &evidence.tunnel_down(1, 500)), Some((tunnel(2), Cause::Failover)));
    }
}

#[test]
fn a_kernel_that_does_not_forward_is_left_by_the_routes_of_all_sites() {
    for (target, expected) in [("10.20.0.1", Some((tunnel(2), Cause::Failover))), ("2001:db8::1", None)] {
        let mut cluster = Cluster::formed(&policy_with(|policy| {
            policy.paths.push(Path { id: "branch-1".into(), ..policy.paths[0].clone() });
            let kernel = probe("kernel", Subject::Path("branch-1".into()), &[1], target);
            policy.probes.push(Probe { kind: ProbeKind::Forwarding, ..kernel });
        }));
        let evidence = healthy(&cluster).says(1, "kernel", Verdict::Down, 500);
        let recorded = evidence.restricted_to(&cluster.state.policy, &[route(1)].into(), &[].into());
        assert_eq!(moves(&mut cluster, &recorded), expected, "{target}");
    }
}

#[test]
fn a_gateway_that_is_back_after_an_unanswered_stop_is_the_last_resort() {
    proves("slot.gateway-not-chosen");
    let mut cluster = Cluster::reference();
    let dead = healthy(&cluster).dead(1, LONG_MS).instance(1, InstanceState::Running, LONG_MS);
    cluster.after(LONG_MS).does(&dead);
    let dead = dead.points_at(1, 2);
    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    cluster.ended(id, no_answer());
    let back = healthy(&cluster).points_at(1, 2);
    assert_eq!(cluster.action_for(1, &back), None);
    assert!(cluster.intends(set(1, Some(eni(2)), 1), Cause::Failback, &back).is_err());
    assert_eq!(moves(&mut cluster, &back.tunnel_down(2, 500)), Some((tunnel(1), Cause::Failover)));
}

#[test]
fn a_route_leaves_a_failed_path_to_which_somebody_else_has_moved_it() {
    proves("reconcile.leaves-a-failed-path");
    for drift in [DriftAction::Report, DriftAction::Repair] {
        let mut cluster = Cluster::formed(&policy_with(|policy| policy.routes[0].drift = drift));
        let moved = healthy(&cluster).points_at(1, 2);
        // More often than drift is repaired.
        for _ in 0..5 {
            let (to, _) = moves(cluster.after(10_000), &moved.clone().tunnel_down(2, 500)).unwrap();
            assert_eq!(to, tunnel(1));
        }
        assert_eq!(moves(cluster.after(10_000), &moved), None);
        assert!(cluster.intends(set(1, Some(eni(2)), 1), Cause::Failover, &moved).is_err());
        let unknown = moved.mute(2, LONG_MS);
        assert_eq!(moves(&mut cluster, &unknown), Some((tunnel(1), Cause::UnknownGrace)));
    }
}

#[test]
fn no_repair_takes_a_route_from_a_path_that_works_to_one_of_which_nothing_is_known() {
    proves("reconcile.never-for-the-worse");
    let mut cluster = Cluster::reference();
    let moved = healthy(&cluster).points_at(1, 2);
    assert_eq!(moves(&mut cluster, &moved.clone().mute(1, 5_000)), None);
    assert_eq!(moves(&mut cluster, &moved), Some((tunnel(1), Cause::DriftRepair)));
}

#[test]
fn a_failover_comes_before_all_routes_that_are_on_their_way_home() {
    proves("choose.traffic-first");
    let mut cluster = Cluster::formed(&policy_with(|policy| {
        policy.routes = (1..=60).map(|n| a_route(n, &[1, 2])).collect();
    }));
    let away = (1..=60).fold(healthy(&cluster), |evidence, n| evidence.points_at(n, 2));
    cluster.does(&healthy(&cluster).tunnel_down(1, 500));
    // The last route has lost its target.
    let evidence = away.points_to(9, Some(eni(7)), 100);
    let plan = cluster.after(LONG_MS).plan(&evidence);
    assert!(matches!(&plan.actions[0].action, Action::SetRoute { route: first, .. } if *first == route(9)));
    let says = |n| {
        next(&cluster.situation(&evidence), &plan, cluster.state.policy.route(&route(n)).unwrap()).unwrap()
    };
    assert_eq!(says(9), "it moves to tunnel-1 now");
    assert_eq!(says(8), "it moves to tunnel-1 after 59 other routes, as fast as EC2 allows");
}

#[test]
fn a_new_leader_does_not_take_a_route_on_a_failed_path_for_an_old_read() {
    proves("reconcile.leaves-a-failed-path");
    let mut cluster = Cluster::reference();
    let failed = healthy(&cluster).tunnel_down(1, 500);
    cluster.does(&failed);
    assert_eq!(cluster.action_for(1, &failed), None, "the read may be older than the call");
    cluster.led_by(1);
    assert_eq!(cluster.action_for(1, &failed), None, "also for a new leader");
    cluster.after(failed.routes[&route(1)].age_ms + crate::evidence::READ_STALENESS_MS + 1);
    assert_eq!(moves(&mut cluster, &failed), Some((tunnel(2), Cause::Failover)));
    assert_eq!(cluster.action_for(1, &failed), None);
}

#[test]
fn of_two_unknown_paths_a_repair_takes_none_whose_gateway_may_be_dead() {
    proves("reconcile.never-for-the-worse");
    let mut cluster = Cluster::reference();
    let moved = healthy(&cluster).points_at(1, 2).tunnel(2, Verdict::Unknown, 5_000);
    let silent = moved.clone().dead(1, 5_000).says(2, "gateway-1", Verdict::Unknown, 5_000);
    assert_eq!(cluster.after(LONG_MS).plan(&silent).path_verdict(&tunnel(1)), Some(Verdict::Unknown));
    assert_eq!(cluster.action_for(1, &silent), None);
    assert_eq!(cluster.action_for(1, &moved.clone().tunnel(1, Verdict::Unknown, 100)), None);
    let decided = moved.tunnel(1, Verdict::Unknown, 5_000);
    assert_eq!(cluster.action_for(1, &decided), Some((tunnel(1), Cause::DriftRepair)));
}
