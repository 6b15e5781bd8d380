//! What is said of traffic, and since when.

use super::network::HOST;
use super::{FAULTS, Hop, Network, SHOWN_MS, STEADY_MS, lose_connections};
use crate::command::Cause;
use crate::connections::{Pair, Record};
use crate::evidence::Evidence;
use crate::fixture::{a_route, gateway, route, tunnel};
use crate::flow::{Flow, Traffic, Watch, WayBack};
use crate::forwarded::{Packet, Role, Stage, TICK_MS};
use crate::plan::tests::trials::{acts, drain};
use crate::rules::proves;
use std::sync::Arc;

/// By so much the beginning or the end of an outage may be wrong.
const ERROR_MS: u64 = 2_000;

/// Looks at the first route at each tick, while the leader acts. Returns the last look.
fn watched(network: &mut Network, watch: &mut Watch, for_ms: u64, drops: impl Fn(&Hop) -> bool) -> Traffic {
    let mut traffic = Traffic::default();
    for _ in 0..for_ms / TICK_MS {
        network.run(TICK_MS, &drops);
        traffic = network.look(watch, &network.seen(&network.cluster))[&route(1)].clone();
    }
    traffic
}

#[test]
fn an_outage_has_its_dates_although_probes_confirm_it_late() {
    proves("forwarded.dates");
    let drops_subnet = FAULTS[0].1;
    for mut network in [Network::steady(), Network::with_many_subnets()] {
        let mut watch = Watch::default();
        watched(&mut network, &mut watch, SHOWN_MS, |_| false);

        let stopped = watched(&mut network, &mut watch, 2 * SHOWN_MS, drops_subnet);
        assert_eq!(stopped.flow, Flow::Stopped);
        assert!(stopped.for_ms.abs_diff(2 * SHOWN_MS) <= ERROR_MS, "{stopped:?}");

        let back = watched(&mut network, &mut watch, SHOWN_MS, |_| false);
        assert_eq!(back.flow, Flow::Flows);
        assert!(back.for_ms.abs_diff(SHOWN_MS) <= ERROR_MS, "{back:?}");
    }
}

#[test]
fn the_end_of_a_loss_of_many_subnets_has_its_date_whenever_it_falls() {
    proves("forwarded.dates");
    let drops_large_packets = FAULTS[2].1;
    for ticks in (0..80).step_by(7) {
        let mut network = Network::with(|policy| policy.routes.extend((4..=20).map(|n| a_route(n, &[2, 1]))));
        network.measure_for(3 * SHOWN_MS + ticks * TICK_MS, drops_large_packets);
        network.measure_for(SHOWN_MS, |_| false);

        let results = network.senders[0].results().facts_at(network.now).measured;
        for result in
            results.iter().filter(|result| result.outcome.role == Role::InUse && result.key.target == HOST)
        {
            assert!(result.changed_ms.abs_diff(SHOWN_MS) <= ERROR_MS, "{ticks}: {result:?}");
        }
    }
}

#[test]
fn a_move_of_many_subnets_is_verified_as_soon_as_that_of_one() {
    let mut network = Network::with_many_subnets();
    network.prepare(drain());

    assert_eq!(network.run(4_500, |_| false), [Cause::Drain; 12]);
    assert!(!network.cluster.state.has_open_trial());
}

#[test]
fn a_host_that_ignores_one_subnet_is_an_outage_only_if_users_fail() {
    proves("forwarded.needs-a-difference");
    let mut network = Network::steady();
    network.measure_for(SHOWN_MS, |hop| hop.route == 1 && hop.is_for_host && hop.stage == Stage::Returned);

    let mut seen = network.seen(&network.cluster);
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Unknown);

    lose_connections(&mut seen);
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Stopped);
}

#[test]
fn without_probes_the_silence_of_three_servers_is_an_outage() {
    let mut network = Network::steady();
    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = None;

    for (servers, is_stopped) in [(2, false), (3, true)] {
        let mut seen = network.seen(&network.cluster);
        lose_connections(&mut seen);
        seen.node(1).connections.records.truncate(servers);

        let flows = network.flows(&seen);
        assert_eq!(flows[&route(1)].flow == Flow::Stopped, is_stopped, "{servers}");
        assert_eq!(flows[&route(3)].flow, Flow::Flows, "another subnet");
    }
}

