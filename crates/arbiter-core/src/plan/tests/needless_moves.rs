//! Moves that cost more than they gain: behind NAT, and away from a gateway that only its node has left.

use super::reference;
use crate::command::{Cause, Operation};
use crate::evidence::Evidence;
use crate::fixture::{LONG_MS, eni, route, set, tunnel};
use crate::health::Code;
use crate::rules::proves;
use crate::select::Hold;
use crate::stored::LAST_RELEASED_RULES;

fn masquerading(mut evidence: Evidence) -> Evidence {
    evidence.node(1).masquerades_to = Some([10, 10, 3, 10].into());
    evidence
}

#[test]
fn behind_nat_a_route_sits_out_a_blip() {
    proves("choose.behind-nat");
    let (cluster, healthy) = reference();
    let cut_for = |ms| masquerading(healthy.clone()).tunnel_down(1, ms);

    let plan = cluster.plan(&cut_for(2_999));
    assert_eq!(plan.hold(&route(1), &tunnel(2)), Some(&Hold::MayBeBlip));
    assert!(plan.actions.is_empty() && !plan.alarms(Code::NoBetterPath));
    assert_eq!(cluster.action_for(1, &cut_for(3_000)), Some((tunnel(2), Cause::Failover)));
}

#[test]
fn masquerading_towards_another_site_delays_no_failover() {
    let (cluster, mut evidence) = reference();
    evidence.node(1).masquerades_to = Some([10, 99, 0, 1].into());
    assert_eq!(cluster.action_for(1, &evidence.tunnel_down(1, 0)), Some((tunnel(2), Cause::Failover)));
}

#[test]
fn behind_nat_only_an_operator_brings_a_route_home() {
    proves("choose.behind-nat");
    let (mut cluster, healthy) = reference();
    cluster.does(&healthy.clone().tunnel_down(1, 0));
    cluster.after(LONG_MS);

    let away = healthy.points_at(1, 2);
    assert_eq!(cluster.action_for(1, &away), Some((tunnel(1), Cause::Failback)));
    assert_eq!(cluster.action_for(1, &masquerading(away.clone())), None);

    cluster.told(Operation::Switchover { route: route(1), path: tunnel(1), reason: String::new() });
    assert_eq!(cluster.action_for(1, &masquerading(away)), Some((tunnel(1), Cause::Switchover)));
}

#[test]
fn a_route_stays_with_a_silent_node_while_its_gateway_is_seen_to_forward() {
    proves("choose.silence-is-no-fault");
    let (cluster, healthy) = reference();
    for (is_forwarded, expected) in [(true, None), (false, Some((tunnel(2), Cause::UnknownGrace)))] {
        let mut evidence = healthy.clone().silent(1, LONG_MS);
        evidence.node(2).link_pings.insert(tunnel(1), is_forwarded);
        assert_eq!(cluster.action_for(1, &evidence), expected, "{is_forwarded}");
    }
}

#[test]
fn lost_pings_through_the_gateway_of_a_silent_node_end_its_grace() {
    proves("choose.unknown-grace");
    let (cluster, healthy) = reference();
    let mut evidence = healthy.silent(1, 5_000);
    assert_eq!(cluster.action_for(1, &evidence), None);

    evidence.node(2).link_pings.insert(tunnel(1), false);
    assert_eq!(cluster.action_for(1, &evidence), Some((tunnel(2), Cause::UnknownGrace)));
    let reasons = cluster.only_action(&evidence).reasons;
    assert!(
        reasons.contains(&"the pings of another gateway no longer pass tunnel-1".to_owned()),
        "{reasons:?}"
    );

    for (rules, is_accepted) in [(cluster.state.rules_version, true), (LAST_RELEASED_RULES, false)] {
        let mut cluster = cluster.clone();
        cluster.state.rules_version = rules;
        let leaves = set(1, Some(eni(1)), 2);
        assert_eq!(cluster.intends(leaves, Cause::UnknownGrace, &evidence).is_ok(), is_accepted, "{rules}");
    }
}
