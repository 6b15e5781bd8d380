//! The gateways whose own probes are answered and that forward nothing, as far as the nodes have evidence of it. T1 and T2 excuse the others.

use super::attempts::Attempts;
use super::shown::has_probe;
use super::sight::{Sight, Signs};
use crate::cluster::installation::{has_forwarded_probes, probed_route, site_of};
use crate::cluster::packets::{MOST_GATEWAYS, SITES};
use crate::cluster::partial::{Exchange, Packet};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use crate::cluster::sites::should_keep_answers;
use crate::cluster::truth::Flaw;
use arbiter_core::policy::Route;
use arbiter_core::state::{Assignment, ClusterState, Trial};
use std::collections::BTreeSet;

/// The pings through a gateway have shown a fault after this time: they are lost, its tunnel has been `Up` for long enough, and a leader knows.
pub const SHOWN_AFTER_MS: u64 = 10_000;

/// A gateway sends such pings more often than this.
const PINGED_EVERY_MS: u64 = 1_500;

/// A line has ceased to count as bad or full this long after its trouble.
const TROUBLE_LINGERS_MS: u64 = 60_000;

#[derive(Default)]
pub(super) struct Drops {
    /// For each gateway and site, since when the pings through it have been lost although its tunnel works.
    lost_since_ms: [[Option<u64>; SITES]; MOST_GATEWAYS],
    troubled_until_ms: [u64; SITES],
    attempts: Attempts,
    /// The gateways that looked well, and through which the probe of a route was lost since its last answer.
    probe_lost_at: BTreeSet<usize>,
    now_ms: u64,
}

impl Drops {
    pub fn look(&mut self, sim: &Sim, sight: &Sight) {
        self.now_ms = sight.now_ms;
        self.watch_probe(sim, sight);
        (0..SITES).for_each(|site| self.watch_lines(sim, site));

        let all_work = sight.majority.as_ref().is_some_and(|nodes| nodes.len() == sim.nodes().len());
        self.attempts.look(sim, sight, all_work);
        for (gateway, site) in
            sight.gateways().flat_map(|gateway| (0..SITES).map(move |site| (gateway, site)))
        {
            let is_lost = all_work
                && !sight.world.gateways[gateway].forwards
                && sight.signs[gateway][site] == Signs::Works
                && is_pinged_through(sim, gateway, site);
            let since_ms = &mut self.lost_since_ms[gateway][site];
            *since_ms = is_lost.then(|| since_ms.unwrap_or(sight.now_ms));
        }
    }

    fn watch_lines(&mut self, sim: &Sim, site: usize) {
        let has_flaw = sim.gateways().iter().any(|node| sim.truth.flaw(*node, site) != Flaw::default());
        let until_ms = &mut self.troubled_until_ms[site];
        if sim.lines.as_ref().is_some_and(|lines| lines.limits_answers(site)) {
            *until_ms = u64::MAX;
        } else if has_flaw || sim.lines.as_ref().is_some_and(|lines| !lines.loads(site).is_empty()) {
            *until_ms = (*until_ms).max(self.now_ms + TROUBLE_LINGERS_MS);
        }

        let is_troubled = self.now_ms < *until_ms;
        sim.trace.with(|record| match is_troubled {
            true => record.troubled_sites.insert(site),
            false => record.troubled_sites.remove(&site),
        });
    }

    /// Whether the pings of another gateway show it. Then no planned move may go there.
    pub fn is_shown_by_link(&self, sim: &Sim, gateway: usize, site: usize) -> bool {
        let has_lasted =
            self.lost_since_ms[gateway][site].is_some_and(|ms| self.now_ms - ms >= SHOWN_AFTER_MS);
        has_lasted && is_pinged_through(sim, gateway, site)
    }

    /// Whether for all that the nodes know, the site would go on answering through this gateway.
    pub fn answers_may_stay(&self, sim: &Sim, route: &Route, gateway: usize) -> bool {
        should_keep_answers(&sim.wanted(), gateway, route) && !self.attempts.have_passed(route, gateway)
    }

    /// Whether the probe of a route has been lost across a move, or a rescue has just failed. Then its host may as well be dead.
    fn is_lost_on_two_paths(&self, state: &ClusterState) -> bool {
        self.probe_lost_at.len() > 1 || has_vain_rescue(state)
    }

    fn watch_probe(&mut self, sim: &Sim, sight: &Sight) {
        let Some((route, _)) = probed_route(&sim.policy) else { return };
        let site = site_of(route);
        if sight.world.round_trip(route.table(), site).is_ok() && !sim.truth.route_target_is_dead() {
            self.probe_lost_at.clear();
        } else {
            let used = sight.world.gateway(route.table(), site);
            self.probe_lost_at.extend(used.filter(|gateway| sight.signs[*gateway][site] == Signs::Works));
        }
    }

    /// Whether anything shows that this gateway drops the packets of a route. A probe that was lost on both paths lately shows nothing.
    pub fn is_shown(&self, sim: &Sim, sight: &Sight, route: &Route, gateway: usize) -> bool {
        let (site, Some(state)) = (site_of(route), sight.state.as_ref()) else { return false };
        if sight.world.gateways[gateway].forwards && !sight.drops_route(gateway, route) {
            return false;
        }

        let is_calm = self.now_ms >= self.troubled_until_ms[site];
        is_calm && has_probe(sim, sight, route) && !self.is_lost_on_two_paths(state)
            || self.is_shown_by_link(sim, gateway, site) && !self.answers_may_stay(sim, route, gateway)
            || !sight.world.gateways[gateway].forwards && self.attempts.condemn(sim, route)
            || is_calm && is_shown_by_forwarded_probes(sim, sight, route, gateway)
    }
}

/// Whether this gateway drops the requests of a route with forwarded probes, and no other one has a fault.
fn is_shown_by_forwarded_probes(sim: &Sim, sight: &Sight, route: &Route, gateway: usize) -> bool {
    let exchange = Exchange { table: route.table(), site: site_of(route), packet: Packet::Small };
    has_forwarded_probes(&sim.wanted(), route)
        && sight.gateways().all(|other| sight.world.forwards_request(other, exchange) == (other != gateway))
        && sight.world.partial_faults.iter().all(|fault| fault.gateway == gateway)
}

/// Whether another gateway has had answers through this one, still reaches it, and nothing else would explain a loss.
pub fn is_pinged_through(sim: &Sim, gateway: usize, site: usize) -> bool {
    let now_ms = sim.trace.now_ms();
    sim.trace.with(|record| {
        let pinged_ms = record.pinged_through_ms.get(&(GATEWAYS[gateway], site));
        pinged_ms.is_some_and(|ms| now_ms - ms <= PINGED_EVERY_MS) && !record.troubled_sites.contains(&site)
    })
}

pub fn has_vain_rescue(state: &ClusterState) -> bool {
    state.assignments.values().filter_map(Assignment::failed_trial).any(Trial::is_rescue)
}
