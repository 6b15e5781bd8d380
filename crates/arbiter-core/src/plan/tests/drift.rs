use super::reference;
use crate::command::{Cause, Operation, Outcome};
use crate::evidence::Evidence;
use crate::evidence::Verdict::{Unknown, Up};
use crate::fixture::{Cluster, LONG_MS, eni, failed, no_answer, not_sent, policy_with, route, set, tunnel};
use crate::health::Code;
use crate::policy::DriftAction;
use crate::rules::proves;

fn repair() -> Option<(crate::ids::PathId, Cause)> {
    Some((tunnel(1), Cause::DriftRepair))
}

fn reissue(n: u64) -> Option<(crate::ids::PathId, Cause)> {
    Some((tunnel(n), Cause::Reissue))
}

#[test]
fn drift_to_a_foreign_target_is_repaired_at_once() {
    proves("reconcile.repairs");
    let (mut cluster, healthy) = reference();
    let drifted = healthy.points_to(1, Some(eni(7)), 0);
    let plan = cluster.plan(&drifted);
    assert!(plan.alarms(Code::Drift) && plan.drift.contains_key(&route(1)));
    assert_eq!(cluster.action_for(1, &drifted), repair());
    cluster.does(&drifted);
    assert_eq!(cluster.state.repairs(&route(1), cluster.state.log_now()), 1);
    assert!(cluster.state.assignments[&route(1)].moves.is_empty(), "a repair is no move");
    // A missing route can't be replaced, so there is only an alarm.
    let missing = drifted.points_to(1, None, 0);
    assert_eq!(cluster.action_for(1, &missing), None);
    assert!(cluster.plan(&missing).alarms(Code::RouteMissing));
}

#[test]
fn drift_is_not_repaired_onto_a_path_that_is_down() {
    proves("reconcile.repairs");
    let (mut cluster, healthy) = reference();
    let all_down = healthy.tunnel_down(1, 9).tunnel_down(2, 9).points_to(1, Some(eni(7)), LONG_MS);
    assert_eq!(cluster.action_for(1, &all_down), None);
    assert!(cluster.intends(set(1, Some(eni(7)), 1), Cause::DriftRepair, &all_down).is_err());
}

#[test]
fn a_manual_move_onto_a_path_that_fails_is_repaired_although_the_route_can_not_be_read() {
    proves("reconcile.repairs-without-a-read");
    let (mut cluster, healthy) = reference();
    let mut unread = healthy.points_to(1, Some(eni(2)), LONG_MS);
    unread.routes.get_mut(&route(1)).unwrap().age_ms = LONG_MS;
    let back = || set(1, Some(eni(2)), 1);
    assert_eq!(cluster.action_for(1, &unread), None, "that path works");
    assert!(cluster.intends(back(), Cause::DriftRepair, &unread).is_err());

    let fails = unread.tunnel_down(2, 9);
    assert_eq!(cluster.action_for(1, &fails), repair());
    cluster.does(&fails);
    assert_eq!(cluster.state.repairs(&route(1), cluster.state.log_now()), 1);
    assert_eq!(cluster.action_for(1, &fails), None, "the read is older than the repair");
    assert!(cluster.intends(back(), Cause::DriftRepair, &fails).is_err());

    // Somebody has reverted the repair at once, and the last read came just after that.
    cluster.after(LONG_MS + 1_000);
    assert_eq!(cluster.action_for(1, &fails), repair());
    assert!(cluster.intends(back(), Cause::DriftRepair, &fails).is_ok());
}

#[test]
fn where_drift_is_only_reported_nothing_is_put_back() {
    proves("reconcile.report-only");
    let policy = policy_with(|policy| policy.routes[0].drift = DriftAction::Report);
    let mut cluster = Cluster::formed(&policy);
    let healthy = Evidence::healthy(&policy);
    for drifted in [healthy.clone().points_at(1, 7), healthy.clone().points_at(1, 2)] {
        let plan = cluster.plan(&drifted);
        assert!(plan.actions.is_empty() && plan.alarms(Code::Drift) && plan.drift.len() == 1);
        let before = drifted.routes[&route(1)].target.clone();
        assert!(cluster.intends(set(1, before, 1), Cause::DriftRepair, &drifted).is_err());
    }
    // This is the same when the cluster is new.
    let mut new = Cluster::new(&policy);
    new.after(policy.timing.takeover_wait_ms());
    assert_eq!(new.action_for(1, &healthy.clone().points_at(1, 7)), None);
    assert!(new.intends(set(1, Some(eni(7)), 1), Cause::Initial, &healthy.points_at(1, 7)).is_err());
}

