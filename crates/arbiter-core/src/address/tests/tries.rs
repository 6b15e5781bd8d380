//! Moves of an address that don't help.

use super::*;
use crate::command::{Command, HostFact, Notice, Record};
use crate::fixture::instance;
use crate::flow::{Flow, FlowInputs, Watch};
use crate::ids::{Incarnation, NodeId, PathId};
use crate::line::LineQuality;
use crate::plan::{Lack, Readiness};
use crate::policy::{DriftAction, ProbeKind, Subject};
use crate::time::MonoMs;
use crate::verdict::Viability;

/// The gateway on which the address is assigned.
fn holder(cluster: &Cluster) -> u64 {
    if cluster.path_of(ADDRESS) == tunnel(1) { 1 } else { 2 }
}

/// Lets the cluster act for this many seconds, while the tunnel opens only on these gateways. Returns the second of each move of the address.
fn moves_within(cluster: &mut Cluster, seconds: u64, opens_on: &[u64]) -> Vec<u64> {
    let mut moves = Vec::new();
    for second in 0..seconds {
        let before = holder(cluster);
        // The routes follow in a second step.
        for _ in 0..2 {
            let on = holder(cluster);
            let lost: Vec<u64> = [1, 2].into_iter().filter(|n| *n != on || !opens_on.contains(n)).collect();
            let evidence = seen(cluster, on, &lost);
            if !proofs(cluster.plan(&evidence)).is_empty() {
                proves_it(cluster, &evidence);
            }
            cluster.does(&evidence);
        }
        moves.extend((holder(cluster) != before).then_some(second));
        cluster.after(1_000);
    }
    moves
}

fn drain(cluster: &mut Cluster) {
    cluster.told(Operation::Drain { gateway: gateway(1), reason: "patches".to_owned() });
}

fn has_alarm(cluster: &Cluster, evidence: &Evidence, code: Code) -> bool {
    cluster.plan(evidence).alarms.iter().any(|alarm| alarm.code == code)
}

#[test]
fn while_no_probe_is_answered_each_try_is_taken_back_and_the_next_one_waits_longer() {
    proves("address.waits-after-a-vain-move");
    let mut cluster = cluster();
    assert_eq!(moves_within(&mut cluster, 300, &[]), [0, 10, 40, 50, 100, 110, 220, 230]);
    assert!(has_alarm(&cluster, &seen(&cluster, 1, &[1, 2]), Code::NoBetterPath));
    assert_eq!(moves_within(&mut cluster, 20, &[1]), [0_u64; 0], "it works where it is");
    assert_eq!(moves_within(&mut cluster, 20, &[2]), [0], "a new failure does not wait");
}

#[test]
fn an_operator_need_not_wait_for_the_next_try() {
    let mut cluster = cluster();
    moves_within(&mut cluster, 300, &[]);
    cluster.told(Operation::Switchover { route: route(ADDRESS), path: tunnel(2), reason: String::new() });
    assert_eq!(moves_within(&mut cluster, 60, &[2]), [0]);
}

#[test]
fn a_drain_tries_a_broken_standby_once_for_each_command() {
    proves("address.failed-plan-is-not-repeated");
    let mut cluster = cluster();
    drain(&mut cluster);
    assert_eq!(moves_within(&mut cluster, 600, &[1]), [0, 10]);
    let evidence = seen(&cluster, 1, &[2]);
    assert!(has_alarm(&cluster, &evidence, Code::AddressStays));
    assert_eq!(
        cluster.state.assignments[&route(ADDRESS)].flaps,
        0,
        "no path that carried traffic has failed"
    );
    let key = Some(cluster.state.policy.routes[0].key());
    let again =
        Action::SetRoute { route: route(ADDRESS), before: Some(eni(1)), path: tunnel(2), after: eni(2), key };
    assert!(cluster.intends(again, Cause::Drain, &evidence).is_err());
    drain(&mut cluster);
    assert_eq!(moves_within(&mut cluster, 12, &[1]), [0, 10]);
    drain(&mut cluster);
    assert_eq!(moves_within(&mut cluster, 600, &[1, 2]), [58], "twice `retry_after` after the move back");
    assert!(!has_alarm(&cluster, &seen(&cluster, 2, &[1]), Code::AddressStays));
}

#[test]
fn a_notice_or_a_new_standby_allows_one_more_try() {
    let runs_on = |n| {
        let fact = HostFact::RunsOn { instance: instance(n), interface: eni(2).to_string() };
        Record::Host { node: NodeId(2), disk: Incarnation(102), fact }
    };
    let notice = Record::Notice { node: NodeId(1), notice: Some(Notice::Spot) };
    for records in [vec![notice], vec![runs_on(2), runs_on(6)]] {
        let mut cluster = cluster();
        drain(&mut cluster);
        assert_eq!(moves_within(&mut cluster, 100, &[1]), [0, 10]);
        let applied = cluster.apply(Command::Records { stamp: cluster.stamp(), records });
        assert_eq!(moves_within(&mut cluster, 200, &[1]), [0, 10], "{applied:?}");
    }
}

