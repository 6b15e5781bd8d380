use super::*;
use crate::fixture::{policy, policy_with};
use crate::report::ReportedProbe;

fn voters(policy: &Policy) -> BTreeSet<NodeId> {
    policy.nodes.iter().map(|node| node.id).collect()
}

fn way(address: &str) -> ApiWay {
    ApiWay { host: "ec2.example".into(), addresses: vec![address.parse().unwrap()] }
}

fn none_read() -> Tables {
    Tables::new()
}

#[test]
fn an_api_within_a_destination_of_ours_is_found_once() {
    let found = judge_api_way(&policy(), &way("10.10.3.4"), &none_read()).expect("it lies in 10.10.0.0/16");
    assert_eq!((found.code, found.subject.as_str()), (Code::ApiPath, "ec2.example"));
    assert_eq!(found.detail, "10.10.3.4 lies in 10.10.0.0/16, the destination of route private-1");
    for outside in ["203.0.113.7", "10.11.0.1", "2001:db8::1"] {
        assert_eq!(judge_api_way(&policy(), &way(outside), &none_read()), None, "{outside}");
    }
}

#[test]
fn an_address_that_never_leaves_the_host_depends_on_no_route() {
    let all = policy_with(|policy| policy.routes[0].set_destination("0.0.0.0/0"));
    for own in ["127.0.0.1", "169.254.169.254", "::1"] {
        assert_eq!(judge_api_way(&all, &way(own), &none_read()), None, "{own}");
    }
    assert!(judge_api_way(&all, &way("203.0.113.7"), &none_read()).is_some());
}

#[test]
fn an_api_that_a_more_specific_route_reaches_depends_on_no_route_of_ours() {
    let policy = policy_with(|policy| policy.routes.truncate(1));
    let to = |destination: &str, source| TableRoute {
        destination: Destination::parse(destination).unwrap(),
        target: Target::of_id("vgw-1"),
        source,
        blackhole: false,
    };
    let found = |more: &[TableRoute]| {
        let always = [to("10.10.0.0/16", Source::Static), to("0.0.0.0/0", Source::Static)];
        let routes = [&always[..], more].concat();
        let tables = Tables::from([(policy.routes[0].table().to_owned(), routes)]);
        judge_api_way(&policy, &way("10.10.3.4"), &tables).is_some()
    };
    assert!(found(&[]));
    for source in [Source::Local, Source::Static, Source::Propagated] {
        assert!(!found(&[to("10.10.3.0/24", source)]), "{source:?}");
        assert!(found(&[to("10.10.4.0/24", source)]), "{source:?}");
    }
    // An equally specific one is used only if it is the VPC's own.
    assert!(found(&[to("10.10.0.0/16", Source::Propagated)]));
    assert!(!found(&[to("10.10.0.0/16", Source::Local)]));
    let on_a_path =
        TableRoute { target: policy.paths[0].target.clone(), ..to("10.10.0.0/16", Source::Local) };
    assert!(found(&[on_a_path]), "then it is the managed route");
}

fn report(rtt_us: u64) -> Report {
    let probe = ReportedProbe { last_rtt_us: Some(rtt_us), ..ReportedProbe::default() };
    Report { probes: BTreeMap::from([("inner-1".into(), probe)]), ..Report::default() }
}

#[test]
fn a_round_trip_may_take_the_longest_timeout_or_pass_a_full_line() {
    let judged = |rtt_us, other: &Report| {
        judge_probe_rtts(&policy(), "strongswan-1", &report(rtt_us), std::iter::once(other))
    };
    let mut other = report(1_000);
    assert_eq!([judged(280_000, &other), judged(500_000, &other)], [[], []]);

    let found = judged(500_900, &other);
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!((found[0].code, found[0].subject.as_str()), (Code::RttHigh, "inner-1"));
    assert_eq!(
        found[0].detail,
        "500.9 ms from strongswan-1 to 169.254.100.1 and back; timeout_max is 500 ms"
    );

    for probe in other.probes.values_mut() {
        probe.line = Some(crate::line::LineQuality { full: true, ..Default::default() });
    }
    assert_eq!(judged(900_000, &other), []);
}

#[test]
fn a_zone_with_a_majority_of_the_nodes_is_found() {
    assert_eq!(judge_zones(&policy(), &voters(&policy())), None);
    let crowded = policy_with(|policy| policy.nodes[2].zone = policy.nodes[0].zone.clone());
    let found = judge_zones(&crowded, &voters(&crowded)).expect("two of three are in one zone");
    assert_eq!((found.code, found.subject.as_str()), (Code::ZoneMajority, "zone cn-north-1a"));
    assert_eq!(found.detail, "2 of 3 voters: strongswan-1, witness");
}

fn alarm(code: Code, subject: &str, detail: &str) -> Alarm {
    Alarm::new(code, subject, detail)
}

fn said(by: &str, alarms: &[Alarm]) -> (String, Vec<Alarm>) {
    (by.to_owned(), alarms.to_vec())
}