#[test]
fn a_manual_move_onto_a_working_path_is_left_for_a_while() {
    proves("reconcile.manual-move-grace");
    let (mut cluster, healthy) = reference();
    let moved = |for_ms| healthy.clone().points_to(1, Some(eni(2)), for_ms);
    let plan = cluster.plan(&moved(119_999));
    assert!(plan.actions.is_empty() && plan.alarms(Code::Drift));
    assert!(cluster.intends(set(1, Some(eni(2)), 1), Cause::DriftRepair, &moved(119_999)).is_err());
    assert_eq!(cluster.action_for(1, &moved(120_000)), repair());
    // If the route was moved to a path that does not work, there is no grace.
    for bad in [moved(0).tunnel_down(2, 9), moved(0).tunnel(2, Unknown, 9)] {
        assert_eq!(cluster.action_for(1, &bad), repair());
    }
}

#[test]
fn drift_to_a_recent_target_of_our_own_gets_no_grace() {
    proves("reconcile.stray-call-no-grace");
    let (mut cluster, healthy) = reference();
    cluster.does(&healthy.clone().tunnel_down(1, 9));
    cluster.after(10_000);
    // Tunnel 1 is up again, but not long enough for a failback. The route is assigned to tunnel 2 and points at tunnel 1.
    let back = healthy.points_to(1, Some(eni(1)), 0).tunnel(1, Up, 5_000);
    assert_eq!(
        cluster.action_for(1, &back),
        Some((tunnel(2), Cause::DriftRepair)),
        "a before of ten seconds ago"
    );
    cluster.after(589_999);
    assert_eq!(cluster.action_for(1, &back), Some((tunnel(2), Cause::DriftRepair)));
    cluster.after(1);
    assert_eq!(cluster.action_for(1, &back), None, "ten minutes ago");
}

#[test]
fn after_three_repairs_in_ten_minutes_drift_is_only_reported() {
    proves("reconcile.three-repairs");
    let (mut cluster, healthy) = reference();
    let drifted = healthy.points_to(1, Some(eni(7)), 0);
    for _ in 0..3 {
        assert_eq!(cluster.does(&drifted).len(), 1);
        cluster.after(60_000);
    }
    let plan = cluster.plan(&drifted);
    assert!(plan.actions.is_empty() && plan.alarms(Code::DriftWar));
    assert!(plan.alarms.iter().any(|alarm| alarm.remedy().contains("a second cluster")));
    assert!(cluster.intends(set(1, Some(eni(7)), 1), Cause::DriftRepair, &drifted).is_err());
    cluster.after(420_000);
    assert_eq!(cluster.action_for(1, &drifted), repair(), "the first is ten minutes ago");
}

#[test]
fn a_drift_war_over_a_dead_path_is_also_reported_between_the_calls() {
    let (mut cluster, healthy) = reference();
    let taken = healthy.tunnel_down(1, 9).points_to(1, Some(eni(1)), 0);

    // The failover, three repairs, and two more failovers.
    for is_war in [false, false, false, false, true, true] {
        assert_eq!(cluster.does(&taken).len(), 1);
        cluster.after(1_000);
        assert_eq!(cluster.plan(&taken).alarms(Code::DriftWar), is_war);
        cluster.after(30_000);
    }
    assert!(!cluster.plan(&taken.points_to(1, Some(eni(2)), 0)).alarms(Code::DriftWar));
}

#[test]
fn our_own_failed_or_unanswered_call_is_issued_again_and_counts_as_nothing() {
    proves("reconcile.reissue-is-no-repair");
    for outcome in [failed(), not_sent(), no_answer()] {
        let (mut cluster, healthy) = reference();
        let down = healthy.tunnel_down(1, 9);
        let planned = cluster.only_action(&down);
        let id = cluster.grants(&planned, &down).unwrap();
        cluster.ended(id, outcome.clone());
        assert_eq!(cluster.action_for(1, &down), None, "not at once");
        let mut waits = Vec::new();
        for _ in 0..8 {
            let start = cluster.state.log_now();
            while cluster.action_for(1, &down).is_none() {
                cluster.after(50);
            }
            waits.push(cluster.state.log_now().since_ms(start));
            assert_eq!(cluster.action_for(1, &down), reissue(2));
            let planned = cluster.only_action(&down);
            let id = cluster.grants(&planned, &down).unwrap();
            cluster.ended(id, outcome.clone());
        }
        assert_eq!(waits, [250, 500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000], "{outcome}");
        let assignment = &cluster.state.assignments[&route(1)];
        assert_eq!((assignment.moves.len(), assignment.repairs.len()), (1, 0));
        let plan = cluster.plan(&down);
        assert_eq!(plan.alarms(Code::CallFailed), matches!(outcome, Outcome::Failed { .. }));
        assert_eq!(plan.alarms(Code::CallNotSent), matches!(outcome, Outcome::NotSent { .. }));
        // The route points where it should, whatever the outcomes of the calls were.
        assert_eq!(cluster.action_for(1, &down.points_at(1, 2)), None);
    }
}

