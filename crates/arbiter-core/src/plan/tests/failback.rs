use super::trials::{acts, answered};
use super::{add_session, away};
use crate::command::{Cause, Outcome};
use crate::evidence::Evidence;
use crate::evidence::Verdict::{Down, Unknown, Up};
use crate::fixture::{
    Cluster, LONG_MS, a_route, policy_with, policy_with_direct_connect, route, set, tunnel,
};
use crate::health::Code;
use crate::rules::proves;

const HOME: Option<(crate::ids::PathId, Cause)> = None;

fn home() -> Option<(crate::ids::PathId, Cause)> {
    Some((tunnel(1), Cause::Failback))
}

#[test]
fn a_route_returns_home_after_its_path_was_up_long_enough_without_a_break() {
    proves("choose.failback-after");
    let (mut cluster, evidence) = away();
    assert!(cluster.plan(&evidence).alarms(Code::AwayFromHome));
    let up = evidence.tunnel(1, Up, 29_999);
    assert_eq!(cluster.action_for(1, &up), HOME);
    assert!(cluster.plan(&up).why(1).contains("not tunnel-1 yet"), "{}", cluster.plan(&up).why(1));
    let up = up.tunnel(1, Up, 30_000);
    assert_eq!(cluster.action_for(1, &up), home());
    cluster.does(&up);
    assert_eq!(cluster.path_of(1), tunnel(1));
}

#[test]
fn time_without_reports_does_not_count_towards_failback() {
    proves("choose.failback-after");
    let (mut cluster, evidence) = away();
    // The connection to the gateway was cut and is repaired. Its own probes were up all the time.
    let back = evidence.tunnel(1, Up, LONG_MS).heard_for(1, 29_999);
    assert_eq!(cluster.action_for(1, &back), HOME);
    let early = cluster.intends(set(1, Some(crate::fixture::eni(2)), 1), Cause::Failback, &back);
    assert!(early.is_err());
    assert_eq!(cluster.action_for(1, &back.heard_for(1, 30_000)), home());
}

#[test]
fn the_wait_grows_with_each_flap_and_decays() {
    proves("choose.failback-grows-and-decays");
    let mut cluster = Cluster::reference();
    let healthy = Evidence::healthy(&cluster.state.policy);
    let wait_ms = |cluster: &Cluster| {
        let away = healthy.clone().points_at(1, 2);
        let comes = |ms: &u64| cluster.action_for(1, &away.clone().tunnel(1, Up, *ms)).is_some();
        [29_999, 30_000, 60_000, 120_000, 240_000, 480_000, 600_000].into_iter().find(comes)
    };
    let mut waits = Vec::new();
    for _ in 0..7 {
        cluster.does(&healthy.clone().tunnel_down(1, 0));
        cluster.after(61_000);
        waits.push(wait_ms(&cluster).expect("it comes home some day"));
        cluster.does(&healthy.clone().points_at(1, 2));
        assert_eq!(cluster.path_of(1), tunnel(1), "an hour is enough for any wait");
    }
    assert_eq!(waits, [30_000, 60_000, 120_000, 240_000, 480_000, 600_000, 600_000]);
    // One failover is forgotten every ten minutes. Parts of this time count only once.
    let flaps = |cluster: &Cluster| cluster.state.flaps(&route(1), cluster.state.log_now());
    assert_eq!(flaps(&cluster), 7);
    cluster.after(600_000 - 61_000);
    assert_eq!(flaps(&cluster), 6);
    cluster.after(599_999);
    assert_eq!(flaps(&cluster), 6);
    cluster.after(1);
    assert_eq!(flaps(&cluster), 5);
    cluster.after(LONG_MS);
    assert_eq!(flaps(&cluster), 0);
    // Neither a failback nor an operator's command counts as a failover.
    cluster.told(crate::command::Operation::Switchover {
        route: route(1),
        path: tunnel(2),
        reason: String::new(),
    });
    cluster.does(&healthy);
    assert_eq!((cluster.path_of(1), flaps(&cluster)), (tunnel(2), 0));
}

