//! T1: if one thing that the cluster may do would bring a subnet's traffic back, and a majority can do it, the traffic is back within a
//! bound. L4 is the same for a path that is `Up`. It is checked all the time, and not only when all faults have ended.

use super::drops::Drops;
use super::sight::{Sight, Signs};
use crate::cluster::installation::site_of;
use crate::cluster::packets::{self, SharedAddress, World};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use arbiter_core::command::{Cause, Mode};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Address, DriftAction, Probe, ProbeKind, Route};
use arbiter_core::state::ClusterState;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The longest way: a leader that can't act is replaced, and the new one waits for an unsettled call.
const BOUND_MS: u64 = 15_000;

/// EC2 takes five calls a second. So this comes on top for each route whose traffic is stopped.
pub const PER_ROUTE_MS: u64 = 200;

/// What the cluster waits for on purpose, before it brings the traffic back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Waits {
    /// No node can tell that the path in use is dead.
    unknown_grace: bool,
    /// Nothing shows that the other path works, so a frozen route stays.
    freeze: bool,
    /// The tunnel of an address gets time to open.
    opening: bool,
    /// Earlier tries of an address may have been in vain.
    next_try: bool,
}

/// A route whose traffic the cluster could bring back.
struct Stopped {
    since_ms: u64,
    waits: Waits,
    waits_ms: u64,
    /// The most routes that were stopped at the same time.
    among: u64,
    /// The leader, if EC2 has taken its calls at the last look.
    caller: Option<NodeId>,
    reported: bool,
}

#[derive(Default)]
pub(super) struct Returns {
    /// By the place of the route in the policy.
    stopped: BTreeMap<usize, Stopped>,
    /// When the address had last been working for a while, as far as its probes show.
    address_worked_ms: u64,
    address_works_since_ms: Option<u64>,
}

impl Returns {
    /// Returns a violation, if one is new.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, drops: &Drops) -> Option<String> {
        let wanted = sim.wanted();
        let routes = wanted.routes.iter().enumerate().filter(|(_, route)| route.is_in_table());
        let lost = |route: &Route| sight.world.round_trip(route.table(), site_of(route)).err();
        let lost: Vec<_> = routes.filter_map(|(place, route)| Some((place, route, lost(route)?))).collect();
        self.watch_address(sight, lost.iter().all(|(_, route, _)| site_of(route) > 0));
        let (mut before, mut violation) = (std::mem::take(&mut self.stopped), None);
        for (place, route, at) in &lost {
            let Some(waits) = Case::of(sim, sight, route).and_then(|case| case.chance(drops)) else {
                continue;
            };
            let begins = || {
                let waits_ms = self.waits_ms(sim, waits, sight.now_ms);
                Stopped { since_ms: sight.now_ms, waits, waits_ms, among: 0, caller: None, reported: false }
            };
            let can_call = |node: NodeId| sim.cloud.takes_calls_of(node, route.role.as_ref());
            let goes_on = |it: &Stopped| it.waits == waits && it.caller.is_none_or(can_call);
            let mut stopped = before.remove(place).filter(goes_on).unwrap_or_else(begins);
            stopped.caller = sim.leader().filter(|leader| can_call(*leader));
            stopped.among = stopped.among.max(lost.len() as u64);
            let stopped_ms = sight.now_ms - stopped.since_ms;
            let beyond_ms = stopped_ms.saturating_sub(stopped.waits_ms + PER_ROUTE_MS * stopped.among);
            sim.tape.with(|record| record.longest_stopped_ms = record.longest_stopped_ms.max(beyond_ms));
            if beyond_ms > BOUND_MS && !std::mem::replace(&mut stopped.reported, true) {
                let id = &route.id;
                let signs: Vec<_> = sight.signs.iter().map(|of_gateway| of_gateway[site_of(route)]).collect();
                violation = Some(format!(
                    "{id} has had no traffic for {stopped_ms} ms, and one move would bring it back (lost at: {at:?}; \
                     the paths show {signs:?})"
                ));
            }
            self.stopped.insert(*place, stopped);
        }
        violation
    }

    fn watch_address(&mut self, sight: &Sight, flows: bool) {
        let holder = sight.world.shared.and_then(|shared| shared.holder);
        let works = flows && holder.is_some_and(|holder| sight.signs[holder][0] == Signs::Works);
        self.address_works_since_ms = works.then(|| self.address_works_since_ms.unwrap_or(sight.now_ms));
        if self.address_works_since_ms.is_some_and(|since_ms| sight.now_ms - since_ms >= BOUND_MS) {
            self.address_worked_ms = sight.now_ms;
        }
    }

    fn waits_ms(&self, sim: &Sim, waits: Waits, now_ms: u64) -> u64 {
        let timing = &sim.policy.timing;
        let address = sim.policy.addresses().next().map_or(Address::default(), |(_, it)| it.clone());
        // The wait for the next try is at most as long as the tries have lasted.
        let next_try_ms =
            address.retry_after_ms.max(now_ms - self.address_worked_ms + address.opens_within_ms);
        [
            (waits.unknown_grace, timing.unknown_grace_ms),
            (waits.freeze, timing.freeze_for_ms),
            (waits.opening, address.opens_within_ms),
            (waits.next_try, next_try_ms),
        ]
        .iter()
        .filter_map(|(is_waited, ms)| is_waited.then_some(ms))
        .sum()
    }
}

