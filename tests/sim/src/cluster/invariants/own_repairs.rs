//! T2 for what a gateway does without a vote: a detour, and the withdrawal of a path. Each must end with its reason.

use super::shown::READ_WITHIN_MS;
use super::sight::{LOOK_MS, Sight, Signs};
use crate::cluster::counters::BUSY_PACKETS;
use crate::cluster::exemption::Exemption;
use crate::cluster::packets::{LinkSetup, MOST_GATEWAYS, SITES};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use crate::cluster::sites::{gateways_in_order, subnets};
use arbiter_core::policy::Route;
use std::collections::BTreeMap;

/// A node that has stopped keeps both for three seconds, and a report is stale after less than that.
const BOUND_MS: u64 = 6_000;

#[derive(Default)]
pub(super) struct OwnRepairs {
    /// Since when each thing has been wrong, and whether that was reported.
    wrong: BTreeMap<String, (u64, bool)>,
    /// For how much longer a gateway may not have read that a route is back on its path.
    vacated_ms: [[u64; SITES]; MOST_GATEWAYS],
    looked_ms: u64,
}

impl OwnRepairs {
    /// Returns a violation, if one is new.
    pub fn look(&mut self, sim: &Sim, sight: &Sight) -> Option<String> {
        let (mut before, mut violation) = (std::mem::take(&mut self.wrong), None);
        self.follow_reasons(sim, sight);
        let wrong = |gateway: usize, site: usize| {
            let may_withdraw = self.vacated_ms[gateway][site] > 0;
            wrong(sim, sight, gateway, site, may_withdraw)
        };
        for wrong in
            (0..SITES).flat_map(|site| sight.gateways().filter_map(move |gateway| wrong(gateway, site)))
        {
            let (since_ms, reported) = before.remove(&wrong).unwrap_or((sight.now_ms, false));
            let is_late = sight.now_ms - since_ms > BOUND_MS;
            violation =
                violation.or_else(|| (is_late && !reported).then(|| format!("for {BOUND_MS} ms, {wrong}")));
            self.wrong.insert(wrong, (since_ms, is_late));
        }
        violation
    }

    fn follow_reasons(&mut self, sim: &Sim, sight: &Sight) {
        let passed_ms = sight.now_ms - std::mem::replace(&mut self.looked_ms, sight.now_ms);
        for (gateway, site) in
            (0..SITES).flat_map(|site| sight.gateways().map(move |gateway| (gateway, site)))
        {
            let left_ms = &mut self.vacated_ms[gateway][site];
            if sight.world.gateways[gateway].withdrawn[site] && is_vacated(sim, sight, gateway, site) {
                *left_ms = sim.policy.timing.reconcile_interval_ms + READ_WITHIN_MS;
            } else if *left_ms > 0 && sim.cloud.shows_routes() && sim.cloud.reads_are_new() {
                *left_ms = left_ms.saturating_sub(passed_ms);
            }
        }
    }
}

/// Whether no route to the site points at this gateway, and one of them prefers it to its present place.
fn is_vacated(sim: &Sim, sight: &Sight, gateway: usize, site: usize) -> bool {
    let mut is_passed_over = false;
    for route in subnets(&sim.policy, site) {
        let place = sight.world.gateway(route.table(), site);
        if place == Some(gateway) {
            return false;
        }
        let mut preferred =
            gateways_in_order(&sim.policy, route).into_iter().take_while(|other| Some(*other) != place);
        is_passed_over |= preferred.any(|other| other == gateway);
    }
    is_passed_over
}

fn wrong(sim: &Sim, sight: &Sight, gateway: usize, site: usize, may_withdraw: bool) -> Option<String> {
    let world = &sight.world;
    let node = GATEWAYS[gateway];
    let has_detour = world.exit(gateway, site) != gateway;
    // A host that is off has its withdrawal only on its disk.
    let is_withdrawn = world.gateways[gateway].runs && world.gateways[gateway].withdrawn[site];
    if !has_detour && !is_withdrawn {
        return None;
    }
    let is_drained = sim
        .state(node)
        .is_some_and(|state| state.policy.gateway_of_node(node).is_some_and(|own| state.is_drained(&own.id)));
    // Its paths are `Down` while the policy names its former instance or interface.
    let is_unknown = sim.state(node).is_some_and(|state| {
        state.policy.gateway_of_node(node).map(|it| (it.instance.clone(), it.interface.clone()))
            != sim.gateway(node).map(|it| (it.instance, it.interface))
    });
    let seems_well = sight.signs[gateway][site] == Signs::Works && !sim.truth.lacks_bgp(node, site);
    let has_no_reason = seems_well && !is_drained || sim.state(node).is_none();
    // A withdrawal outlasts the nodes, while it is in no packet's way.
    let all_nodes_work = sight.signs.iter().all(|signs| signs[site] != Signs::Silent);
    let is_in_the_way = world.sends_into(gateway, site) && world.carries(gateway, site);
    let takes_no_answers = (all_nodes_work || is_in_the_way)
        && world.gateways.iter().all(|other| !other.runs || !other.lines[site] || other.withdrawn[site]);
    let runs = sim.state(node).is_some();
    let may_withdraw = if runs { may_withdraw } else { !is_in_the_way };
    // Losses in a row begin a detour, and only answers in a row end it. Only a session can show that they are a limit of the router.
    let loses = sim.truth.flaw(node, site).loses_permille > 0
        || sim.lines.as_ref().is_some_and(|lines| lines.end(node, site).hides_its_limit());
    if has_detour && has_no_reason && runs && loses {
        sim.excuse(Exemption::DetourKept, lost_ms(sim, sight, site, |place| place == gateway));
    }
    let is_unseen = runs && may_withdraw && !all_nodes_work && !shows_traffic(sim, sight, gateway, site);
    if is_withdrawn && takes_no_answers && is_unseen {
        sim.excuse(Exemption::DetourUnseen, lost_ms(sim, sight, site, |place| place != gateway));
    }

    let what = match (has_detour, is_withdrawn) {
        (true, _) if has_no_reason && !(runs && loses) => "has sent them on a detour without a reason",
        (true, _) if world.link == LinkSetup::Masquerading => {
            "has sent them on a detour that resets their connections"
        }
        (_, true) if has_no_reason && !may_withdraw && !is_unknown => {
            "has withdrawn its path without a reason"
        }
        (_, true) if takes_no_answers && !is_unseen => "has withdrawn its path, and the router has no other",
        _ => return None,
    };
    Some(format!("the packets of site {site}: node {node} {what}"))
}

/// The traffic that one look finds lost, of the routes that point at the chosen gateways.
fn lost_ms(sim: &Sim, sight: &Sight, site: usize, is_chosen: impl Fn(usize) -> bool) -> u64 {
    let is_lost = |route: &&Route| {
        sight.world.gateway(route.table(), site).is_some_and(&is_chosen)
            && sight.world.round_trip(route.table(), site).is_err()
    };
    LOOK_MS * subnets(&sim.policy, site).filter(is_lost).count() as u64
}

/// Whether the counters of a tunnel tell its packets from probes.
fn shows_traffic(sim: &Sim, sight: &Sight, gateway: usize, site: usize) -> bool {
    let sent = sim.counters.as_ref().map(|counters| counters.rates_at(sight.now_ms)[gateway][site]);
    sent.is_some_and(|packets| packets >= BUSY_PACKETS)
}
