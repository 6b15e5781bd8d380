//! What a probe of a route decides: trials, the waits after a rollback, and rescues.

use crate::command::{Cause, Command, Notice, Operation, Record, TrialResult};
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, a_route, eni, gateway, policy_with, probe, route, set, tunnel};
use crate::ids::{NodeId, RouteId};
use crate::plan::{Readiness, is_at_rest};
use crate::policy::{Path, Policy, Subject};
use crate::rules::proves;

/// Routes 1 and 3 prefer the first tunnel. Only the first one has a probe.
pub(super) fn probed() -> Policy {
    policy_with(|policy| {
        policy.routes.push(a_route(3, &[1, 2]));
        policy.probes.push(probe("whole-way", Subject::Route(route(1)), &[3], "10.10.3.10"));
    })
}

/// EC2 shows each route where it is assigned, and the route's probe says this.
pub(super) fn seen(cluster: &Cluster, state: Verdict, for_ms: u64) -> Evidence {
    let mut evidence = Evidence::healthy(&cluster.state.policy).says(3, "whole-way", state, for_ms);
    for (id, facts) in &mut evidence.routes {
        (facts.target, facts.age_ms) = (Some(cluster.state.assignments[id].target.clone()), 0);
    }
    evidence
}

pub(super) fn answered(cluster: &Cluster) -> Evidence {
    seen(cluster, Verdict::Up, LONG_MS)
}

/// Makes the calls and writes the results that the leader would, until no more follow. Returns the causes of the calls.
pub(super) fn acts(cluster: &mut Cluster, evidence: impl Fn(&Cluster) -> Evidence) -> Vec<Cause> {
    let mut causes = Vec::new();
    loop {
        let results = cluster.plan(&evidence(cluster)).trials.results;
        if !results.is_empty() {
            cluster.applies(Command::Records { stamp: cluster.stamp(), records: results });
        }
        let made = cluster.does(&evidence(cluster));
        if made.is_empty() {
            return causes;
        }
        causes.extend(made.iter().map(|planned| planned.cause));
        assert!(causes.len() < 20, "it does not end: {causes:?}");
    }
}

pub(super) fn lost_for(for_ms: u64) -> impl Fn(&Cluster) -> Evidence {
    move |cluster| seen(cluster, Verdict::Down, for_ms)
}

pub(super) fn result(cluster: &Cluster, n: u64) -> Option<TrialResult> {
    cluster.state.assignments[&route(n)].trial.as_ref().expect("it has had a trial").result
}

pub(super) fn drain() -> Operation {
    Operation::Drain { gateway: gateway(1), reason: "patches".into() }
}

fn announce(cluster: &mut Cluster) {
    let records = vec![Record::Notice { node: NodeId(1), notice: Some(Notice::ScheduledEvent) }];
    cluster.applies(Command::Records { stamp: cluster.stamp(), records });
}

/// What commands name to move the first route: the route itself, or its address.
pub(super) fn moved(cluster: &Cluster) -> RouteId {
    cluster.state.policy.addresses().next().map_or(route(1), |(address, _)| address.id.clone())
}

/// Asks for the first route to leave the first tunnel. Only a degraded link needs more than the evidence.
pub(super) type Trigger = fn(&mut Cluster);

pub(super) const TRIGGERS: [(&str, Trigger); 9] = [
    ("drain", |it| it.told(drain())),
    ("pin", |it| it.told(Operation::Pin { route: moved(it), path: tunnel(2), reason: String::new() })),
    ("switchover", |it| {
        it.told(Operation::Switchover { route: moved(it), path: tunnel(2), reason: String::new() })
    }),
    ("may-go", |it| {
        let (reason, owner) = ("patches".into(), String::new());
        it.told(Operation::MayGo {
            node: NodeId(1),
            reason,
            for_ms: LONG_MS,
            new_disk: false,
            owner,
            is_down: false,
        })
    }),
    ("restart", |it| {
        it.told(Operation::RestartGateway { gateway: gateway(1), reason: "kernel".into(), force: false })
    }),
    ("drill", |it| it.told(Operation::Drill { route: moved(it) })),
    ("notice", announce),
    ("degraded link", |_| ()),
    ("failback", |it| {
        let mut policy = Policy::clone(&it.state.policy);
        policy.routes.iter_mut().for_each(|route| route.paths = vec![tunnel(2), tunnel(1)]);
        it.changes(policy);
    }),
];

fn on_trial(trigger: Trigger) -> Cluster {
    let mut cluster = Cluster::formed(&probed());
    trigger(&mut cluster);
    cluster.does(&answered(&cluster));
    assert_eq!((cluster.path_of(1), result(&cluster, 1)), (tunnel(2), None));
    cluster
}

#[test]
fn a_route_returns_to_a_gateway_whose_node_is_silent_and_stays_while_its_traffic_flows() {
    proves("trial.rolls-back");
    let mut cluster = on_trial(|it| it.told(drain()));
    acts(cluster.after(2_000), |it| lost_for(2_000)(it).silent(1, 2_000));
    assert_eq!([1, 3].map(|n| cluster.path_of(n)), [tunnel(1), tunnel(1)]);

    let causes = acts(cluster.after(60_000), |it| answered(it).silent(1, 62_000));
    assert_eq!(causes, [], "the other path is known to be worse");
    assert_eq!(acts(&mut cluster, |it| lost_for(5_000)(it).silent(1, 62_000)), [Cause::UnknownGrace; 2]);
}

