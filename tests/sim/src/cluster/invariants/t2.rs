//! T2: nothing that the cluster does stops traffic that flowed, except for one try and its move back.
//!
//! If traffic stops, and would still flow with the routes and the address of a moment ago, a call has stopped it. So has a stop of the
//! gateway that carried it. Each case is a violation, or has an exemption.

use super::drops::Drops;
use super::sight::{LOOK_MS, Sight, Signs};
use crate::cluster::exemption::Exemption;
use crate::cluster::installation::site_of;
use crate::cluster::packets::{ANY_TABLE, Lost, MOST_GATEWAYS, PUBLIC_TABLE, SITES, World};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use crate::cluster::trace::Accepted;
use arbiter_core::command::{Action, Cause};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::IntentId;
use arbiter_core::policy::{Address, Route};
use std::collections::BTreeMap;

/// How old the facts behind an intent may be: the age of a report, the probes that must notice a change, and the proposal.
const NOTICED_MS: u64 = 6_000;

/// When each path was last in some state. By gateway and site.
type Last = [[Option<u64>; SITES]; MOST_GATEWAYS];

/// The exemption for traffic that the cluster has stopped, or the violation.
type Blame = Result<Exemption, String>;

#[derive(Default)]
pub(super) struct Harm {
    before: Option<World>,
    /// The routes whose traffic the cluster has stopped with an excuse, by their place in the policy, until it flows again.
    excused: BTreeMap<usize, Exemption>,
    /// It carried packets.
    carried: Last,
    /// Its probes had answers, and nothing showed more.
    looked_well: Last,
    /// It did not seem to work, or the nodes did not work together.
    seemed_ill: Last,
    /// Its gateway seemed dead, or could not be seen.
    seemed_gone: Last,
    /// Since when the probes of the address have had no answers, and how often it has been taken from a working tunnel since.
    tries: Option<(u64, u32)>,
    /// The number of operators' commands when a planned move last took the address to a gateway that could not open the tunnel.
    failed_plan: Option<usize>,
}

impl Harm {
    /// Returns a violation, if there is one now.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, drops: &Drops) -> Option<String> {
        self.remember(sim, sight, drops);
        self.count_excused(sim, sight);
        let before = self.before.replace(sight.world.clone()).filter(|before| *before != sight.world)?;
        if before.tables.get(PUBLIC_TABLE) != sight.world.tables.get(PUBLIC_TABLE) {
            return Some("the cluster has changed the route that its own tunnels need".to_owned());
        }
        let unmoved = World { tables: before.tables.clone(), shared: before.shared, ..sight.world.clone() };
        let wanted = sim.wanted();
        let stopped = |(_, route): &(usize, &Route)| {
            let flows = |world: &World| world.round_trip(route.table(), site_of(route)).is_ok();
            route.is_in_table() && flows(&before) && !flows(&sight.world)
        };
        let has_moved = before.shared.map(|it| it.holder) != sight.world.shared.map(|it| it.holder);
        let mut address = wanted.addresses().next().filter(|_| has_moved);
        let mut of_address = None;
        let mut violation = None;

