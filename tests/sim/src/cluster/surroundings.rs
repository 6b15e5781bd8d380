//! What is around the nodes of a run, and goes on without them: the lines, the shared tunnel, and the users' packets.

use super::counters::Counters;
use super::installation::{probed_route, site_of};
use super::lines::{self, Lines};
use super::packets::{LinkSetup, SITES, World};
use super::random::Random;
use super::sim::Sim;
use super::sites::Routers;
use super::{detours, follower, shared_tunnel};
use arbiter_core::policy::Policy;
use std::sync::Arc;

/// In so many of a thousand runs. The others have policy-based tunnels, or a link that was set up by hand.
const LENDS_ADDRESSES: u64 = 750;

/// [`Sim`] describes the fields.
pub struct Surroundings {
    pub lines: Option<Lines>,
    pub link: Option<LinkSetup>,
    /// The pings over the link get the address of the tunnel that they enter. No router would answer them otherwise.
    pub lends_addresses: bool,
    pub counters: Option<Counters>,
}

impl Surroundings {
    pub fn draw(seed: u64, policy: &Policy, lines: Option<Lines>) -> Self {
        Self {
            lines,
            link: detours::draw(seed, policy),
            lends_addresses: Random::new(seed, 23).chance(LENDS_ADDRESSES),
            counters: Counters::draw(seed, policy),
        }
    }
}

impl Sim {
    /// They go on until the run ends.
    pub fn start_tunnels(self: &Arc<Self>) {
        if let Some(lines) = self.lines.clone() {
            self.trace.say(lines.describe());
            if lines.site(0).routers == Routers::Follow {
                tokio::spawn(follower::follow(Arc::clone(self), lines.clone()));
            }
            tokio::spawn(lines::run(lines, self.truth.clone(), Random::new(self.seed, 20)));
        }
        if let Some(holder) = self.holder() {
            self.truth.share_address(holder);
            tokio::spawn(shared_tunnel::strongswan(Arc::clone(self)));
        }
    }

    /// Lets the probe of a route and the gateways' counters see where packets go now.
    pub fn show_packets(&self, world: &World) {
        if let Some((route, _)) = probed_route(&self.policy) {
            self.truth.set_probed_route_works(world.round_trip(route.table(), site_of(route)).is_ok());
        }
        self.count_for_speakers(world);
        self.counters.iter().for_each(|counters| counters.look(self, world));
    }

    /// Shows each BFD speaker its counters. It takes a node's own probes for traffic if the gateway forwards packets to any site.
    fn count_for_speakers(&self, world: &World) {
        for (gateway, node) in self.gateways().iter().enumerate() {
            if self.truth.withdrawn(*node) == [false; SITES] {
                continue;
            }
            let sends: [bool; SITES] = std::array::from_fn(|site| world.sends_into(gateway, site));
            let probes_count = sends.contains(&true) && self.state(*node).is_some();
            (0..SITES)
                .filter(|site| sends[*site] || probes_count)
                .for_each(|site| self.truth.count_traffic(*node, site));
        }
    }
}