#[test]
fn only_its_own_answers_from_after_the_move_verify_a_route() {
    proves("trial.newer-evidence");
    let mut cluster = on_trial(|it| it.told(drain()));
    acts(cluster.after(2_999), answered);
    assert_eq!([1, 3].map(|n| result(&cluster, n)), [None, None]);

    let mut restarted = cluster.clone();
    acts(cluster.after(1), answered);
    acts(&mut cluster, answered);
    assert_eq!(
        [1, 3].map(|n| result(&cluster, n)),
        [TrialResult::Verified, TrialResult::Unverified].map(Some)
    );
    assert!(cluster.state.proved.contains_key(&tunnel(2)));

    acts(restarted.after(20_000), |it| seen(it, Verdict::Unknown, 20_000));
    assert_eq!((restarted.path_of(1), result(&restarted, 1)), (tunnel(2), Some(TrialResult::Unverified)));
}

#[test]
fn what_had_stopped_before_does_not_count_against_a_move() {
    let mut cluster = Cluster::formed(&probed());
    cluster.told(drain());
    acts(&mut cluster, lost_for(1_000));
    acts(cluster.after(3_000), lost_for(4_000));
    assert_eq!((cluster.path_of(1), result(&cluster, 1)), (tunnel(2), Some(TrialResult::Unverified)));
}

#[test]
fn a_gateway_is_restarted_only_after_its_routes_are_verified_elsewhere() {
    let mut cluster = on_trial(TRIGGERS[4].1);
    let readiness = |cluster: &Cluster| cluster.plan(&answered(cluster)).restart;
    assert!(matches!(readiness(cluster.after(3_000)), Some(Readiness::Waits(_))));
    let stop = cluster.clone().intends(crate::fixture::stop(1), Cause::OperatorRestart, &answered(&cluster));
    assert!(stop.is_err());

    let records = cluster.plan(&answered(&cluster)).trials.results;
    cluster.applies(Command::Records { stamp: cluster.stamp(), records });
    assert_eq!(readiness(&cluster), Some(Readiness::Now));
}

#[test]
fn a_path_is_avoided_for_longer_each_time_but_not_by_a_person_or_a_failover() {
    proves("trial.avoids-failed-path");
    let mut cluster = on_trial(announce);
    let first_ms = cluster.state.policy.timing.failback_max_ms;
    for wait_ms in [first_ms, 2 * first_ms] {
        acts(cluster.after(2_000), lost_for(2_000));
        assert_eq!(acts(cluster.after(wait_ms - 1), answered), []);
        let evidence = answered(&cluster);
        assert!(cluster.clone().intends(set(1, Some(eni(1)), 2), Cause::Drain, &evidence).is_err());
        assert_eq!(cluster.action_for(1, &evidence.tunnel_down(1, 500)), Some((tunnel(2), Cause::Failover)));
        assert_eq!(acts(cluster.after(1), answered), [Cause::Drain; 2]);
    }

    acts(cluster.after(2_000), lost_for(2_000));
    cluster.told(drain());
    assert_eq!(acts(cluster.after(4_999), answered), [], "its probe may have no answers yet");
    assert_eq!(acts(cluster.after(1), answered), [Cause::Drain; 2]);
    acts(cluster.after(3_000), answered);
    assert!(cluster.state.hold_downs.is_empty());
}

#[test]
fn a_route_whose_traffic_stops_takes_the_others_to_a_path_that_works() {
    proves("trial.rescue");
    let mut cluster = Cluster::formed(&probed());
    assert_eq!(acts(cluster.after(LONG_MS), lost_for(4_999)), []);
    let evidence = lost_for(4_999)(&cluster);
    assert!(!is_at_rest(&cluster.situation(&evidence), &cluster.plan(&evidence)));
    for n in [1, 3] {
        assert!(cluster.clone().intends(set(n, Some(eni(1)), 2), Cause::Rescue, &evidence).is_err());
    }

    assert_eq!(acts(&mut cluster, lost_for(5_000)), [Cause::Rescue; 2]);
    assert_eq!(acts(cluster.after(60_000), answered), [], "no failback");
    assert_eq!((cluster.path_of(3), result(&cluster, 1)), (tunnel(2), Some(TrialResult::Verified)));
}

#[test]
fn without_failback_a_route_stays_where_a_drain_has_put_it_in_spite_of_a_switchover() {
    let mut cluster = Cluster::formed(&Policy { manual_failback: true, ..probed() });
    for operation in [
        Operation::Switchover { route: route(2), path: tunnel(1), reason: String::new() },
        drain(),
        Operation::Undrain { gateway: gateway(1) },
    ] {
        cluster.told(operation);
        acts(&mut cluster, answered);
        acts(cluster.after(LONG_MS), answered);
    }
    assert_eq!([1, 2].map(|n| cluster.path_of(n)), [tunnel(2), tunnel(2)]);
}

