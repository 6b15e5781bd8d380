use super::{Problem, problems};
use crate::command::Operation;
use crate::evidence::Evidence;
use crate::fixture::{Cluster, route, tunnel};
use crate::health::{Alarm, Code, Severity};
use std::collections::BTreeSet;

fn alarm(code: Code, subject: &str) -> Alarm {
    Alarm::new(code, subject, "")
}

/// The problems that the planner's alarms amount to.
fn found(cluster: &Cluster, evidence: &Evidence) -> Vec<Problem> {
    problems(&cluster.state, &cluster.plan(evidence).alarms)
}

fn codes(problem: &Problem) -> BTreeSet<Code> {
    problem.alarms().map(|alarm| alarm.code).collect()
}

#[test]
fn a_dead_gateway_is_one_problem_with_all_that_follows() {
    let mut cluster = Cluster::reference();
    let healthy = Evidence::healthy(&cluster.state.policy);
    assert!(found(&cluster, &healthy).is_empty());
    cluster.does(&healthy.clone().dead(1, 1_000));
    cluster.after(60_000);
    let dead = found(&cluster, &healthy.points_at(1, 2).dead(1, 61_000));
    let [problem] = &dead[..] else { panic!("{dead:#?}") };
    assert_eq!((problem.cause.code, &*problem.cause.subject), (Code::GatewayDown, "strongswan-1"));
    let all = [
        Code::GatewayDown,
        Code::NodeSilent,
        Code::PathDown,
        Code::RemediationDue,
        Code::QuorumAtRisk,
        Code::AwayFromHome,
    ];
    assert_eq!(codes(problem), all.into());
}

#[test]
fn the_key_stays_while_the_cause_gets_worse_and_until_the_route_is_home() {
    let mut cluster = Cluster::reference();
    let healthy = Evidence::healthy(&cluster.state.policy);
    let tunnel_down = healthy.clone().tunnel_down(1, 1_000);
    let first = found(&cluster, &tunnel_down);
    cluster.does(&tunnel_down);
    cluster.after(5_000);
    let then = found(&cluster, &healthy.clone().points_at(1, 2).dead(1, 5_000));
    let last = found(&cluster, &healthy.points_at(1, 2).tunnel(1, crate::evidence::Verdict::Up, 1_000));
    let seen = [first, then, last].map(|problems| match &problems[..] {
        [only] => (only.key.clone(), only.cause.code),
        other => panic!("{other:#?}"),
    });
    let causes = [Code::PathDown, Code::GatewayDown, Code::AwayFromHome];
    assert_eq!(seen, causes.map(|cause| ("gateway strongswan-1".to_owned(), cause)));
}

#[test]
fn a_warning_is_named_after_an_alarm_that_warns() {
    let cluster = Cluster::reference();
    let warning = alarm(Code::ProbeBroken, "tunnel-1");
    for information in [alarm(Code::AwayFromHome, "private-1"), alarm(Code::RestartWaits, "strongswan-1")] {
        let found = problems(&cluster.state, &[information.clone(), warning.clone()]);
        let key = "gateway strongswan-1".to_owned();
        assert_eq!(found, [Problem { key, cause: warning.clone(), follows: vec![information] }]);
    }
}

#[test]
fn two_faults_are_two_problems_and_the_route_without_a_way_out_comes_first() {
    let mut cluster = Cluster::reference();
    let healthy = Evidence::healthy(&cluster.state.policy);
    cluster.does(&healthy.clone().tunnel_down(1, 1_000));
    cluster.after(5_000);
    let both = found(&cluster, &healthy.points_at(1, 2).tunnel_down(1, 5_000).tunnel_down(2, 1_000));
    let seen: Vec<_> = both.iter().map(|it| (it.urgency(), &*it.key, &*it.cause.subject)).collect();
    let second = (Severity::Critical, "gateway strongswan-2", "tunnel-2");
    assert_eq!(seen, [second, (Severity::Warning, "gateway strongswan-1", "tunnel-1")]);
    assert_eq!(both[0].remedy(), Code::NoBetterPath.remedy(), "the most urgent remedy comes first");
}

