//! Sites whose routers always reply through the first tunnel, and sites that filter the probes.

use super::{FAULTS, Hop, Network, SHOWN_MS, STEADY_MS, lose_connections};
use crate::command::{Cause, Operation};
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{a_route, eni, gateway, route, set, stop, tunnel};
use crate::forwarded::{Packet, Stage};
use crate::plan::tests::add_session;
use crate::plan::tests::trials::{answered, drain};
use crate::rules::proves;
use crate::stored::LAST_RELEASED_RULES;
use std::sync::Arc;

/// All three routes are at home on the first tunnel.
fn with_static_return_routes() -> Network {
    let network = Network::with(|policy| policy.routes[1] = a_route(2, &[1, 2]));
    Network { preferred: Some(1), is_untold: true, ..network }
}

fn after_a_cut(mut network: Network) -> Network {
    network.is_first_tunnel_cut = true;
    assert_eq!(network.run(500, |_| false), [Cause::Failover; 3]);
    network.is_first_tunnel_cut = false;
    network
}

#[test]
fn a_route_returns_at_once_if_its_replies_have_stayed_at_home() {
    proves("choose.rejoins-replies");
    for is_held_down in [false, true] {
        let mut network = after_a_cut(with_static_return_routes());
        if is_held_down {
            network.cluster.state.note_black_hole(&tunnel(1));
        }
        assert_eq!(network.run(2_000, |_| false), [Cause::Failback; 3], "{is_held_down}");
    }
}

#[test]
fn it_waits_if_the_replies_have_followed_or_get_back_anyway() {
    proves("choose.rejoins-replies");
    let followed = Network { preferred: Some(2), ..with_static_return_routes() };
    let mut without_firewalls = Network { has_firewalls: false, ..with_static_return_routes() };
    without_firewalls.run(SHOWN_MS, |_| false);

    for network in [followed, without_firewalls] {
        assert_eq!(after_a_cut(network).run(2 * SHOWN_MS, |_| false), []);
    }
}

#[test]
fn without_failbacks_a_route_returns_only_if_it_gets_no_replies() {
    proves("choose.manual-failback");
    for (has_firewalls, expected) in [(true, vec![Cause::Failback; 3]), (false, Vec::new())] {
        let mut network = Network { has_firewalls, ..with_static_return_routes() };
        Arc::make_mut(&mut network.cluster.state.policy).manual_failback = true;
        network.run(SHOWN_MS, |_| false);

        assert_eq!(after_a_cut(network).run(STEADY_MS, |_| false), expected, "{has_firewalls}");
    }
}

#[test]
fn without_failbacks_the_check_accepts_no_return_after_the_replies_have_followed() {
    proves("choose.manual-failback");
    for (site_uses, is_last_release, is_accepted) in [(1, false, true), (2, false, false), (1, true, false)] {
        let mut network = with_static_return_routes();
        Arc::make_mut(&mut network.cluster.state.policy).manual_failback = true;
        network.run(SHOWN_MS, |_| false);
        let mut network = Network { preferred: Some(site_uses), ..after_a_cut(network) };
        network.measure_for(STEADY_MS, |_| false);

        let seen = network.seen(&network.cluster);
        if is_last_release {
            network.cluster.state.rules_version = LAST_RELEASED_RULES;
        }
        let answer = network.cluster.intends(set(1, Some(eni(2)), 1), Cause::Failback, &seen);
        assert_eq!(answer.is_ok(), is_accepted, "{site_uses}, {is_last_release}: {answer:?}");
    }
}

#[test]
fn the_rules_of_the_last_release_refuse_the_early_return() {
    let mut network = after_a_cut(with_static_return_routes());
    network.cluster.state.note_black_hole(&tunnel(1));
    network.measure_for(2_000, |_| false);
    let seen = network.seen(&network.cluster);

    for (rules, is_accepted) in [(network.cluster.state.rules_version, true), (LAST_RELEASED_RULES, false)] {
        let mut cluster = network.cluster.clone();
        cluster.state.rules_version = rules;
        let back = set(1, Some(eni(2)), 1);
        assert_eq!(cluster.intends(back, Cause::Failback, &seen).is_ok(), is_accepted, "{rules}");
    }
}

