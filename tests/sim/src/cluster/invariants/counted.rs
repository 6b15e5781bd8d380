//! What the counters of the tunnels can show: that all traffic to a site, which was steady, has stopped with a planned move. And that
//! no answers take a tunnel.

use super::sight::{Sight, Signs};
use crate::cluster::installation::site_of;
use crate::cluster::packets::{MOST_GATEWAYS, SITES};
use crate::cluster::sim::Sim;
use arbiter_core::command::Cause;
use arbiter_core::policy::Route;

/// The counters take so many packets a second for traffic, and call it steady after this time.
pub const STEADY_PACKETS: u64 = 25;
pub const STEADY_AFTER_MS: u64 = 8_000;

/// The last answers may take one more reading to leave the counters.
const ONE_WAY_AFTER_MS: u64 = STEADY_AFTER_MS + 1_000;

/// A move and a silence that begin within this time of each other belong together.
const TOGETHER_MS: u64 = 1_000;

/// No tunnel of a site has sent anything since a gateway has ceased to.
#[derive(Debug, Clone, Copy)]
struct Silence {
    since_ms: u64,
    gateway: usize,
}

#[derive(Default)]
pub(super) struct Counted {
    /// For each site and gateway, since when its tunnel has been busy sending.
    busy_since_ms: [[Option<u64>; MOST_GATEWAYS]; SITES],
    silences: [Option<Silence>; SITES],
    /// For each site and gateway, when its tunnel last had answers, and whether it has sent steadily since.
    answered_ms: [[u64; MOST_GATEWAYS]; SITES],
    is_one_way: [[bool; MOST_GATEWAYS]; SITES],
}

impl Counted {
    /// `all_work`: each node can count and report.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, all_work: bool) {
        let Some(counters) = sim.counters.as_ref().filter(|_| all_work) else {
            return *self = Self::default();
        };

        let rates = counters.rates_at(sight.now_ms);
        for (site, busy_since_ms) in self.busy_since_ms.iter_mut().enumerate() {
            let was_steady = |gateway: &usize| {
                busy_since_ms[*gateway].is_some_and(|ms| sight.now_ms - ms >= STEADY_AFTER_MS)
            };
            let begins =
                sight.gateways().find(was_steady).map(|gateway| Silence { since_ms: sight.now_ms, gateway });

            // The tunnel that an address has left is closed.
            let has_address = site == 0 && sight.world.shared.is_some();
            let can_return = |it: &Silence| has_address || sight.signs[it.gateway][site] == Signs::Works;
            let is_silent = sight.gateways().all(|gateway| rates[gateway][site][0] == 0);
            self.silences[site] = self.silences[site].or(begins).filter(|it| is_silent && can_return(it));

            for gateway in sight.gateways() {
                let is_busy = rates[gateway][site][0] >= STEADY_PACKETS;
                busy_since_ms[gateway] = is_busy.then(|| busy_since_ms[gateway].unwrap_or(sight.now_ms));
            }
        }

        for (site, gateway) in
            (0..SITES).flat_map(|site| sight.gateways().map(move |gateway| (site, gateway)))
        {
            self.follow_answers(sight, site, gateway, rates[gateway][site][1]);
        }
    }

    fn follow_answers(&mut self, sight: &Sight, site: usize, gateway: usize, received: u64) {
        if received > 0 || sight.world.gateways[gateway].withdrawn[site] {
            self.answered_ms[site][gateway] = sight.now_ms;
            self.is_one_way[site][gateway] = false;
        }

        let since_ms = self.busy_since_ms[site][gateway].map(|ms| ms.max(self.answered_ms[site][gateway]));
        self.is_one_way[site][gateway] |= since_ms.is_some_and(|ms| sight.now_ms - ms >= ONE_WAY_AFTER_MS);
    }

    pub const fn is_one_way(&self, gateway: usize, site: usize) -> bool {
        self.is_one_way[site][gateway]
    }

    /// Whether the last move of this route was planned, and has silenced its site.
    pub fn condemns(&self, sim: &Sim, route: &Route) -> bool {
        let wanted = sim.wanted();
        let id = sim.cloud.changed_by(wanted.moves_with(route).unwrap_or(route));
        let intent = id.and_then(|id| sim.trace.with(|record| record.accepted.get(&id).cloned()));

        intent.zip(self.silences[site_of(route)]).is_some_and(|(intent, silence)| {
            let is_planned = intent.cause.is_tried() && intent.cause != Cause::Rescue;
            is_planned && intent.at_ms.abs_diff(silence.since_ms) <= TOGETHER_MS
        })
    }
}
