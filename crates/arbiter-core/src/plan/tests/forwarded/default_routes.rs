//! Forwarded probes for the routes of NAT instances, and for routes that they can't cover.

use super::{Hop, Network, SHOWN_MS};
use crate::fixture::tunnel;
use crate::forwarded::{Packet, Stage};

#[test]
fn a_route_leaves_a_nat_instance_that_has_lost_its_masquerade_rule() {
    let mut network = Network::of_nat_instances();

    network.run(SHOWN_MS, |hop| hop.gateway == 1 && hop.stage == Stage::Returned);

    assert_eq!([1, 2, 3].map(|route| network.cluster.path_of(route)), [2, 2, 2].map(tunnel));
}

#[test]
fn a_host_on_the_internet_gets_only_pings_and_measures_the_routes() {
    let mut network = Network::of_nat_instances();
    let no_syn = |hop: &Hop| {
        assert!(!hop.is_for_host || hop.packet != Packet::Syn);
        false
    };

    assert_eq!(network.run(SHOWN_MS, no_syn), []);
    assert_eq!(network.headline(), Network::steady().headline());
}

#[test]
fn ipv4_does_not_vouch_for_ipv6() {
    let network = Network::with(|policy| policy.routes[1].set_destination("fd00:10::/48"));

    let headline = network.headline();
    assert!(
        headline.contains("unmeasured") && !Network::steady().headline().contains("unmeasured"),
        "{headline}"
    );
}