#[test]
fn a_silence_stops_no_route_if_a_gateway_that_is_cut_off_may_deliver_the_replies() {
    let mut network = Network::steady();
    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = None;

    let mut seen = network.seen(&network.cluster).dead(2, STEADY_MS);
    lose_connections(&mut seen);

    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Unknown);

    seen.instances.entry(gateway(2)).and_modify(|instance| instance.impaired = true);
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Stopped, "EC2 says that it is dead");
}

#[test]
fn a_silence_stops_no_route_if_it_may_be_another_ones() {
    let mut network = Network::steady();
    let policy = Arc::make_mut(&mut network.cluster.state.policy);
    policy.forwarded_probes = None;
    policy.routes.iter_mut().for_each(|route| route.subnets.clear());

    let mut seen = network.seen(&network.cluster);
    lose_connections(&mut seen);

    let flows = network.flows(&seen);
    assert_eq!([1, 3].map(|n| flows[&route(n)].flow), [Flow::Unknown; 2]);
}

#[test]
fn replies_through_another_gateway_prove_a_flow_only_if_all_kinds_come() {
    for (drops_syns, flow) in [(false, Flow::Flows), (true, Flow::Unknown)] {
        let network = Network::with(|policy| policy.routes[1] = a_route(2, &[1, 2]));
        let mut network = Network { preferred: Some(2), has_firewalls: false, ..network };
        network.measure_for(SHOWN_MS, |hop| {
            drops_syns && hop.is_for_host && hop.packet == Packet::Syn && hop.stage == Stage::Returned
        });

        assert_eq!(network.flows(&network.seen(&network.cluster))[&route(1)].flow, flow);
    }
}

#[test]
fn the_time_without_any_measurement_is_known() {
    let mut network = Network::steady();
    let mut watch = Watch::default();
    assert_eq!(watched(&mut network, &mut watch, SHOWN_MS, |_| false).unmeasured_ms, None);

    let is_dead = |hop: &Hop| hop.is_for_host && hop.stage == Stage::Returned;
    let unmeasured_ms = watched(&mut network, &mut watch, STEADY_MS, is_dead).unmeasured_ms;
    assert!(unmeasured_ms.is_some_and(|ms| ms.abs_diff(STEADY_MS) <= ERROR_MS), "{unmeasured_ms:?}");
}

/// Cuts the first tunnel of an idle site, whose router follows after some time. Returns the last look before it does, and one after that.
fn cut_until_followed(mut network: Network, watch: &mut Watch, follows_after_ms: u64) -> [Traffic; 2] {
    let cut = network.now;
    network.is_first_tunnel_cut = true;

    [(1, follows_after_ms), (2, SHOWN_MS)].map(|(gateway, for_ms)| {
        network.preferred = Some(gateway);
        let mut traffic = Traffic::default();
        for _ in 0..for_ms / TICK_MS {
            network.run(TICK_MS, |hop| hop.gateway == 1);
            let seen = network.seen(&network.cluster).tunnel_down(1, network.now.since_ms(cut));
            traffic = network.look(watch, &seen)[&route(1)].clone();
        }
        traffic
    })
}

#[test]
fn a_cut_costs_a_route_the_time_until_its_site_follows() {
    proves("forwarded.dates");
    for (follows_after_ms, is_confirmed) in [(3_000, false), (SHOWN_MS, true)] {
        let (mut network, mut watch) = (Network { is_untold: true, ..Network::steady() }, Watch::default());
        watched(&mut network, &mut watch, SHOWN_MS, |_| false);

        let [waiting, back] = cut_until_followed(network, &mut watch, follows_after_ms);
        assert_eq!(waiting.flow == Flow::Stopped, is_confirmed, "{waiting:?}");

        let interruption = back.interruption.expect("the replies have come late");
        let lasted_ms = interruption.began_ms - interruption.ended_ms;
        assert!(lasted_ms.abs_diff(follows_after_ms) <= ERROR_MS, "{interruption:?}");
    }
}

#[test]
fn a_site_that_follows_at_once_adds_nothing_to_a_failover() {
    let (mut network, mut watch) = (Network::steady(), Watch::default());
    watched(&mut network, &mut watch, SHOWN_MS, |_| false);

    let [_, back] = cut_until_followed(network, &mut watch, 0);
    assert_eq!((back.flow, back.interruption), (Flow::Flows, None));
}

