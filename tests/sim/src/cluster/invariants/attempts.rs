//! What the users' connection attempts can show: that a gateway drops those that were answered before.

use super::sight::{Sight, Signs};
use crate::cluster::connections::with_clients;
use crate::cluster::counters::BUSY_PACKETS;
use crate::cluster::installation::site_of;
use crate::cluster::packets::SITES;
use crate::cluster::sim::Sim;
use arbiter_core::command::Cause;
use arbiter_core::policy::Route;
use std::collections::BTreeMap;

/// The gateways know the pairs of a busy subnet after this time, also if its traffic pauses.
pub const KNOWN_AFTER_MS: u64 = 8_000;

/// A move and a loss that begin within this time of each other belong together.
const TOGETHER_MS: u64 = 1_000;

/// The last time in which a subnet's connections have worked.
#[derive(Debug, Clone, Copy)]
struct Spell {
    gateway: usize,
    began_ms: u64,
    last_ms: u64,
    is_over: bool,
}

#[derive(Default)]
pub(super) struct Attempts {
    /// For each site, by route table.
    spells: [BTreeMap<String, Spell>; SITES],
}

impl Attempts {
    /// `all_work`: each node can watch and report.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, all_work: bool) {
        if !all_work || sim.counters.as_ref().is_none_or(|counters| counters.per_subnet < BUSY_PACKETS) {
            return *self = Self::default();
        }

        for site in 0..SITES {
            with_clients(&sim.policy, site).for_each(|route| self.follow(sight, route.table(), site));

            // The tunnel that an address has left is closed.
            let has_address = site == 0 && sight.world.shared.is_some();
            self.spells[site]
                .retain(|_, spell| has_address || sight.signs[spell.gateway][site] == Signs::Works);
        }
    }

    fn follow(&mut self, sight: &Sight, table: &str, site: usize) {
        let working = sight
            .world
            .gateway(table, site)
            .filter(|gateway| sight.world.connects_from(*gateway, table, site));
        match (self.spells[site].get_mut(table), working) {
            (Some(spell), Some(gateway)) if !spell.is_over && spell.gateway == gateway => {
                spell.last_ms = sight.now_ms
            }
            (_, Some(gateway)) => {
                let spell = Spell { gateway, began_ms: sight.now_ms, last_ms: sight.now_ms, is_over: false };
                self.spells[site].insert(table.to_owned(), spell);
            }
            (Some(spell), None) => spell.is_over = true,
            (None, None) => {}
        }
    }

    fn known(&self, route: &Route) -> Option<&Spell> {
        self.spells[site_of(route)]
            .get(route.table())
            .filter(|spell| spell.last_ms - spell.began_ms >= KNOWN_AFTER_MS)
    }

    /// Whether the route's connections have last worked through this gateway.
    pub fn have_passed(&self, route: &Route, gateway: usize) -> bool {
        self.known(route).is_some_and(|spell| spell.gateway == gateway)
    }

    /// Whether the last move of this route was planned, and has ended its connections.
    pub fn condemn(&self, sim: &Sim, route: &Route) -> bool {
        let wanted = sim.wanted();
        let id = sim.cloud.changed_by(wanted.moves_with(route).unwrap_or(route));
        let intent = id.and_then(|id| sim.trace.with(|record| record.accepted.get(&id).cloned()));

        intent.zip(self.known(route)).is_some_and(|(intent, spell)| {
            let is_planned = intent.cause.is_tried() && intent.cause != Cause::Rescue;
            is_planned && intent.at_ms.abs_diff(spell.last_ms) <= TOGETHER_MS
        })
    }
}