#[test]
fn people_are_told_of_a_switchover_that_was_taken_back() {
    let mut cluster = cluster();
    cluster.told(Operation::Switchover { route: route(ADDRESS), path: tunnel(2), reason: String::new() });
    assert_eq!(moves_within(&mut cluster, 30, &[1]), [0, 10]);
    let evidence = seen(&cluster, 1, &[2]);
    assert!(has_alarm(&cluster, &evidence, Code::AddressStays));
    assert!(!has_alarm(&cluster, &evidence, Code::AddressMoved), "it is where it was");
}

#[test]
fn a_failed_drain_does_not_delay_a_failover() {
    let mut cluster = cluster();
    drain(&mut cluster);
    moves_within(&mut cluster, 30, &[1]);
    assert_eq!(moves_within(&mut cluster, 60, &[2]), [0]);
}

#[test]
fn a_planned_move_to_a_gateway_whose_node_falls_silent_is_taken_back() {
    let mut cluster = moved(Cause::Switchover);
    let silent = |cluster: &Cluster| seen(cluster, 2, &[1, 2]).mute(2, 5_000);
    let evidence = silent(cluster.after(9_999));
    assert_eq!(cluster.action_for(ADDRESS, &evidence), None);
    let evidence = silent(cluster.after(1));
    assert_eq!(cluster.does(&evidence)[0].cause, Cause::TakenBack);
}

#[test]
fn a_planned_move_does_not_begin_while_a_route_cannot_follow() {
    proves("address.as-one-or-not-at-all");
    let mut cluster = cluster();
    drain(&mut cluster);
    let mut evidence = seen(&cluster, 1, &[2]);
    assert_eq!(cluster.action_for(ADDRESS, &evidence.clone().unread(2)), None);
    cluster.lack = Lack::Moves;
    assert_eq!(cluster.action_for(ADDRESS, &evidence), None);
    cluster.lack = Lack::Nothing;
    evidence.routes.get_mut(&route(2)).unwrap().age_ms = 10_000;
    assert_eq!(cluster.action_for(ADDRESS, &evidence), None, "the newest read lacks it");
    assert!(has_alarm(&cluster, &evidence, Code::AddressStays));
    let failing = seen(&cluster, 1, &[1, 2]).unread(2);
    assert_eq!(
        cluster.action_for(ADDRESS, &failing),
        Some((tunnel(2), Cause::Failover)),
        "a failover needs no read"
    );
}

/// What the address does ten seconds after a move for this cause, if the calls of these routes fail.
fn with_routes_behind(cause: Cause, behind: &[u64]) -> Option<(PathId, Cause)> {
    let mut cluster = cluster();
    let id = begins_move(&mut cluster, cause);
    cluster.ended(id, Outcome::Done);
    let evidence = seen(&cluster, 2, &[1]);
    for (n, planned) in (1..).zip(cluster.plan(&evidence).actions) {
        let id = cluster.grants(&planned, &evidence).unwrap();
        cluster.ended(id, if behind.contains(&n) { no_answer() } else { Outcome::Done });
    }
    let evidence = behind.iter().fold(seen(&cluster, 2, &[1]), |evidence, n| evidence.points_at(*n, 1));
    assert_eq!(cluster.after(9_999).action_for(ADDRESS, &evidence), None);
    let action = cluster.after(1).action_for(ADDRESS, &evidence);
    cluster.does(&evidence);
    action
}

#[test]
fn a_move_whose_routes_stay_behind_is_taken_back_unless_it_has_saved_some() {
    proves("address.as-one-or-not-at-all");
    let back = Some((tunnel(1), Cause::TakenBack));
    assert_eq!(with_routes_behind(Cause::Switchover, &[2]), back);
    assert_eq!(with_routes_behind(Cause::Failover, &[1, 2]), back);
    assert_eq!(with_routes_behind(Cause::Failover, &[2]), None);
}

#[test]
fn a_read_from_before_the_move_does_not_show_that_a_route_has_followed() {
    proves("address.as-one-or-not-at-all");
    let mut cluster = cluster();
    let id = begins_move(&mut cluster, Cause::Switchover);
    cluster.ended(id, Outcome::Done);
    let mut evidence = seen(&cluster, 2, &[1]);
    for planned in cluster.plan(&evidence).actions {
        let id = cluster.grants(&planned, &evidence).unwrap();
        cluster.ended(id, no_answer());
    }
    cluster.after(2_000);
    for (age_ms, proved) in [(2_001, 0), (1_000, 1)] {
        evidence = seen(&cluster, 2, &[1]).points_at(1, 2).points_at(2, 2);
        evidence.routes.get_mut(&route(2)).unwrap().age_ms = age_ms;
        assert_eq!(proofs(cluster.plan(&evidence)).len(), proved, "a read that is {age_ms} ms old");
    }
}