#[test]
fn a_route_leaves_a_partial_fault_only_if_its_replies_are_seen_to_get_back() {
    let drops_syns = |hop: &Hop| hop.gateway == 1 && FAULTS[1].1(hop);
    for (has_firewalls, moves) in [(true, 0), (false, 3)] {
        let mut network = Network { has_firewalls, ..with_static_return_routes() };
        assert_eq!(network.run(STEADY_MS, drops_syns), vec![Cause::Failover; moves], "{has_firewalls}");
    }
}

#[test]
fn packets_that_are_lost_through_every_path_move_nothing() {
    proves("forwarded.needs-a-difference");
    for packet in [Packet::FullSize, Packet::Syn] {
        let mut network = Network::steady();
        assert_eq!(network.run(STEADY_MS, |hop| hop.stage == Stage::Returned && hop.packet == packet), []);
    }
}

#[test]
fn all_routes_leave_a_fault_of_several_subnets_unless_their_own_probes_pass() {
    proves("forwarded.fails-over");
    for (dropped_subnets, moves) in [(12, 12), (2, 2)] {
        let mut network = Network::with_many_subnets();
        let drops =
            |hop: &Hop| (hop.gateway, hop.stage) == (1, Stage::Forwarded) && hop.route <= dropped_subnets;

        let mut causes = network.run(5_000, drops);
        assert_eq!(causes.len(), moves, "{dropped_subnets}");
        causes.extend(network.run(2 * SHOWN_MS, drops));
        assert_eq!(causes, vec![Cause::Failover; moves], "{dropped_subnets}");
    }
}

#[test]
fn the_rules_of_the_last_release_refuse_a_failover_for_the_probes_of_others() {
    let mut network = Network::with_many_subnets();
    network.measure_for(SHOWN_MS, |hop| (hop.gateway, hop.stage) == (1, Stage::Forwarded) && hop.route > 1);
    let seen = network.seen(&network.cluster);

    for (rules, is_accepted) in [(network.cluster.state.rules_version, true), (LAST_RELEASED_RULES, false)] {
        let mut cluster = network.cluster.clone();
        cluster.state.rules_version = rules;
        assert_eq!(
            cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &seen).is_ok(),
            is_accepted,
            "{rules}"
        );
    }
}

#[test]
fn with_bfd_a_subnet_that_no_path_serves_does_not_split_its_group() {
    proves("choose.as-a-group");
    let mut network = Network::with(|policy| (1..=2).for_each(|path| add_session(policy, path)));

    for _ in 0..STEADY_MS / 250 {
        network.run(250, FAULTS[4].1);
        assert_eq!(network.cluster.path_of(1), network.cluster.path_of(3), "at {:?}", network.now);
    }
}

#[test]
fn a_freeze_does_not_keep_a_route_from_its_replies() {
    proves("choose.rejoins-replies");
    let mut network = with_static_return_routes();
    for cut in 1..=4 {
        network = after_a_cut(network);
        assert_eq!(network.run(5_000, |_| false), [Cause::Failback; 3], "cut {cut}");
    }

    let state = &network.cluster.state;
    assert!(state.frozen_until(&route(1), state.log_now()).is_some());
}

#[test]
fn a_drain_waits_while_the_standby_is_measured_to_get_no_replies() {
    for (has_firewalls, moves) in [(true, 0), (false, 3)] {
        let mut network = Network { has_firewalls, ..with_static_return_routes() };
        network.run(SHOWN_MS, |_| false);
        network.cluster.told(drain());

        assert_eq!(network.run(STEADY_MS, |_| false), vec![Cause::Drain; moves], "{has_firewalls}");
    }
}

#[test]
fn no_route_fails_back_before_the_site_does() {
    let mut network = after_a_cut(Network { preferred: Some(2), ..with_static_return_routes() });
    assert_eq!(network.run(2 * STEADY_MS, |_| false), []);

    network.preferred = Some(1);
    network.run(2 * SHOWN_MS, |_| false);
    assert_eq!([1, 2, 3].map(|route| network.cluster.path_of(route)), [1; 3].map(tunnel));
}