#[test]
fn a_missing_permission_is_one_problem_whoever_reports_it() {
    let cluster = Cluster::reference();
    let refused = "pointing it at eni-2: UnauthorizedOperation: You are not authorized";
    let other = "pointing it at eni-2: InvalidNetworkInterfaceID.NotFound: no such interface";
    let mut alarms = vec![
        Alarm::new(Code::CallFailed, "private-1", refused).with_denial_on("rtb-1"),
        alarm(Code::ProviderDenied, "strongswan-1"),
        alarm(Code::ProviderDenied, "witness"),
        alarm(Code::NotPermitted, "ReplaceRoute"),
    ];
    let one = problems(&cluster.state, &alarms);
    assert_eq!((one.len(), one[0].cause.code, one[0].follows.len()), (1, Code::NotPermitted, 3), "{one:#?}");
    alarms.push(Alarm::new(Code::CallFailed, "private-2", other));
    let two = problems(&cluster.state, &alarms);
    assert_eq!(two.iter().map(|it| &*it.key).collect::<Vec<_>>(), ["call-failed private-2", "permissions"]);
}

#[test]
fn what_nobody_can_read_follows_from_the_provider_or_from_the_dead_host() {
    let cluster = Cluster::reference();
    let keys = |codes: &[(Code, &str)]| {
        let alarms: Vec<_> = codes.iter().map(|(code, subject)| alarm(*code, subject)).collect();
        problems(&cluster.state, &alarms).into_iter().map(|it| (it.key, it.follows.len())).collect::<Vec<_>>()
    };
    let unread = [(Code::RouteUnread, "private-1"), (Code::RouteUnread, "private-2")];
    assert_eq!(keys(&unread), [("provider".to_owned(), 1)]);
    let unreachable = [&unread[..], &[(Code::ProviderUnreachable, "witness")]].concat();
    assert_eq!(keys(&unreachable), [("provider".to_owned(), 2)], "the key stays when the cause is known");
    let host = [&unread[..], &[(Code::HostUnread, "witness"), (Code::NodeSilent, "strongswan-1")]].concat();
    assert_eq!(keys(&host), [("gateway strongswan-1".to_owned(), 3)]);
}

#[test]
fn a_route_that_an_operator_moved_does_not_follow_from_a_fault() {
    let mut cluster = Cluster::reference();
    let healthy = Evidence::healthy(&cluster.state.policy);
    cluster.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() });
    cluster.does(&healthy);
    cluster.after(5_000);
    let both = found(&cluster, &healthy.points_at(1, 2).tunnel_down(1, 1_000));
    assert_eq!(
        both.iter().map(|it| &*it.key).collect::<Vec<_>>(),
        ["gateway strongswan-1", "route private-1"]
    );
}

#[test]
fn every_alarm_is_in_exactly_one_problem() {
    let cluster = Cluster::reference();
    let subjects = ["strongswan-1", "witness", "tunnel-1", "inner-2", "private-2", "vpn", "ReplaceRoute"];
    let all = Code::ALL.iter().flat_map(|code| subjects.map(|subject| alarm(*code, subject)));
    let mut all: Vec<Alarm> = all.collect();
    let problems = problems(&cluster.state, &all);
    let mut grouped: Vec<Alarm> = problems.iter().flat_map(Problem::alarms).cloned().collect();
    grouped.sort();
    all.sort();
    assert_eq!(grouped, all);
    let keys: BTreeSet<_> = problems.iter().map(|problem| &problem.key).collect();
    assert_eq!(keys.len(), problems.len());
    assert!(problems.is_sorted_by_key(|problem| std::cmp::Reverse(problem.urgency())));
}
