//! A cluster that follows another one.

use super::Plan;
use crate::command::{Applied, Cause, Command, Operation};
use crate::evidence::Evidence;
use crate::evidence::Verdict::{Down, Unknown, Up};
use crate::fixture::{
    Cluster, LONG_MS, eni, follow, followed_path as theirs, followed_route as their_route, gateway,
    policy_with, route, set, tunnel,
};
use crate::follow::{FOLLOW_LOST_AFTER_MS, FollowedRoute, Heard, Preference};
use crate::health::Code;
use crate::ids::{Epoch, LogIndex, PathId};
use crate::rules::proves;
use std::collections::BTreeMap;

/// The reference cluster. Its two routes follow routes of another cluster, which has not reported yet.
fn follower() -> (Cluster, Evidence) {
    let policy = policy_with(follow);
    let cluster = Cluster::formed(&policy);
    let healthy = Evidence::healthy(&policy);
    (cluster, healthy)
}

/// The followed cluster was heard this long ago. Its route 1 has been on this path since this log index, and its route 2 is at home.
fn heard(evidence: Evidence, age_ms: u64, path: &PathId, index: u64) -> Evidence {
    let on =
        |path: &PathId, index| FollowedRoute { path: path.clone(), epoch: Epoch(5), index: LogIndex(index) };
    let routes = BTreeMap::from([(their_route(1), on(path, index)), (their_route(2), on(&theirs(2), 6))]);
    let followed = Some(Heard { cluster: "cloud".into(), from: "witness".into(), age_ms, routes });
    Evidence { followed, ..evidence }
}

impl Cluster {
    /// Applies the assignments that the plan wants to record. Returns how many there are.
    fn follows(&mut self, evidence: &Evidence) -> usize {
        let preferences = self.plan(evidence).follow;
        let count = preferences.len();
        if count > 0 {
            self.applies(Command::Follow { stamp: self.stamp(), preferences });
        }
        count
    }

    fn follow_refused(&mut self, path: &PathId, index: u64) -> bool {
        let assigned = FollowedRoute { path: path.clone(), epoch: Epoch(5), index: LogIndex(index) };
        let preference =
            Preference { cluster: "cloud".into(), route: their_route(1), assigned, noted: LogIndex(0) };
        let command = Command::Follow { stamp: self.stamp(), preferences: vec![(route(1), preference)] };
        matches!(self.apply(command), Applied::Refused(_))
    }
}

fn following_to(n: u64) -> Option<(PathId, Cause)> {
    Some((tunnel(n), Cause::Follow))
}

#[test]
fn a_route_follows_at_once_to_the_matching_path() {
    proves("follow.preferred");
    proves("follow.at-once");
    let (mut cluster, healthy) = follower();
    // Both routes are at home. The assignments are recorded, and nothing moves.
    let home = heard(healthy.clone(), 50, &theirs(1), 7);
    assert_eq!(cluster.follows(&home), 2);
    assert_eq!(cluster.follows(&home), 0, "once is enough");
    assert_eq!(cluster.action_for(1, &home), None);
    // The followed route moves. The path here has been Up only for a moment, but that causes no wait.
    let moved = heard(healthy, 50, &theirs(2), 8).tunnel(2, Up, 0);
    assert_eq!(cluster.action_for(1, &moved), None, "what is heard is not agreed yet");
    assert_eq!(cluster.follows(&moved), 1);
    assert_eq!(cluster.action_for(1, &moved), following_to(2));
    cluster.does(&moved);
    assert_eq!(cluster.path_of(1), tunnel(2));
    let there = moved.points_at(1, 2);
    let plan = cluster.plan(&there);
    assert!(!plan.alarms(Code::AwayFromHome), "it is where it belongs");
    assert!(plan.why(1).contains("cloud-route-1 there is on cloud-2: entry 8 of epoch 5"), "{}", plan.why(1));
    // The return is as fast.
    let back = heard(there, 50, &theirs(1), 9);
    cluster.follows(&back);
    assert_eq!(cluster.action_for(1, &back), following_to(1));
}

#[test]
fn own_probes_forbid_to_follow_onto_what_does_not_work() {
    proves("follow.own-probes-veto");
    let (mut cluster, healthy) = follower();
    let moved = heard(healthy, 50, &theirs(2), 8);
    cluster.follows(&moved);
    for state in [Down, Unknown] {
        let bad = moved.clone().tunnel(2, state, LONG_MS);
        assert_eq!(cluster.action_for(1, &bad), None, "{state}");
        assert!(cluster.plan(&bad).why(1).contains("does not follow to tunnel-2"));
        let refused = cluster.intends(set(1, Some(eni(1)), 2), Cause::Follow, &bad);
        assert!(refused.is_err(), "{state}");
    }
    // The path works again and is followed. Then it fails again and is left, whatever the other cluster does.
    cluster.does(&moved);
    let failed = moved.points_at(1, 2).tunnel_down(2, 0);
    assert_eq!(cluster.action_for(1, &failed), Some((tunnel(1), Cause::Failover)));
}