#[test]
fn a_late_call_is_undone_once_and_the_next_change_is_drift() {
    proves("reconcile.reissue-is-no-repair");
    let (mut cluster, healthy) = reference();
    // The failover gets no answer. An operator switches the route home, which is acknowledged.
    let down = healthy.clone().tunnel_down(1, 9);
    let planned = cluster.only_action(&down);
    let stray = cluster.grants(&planned, &down).unwrap();
    cluster.ended(stray, no_answer());
    cluster.told(Operation::Switchover { route: route(1), path: tunnel(1), reason: String::new() });
    cluster.does(&healthy);
    assert_eq!(cluster.path_of(1), tunnel(1));
    cluster.after(7_000);
    // Now the failover's call takes effect.
    let landed = healthy.points_to(1, Some(eni(2)), 0);
    assert_eq!(cluster.action_for(1, &landed), reissue(1));
    cluster.does(&landed);
    assert_eq!(cluster.state.repairs(&route(1), cluster.state.log_now()), 0);
    // It can't take effect twice.
    cluster.after(7_000);
    assert_eq!(cluster.action_for(1, &landed), repair());
    assert!(cluster.intends(set(1, Some(eni(2)), 1), Cause::Reissue, &landed).is_err());
    cluster.does(&landed);
    assert_eq!(cluster.state.repairs(&route(1), cluster.state.log_now()), 1);
}

#[test]
fn a_read_that_may_be_older_than_our_own_call_shows_no_drift() {
    proves("reconcile.repairs");
    let (mut cluster, healthy) = reference();
    cluster.does(&healthy.clone().tunnel_down(1, 9));
    cluster.after(10_000);
    // A new leader's read is twelve seconds old, and shows the state before the failover.
    let mut old = healthy.tunnel_down(1, 9_000).points_at(1, 1);
    old.routes.get_mut(&route(1)).unwrap().age_ms = 12_000;
    assert_eq!(cluster.action_for(1, &old), None);
    assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::DriftRepair, &old).is_err());
    // The same holds for a read that began while the call was in progress, or was not visible yet.
    old.routes.get_mut(&route(1)).unwrap().age_ms = 3_500;
    assert_eq!(cluster.action_for(1, &old), None);
    old.routes.get_mut(&route(1)).unwrap().age_ms = 3_499;
    assert_eq!(cluster.action_for(1, &old), Some((tunnel(2), Cause::DriftRepair)));
}

#[test]
fn a_refusal_for_the_rate_is_no_failure_that_is_waited_for_longer_each_time() {
    proves("reconcile.reissue-is-no-repair");
    let (mut cluster, healthy) = reference();
    let down = healthy.tunnel_down(1, 9);
    let throttled = || Outcome::Failed { code: "RequestLimitExceeded".into(), message: "slower".into() };
    let mut id = cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &down).unwrap();
    let mut ends = |cluster: &mut Cluster, outcome: Outcome, planned_after_ms: u64| {
        cluster.ended(id, outcome);
        cluster.after(planned_after_ms - 1);
        assert_eq!(cluster.action_for(1, &down), None);
        cluster.after(1);
        assert_eq!(cluster.action_for(1, &down), reissue(2));
        let (plan, planned) = (cluster.plan(&down), cluster.only_action(&down));
        id = cluster.grants(&planned, &down).unwrap();
        (plan.alarms(Code::ProviderThrottled), plan.alarms(Code::CallFailed))
    };
    for _ in 0..6 {
        assert_eq!(ends(&mut cluster, throttled(), 250), (true, false));
    }
    assert_eq!(ends(&mut cluster, failed(), 250), (false, true));
    assert_eq!(ends(&mut cluster, failed(), 500), (false, true));
    assert_eq!(ends(&mut cluster, throttled(), 500), (true, false));
}