#[test]
fn the_same_finding_of_several_nodes_is_shown_once() {
    let check = alarm(Code::SourceDestCheck, "strongswan-1", "eni-1");
    let denied = alarm(Code::NotPermitted, "StopInstances", "on i-1: UnauthorizedOperation: no");
    let found = [said("one", &[check.clone(), check.clone()]), said("two", &[denied.clone(), check.clone()])];
    let findings = gather(found, said("one", &[]));
    let lines: Vec<_> = findings.iter().map(|it| (it.alarm.clone(), it.said_by.join("+"))).collect();
    assert_eq!(lines, [(check, "one+two".to_owned()), (denied, "two".to_owned())]);
    let examined = ["one".to_owned(), "two".to_owned()];
    let shown: Vec<_> = findings.iter().map(|finding| finding.among(&examined).detail).collect();
    assert_eq!(shown, ["eni-1", "on i-1: UnauthorizedOperation: no; found by two"]);
}

#[test]
fn alarms_of_the_control_loop_are_added_unless_they_are_duplicates() {
    let found = alarm(Code::SourceDestCheck, "strongswan-1", "eni-1");
    let same = alarm(Code::SourceDestCheck, "strongswan-1", "in other words");
    let words = "StopInstances: UnauthorizedOperation: no";
    let denied = alarm(Code::NotPermitted, "StopInstances", words);
    let denied_too = alarm(Code::ProviderDenied, "witness", words);
    let paused = alarm(Code::Paused, "vpn", "works on the line");
    let away = alarm(Code::AwayFromHome, "private-1", "");
    let seen = said("witness", &[same, denied_too, paused.clone(), away]);
    let findings = gather([said("one", &[found.clone(), denied.clone()])], seen);
    let alarms: Vec<_> = findings.iter().map(|finding| finding.alarm.clone()).collect();
    assert_eq!(
        alarms,
        [found, denied, paused],
        "the most urgent first; what is only good to know is left out"
    );
    assert_eq!(findings[2].said_by, ["witness"]);
}

#[test]
fn a_cluster_that_observes_lacks_only_permissions_to_read() {
    let denied = |action: &str, place: &str| {
        let remedy = format!("allow ec2:{action} on {place} to the node's role");
        alarm(Code::NotPermitted, action, "UnauthorizedOperation: no")
            .with_remedy(remedy)
            .with_denial_on(place)
    };
    let unread = denied("DescribeInstanceStatus", "*");
    let address = alarm(Code::NoElasticIp, "strongswan-1", "eni-1");
    let host = alarm(Code::NotPermitted, "core", "this process lacks CAP_NET_ADMIN");
    let all =
        [unread.clone(), denied("ReplaceRoute", "rtb-1"), denied("ReplaceRoute", "rtb-2"), address.clone()];
    let findings = gather([said("one", &all), said("two", &all), said("core", &[host])], said("one", &[]));
    let shown = while_observing("vpn", findings);
    let lines: Vec<_> = shown.iter().map(|it| (it.alarm.clone(), it.said_by.join("+"))).collect();
    let remedy = Code::MissingToAct.remedy().replace("--cluster NAME", "--cluster vpn");
    let missing = |what: &str| alarm(Code::MissingToAct, "vpn", what).with_remedy(remedy.clone());
    assert_eq!(
        lines,
        [
            (unread, "one+two".to_owned()),
            (address, "one+two".to_owned()),
            (missing("core: this process lacks CAP_NET_ADMIN"), "core".to_owned()),
            (missing("ReplaceRoute on rtb-1; ReplaceRoute on rtb-2"), "one+two".to_owned()),
        ]
    );
    assert_eq!(Code::MissingToAct.urgency(), Severity::Info);
}

#[test]
fn routes_that_point_at_a_gateway_and_would_not_move_are_named() {
    let (policy, first) = (policy(), crate::fixture::eni(1));
    let to = |destination, target: &Target| TableRoute {
        destination: Destination::parse(destination).unwrap(),
        target: target.clone(),
        source: Source::Static,
        blackhole: false,
    };
    let managed = policy.routes[0].table().to_owned();
    let own =
        vec![to("10.10.0.0/16", &first), to("pl-0a1b", &first), to("0.0.0.0/0", &Target::of_id("nat-1"))];
    let tables =
        Tables::from([(managed.clone(), own), ("rtb-other".to_owned(), vec![to("10.10.0.0/16", &first)])]);

    let found = judge_unmanaged_routes(&policy, &policy.gateways[0], &tables).unwrap();
    assert_eq!(found.code, Code::UnmanagedRoutes);
    assert_eq!(found.detail, format!("pl-0a1b in {managed}, 10.10.0.0/16 in rtb-other"));
    assert_eq!(judge_unmanaged_routes(&policy, &policy.gateways[1], &tables), None);
}

#[test]
fn the_old_script_is_no_problem_while_the_cluster_observes() {
    let findings =
        gather([said("one", &[alarm(Code::ScriptCompetes, "one", "process 7")])], said("one", &[]));
    assert_eq!(while_observing("vpn", findings)[0].alarm, alarm(Code::ScriptRuns, "one", "process 7"));
}
