//! What users and other probes say about a probe that is lost.

use super::{FAULTS, Hop, Network, SHOWN_MS, lose_connections};
use crate::connections::{LastSeen, Lost, Pair, Record};
use crate::evidence::Verdict;
use crate::fixture::{a_route, probe, route};
use crate::flow::Flow;
use crate::forwarded::{Packet, Stage};
use crate::policy::{Policy, Subject};
use crate::rules::proves;

fn handshake(client: [u8; 4], age_ms: u64) -> Record<u64> {
    let pair = Pair { client: client.into(), server: ([10, 10, 3, 1], 443).into() };
    Record { pair, attempted: Some(age_ms), answered: Some(age_ms), lost: None, was_forwarded: true }
}

fn bans_first_subnet(hop: &Hop) -> bool {
    hop.route == 1 && hop.is_for_host && hop.stage == Stage::Returned
}

fn add_own_probe(policy: &mut Policy) {
    policy.probes.push(probe("whole-way", Subject::Route(route(1)), &[3], "10.10.3.10"));
}

fn moves_first_route(network: &Network, records: Vec<Record<u64>>) -> bool {
    let mut seen = network.seen(&network.cluster);
    seen.node(1).connections.records = records;
    network.cluster.action_for(1, &seen).is_some()
}

#[test]
fn only_a_newer_reply_to_the_same_subnet_refutes_a_lost_probe() {
    proves("forwarded.users-outrank");
    let mut network = Network::steady();
    network.measure_for(SHOWN_MS, bans_first_subnet);

    let fresh = handshake([172, 16, 1, 10], 3_000);
    let failing = Record {
        lost: Some(Lost::each_second(2_000, LastSeen::SynLeaving)),
        ..handshake([172, 16, 1, 11], SHOWN_MS)
    };
    for (case, records, moves) in [
        ("idle", vec![], true),
        ("a fresh reply", vec![fresh], false),
        ("a reply before the loss", vec![handshake([172, 16, 1, 10], 2 * SHOWN_MS)], true),
        ("a reply to another subnet", vec![handshake([172, 16, 3, 10], 0)], true),
        ("a request through another gateway", vec![Record { attempted: None, ..fresh }], true),
        ("a later attempt without a reply", vec![fresh, failing], true),
    ] {
        assert_eq!(moves_first_route(&network, records), moves, "{case}");
    }
}

#[test]
fn a_handshake_does_not_refute_the_loss_of_large_packets() {
    proves("forwarded.users-outrank");
    let mut network = Network::steady();
    network.measure_for(SHOWN_MS, |hop| {
        (hop.gateway, hop.stage, hop.packet) == (1, Stage::Forwarded, Packet::FullSize)
    });

    assert!(moves_first_route(&network, vec![handshake([172, 16, 1, 10], 0)]));
}

#[test]
fn a_host_that_is_silent_on_all_paths_moves_nothing_and_is_an_outage_only_if_users_fail() {
    proves("forwarded.needs-a-difference");
    let mut network = Network::with(add_own_probe);
    network.measure_for(SHOWN_MS, |hop| hop.is_for_host && hop.stage == Stage::Returned);
    let mut seen = network.seen(&network.cluster).says(3, "whole-way", Verdict::Down, SHOWN_MS);

    assert_eq!(network.cluster.action_for(1, &seen), None);
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Unknown);

    lose_connections(&mut seen);
    assert_eq!(network.cluster.action_for(1, &seen), None);
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Stopped);
}

#[test]
fn replies_to_users_refute_the_routes_own_probe() {
    proves("forwarded.users-outrank");
    let mut network = Network::with(|policy| {
        policy.routes[1] = a_route(2, &[1, 2]);
        add_own_probe(policy);
    });
    network.measure_for(SHOWN_MS, |hop| hop.is_for_host && hop.stage == Stage::Returned);

    for (replied_ms, is_refuted) in [(SHOWN_MS - 1, true), (SHOWN_MS, false)] {
        let mut seen = network.seen(&network.cluster).says(3, "whole-way", Verdict::Down, SHOWN_MS);
        seen.node(1).connections.records = vec![handshake([172, 16, 1, 10], replied_ms)];

        assert_eq!(network.cluster.action_for(1, &seen).is_none(), is_refuted);
        assert_eq!(network.flows(&seen)[&route(1)].flow != Flow::Stopped, is_refuted);
    }
}

#[test]
fn no_rescue_repeats_a_comparison_that_the_forwarded_probes_have_made() {
    let network = Network::with(add_own_probe);
    let mut network = Network { preferred: Some(1), is_untold: true, ..network };
    network.measure_for(SHOWN_MS, |hop| hop.gateway == 1 && FAULTS[0].1(hop));

    let seen = network.seen(&network.cluster).says(3, "whole-way", Verdict::Down, SHOWN_MS);
    assert_eq!(network.cluster.action_for(1, &seen), None);
}

#[test]
fn the_lost_probe_of_one_route_casts_no_doubt_on_another_that_is_measured() {
    let mut network = Network::with(add_own_probe);
    network.measure_for(SHOWN_MS, bans_first_subnet);

    let seen = network.seen(&network.cluster).says(3, "whole-way", Verdict::Down, SHOWN_MS);
    assert_eq!([1, 3].map(|n| network.flows(&seen)[&route(n)].flow), [Flow::Stopped, Flow::Flows]);
}

#[test]
fn a_route_whose_own_probe_has_just_been_lost_is_not_said_to_flow() {
    let network = Network::with(add_own_probe);
    let seen = network.seen(&network.cluster).says(3, "whole-way", Verdict::Down, 0);
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Unknown);
}
