use super::reference;
use crate::command::{Cause, Operation};
use crate::evidence::{Evidence, ProbeFact, Verdict};
use crate::fixture::{
    Cluster, eni, gateway, line, policy_with, policy_with_direct_connect, probe, route, set, share_address,
    tunnel,
};
use crate::health::Code;
use crate::line::LineQuality;
use crate::plan::next;
use crate::policy::{Probe, ProbeKind, Subject};
use crate::rules::proves;
use crate::select::Hold;

fn good() -> LineQuality {
    line(&[(0, 600)])
}

fn lossy() -> LineQuality {
    line(&[(0, 600), (36, 10)])
}

fn with(cluster: &Cluster, first: LineQuality, second: LineQuality) -> Evidence {
    untold(cluster, first, second).with_follower()
}

/// Only the policy's sessions can tell the site of a move.
fn untold(cluster: &Cluster, first: LineQuality, second: LineQuality) -> Evidence {
    Evidence::healthy(&cluster.state.policy).measures(1, 1, first).measures(2, 2, second)
}

/// Whether the first route moves to this tunnel. The planner and the check must agree.
fn moves(cluster: &Cluster, evidence: &Evidence, to: u64, cause: Cause) -> bool {
    let is_planned = cluster.action_for(1, evidence) == Some((tunnel(to), cause));
    let checked =
        cluster.clone().intends(set(1, evidence.routes[&route(1)].target.clone(), to), cause, evidence);
    assert_eq!(is_planned, checked.is_ok(), "{checked:?}");
    is_planned
}

#[test]
fn a_route_leaves_a_bad_line_only_for_one_that_is_clearly_better() {
    proves("choose.leaves-bad-line");
    let (cluster, _) = reference();
    let takes = |ms: u64, slow| LineQuality { round_trip_us: ms * 1_000, slow, ..good() };
    for (what, first, second, leaves) in [
        ("lossy", lossy(), good(), true),
        ("the other is at its limit", lossy(), line(&[(6, 600)]), true),
        ("the other is on probation", lossy(), line(&[(36, 10), (0, 60)]), true),
        ("within its limit", line(&[(6, 600)]), good(), false),
        ("both are bad", lossy(), line(&[(15, 600)]), false),
        ("the other is hardly better", line(&[(12, 600)]), line(&[(8, 600)]), false),
        ("the other is turning bad, too", lossy(), line(&[(0, 600), (20, 10)]), false),
        ("the other has only just started", lossy(), line(&[(0, 2)]), false),
        ("the other has not reported its losses", lossy(), LineQuality { losses: None, ..good() }, false),
        ("slow", takes(90, true), takes(60, false), true),
        ("the other is nearly as slow", takes(90, true), takes(61, false), false),
        ("the other is faster, but lossy", takes(90, true), lossy(), false),
    ] {
        let is_bad = first.is_bad();
        let evidence = with(&cluster, first, second);
        assert_eq!(moves(&cluster, &evidence, 2, Cause::BadLine), leaves, "{what}");
        assert_eq!(cluster.plan(&evidence).alarms(Code::BadLine), is_bad, "{what}");
    }
    let bad = with(&cluster, lossy(), good());
    for other in [bad.clone().tunnel(2, Verdict::Up, 60_000), bad.mute(2, 500)] {
        assert!(!moves(&cluster, &other, 2, Cause::BadLine));
    }
}

#[test]
fn operators_and_addresses_come_before_a_bad_line() {
    let (mut pinned, mut drained) = (Cluster::reference(), Cluster::reference());
    pinned.told(Operation::Pin { route: route(1), path: tunnel(1), reason: String::new() });
    drained.told(Operation::Drain { gateway: gateway(2), reason: "patches".to_owned() });
    let shared = Cluster::formed(&policy_with(share_address));
    for (cluster, until) in
        [(pinned, "the operator"), (drained, "another path"), (shared, "an operator moves the address")]
    {
        let evidence = with(&cluster, lossy(), good());
        assert!(!moves(&cluster, &evidence, 2, Cause::BadLine), "{until}");
        let plan = cluster.plan(&evidence);
        assert!(plan.alarms(Code::BadLine) && plan.actions.iter().all(|it| it.cause != Cause::BadLine));
        let said = next(&cluster.situation(&evidence), &plan, cluster.state.policy.route(&route(1)).unwrap())
            .unwrap();
        assert!(
            said.starts_with(&format!("it stays on the degraded link of tunnel-1 until {until}")),
            "{said}"
        );
    }
}