/// A route without traffic, while a majority works and may act.
struct Case<'a> {
    sim: &'a Sim,
    sight: &'a Sight,
    majority: &'a [NodeId],
    state: &'a ClusterState,
    route: &'a Route,
    site: usize,
}

impl<'a> Case<'a> {
    fn of(sim: &'a Sim, sight: &'a Sight, route: &'a Route) -> Option<Self> {
        let (majority, state) = (sight.majority.as_deref()?, sight.state.as_deref()?);
        let may_act = state.overrides.pause.is_none()
            && state.overrides.mode == Mode::Act
            && state.too_young(state.log_now()).is_none();
        may_act.then_some(Self { sim, sight, majority, state, route, site: site_of(route) })
    }

    /// What the cluster may wait for. `None` if nothing that it can know and do brings the traffic back.
    fn chance(&self, drops: &Drops) -> Option<Waits> {
        if self.can_tell_the_router() {
            return Some(Waits::default());
        }
        if !self.can_move(self.route) {
            return None;
        }
        if let Some(shared) = self.sight.world.shared.filter(|_| self.site == 0) {
            return self.with_address(shared, drops);
        }
        let here = self.sight.world.gateway(self.route.table(), self.site);
        let works = |to: &usize| {
            Some(*to) != here
                && self.is_usable(*to)
                && self.sight.world.round_trip_from(*to, self.route.table(), self.site).is_ok()
        };
        let signs = |gateway: usize| self.sight.signs[gateway][self.site];
        let Some(here) = here else {
            // The cluster brings it back to its own path. So that one must work, whichever it is.
            return self
                .sight
                .gateways()
                .all(|to| works(&to) && signs(to) == Signs::Works)
                .then(Waits::default);
        };
        let best = self
            .sight
            .gateways()
            .filter(works)
            .map(signs)
            .max_by_key(|signs| (*signs == Signs::Works, *signs == Signs::Mute))?;
        match (signs(here), best) {
            (Signs::Dead, _) | (Signs::Fails, Signs::Works) => Some(Waits::default()),
            (Signs::Fails, Signs::Mute) => Some(Waits { freeze: true, ..Waits::default() }),
            (Signs::Works, Signs::Works) if drops.is_shown(self.sim, self.sight, self.route, here) => {
                Some(Waits::default())
            }
            // A node that does not work with the others may still be heard, and its probes are answered.
            (Signs::Silent, _) if self.sight.own_signs[here][self.site] == Signs::Works => None,
            (Signs::Silent | Signs::Mute, Signs::Works) => {
                Some(Waits { unknown_grace: true, ..Waits::default() })
            }
            // The other path looks no better.
            _ => None,
        }
    }

