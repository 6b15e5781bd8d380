//! Forwarded probes through the tunnel of a shared address. Only the gateway that has the address sends them.

use super::{FAULTS, Hop, Network, SHOWN_MS};
use crate::command::{Cause, TrialResult};
use crate::fixture::{ADDRESS, eni, route, tunnel};
use crate::flow::{Flow, WayBack};
use crate::plan::tests::trials::{drain, result};
use crate::rules::proves;
use crate::stored::LAST_RELEASED_RULES;

#[test]
fn each_subnet_of_an_address_is_measured() {
    let mut network = Network::with_address();
    let flows = network.flows(&network.seen(&network.cluster));
    assert_eq!([1, 2, 3].map(|n| flows[&route(n)].way_back), [WayBack::Checked; 3]);

    for (name, drops, _) in [FAULTS[0], FAULTS[4]] {
        assert_eq!(network.run(SHOWN_MS, drops), [], "{name}");
        let flows = network.flows(&network.seen(&network.cluster));
        assert_eq!([1, 2].map(|n| flows[&route(n)].flow), [Flow::Stopped, Flow::Flows], "{name}");
    }
}

#[test]
fn an_address_returns_from_each_fault_of_its_standby() {
    proves("trial.rolls-back");
    for (name, drops, _) in FAULTS {
        let mut network = Network::with_address();
        network.cluster.told(drain());
        network.run(SHOWN_MS, |hop: &Hop| hop.gateway == 2 && drops(hop));

        assert_eq!(result(&network.cluster, ADDRESS), Some(TrialResult::RolledBack), "{name}");
        assert_eq!(network.cluster.path_of(1), tunnel(1), "{name}");
    }
}

#[test]
fn a_loss_that_an_address_has_had_before_rolls_nothing_back() {
    proves("forwarded.needs-a-difference");
    for (name, drops, _) in FAULTS {
        let mut network = Network::with_address();
        network.run(SHOWN_MS, drops);
        network.cluster.told(drain());

        assert!(!network.run(3 * SHOWN_MS, drops).contains(&Cause::TakenBack), "{name}");
        assert_eq!(network.cluster.path_of(1), tunnel(2), "{name}");
    }
}

#[test]
fn with_one_tunnel_the_loss_of_large_pings_at_the_site_is_no_outage() {
    let mut network = Network::with_address();
    network.run(SHOWN_MS, FAULTS[5].1);

    let traffic = &network.flows(&network.seen(&network.cluster))[&route(1)];
    assert_eq!((traffic.flow, traffic.way_back), (Flow::Flows, WayBack::Unchecked));
}

#[test]
fn the_rules_of_the_last_release_ignore_the_probes_of_an_address() {
    let mut network = Network::with_address();
    network.cluster.told(drain());
    network.run(500, |_| false);
    network.measure_for(SHOWN_MS, FAULTS[0].1);
    let seen = network.seen(&network.cluster);
    let back = network.cluster.only_action(&seen);
    assert_eq!(seen.routes[&route(ADDRESS)].target, Some(eni(2)));

    for (rules, is_accepted) in [(network.cluster.state.rules_version, true), (LAST_RELEASED_RULES, false)] {
        let mut cluster = network.cluster.clone();
        cluster.state.rules_version = rules;
        assert_eq!(
            cluster.intends(back.action.clone(), Cause::TakenBack, &seen).is_ok(),
            is_accepted,
            "{rules}"
        );
    }
}
