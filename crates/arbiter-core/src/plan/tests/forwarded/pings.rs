//! Sites whose routers leave the first tunnel when their pings go unanswered.

use super::{FAULTS, Hop, Network, SHOWN_MS};
use crate::command::{Cause, Command, Operation, Record};
use crate::evidence::Evidence;
use crate::fixture::{a_route, gateway, route, tunnel};
use crate::forwarded::Stage;
use crate::health::Code;
use crate::rules::proves;
use crate::site_signal::{Reaction, Signal};

const FOLLOWS: Reaction = Reaction::Follows { after_ms: 7_000 };

/// All three routes are at home on the first tunnel.
fn after_drill(reaction: Option<Reaction>, has_firewalls: bool) -> Network {
    let network = Network::with(|policy| policy.routes[1] = a_route(2, &[1, 2]));
    let mut network = Network { preferred: Some(1), is_untold: true, has_firewalls, ..network };
    network.run(SHOWN_MS, |_| false);

    if let Some(reaction) = reaction {
        let records = vec![Record::SiteReaction { path: tunnel(1), signal: Signal::WithheldPings, reaction }];
        network.cluster.applies(Command::Records { stamp: network.cluster.stamp(), records });
    }
    network
}

fn drained(mut network: Network) -> Network {
    network.prepare(Operation::Drain { gateway: gateway(1), reason: "work".to_owned() });
    network
}

fn withholds_on(network: &Network, evidence: &Evidence) -> bool {
    network.cluster.plan(evidence).groups.withheld.contains_key(&tunnel(1))
}

fn withholds(network: &Network) -> bool {
    withholds_on(network, &network.seen(&network.cluster))
}

#[test]
fn only_a_drill_that_the_site_has_followed_allows_the_signal() {
    proves("pings.need-a-drill");
    for reaction in [None, Some(Reaction::Stays), Some(Reaction::Renegotiates), Some(FOLLOWS)] {
        let network = after_drill(reaction, true);
        assert!(!withholds(&network), "{reaction:?}");
        assert_eq!(withholds(&drained(network)), reaction == Some(FOLLOWS), "{reaction:?}");
    }
}

#[test]
fn a_drain_moves_the_routes_after_the_replies_and_ends_its_signal_before_they_return() {
    proves("pings.signal-first");
    for has_firewalls in [false, true] {
        let mut network = drained(after_drill(Some(FOLLOWS), has_firewalls));
        network.withholds_since = Some(network.now);
        assert_eq!(network.run(SHOWN_MS, |_| false), [], "{has_firewalls}");

        network.preferred = Some(2);
        assert_eq!(network.run(3_000, |_| false), [Cause::Drain; 3], "{has_firewalls}");
        assert_eq!(
            (network.run(SHOWN_MS, |_| false), withholds(&network)),
            (vec![], true),
            "{has_firewalls}"
        );

        network.cluster.told(Operation::Undrain { gateway: gateway(1) });
        assert!(!withholds(&network), "{has_firewalls}");
    }
}

#[test]
fn replies_from_before_the_signal_move_no_route() {
    let mut network = after_drill(Some(FOLLOWS), false);
    network.preferred = Some(2);
    network.measure_for(SHOWN_MS, |_| false);

    let mut network = drained(network);
    assert_eq!(network.run(3_000, |_| false), []);
    network.withholds_since = Some(network.now);
    assert_eq!(network.run(3_000, |_| false), [Cause::Drain; 3]);
}

#[test]
fn a_site_that_no_longer_follows_is_drained_as_one_without_a_signal() {
    for (has_firewalls, moves) in [(false, 3), (true, 0)] {
        let mut network = drained(after_drill(Some(FOLLOWS), has_firewalls));
        network.withholds_since = Some(network.now);
        assert_eq!(network.run(16_000, |_| false), []);
        assert_eq!(network.run(2_000, |_| false).len(), moves, "{has_firewalls}");
    }
}

#[test]
fn a_failover_does_not_wait_for_the_site() {
    proves("pings.signal-first");
    let mut network = drained(after_drill(Some(FOLLOWS), true));
    network.withholds_since = Some(network.now);
    network.is_first_tunnel_cut = true;
    assert_eq!(network.run(500, |_| false), [Cause::Failover; 3]);
}