#[test]
fn the_way_home_takes_longer_each_time_but_no_failover_waits() {
    proves("choose.probation");
    let (mut cluster, _) = reference();
    cluster.does(&with(&cluster, lossy(), good()));
    let away = |home| with(&cluster, home, good()).points_at(1, 2);
    assert!(!moves(&cluster, &away(lossy()), 1, Cause::Failback));
    for (times_bad, needed_s) in [(1, 120), (2, 240), (3, 480), (99, 3_600)] {
        let returns = |good_for_s| {
            moves(&cluster, &away(LineQuality { times_bad, good_for_s, ..good() }), 1, Cause::Failback)
        };
        assert_eq!([needed_s - 1, needed_s].map(returns), [false, true], "{times_bad}");
    }
    assert!(moves(&cluster, &away(lossy()).tunnel_down(2, 0), 1, Cause::Failover));
}

#[test]
fn a_path_without_a_gateway_is_bad_if_most_observers_say_so() {
    let mut policy = policy_with_direct_connect();
    policy.routes[0].paths.rotate_right(1);
    let cluster = Cluster::formed(&policy);
    let one = untold(&cluster, good(), good()).measures(1, 9, lossy()).measures(2, 9, good());
    assert!(!moves(&cluster, &one, 1, Cause::BadLine));
    assert!(moves(&cluster, &one.measures(3, 9, lossy()), 1, Cause::BadLine));
}

#[test]
fn a_failover_prefers_a_good_line_if_the_answers_follow() {
    let mut policy = policy_with_direct_connect();
    policy.routes.truncate(1);
    super::add_session(&mut policy, 2);

    let cluster = Cluster::formed(&policy);
    let evidence = untold(&cluster, good(), lossy()).tunnel_down(1, 0);
    assert_eq!(evidence.routes[&route(1)].target, Some(eni(1)));
    assert_eq!(cluster.action_for(1, &evidence), Some((tunnel(9), Cause::Failover)));
}

#[test]
fn no_degraded_link_parts_a_route_from_its_replies() {
    proves("choose.with-the-answers");
    let mut cluster = Cluster::formed(&policy_with_direct_connect());
    let cut =
        untold(&cluster, good(), lossy()).measures(1, 9, good()).measures(2, 9, good()).tunnel_down(1, 0);
    assert_eq!(cluster.action_for(1, &cut), Some((tunnel(2), Cause::Failover)));

    cluster.does(&cut);
    let away = cut.points_at(1, 2);
    assert_eq!(cluster.action_for(1, &away), None);
    assert_eq!(cluster.plan(&away).hold(&route(1), &tunnel(9)), Some(&Hold::Asymmetric));
    assert_eq!(cluster.action_for(1, &away.with_follower()), Some((tunnel(9), Cause::BadLine)));
}

#[test]
fn a_session_tells_the_site_only_if_its_router_has_ever_answered() {
    let cluster = Cluster::formed(&policy_with(|policy| super::add_session(policy, 1)));
    let answered = untold(&cluster, lossy(), good());
    assert_eq!(cluster.action_for(1, &answered), Some((tunnel(2), Cause::BadLine)));

    let mut only_offered = answered;
    let session = cluster.state.policy.probes.iter().find(|probe| probe.kind == ProbeKind::Bfd).unwrap();
    let unproven = ProbeFact { unproven: true, ..ProbeFact::new(Verdict::Unknown, 60_000) };
    only_offered.node(1).probes.insert(session.id.clone(), unproven);
    assert_eq!(cluster.action_for(1, &only_offered), None);
}