#[test]
fn a_choice_is_followed_only_after_it_is_committed() {
    proves("follow.preferred");
    let (mut cluster, healthy) = follower();
    let moved = heard(healthy, 50, &theirs(2), 8);
    assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::Follow, &moved).is_err());
    cluster.follows(&moved);
    assert!(
        cluster.intends(set(1, Some(eni(1)), 1), Cause::Follow, &moved).is_err(),
        "it does not stand for theirs"
    );
    assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::Follow, &moved).is_ok());
}

#[test]
fn after_an_own_failure_the_route_returns_by_failback() {
    proves("follow.own-failure-comes-home");
    let (mut cluster, healthy) = follower();
    let home = heard(healthy, 50, &theirs(1), 7);
    cluster.follows(&home);
    // Only the near end of the tunnel fails.
    cluster.does(&home.clone().tunnel_down(1, 500));
    cluster.after(1_000);
    let away = home.points_at(1, 2);
    let up = away.clone().tunnel(1, Up, 29_999);
    assert_eq!(cluster.action_for(1, &up), None, "it has not proved itself yet");
    assert!(cluster.intends(set(1, Some(eni(2)), 1), Cause::Follow, &up).is_err());
    assert!(cluster.plan(&up).alarms(Code::AwayFromHome));
    assert_eq!(
        cluster.action_for(1, &away.clone().tunnel(1, Up, 30_000)),
        Some((tunnel(1), Cause::Failback))
    );
    // The followed cluster selects the path again, so the route follows at once.
    let anew = heard(up, 50, &theirs(1), 10);
    cluster.follows(&anew);
    assert_eq!(cluster.action_for(1, &anew), following_to(1));
}

#[test]
fn commands_of_operators_take_precedence_over_following() {
    proves("follow.operators-first");
    let told = |operation: Operation| {
        let (mut cluster, healthy) = follower();
        let moved = heard(healthy, 50, &theirs(2), 8);
        cluster.told(operation);
        cluster.follows(&moved);
        let forced = cluster.clone().intends(set(1, Some(eni(1)), 2), Cause::Follow, &moved);
        (cluster.action_for(1, &moved), forced.is_ok())
    };
    let not = (None, false);
    assert_eq!(told(Operation::Pin { route: route(1), path: tunnel(1), reason: String::new() }), not);
    assert_eq!(told(Operation::Drain { gateway: gateway(2), reason: "r".into() }), not);
    assert_eq!(told(Operation::Pause { reason: "r".into(), for_ms: None }), not);
    assert_eq!(told(Operation::Undrain { gateway: gateway(2) }), (following_to(2), true));
    // A switchover to another path than the followed one holds.
    let (mut cluster, healthy) = follower();
    let home = heard(healthy, 50, &theirs(1), 7);
    cluster.follows(&home);
    cluster.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() });
    cluster.does(&home);
    let there = home.points_at(1, 2);
    assert_eq!((cluster.path_of(1), cluster.action_for(1, &there)), (tunnel(2), None));
}

#[test]
fn the_last_choice_of_a_silent_cluster_is_still_followed() {
    proves("follow.keeps-the-last");
    let (mut cluster, healthy) = follower();
    let moved = heard(healthy.clone(), 50, &theirs(2), 8);
    cluster.follows(&moved);
    cluster.does(&moved);
    let lost = |plan: &Plan| plan.alarms(Code::FollowLost);
    let there = moved.points_at(1, 2);
    assert!(!lost(&cluster.plan(&there)));
    let silent = heard(there, FOLLOW_LOST_AFTER_MS + 1, &theirs(2), 8);
    // Another leader, which has never heard the followed cluster.
    cluster.led_by(2);
    for cut_off in [silent.clone(), Evidence { followed: None, ..silent }] {
        assert!(lost(&cluster.plan(&cut_off)));
        assert_eq!(cluster.action_for(1, &cut_off), None, "it stays where they were last");
        assert_eq!(cluster.path_of(1), tunnel(2));
        assert!(!cluster.plan(&cut_off).alarms(Code::AwayFromHome));
    }
    // A leader that has just begun to listen raises no alarm yet.
    let young = Evidence { followed: None, listening_ms: 100, ..healthy };
    assert!(!lost(&cluster.plan(&young)));
}