#[test]
fn a_rescue_that_helps_ends_a_switchover() {
    let mut cluster = on_trial(TRIGGERS[2].1);
    acts(cluster.after(3_000), answered);
    assert_eq!(acts(cluster.after(LONG_MS), lost_for(5_000))[0], Cause::Rescue);
    assert!(cluster.state.overrides.switchovers.contains_key(&route(1)));

    acts(cluster.after(3_000), answered);
    assert!(cluster.state.overrides.switchovers.is_empty());
}

#[test]
fn a_route_that_returns_to_the_path_of_its_answers_takes_no_other_along() {
    let mut cluster = Cluster::formed(&probed());
    cluster.told(Operation::Pin { route: route(1), path: tunnel(2), reason: String::new() });
    acts(&mut cluster, lost_for(1_000));
    acts(cluster.after(3_000), lost_for(4_000));

    assert_eq!(acts(cluster.after(2_000), lost_for(6_000)), [Cause::Rescue]);
    assert_eq!([1, 2].map(|n| cluster.path_of(n)), [tunnel(1), tunnel(2)]);
}

#[test]
fn a_dead_probed_host_costs_one_trial_and_its_reversal() {
    proves("trial.rescue");
    let mut cluster = Cluster::formed(&probed());
    acts(cluster.after(LONG_MS), lost_for(5_000));
    assert_eq!(acts(cluster.after(5_000), lost_for(10_000)), [Cause::TakenBack; 2]);
    assert!(cluster.state.hold_downs.is_empty());
    assert!(cluster.plan(&lost_for(10_000)(&cluster)).lost_anyway().eq([&route(1)]));

    assert_eq!(acts(cluster.after(1_799_999), lost_for(LONG_MS)), []);
    assert_eq!(acts(&mut cluster.clone(), lost_for(5_000)), [Cause::Rescue; 2], "another outage");

    let mut drained = cluster.after(1).clone();
    assert_eq!(acts(&mut cluster, lost_for(LONG_MS)), [Cause::Rescue; 2]);
    drained.told(Operation::Drain { gateway: gateway(2), reason: "patches".into() });
    assert_eq!(acts(&mut drained, lost_for(LONG_MS)), [Cause::Drain], "only the second route leaves");
}

#[test]
fn two_routes_that_have_stopped_do_not_change_places() {
    let mut policy = probed();
    policy.probes.push(probe("second", Subject::Route(route(2)), &[3], "10.10.3.10"));
    let mut cluster = Cluster::formed(&policy);
    acts(cluster.after(LONG_MS), |it| lost_for(5_000)(it).says(3, "second", Verdict::Down, 5_000));
    assert_eq!([1, 2, 3].map(|n| cluster.path_of(n)), [2, 2, 2].map(tunnel));
}

#[test]
fn without_failback_only_an_operator_brings_a_route_home() {
    proves("choose.manual-failback");
    let mut cluster = Cluster::formed(&Policy { manual_failback: true, ..probed() });
    cluster.does(&answered(&cluster).tunnel_down(1, 500));
    assert_eq!(acts(cluster.after(LONG_MS), answered), []);
    let evidence = answered(&cluster);
    assert!(cluster.clone().intends(set(1, Some(eni(2)), 1), Cause::Failback, &evidence).is_err());

    cluster.told(Operation::Switchover { route: route(1), path: tunnel(1), reason: String::new() });
    assert_eq!(acts(&mut cluster, answered), [Cause::Switchover]);
}

#[test]
fn a_route_to_another_site_goes_back_with_the_one_that_has_a_probe() {
    proves("trial.rolls-back");
    let mut policy = probed();
    for n in [1, 2] {
        let path = Path { id: tunnel(n + 4), ..policy.path(&tunnel(n)).unwrap().clone() };
        policy.probes.push(probe(
            &format!("inner-{}", n + 4),
            Subject::Path(path.id.clone()),
            &[n],
            "10.20.0.1",
        ));
        policy.paths.push(path);
    }
    policy.routes.push(a_route(4, &[5, 6]));
    let mut cluster = Cluster::formed(&policy);
    cluster.told(drain());
    acts(&mut cluster, answered);
    assert_eq!(cluster.path_of(4), tunnel(6));

    acts(cluster.after(2_000), lost_for(2_000));
    assert_eq!((acts(cluster.after(60_000), answered), cluster.path_of(4)), (vec![], tunnel(5)));
}

#[test]
fn a_move_names_the_request_of_the_highest_priority() {
    let mut cluster = Cluster::formed(&probed());
    let reason = |cluster: &Cluster| cluster.plan(&answered(cluster)).actions[0].reasons[0].clone();
    announce(&mut cluster);
    assert_eq!(reason(&cluster), format!("{} is about to go: {}", gateway(1), Notice::ScheduledEvent));

    cluster.told(Operation::DrainFor { gateway: gateway(1), reason: "patches".into(), for_ms: 60_000 });
    assert_eq!(reason(&cluster), format!("{} is drained (patches, for up to 1m00s)", gateway(1)));
}