        for (place, route) in wanted.routes.iter().enumerate().filter(stopped) {
            let site = site_of(route);
            let from = before.gateway(route.table(), site)?;
            let blame = if unmoved.round_trip(route.table(), site).is_err() {
                self.of_stop(sim, from, site)
            } else if site > 0 || before.shared.is_none() {
                self.of_route(sim, sight, route, from)
            } else {
                if let Some((route, address)) = address.take() {
                    of_address = self.of_address(sim, route, address, from);
                }
                of_address.clone()
            };

            match blame {
                Some(Ok(exemption)) => {
                    sim.excuse(exemption, LOOK_MS);
                    self.excused.insert(place, exemption);
                }
                Some(Err(says)) => violation = violation.or(Some(says)),
                None => {}
            }
        }
        violation
    }

    fn count_excused(&mut self, sim: &Sim, sight: &Sight) {
        if self.excused.is_empty() {
            return;
        }
        let wanted = sim.wanted();
        self.excused.retain(|place, _| {
            wanted
                .routes
                .get(*place)
                .is_some_and(|route| sight.world.round_trip(route.table(), site_of(route)).is_err())
        });
        self.excused.values().for_each(|exemption| sim.excuse(*exemption, LOOK_MS));
    }

    fn remember(&mut self, sim: &Sim, sight: &Sight, drops: &Drops) {
        let all_work = sight.majority.as_ref().is_some_and(|nodes| nodes.len() == sim.nodes().len());
        for (gateway, site) in
            sight.gateways().flat_map(|gateway| (0..SITES).map(move |site| (gateway, site)))
        {
            let signs = sight.signs[gateway][site];
            let loses = sim.truth.flaw(GATEWAYS[gateway], site).loses_permille > 0;
            let trip = sight.world.round_trip_from(gateway, ANY_TABLE, site);
            let carries = matches!(trip, Ok(()) | Err(Lost::Firewall));
            let unseen = matches!(signs, Signs::Dead | Signs::Silent) || !all_work;
            let lacks_bgp = sim.truth.lacks_bgp(GATEWAYS[gateway], site);
            let looks_well =
                sight.own_signs[gateway][site] == Signs::Works && !drops.is_shown_by_link(sim, gateway, site);
            for (last, is_so) in [
                (&mut self.carried, carries),
                (&mut self.looked_well, looks_well),
                (&mut self.seemed_ill, signs != Signs::Works || unseen || loses || lacks_bgp),
                (&mut self.seemed_gone, unseen),
            ] {
                if is_so {
                    last[gateway][site] = Some(sight.now_ms);
                }
            }
        }
        if sight
            .signs
            .iter()
            .any(|of_gateway| matches!(of_gateway[0], Signs::Works | Signs::Dead | Signs::Silent))
        {
            self.tries = None;
        }
    }

    /// A route has left a gateway that carried its traffic for one that does not.
    fn of_route(&self, sim: &Sim, sight: &Sight, route: &Route, from: usize) -> Option<Blame> {
        let (id, intent, lately) = blamed(sim, sim.cloud.changed_by(route)?)?;
        let site = site_of(route);
        let to = sight.world.gateway(route.table(), site).unwrap_or((from + 1) % sight.gateways().end);
        let is_forced = !intent.cause.is_tried() && intent.cause != Cause::Follow;
        let is_parted = sight.world.round_trip(route.table(), site) == Err(Lost::Firewall);

        let exemptions = [
            (Exemption::FirewallsPart, is_parted && lately(self.carried[to][site])),
            (Exemption::TargetJustFailed, lately(self.carried[to][site]) && !sight.drops_route(to, route)),
            (Exemption::TargetLooksWell, lately(self.looked_well[to][site])),
            (Exemption::LateCall, lately(self.seemed_gone[to][site]) && sim.cloud.was_late(id)),
            (Exemption::InterfaceReplaced, is_outdated(sim, &intent)),
            (Exemption::OldPathSeemedIll, is_forced && lately(self.seemed_ill[from][site])),
        ];
        Some(
            first_of(exemptions)
                .ok_or_else(|| format!("{id} ({}) stops the traffic of {}", intent.cause, route.id)),
        )
    }

    /// The address has left a tunnel that worked. That always interrupts. But tries in vain are limited.
    fn of_address(&mut self, sim: &Sim, route: &Route, address: &Address, from: usize) -> Option<Blame> {
        let (id, intent, lately) = blamed(sim, sim.cloud.changed_by(route)?)?;
        let now_ms = sim.trace.now_ms();
        if matches!(intent.cause, Cause::Drain | Cause::Pin | Cause::Switchover) {
            // An operator need not wait, and the waits begin anew.
            self.tries = None;
            let commands = sim.trace.with(|record| record.commands);
            let wrong_key = sim.truth.shared(|it| it.wrong_key).flatten() == Some(GATEWAYS[1 - from]);
            let again = std::mem::replace(&mut self.failed_plan, wrong_key.then_some(commands));
            if wrong_key && again == Some(commands) {
                return Some(Err(format!(
                    "{id} ({}) repeats a move that has failed, and nobody asked again",
                    intent.cause
                )));
            }
        }
        if !matches!(intent.cause, Cause::Failover | Cause::UnknownGrace) {
            return Some(Ok(Exemption::AddressMoved));
        }
        if lately(self.seemed_gone[from][0]) {
            return Some(Ok(Exemption::AddressTried));
        }

        let (since_ms, moves) = self.tries.get_or_insert((now_ms, 0));
        *moves += 1;
        // Each try has its move back, and the waits double.
        let allowed = 2 * (1 + (1 + (now_ms - *since_ms) / address.retry_after_ms).ilog2());
        let lasted_ms = now_ms - *since_ms;
        Some(first_of([(Exemption::AddressTried, *moves <= allowed)]).ok_or_else(|| {
            format!("{id} takes the address from a working tunnel, as {moves} moves did in {lasted_ms} ms")
        }))
    }

    /// A gateway that carried traffic is down. That is harm if the cluster has stopped it although it seemed well, and nobody forced it.
    fn of_stop(&self, sim: &Sim, gateway: usize, site: usize) -> Option<Blame> {
        let instance = sim.gateway(GATEWAYS[gateway])?.instance;
        let is_stop =
            |it: &Accepted| matches!(&it.action, Action::Stop { instance: it, .. } if *it == instance);
        let newest =
            sim.trace.with(|record| record.accepted.iter().rev().find(|(_, it)| is_stop(it)).map(|it| *it.0));
        let stops = sim.cloud.instance(&instance) == InstanceState::Stopping;
        let (id, intent, lately) = blamed(sim, newest.filter(|_| stops)?)?;

        let exemption = if intent.cause == Cause::OperatorRestart {
            let mut others = (0..sim.gateways().len()).filter(|other| *other != gateway);
            let has_raced = sim.trace.with(|record| record.forced_restart || lately(record.edited_ms))
                || others.any(|other| lately(self.seemed_ill[other][site]));
            first_of([(Exemption::RestartRaced, has_raced), (Exemption::LateCall, sim.cloud.was_late(id))])
        } else {
            first_of([(Exemption::GatewaySeemedDead, lately(self.seemed_gone[gateway][site]))])
        };
        Some(
            exemption
                .ok_or_else(|| format!("{id} ({}) stops {instance}, which carries traffic", intent.cause)),
        )
    }
}

/// The first exemption that applies.
fn first_of<const N: usize>(exemptions: [(Exemption, bool); N]) -> Option<Exemption> {
    exemptions.into_iter().find_map(|(exemption, applies)| applies.then_some(exemption))
}

/// The intent of a call, and a test whether a time is so late that the intent may have been based on it.
fn blamed(sim: &Sim, id: IntentId) -> Option<(IntentId, Accepted, impl Fn(Option<u64>) -> bool)> {
    let (intent, at_ms) = sim
        .trace
        .with(|record| Some((record.accepted.get(&id)?.clone(), record.proposed.get(&id)?.at_ms)))?;
    Some((id, intent, move |last_ms: Option<u64>| last_ms.is_some_and(|ms| ms + NOTICED_MS >= at_ms)))
}

/// Whether the intent names an interface that has been replaced.
fn is_outdated(sim: &Sim, intent: &Accepted) -> bool {
    let Action::SetRoute { after, .. } = &intent.action else { return false };
    sim.wanted().paths.iter().all(|path| path.target != *after)
}