#[test]
fn an_address_that_somebody_gives_to_a_dead_gateway_is_taken_back() {
    proves("address.lost-is-taken-back");
    for (drift, cause) in [(DriftAction::Repair, Cause::DriftRepair), (DriftAction::Report, Cause::Failover)]
    {
        let mut cluster = Cluster::formed(&policy_with(|policy| {
            share_address(policy);
            policy.routes[0].drift = drift;
        }));
        let evidence = seen(cluster.after(LONG_MS), 2, &[1, 2]).dead(2, 60_000);
        let calls = cluster.does(&evidence.instance(2, crate::evidence::InstanceState::Stopped, 60_000));
        assert!(matches!(&calls[0].action, Action::SetRoute { after, .. } if *after == eni(1)), "{calls:?}");
        assert_eq!(calls[0].cause, cause);
    }
}

#[test]
fn an_address_that_works_elsewhere_is_no_blip_whatever_that_line_is_like() {
    let long = LineQuality { round_trip_us: 280_000, ..LineQuality::default() };
    let full = LineQuality { full: true, ..LineQuality::default() };
    for line in [LineQuality::default(), long, full] {
        let cluster = cluster();
        let mut evidence = seen(&cluster, 2, &[]).measures(2, 2, line.clone());
        *fact(&mut evidence, 1) = ProbeFact { unproven: true, ..ProbeFact::new(Unknown, LONG_MS) };
        assert_eq!(cluster.action_for(ADDRESS, &evidence), Some((tunnel(2), Cause::Failover)), "{line:?}");
    }
}

#[test]
fn an_old_read_is_no_drift_while_the_address_answers_where_it_is() {
    let mut cluster = moved(Cause::Switchover);
    let evidence = seen(cluster.after(15_000), 1, &[1]);
    assert_eq!((cluster.plan(&evidence).actions, cluster.plan(&evidence).drift.len()), (vec![], 0));
}

#[test]
fn a_restart_waits_until_the_address_works_on_the_other_gateway() {
    proves("address.restart-waits-for-the-try");
    for (opens_on, is_stopped) in [(&[1][..], false), (&[1, 2], true)] {
        let mut cluster = cluster();
        cluster.told(Operation::RestartGateway {
            gateway: gateway(1),
            reason: "kernel".to_owned(),
            force: false,
        });
        moves_within(&mut cluster, 30, opens_on);
        assert_eq!(cluster.state.slot.is_some(), is_stopped);
        let readiness = cluster.plan(&seen(&cluster, 1, &[2])).restart;
        assert_eq!(matches!(readiness, Some(Readiness::Blocked(_))), !is_stopped, "{readiness:?}");
    }
}

#[test]
fn the_traffic_of_a_try_is_stopped_while_strongswan_has_no_tunnel() {
    let mut cluster = moved(Cause::Switchover);
    let probes = std::sync::Arc::make_mut(&mut cluster.state.policy).probes.iter_mut();
    for probe in probes.filter(|it| matches!(it.subject, Subject::Path(_))) {
        probe.kind = ProbeKind::Ipsec { child: "tunnel".into(), socket: "/run/charon.vici".into() };
    }
    let evidence = &seen(cluster.after(2_000), 2, &[1, 2]);
    let (state, paths) = (&cluster.state, &cluster.plan(evidence).paths);
    assert_eq!(paths[&tunnel(2)].viability, Viability::Opening);
    let flows =
        Watch::default().look(&FlowInputs { state, evidence, paths, reports: &[], leads: true }, MonoMs(0));
    assert_eq!(flows[&route(ADDRESS)].flow, Flow::Stopped);
}

#[test]
fn an_address_stays_off_a_gateway_whose_node_could_not_open_the_tunnel() {
    let cluster = cluster();
    let unattended = seen(&cluster, 1, &[1, 2]).mute(2, 30_000);
    assert_eq!(cluster.action_for(ADDRESS, &unattended), None);
}

#[test]
fn routes_stay_with_an_address_that_ec2_has_refused_to_move_while_its_holder_is_silent() {
    let mut cluster = cluster();
    drain(&mut cluster);
    let evidence = seen(&cluster, 1, &[2]);
    let id = cluster.grants(&cluster.only_action(&evidence), &evidence).unwrap();
    cluster.ended(id, crate::fixture::failed());
    assert_eq!(cluster.action_for(1, &evidence.mute(1, 25_000)), None);
}