#[test]
fn a_drain_takes_no_route_from_a_good_link_to_a_degraded_one() {
    proves("choose.drain");
    let mut cluster = Cluster::reference();
    cluster.told(Operation::Drain { gateway: gateway(1), reason: String::new() });

    let plan = cluster.plan(&with(&cluster, good(), lossy()));
    assert!(plan.actions.is_empty() && matches!(plan.hold(&route(1), &tunnel(2)), Some(Hold::Degraded(_))));
    assert!(moves(&cluster, &with(&cluster, lossy(), lossy()), 2, Cause::Drain));
}

#[test]
fn a_load_that_has_filled_two_lines_is_taken_to_no_third() {
    let mut cluster = Cluster::formed(&policy_with_direct_connect());
    let lines = |cluster: &Cluster, first, second| {
        with(cluster, first, second).measures(1, 9, good()).measures(2, 9, good()).measures(3, 9, good())
    };
    cluster.does(&lines(&cluster, lossy(), good()));
    assert_eq!(cluster.path_of(1), tunnel(2));

    // The first line no longer counts as full, and has too few results to be clearly better.
    cluster.after(11_000);
    let target =
        |first| cluster.action_for(1, &lines(&cluster, first, lossy()).points_at(1, 2)).map(|it| it.0);
    assert_eq!(target(line(&[(0, 5)])), Some(tunnel(1)));
    assert_eq!(target(lossy()), Some(tunnel(9)));
}

#[test]
fn a_session_that_a_lossy_line_has_ended_causes_no_failover() {
    proves("line.chance-is-no-fault");
    let session =
        Probe { kind: ProbeKind::Bfd, ..probe("bfd", Subject::Path(tunnel(1)), &[1], "169.254.100.1") };
    let cluster = Cluster::formed(&policy_with(|it| it.probes.push(session)));
    let blips = LineQuality { loss_permille: 40, blips: true, ..good() };
    for (first, for_ms, fails_over) in
        [(good(), 0, true), (blips, 0, true), (lossy(), 29_999, false), (lossy(), 30_000, true)]
    {
        let evidence = with(&cluster, first, lossy()).says(1, "bfd", Verdict::Down, for_ms);
        assert_eq!(moves(&cluster, &evidence, 2, Cause::Failover), fails_over, "{for_ms}");
    }
}

#[test]
fn no_healthy_route_is_piled_onto_a_full_line() {
    proves("choose.spares-full-line");
    let (mut cluster, _) = reference();
    let full = || LineQuality { full: true, ..good() };
    assert_eq!(cluster.action_for(1, &with(&cluster, lossy(), full())), None);

    let cut = with(&cluster, good(), full()).tunnel_down(1, 500);
    assert!(cluster.plan(&cut).alarms(Code::LineFull));
    assert!(moves(&cluster, &cut, 2, Cause::Failover), "a congested link is better than none");

    cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &cut).unwrap();
    let routes = &cluster.state.policy.routes;
    let returns = |home, here| {
        let evidence = with(&cluster, home, here).points_at(1, 2);
        cluster.plan(&evidence).routes[&routes[0].id].desired == Some(tunnel(1))
    };
    let few_answers = || LineQuality { few_answers: true, ..good() };
    assert!(cluster.plan(&with(&cluster, few_answers(), good())).alarms(Code::PingsLimited));
    assert!(returns(good(), good()));
    assert!(!returns(full(), good()));
    assert!(!returns(few_answers(), good()));
    assert!(!returns(LineQuality { round_trip_us: 800_000, ..good() }, good()));
    assert!(returns(full(), full()));
    assert!(returns(full(), lossy()));
    assert!(returns(few_answers(), few_answers()));
}