#[test]
fn a_host_that_was_silent_before_a_cut_shows_no_outage_after_it() {
    let (mut network, mut watch) = (Network { is_untold: true, ..Network::steady() }, Watch::default());
    watched(&mut network, &mut watch, SHOWN_MS, |_| false);
    watched(&mut network, &mut watch, STEADY_MS, |hop| hop.is_for_host && hop.stage == Stage::Returned);

    let [waiting, _] = cut_until_followed(network, &mut watch, SHOWN_MS);
    assert_eq!(waiting.flow, Flow::Unknown);
}

#[test]
fn replies_to_users_end_a_failover_although_the_host_has_died_with_the_path() {
    let (mut network, mut watch) = (Network::steady(), Watch::default());
    watched(&mut network, &mut watch, SHOWN_MS, |_| false);

    let cut = network.now;
    network.is_first_tunnel_cut = true;
    network.preferred = Some(2);

    let flows = [false, true, false].map(|are_users_answered| {
        let mut flow = Flow::Flows;
        for _ in 0..SHOWN_MS / TICK_MS {
            network.run(TICK_MS, |hop| hop.gateway == 1 || hop.is_for_host && hop.stage == Stage::Returned);
            let mut seen = network.seen(&network.cluster).tunnel_down(1, network.now.since_ms(cut));
            if are_users_answered {
                answer_connection(&mut seen, 2);
            }
            flow = network.look(&mut watch, &seen)[&route(1)].flow;
        }
        flow
    });
    assert_eq!(flows, [Flow::Stopped, Flow::Unknown, Flow::Unknown]);
}

/// A client of the first route has just connected through this gateway.
fn answer_connection(evidence: &mut Evidence, gateway: u64) {
    evidence.node(gateway).connections.records = vec![Record {
        pair: Pair { client: [172, 16, 1, 10].into(), server: ([10, 10, 3, 1], 443).into() },
        attempted: Some(100),
        answered: Some(100),
        lost: None,
        was_forwarded: true,
    }];
}

#[test]
fn a_silent_host_stops_the_traffic_of_users_who_have_no_other_server() {
    let mut network = Network::steady();
    network.measure_for(SHOWN_MS, |hop| hop.is_for_host && hop.stage == Stage::Returned);

    for (has_other_server, flow) in [(false, Flow::Stopped), (true, Flow::Unknown)] {
        let mut seen = network.seen(&network.cluster);
        lose_connections(&mut seen);
        let records = &mut seen.node(1).connections.records;
        records.truncate(1 + usize::from(has_other_server));
        records[0].pair.server.set_ip(HOST.into());
        for idle in &mut records[1..] {
            (idle.attempted, idle.lost) = (idle.answered, None);
        }

        assert_eq!(network.flows(&seen)[&route(1)].flow, flow, "{has_other_server}");
    }
}

#[test]
fn a_loss_of_large_packets_on_every_path_is_unmeasured_from_its_beginning() {
    let (mut network, mut watch) = (Network::steady(), Watch::default());
    watched(&mut network, &mut watch, SHOWN_MS, |_| false);

    let is_too_large = |hop: &Hop| hop.packet == Packet::FullSize && hop.stage == Stage::Returned;
    let traffic = watched(&mut network, &mut watch, STEADY_MS, is_too_large);
    assert_eq!(traffic.way_back, WayBack::Unchecked);
    assert!(traffic.unmeasured_ms.is_some_and(|ms| ms.abs_diff(STEADY_MS) <= ERROR_MS), "{traffic:?}");
}

#[test]
fn replies_that_a_silent_gateway_may_deliver_are_not_missed() {
    let (mut network, mut watch) = (Network { preferred: Some(1), ..Network::steady() }, Watch::default());
    let mut traffic = Traffic::default();
    network.look(&mut watch, &network.seen(&network.cluster));

    for silent_ms in (1_000..2 * SHOWN_MS).step_by(TICK_MS as usize) {
        network.measure(&|_| false);
        let mut cluster = network.cluster.clone();
        acts(&mut cluster, |cluster| network.seen(cluster).dead(1, silent_ms));
        network.cluster = cluster;
        traffic =
            network.look(&mut watch, &network.seen(&network.cluster).dead(1, silent_ms))[&route(1)].clone();
    }
    assert_eq!((traffic.path, traffic.flow), (Some(tunnel(2)), Flow::Unknown));
}