#[test]
fn an_advisory_probe_prevents_a_failback_and_nothing_else() {
    proves("choose.advisory-blocks-failback");
    let (mut cluster, evidence) = away();
    let up = evidence.tunnel(1, Up, LONG_MS);
    for (state, for_ms) in [(Down, LONG_MS), (Unknown, LONG_MS), (Up, 29_999)] {
        let warned = up.clone().says(1, "behind-1", state, for_ms);
        assert_eq!(cluster.action_for(1, &warned), HOME, "{state}");
        let refused = cluster.intends(set(1, Some(crate::fixture::eni(2)), 1), Cause::Failback, &warned);
        assert!(refused.is_err(), "{state}");
        let why = cluster.plan(&warned).why(1);
        assert!(why.contains("advisory probe behind-1"), "{why}");
        // It does not delay a failover to that path.
        let failed = warned.tunnel_down(2, 0);
        assert_eq!(cluster.action_for(1, &failed), Some((tunnel(1), Cause::Failover)), "{state}");
    }
    assert_eq!(cluster.action_for(1, &up.says(1, "behind-1", Up, 30_000)), home());
}

#[test]
fn a_route_does_not_wait_away_from_a_path_on_which_others_have_sat_out_the_fault() {
    let policy = policy_with(|policy| {
        policy.routes.push(a_route(3, &[1, 2]));
        add_session(policy, 1);
    });
    let (mut cluster, healthy) = (Cluster::formed(&policy), Evidence::healthy(&policy));
    let cut = healthy.clone().tunnel_down(1, 500);
    let back = healthy.points_at(1, 2).tunnel(1, Up, 1_500);

    let mut all_left = cluster.clone();
    all_left.does(&cut);
    assert_eq!(all_left.after(2_000).action_for(1, &back.clone().points_at(3, 2)), HOME);

    let first = cluster.plan(&cut).actions.remove(0);
    let id = cluster.grants(&first, &cut).unwrap();
    cluster.ended(id, Outcome::Done);
    cluster.after(2_000).does(&back);
    assert_eq!([1, 3].map(|n| cluster.path_of(n)), [tunnel(1), tunnel(1)]);
}

#[test]
fn a_route_waits_after_a_fault_that_only_the_session_has_shown() {
    proves("choose.failback-after");
    let policy = policy_with(|policy| add_session(policy, 1));
    let mut cluster = Cluster::formed(&policy);
    cluster.does(&Evidence::healthy(&policy).says(1, "session", Down, 200));
    assert_eq!(cluster.path_of(1), tunnel(2));

    let withdrawn = Evidence::healthy(&policy).points_at(1, 2).says(1, "session", Unknown, 100);
    assert_eq!(cluster.after(200).action_for(1, &withdrawn), HOME);
    assert_eq!(cluster.after(30_000).action_for(1, &withdrawn), home());
}

#[test]
fn a_route_returns_to_direct_connect_with_the_replies_to_its_users() {
    proves("choose.rejoins-replies");
    let mut policy = policy_with_direct_connect();
    policy.routes.iter_mut().for_each(|route| route.paths.rotate_right(1));
    add_session(&mut policy, 1);
    let mut cluster = Cluster::formed(&policy);
    let link = |cluster: &Cluster, state, for_ms| {
        (1..=3).fold(answered(cluster), |seen, node| seen.says(node, "inner-9", state, for_ms))
    };
    assert_eq!(acts(&mut cluster, |cluster| link(cluster, Down, 0)), [Cause::Failover; 2]);

    cluster.after(10_000);
    let repaired = link(&cluster, Up, 2_000);
    assert_eq!(cluster.action_for(1, &repaired), HOME, "it is idle");

    let unanswered = repaired.connects(2, 5_000).loses_attempts(1, 2_000, true);
    assert_eq!(cluster.action_for(1, &unanswered), Some((tunnel(9), Cause::Failback)));
}