#[test]
fn an_older_assignment_never_replaces_a_newer_one() {
    proves("follow.never-older");
    let (mut cluster, healthy) = follower();
    cluster.follows(&heard(healthy.clone(), 50, &theirs(2), 8));
    for index in [7, 8] {
        let stale = heard(healthy.clone(), 50, &theirs(1), index);
        assert_eq!(cluster.follows(&stale), 0, "{index}");
        assert!(cluster.follow_refused(&theirs(1), index), "{index}");
    }
    assert!(!cluster.follow_refused(&theirs(1), 9));
    let noted = &cluster.state.preferences[&route(1)];
    assert_eq!((&noted.assigned.path, noted.noted), (&theirs(1), cluster.state.applied.index));
}

#[test]
fn followed_routes_without_a_match_raise_an_alarm() {
    proves("follow.preferred");
    let (mut cluster, healthy) = follower();
    let details = |cluster: &Cluster, evidence: &Evidence| {
        let alarms = cluster.plan(evidence).alarms;
        let of = alarms.into_iter().filter(|alarm| alarm.code == Code::FollowUnmatched);
        of.map(|alarm| alarm.detail).collect::<Vec<_>>()
    };
    let fits = heard(healthy.clone(), 50, &theirs(1), 7);
    assert!(details(&cluster, &fits).is_empty());
    let mut lacks = fits;
    lacks.followed.as_mut().unwrap().routes.remove(&their_route(2));
    assert_eq!(details(&cluster, &lacks), ["the followed cluster has assigned no route `cloud-route-2`"]);
    let elsewhere = heard(healthy, 50, &"direct-connect".into(), 8);
    cluster.follows(&elsewhere);
    assert_eq!(cluster.action_for(1, &elsewhere), None);
    assert_eq!(
        details(&cluster, &elsewhere),
        ["the followed cluster uses the path `direct-connect`, which matches none of its paths"]
    );
}

#[test]
fn followed_choices_are_in_the_snapshot_and_removed_with_their_route() {
    proves("follow.keeps-the-last");
    let (mut cluster, healthy) = follower();
    cluster.follows(&heard(healthy, 50, &theirs(2), 8));
    let text = serde_json::to_string(&cluster.state).unwrap();
    let again: crate::state::ClusterState = serde_json::from_str(&text).unwrap();
    assert_eq!(again.preferences, cluster.state.preferences);
    let mut policy = (*cluster.state.policy).clone();
    policy.routes[0].follows = None;
    let version = crate::ids::PolicyVersion(cluster.state.policy_version.0 + 1);
    cluster.told(Operation::ApplyPolicy { version, policy: Box::new(policy) });
    assert_eq!(cluster.state.preferences.keys().collect::<Vec<_>>(), [&route(2)]);
}

#[test]
fn a_missing_kernel_route_is_created_on_the_followed_path() {
    proves("follow.preferred");
    let (cluster, healthy) = follower();
    let policy = (*cluster.state.policy).clone();
    let mut cluster = Cluster::new(&policy);
    cluster.after(policy.timing.takeover_wait_ms() + 1);
    let nowhere = healthy.points_to(1, Some(crate::policy::Target::nowhere()), LONG_MS);
    assert!(!cluster.plan(&nowhere).alarms(Code::Drift), "nobody has changed anything");
    assert_eq!(cluster.action_for(1, &nowhere), Some((tunnel(1), Cause::Initial)));
    let moved = heard(nowhere, 50, &theirs(2), 8);
    cluster.follows(&moved);
    assert_eq!(cluster.action_for(1, &moved), Some((tunnel(2), Cause::Initial)));
    cluster.does(&moved);
    assert_eq!(cluster.path_of(1), tunnel(2));
}

#[test]
fn routes_of_hosts_on_premises_have_their_own_alarms() {
    proves("kernel.others-untouched");
    let (mut cluster, healthy) = follower();
    let mut policy = (*cluster.state.policy).clone();
    let crate::ids::RouteKey { table, destination, .. } = policy.routes[0].key();
    policy.routes[0].resource =
        crate::policy::Resource::KernelRoute { host: crate::ids::NodeId(3), table, destination };
    cluster.state.policy = std::sync::Arc::new(policy);
    let mut shadowed = healthy.clone();
    for n in [1, 2] {
        shadowed.routes.get_mut(&route(n)).unwrap().shadowed_by = Some("by hand".into());
    }
    let alarms = cluster.plan(&shadowed).alarms;
    let of = |n: u64| alarms.iter().find(|alarm| alarm.subject == route(n).0).map(|alarm| alarm.code);
    assert_eq!((of(1), of(2)), (Some(Code::RouteConflict), Some(Code::Shadowed)));
    let unread = cluster.plan(&healthy.unread(1).unread(2)).alarms;
    let remedy =
        |n: u64| unread.iter().find(|alarm| alarm.subject == route(n).0).unwrap().remedy().into_owned();
    assert_eq!(remedy(1), Code::HostUnread.remedy());
    assert_eq!(remedy(2), Code::RouteUnread.remedy());
}