#[test]
fn a_reply_that_is_still_on_its_way_holds_no_drain() {
    let mut network = Network { has_firewalls: false, ..with_static_return_routes() };
    network.run(SHOWN_MS, |_| false);
    network.prepare(drain());

    for (older_ms, moves) in [(2_500, true), (STEADY_MS, false)] {
        let mut seen = network.seen(&network.cluster);
        seen.node(1).forwarded_probes.relayed.iter_mut().for_each(|reply| reply.age_ms += older_ms);
        assert_eq!(network.cluster.action_for(1, &seen).is_some(), moves, "{older_ms}");
    }
}

#[test]
fn after_a_drain_a_route_returns_to_its_replies_at_once() {
    proves("choose.rejoins-replies");
    let mut network = Network { is_untold: false, preferred: Some(2), ..with_static_return_routes() };
    network.cluster.told(drain());
    assert_eq!(network.run(2 * SHOWN_MS, |_| false), [Cause::Drain; 3]);

    (network.is_untold, network.preferred) = (true, Some(1));
    network.cluster.told(Operation::Undrain { gateway: gateway(1) });
    network.cluster.state.note_black_hole(&tunnel(1));
    assert_eq!(network.run(2 * SHOWN_MS, |_| false), [Cause::Failback; 3]);
}

#[test]
fn a_gateway_that_may_deliver_the_replies_is_restarted_only_if_ec2_finds_it_impaired() {
    proves("remediate.spares-replies");
    let mut network = after_a_cut(with_static_return_routes());
    network.is_first_tunnel_cut = true;
    network.measure_for(3 * STEADY_MS, |_| false);
    let unreachable = network.seen(&network.cluster).dead(1, 3 * STEADY_MS);
    let is_stopped =
        |seen: &Evidence| network.cluster.plan(seen).actions.iter().any(|planned| planned.action == stop(1));
    assert!(!is_stopped(&unreachable));

    let mut impaired = unreachable;
    impaired.host(1).impaired = true;
    assert!(is_stopped(&impaired));
}

#[test]
fn without_forwarded_probes_the_users_show_that_their_replies_have_stayed_at_home() {
    proves("choose.rejoins-replies");
    let mut network = after_a_cut(with_static_return_routes());
    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = None;
    let cluster = network.cluster.after(SHOWN_MS);

    let idle = answered(cluster).tunnel(1, Verdict::Up, SHOWN_MS);
    assert_eq!(cluster.action_for(1, &idle), None);

    let mut failing = idle;
    lose_connections(&mut failing);
    failing.node(2).connections = std::mem::take(&mut failing.node(1).connections);
    failing.node(2).connections.records.iter_mut().for_each(|record| record.answered = Some(2 * SHOWN_MS));
    assert_eq!(cluster.action_for(1, &failing), Some((tunnel(1), Cause::Failback)));

    for (rules, is_accepted) in [(cluster.state.rules_version, true), (LAST_RELEASED_RULES, false)] {
        let mut cluster = cluster.clone();
        cluster.state.rules_version = rules;
        assert_eq!(
            cluster.intends(set(1, Some(eni(2)), 1), Cause::Failback, &failing).is_ok(),
            is_accepted,
            "{rules}"
        );
    }
}

#[test]
fn a_route_without_replies_returns_before_its_home_path_has_a_result() {
    proves("choose.rejoins-replies");
    let mut network = after_a_cut(with_static_return_routes());
    network.is_first_tunnel_cut = true;
    network.measure_for(SHOWN_MS, |_| false);

    network.is_first_tunnel_cut = false;
    let seen = network.seen(&network.cluster).tunnel(1, Verdict::Up, 0);
    assert_eq!(network.cluster.action_for(1, &seen), Some((tunnel(1), Cause::Failback)));
}

#[test]
fn behind_nat_a_route_leaves_only_a_loss_that_the_other_gateway_does_not_have() {
    proves("choose.behind-nat");
    for (losing_gateways, moves) in [(&[1][..], true), (&[1, 2], false)] {
        let mut network = Network { sees_only_gateways: true, ..Network::steady() };
        network.run(SHOWN_MS, |_| false);

        let drops = |hop: &Hop| losing_gateways.contains(&hop.gateway) && FAULTS[6].1(hop);
        let mut causes = network.run(STEADY_MS, drops);
        causes.extend(network.run(SHOWN_MS, |_| false));
        assert_eq!(causes, Vec::from_iter(moves.then_some(Cause::Failover)), "{losing_gateways:?}");
    }
}