#[test]
fn no_route_moves_between_paths_that_fail_or_return_together() {
    proves("choose.shared-fault");
    let (cluster, healthy) = reference();
    let troubled = |evidence: Evidence, trouble_ms| {
        let mut evidence = evidence;
        evidence.node(2).probes.get_mut(&"inner-2".into()).unwrap().trouble_ms = Some(trouble_ms);
        evidence
    };
    for (what, down_ms, trouble_ms, leaves) in [
        ("the other one is about to fail", 0, 130, false),
        ("the other one has returned first", 20_000, 20_200, false),
        ("the other one had failed long before", 300, 20_000, true),
        ("the other one flaps", 20_000, 600, true),
    ] {
        let evidence = troubled(healthy.clone().tunnel_down(1, down_ms), trouble_ms);
        assert_eq!(cluster.action_for(1, &evidence).is_some(), leaves, "{what}");
    }

    let dead = troubled(healthy.dead(1, 500), 600);
    assert!(moves(&cluster, &dead, 2, Cause::Failover), "a dead gateway does not return with a line");
    let logged = dead.restricted_to(&cluster.state.policy, &[route(1)].into(), &[].into());
    assert_eq!(logged.nodes[&crate::ids::NodeId(2)].probes[&"inner-2".into()].trouble_ms, None);
}

#[test]
fn on_a_long_line_a_failover_waits_for_the_other_session() {
    proves("choose.shared-fault");
    let mut session = probe("bfd-2", Subject::Path(tunnel(2)), &[2], "169.254.200.1");
    session.kind = ProbeKind::Bfd;
    let (mut cluster, _) = reference();
    std::sync::Arc::make_mut(&mut cluster.state.policy).probes.push(session);

    for (round_trip_ms, down_ms, session_up_ms, leaves) in [
        (30, 0, 60_000, true),
        (90, 0, 60_000, false),
        (280, 0, 60_000, false),
        (280, 140, 60_000, true),
        (280, 400, 20, false),
        (280, 1_900, 1_500, true),
    ] {
        let other = LineQuality { round_trip_us: round_trip_ms * 1_000, ..good() };
        let evidence = with(&cluster, good(), other).tunnel_down(1, down_ms).says(
            2,
            "bfd-2",
            Verdict::Up,
            session_up_ms,
        );
        assert_eq!(
            cluster.action_for(1, &evidence).is_some(),
            leaves,
            "{round_trip_ms} ms, Down for {down_ms} ms"
        );
    }
}

#[test]
fn all_routes_wait_for_the_same_hold_down() {
    proves("choose.return-together");
    let (mut cluster, healthy) = reference();
    std::sync::Arc::make_mut(&mut cluster.state.policy).routes[1].paths = vec![tunnel(1), tunnel(2)];

    // Only the first route has failed over, for the third time.
    cluster.does(&healthy.clone().tunnel_down(1, 500));
    cluster.state.hold_downs.get_mut(&tunnel(1)).unwrap().failures = 3;
    for (up_ms, returns) in [(119_999, false), (120_000, true)] {
        let evidence = healthy.clone().points_at(1, 2).says(1, "inner-1", Verdict::Up, up_ms);
        assert_eq!([1, 2].map(|n| cluster.action_for(n, &evidence).is_some()), [returns; 2]);
    }
}

/// Policy-based tunnels have no forwarded probes, so nothing else could take such a route off its link.
#[test]
fn a_route_with_its_own_probe_tries_the_better_link_although_the_site_is_not_signalled() {
    proves("choose.leaves-bad-line");
    let cluster = Cluster::formed(&policy_with(|policy| {
        policy.probes.push(probe("whole-way", Subject::Route(route(1)), &[3], "10.10.3.10"));
    }));

    for (state, expected) in [(Verdict::Up, Some((tunnel(2), Cause::BadLine))), (Verdict::Unknown, None)] {
        let evidence = untold(&cluster, lossy(), good()).says(3, "whole-way", state, 60_000);
        assert_eq!(cluster.action_for(1, &evidence), expected, "{state}");
    }
}