    /// Whether the answers go to a gateway that knows that it forwards nothing, and all gateways have a BFD session with the router.
    fn can_tell_the_router(&self) -> bool {
        let (world, site) = (&self.sight.world, self.site);
        let Some(back) =
            world.way_back(self.route.table(), site).filter(|it| self.sight.signs[*it][site] == Signs::Dead)
        else {
            return false;
        };
        let has_session = |node: &NodeId| {
            let is_it = |probe: &Probe| {
                probe.kind == ProbeKind::Bfd
                    && probe.observers.contains(node)
                    && matches!(probe.target, IpAddr::V4(router) if packets::site_of(router) == Some(site))
            };
            self.majority.contains(node) && self.state.policy.probes.iter().any(is_it)
        };
        let mut told = world.clone();
        told.gateways[back].withdrawn[site] = true;
        (site > 0 || world.shared.is_none())
            && self.sim.truth.speaks_bfd(site)
            && self.sim.gateways().iter().all(has_session)
            && told.way_back(self.route.table(), site).is_some_and(|next| self.is_usable(next))
            && self.state.policy.routes.iter().any(|route| route.destination() == self.route.destination())
            && told.round_trip(self.route.table(), site).is_ok()
    }

    fn with_address(&self, shared: SharedAddress, drops: &Drops) -> Option<Waits> {
        let wanted = self.sim.wanted();
        let (address, _) = wanted.addresses().next()?;
        let wrong_key = self.sim.truth.shared(|it| it.wrong_key).flatten();
        let works = |to: usize| {
            let there = Some(SharedAddress { holder: Some(to), keys: Some(to) });
            let has_keys = shared.keys == Some(to) && shared.holder == Some(to);
            self.is_usable(to)
                && (has_keys || wrong_key != Some(GATEWAYS[to]))
                && World { shared: there, ..self.sight.world.clone() }
                    .round_trip_from(to, self.route.table(), 0)
                    .is_ok()
        };
        if !self.can_move(address) || !(0..2).any(works) {
            return None;
        }
        let moved = self.sim.cloud.changed_by(address);
        let cause = self.sim.tape.with(|record| record.accepted.get(&moved?).map(|it| it.cause));
        let was_planned = matches!(cause, Some(Cause::Drain | Cause::Pin | Cause::Switchover));
        let tries = Waits { opening: true, next_try: !was_planned, ..Waits::default() };
        let Some(holder) = shared.holder else { return (0..2).all(works).then_some(tries) };
        let has_signs = |gateway: usize| self.sight.signs[gateway][0] == Signs::Fails;
        match self.sight.signs[holder][0] {
            Signs::Dead => Some(Waits { next_try: false, ..tries }),
            Signs::Works => {
                (works(holder) || drops.is_shown(self.sim, self.sight, self.route, holder)).then_some(tries)
            }
            Signs::Fails => Some(tries),
            // Without a single answer to anybody, nothing is a reason to move it.
            Signs::Silent | Signs::Mute => {
                has_signs(1 - holder).then_some(Waits { unknown_grace: true, ..tries })
            }
        }
    }

    /// Whether the cluster manages this route, knows where it points, may change that, and has a node that can.
    fn can_move(&self, route: &Route) -> bool {
        let (state, cloud) = (self.state, &self.sim.cloud);
        let is_it =
            |known: &&Route| (known.table(), known.destination()) == (route.table(), route.destination());
        let Some(known) = state.policy.routes.iter().find(is_it) else { return false };
        let Some(target) = cloud.target(route) else { return false };
        // Somebody has pointed it at something else than a path. That may be on purpose.
        let is_foreign = state.policy.path_by_target(known, &target).is_none();
        let repairs = known.drift == DriftAction::Repair
            && state.repairs(&known.id, state.log_now()) < state.policy.timing.drift_repairs
            && cloud.shows_routes();
        state.assignments.contains_key(&known.id)
            && !cloud.hides_edit(route, &target)
            && (!is_foreign || repairs)
            && self.majority.iter().any(|node| cloud.takes_calls_of(*node, route.role.as_ref()))
    }

    /// Whether the gateway's node works, and the policy has its instance and interface.
    fn is_usable(&self, gateway: usize) -> bool {
        let node = GATEWAYS[gateway];
        let both = self.state.policy.gateway_of_node(node).zip(self.sim.gateway(node));
        self.majority.contains(&node)
            && both.is_some_and(|(known, now)| {
                known.interface == now.interface
                    && self.sim.cloud.instance(&known.instance) == InstanceState::Running
            })
    }
}