#[test]
fn the_signal_ends_without_fresh_proof_of_another_path() {
    proves("pings.need-a-refuge");
    let mut network = drained(after_drill(Some(FOLLOWS), true));
    network.withholds_since = Some(network.now);
    let seen = network.seen(&network.cluster);
    assert!(withholds_on(&network, &seen));

    let mut both_withhold = seen.clone();
    both_withhold.node(2).pings.withheld_ms.insert(tunnel(2), 0);
    for doubtful in [seen.clone().silent(2, 1_000), seen.tunnel_down(2, 100), both_withhold] {
        assert!(!withholds_on(&network, &doubtful), "{doubtful:?}");
    }

    network.measure_for(SHOWN_MS, |hop| hop.gateway == 2 && FAULTS[0].1(hop));
    assert!(!withholds(&network));
}

#[test]
fn a_gateway_that_forwards_nothing_sends_the_replies_away() {
    let drops_all = |hop: &Hop| hop.gateway == 1 && matches!(hop.stage, Stage::Forwarded | Stage::Delivered);
    let mut network = after_drill(Some(FOLLOWS), true);
    network.run(SHOWN_MS, drops_all);
    assert!(withholds(&network));

    (network.withholds_since, network.preferred) = (Some(network.now), Some(2));
    network.run(SHOWN_MS, drops_all);
    assert_eq!((network.cluster.path_of(1), withholds(&network)), (tunnel(2), true));
}

#[test]
fn a_drill_moves_nothing_while_the_site_stays_and_is_remembered() {
    proves("drill.return-path");
    let mut network = after_drill(None, false);
    network.prepare(Operation::PingDrill { route: route(1) });
    assert!(withholds(&network));

    network.withholds_since = Some(network.now);
    assert_eq!(network.run(4 * SHOWN_MS, |_| false), []);

    let records = vec![Record::SiteReaction {
        path: tunnel(1),
        signal: Signal::WithheldPings,
        reaction: Reaction::Stays,
    }];
    network.cluster.applies(Command::Records { stamp: network.cluster.stamp(), records });
    let state = &network.cluster.state;
    assert_eq!(state.reactions[&tunnel(1)].to_withheld_pings, Some(Reaction::Stays));
    assert_eq!(state.running_drill().and_then(|drill| drill.reaction), Some(Reaction::Stays));
}

#[test]
fn a_drain_waits_if_the_node_that_should_signal_is_silent() {
    let mut network = drained(after_drill(Some(FOLLOWS), true));
    network.silent_node = Some((1, 4_000));
    assert_eq!(network.run(SHOWN_MS, |_| false), []);
}

#[test]
fn a_gateway_that_cant_signal_is_drained_without_that() {
    let network = drained(after_drill(Some(FOLLOWS), false));
    let mut seen = network.seen(&network.cluster);
    seen.node(1).pings.problem = Some("can't run nft".to_owned());

    let plan = network.cluster.plan(&seen);
    assert!(plan.alarms(Code::SignalFails) && plan.groups.withheld.is_empty());
    assert_eq!(plan.actions.len(), 3);
}

#[test]
fn the_standby_is_blamed_only_for_replies_that_it_has_had() {
    let mut network = Network { is_untold: true, is_first_tunnel_cut: true, ..Network::steady() };
    let is_blamed = |network: &Network| {
        let plan = network.cluster.plan(&network.seen(&network.cluster));
        assert!(plan.assessment(&route(1), &tunnel(2)).is_some_and(|probes| probes.fault().is_some()));
        plan.alarms(Code::PathAvoided)
    };
    let is_lost = |hop: &Hop| hop.route == 1 && hop.is_for_host && hop.stage == Stage::Returned;

    network.run(SHOWN_MS, is_lost);
    assert!(!is_blamed(&network), "the router has yet to follow");

    network.run(2 * SHOWN_MS, |_| false);
    network.run(SHOWN_MS, is_lost);
    assert!(is_blamed(&network));
}

#[test]
fn only_a_router_that_was_told_of_a_move_is_known_to_ignore_it() {
    for (signal, known) in [(Signal::UntoldMove, None), (Signal::Move, Some(Reaction::Stays))] {
        let mut network = after_drill(None, false);
        let records = vec![Record::SiteReaction { path: tunnel(1), signal, reaction: Reaction::Stays }];
        network.cluster.applies(Command::Records { stamp: network.cluster.stamp(), records });

        assert_eq!(network.cluster.state.reactions[&tunnel(1)].to_move, known);
    }
}
