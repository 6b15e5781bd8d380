//! T1: if one thing that the cluster may do would bring a subnet's traffic back, and a majority can do it, the traffic is back within a
//! bound. L4 is the same for a path that is `Up`. It is checked all the time, and not only when all faults have ended.

use super::drops::Drops;
use super::shown::has_probe;
use super::sight::{LOOK_MS, Sight, Signs, has_majority_with_bad_connections};
use crate::cluster::exemption::Exemption;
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
type Waits = &'static [Exemption];

/// A route whose traffic the cluster could bring back.
struct Stopped {
    since_ms: u64,
    /// The time for each kind of wait that has applied since then. Each counts once.
    waits_ms: BTreeMap<Exemption, u64>,
    /// The most routes that were stopped at the same time.
    among: u64,
    /// The leader, if EC2 has taken its calls at the last look.
    caller: Option<NodeId>,
    reported: bool,
}

impl Stopped {
    const fn since(since_ms: u64) -> Self {
        Self { since_ms, waits_ms: BTreeMap::new(), among: 0, caller: None, reported: false }
    }

    /// The wait to which the present moment belongs. The waits come first, one after the other.
    fn running_wait(&self, now_ms: u64) -> Option<Exemption> {
        let mut end_ms = self.since_ms;
        for (wait, ms) in &self.waits_ms {
            end_ms += ms;
            if now_ms < end_ms {
                return Some(*wait);
            }
        }
        None
    }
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
        let outside = lost.first().and_then(|_| why_nobody_acts(sim, sight));

        for (place, route, at) in &lost {
            let case = outside.map_or_else(|| Case::of(sim, sight, route), Err);
            let waits = match case.and_then(|case| case.chance(drops)) {
                Ok(waits) => waits,
                Err(exemption) => {
                    if carriers(sim, sight, site_of(route)).next().is_some() {
                        sim.excuse(exemption, LOOK_MS);
                    }
                    continue;
                }
            };

            let mut stopped = self.follow(sim, sight, route, before.remove(place), waits);
            stopped.among = stopped.among.max(lost.len() as u64);
            let stopped_ms = sight.now_ms - stopped.since_ms;
            let allowed_ms = stopped.waits_ms.values().sum::<u64>() + PER_ROUTE_MS * stopped.among;
            let beyond_ms = stopped_ms.saturating_sub(allowed_ms);
            sim.trace.with(|record| record.longest_stopped_ms = record.longest_stopped_ms.max(beyond_ms));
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

    /// Goes on with the time of a route, or begins it.
    fn follow(
        &self,
        sim: &Sim,
        sight: &Sight,
        route: &Route,
        known: Option<Stopped>,
        waits: Waits,
    ) -> Stopped {
        let now_ms = sight.now_ms;
        let can_call = |node: NodeId| sim.cloud.takes_calls_of(node, route.role.as_ref());
        let mut stopped = known.unwrap_or(Stopped::since(now_ms));
        if !stopped.caller.is_none_or(can_call) {
            sim.excuse(Exemption::CallerRefused, now_ms - stopped.since_ms);
            stopped = Stopped::since(now_ms);
        }
        stopped.caller = sim.leader().filter(|leader| can_call(*leader));

        for wait in waits {
            stopped.waits_ms.entry(*wait).or_insert_with(|| self.wait_ms(sim, *wait, now_ms));
        }
        if let Some(wait) = stopped.running_wait(now_ms).filter(|wait| waits.contains(wait)) {
            sim.excuse(wait, LOOK_MS);
        }
        stopped
    }

    fn watch_address(&mut self, sight: &Sight, flows: bool) {
        let holder = sight.world.shared.and_then(|shared| shared.holder);
        let works = flows && holder.is_some_and(|holder| sight.signs[holder][0] == Signs::Works);
        self.address_works_since_ms = works.then(|| self.address_works_since_ms.unwrap_or(sight.now_ms));
        if self.address_works_since_ms.is_some_and(|since_ms| sight.now_ms - since_ms >= BOUND_MS) {
            self.address_worked_ms = sight.now_ms;
        }
    }

    fn wait_ms(&self, sim: &Sim, wait: Exemption, now_ms: u64) -> u64 {
        let timing = &sim.policy.timing;
        let address = sim.policy.addresses().next().map_or(Address::default(), |(_, it)| it.clone());
        match wait {
            Exemption::UnknownGrace => timing.unknown_grace_ms,
            Exemption::Opening => address.opens_within_ms,
            // It is at most as long as the tries have lasted.
            Exemption::NextTry => {
                address.retry_after_ms.max(now_ms - self.address_worked_ms + address.opens_within_ms)
            }
            _ => 0,
        }
    }
}

/// What keeps the cluster from acting on any route.
fn why_nobody_acts(sim: &Sim, sight: &Sight) -> Option<Exemption> {
    let Some(state) = sight.majority.as_ref().and(sight.state.as_ref()) else {
        let is_connected = has_majority_with_bad_connections(sim);
        return Some(if is_connected { Exemption::BadConnection } else { Exemption::NoMajority });
    };

    if state.overrides.pause.is_some() || state.overrides.mode != Mode::Act {
        return Some(Exemption::Halted);
    }
    state.too_young(state.log_now()).map(|_| Exemption::FirstWait)
}

/// The gateways through which traffic could flow. Without one, there is nothing to excuse.
fn carriers(sim: &Sim, sight: &Sight, site: usize) -> impl Iterator<Item = usize> {
    let wrong_key = sim.truth.shared(|shared| shared.wrong_key).flatten().filter(|_| site == 0);
    sight.gateways().filter(move |number| {
        let gateway = sight.world.gateways[*number];
        gateway.runs && gateway.forwards && gateway.lines[site] && wrong_key != Some(GATEWAYS[*number])
    })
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
    fn of(sim: &'a Sim, sight: &'a Sight, route: &'a Route) -> Result<Self, Exemption> {
        let (majority, state) =
            sight.majority.as_deref().zip(sight.state.as_deref()).ok_or(Exemption::NoMajority)?;
        Ok(Self { sim, sight, majority, state, route, site: site_of(route) })
    }

    /// What the cluster may wait for, or why nothing that it can know and do brings the traffic back.
    fn chance(&self, drops: &Drops) -> Result<Waits, Exemption> {
        if self.can_tell_the_router() {
            return Ok(&[]);
        }
        self.can_move(self.route)?;
        if let Some(shared) = self.sight.world.shared.filter(|_| self.site == 0) {
            return self.with_address(shared, drops);
        }

        let here = self.sight.world.gateway(self.route.table(), self.site);
        let works = |to: &usize| {
            Some(*to) != here
                && self.is_usable(*to)
                && self.sight.world.round_trip_after_move(*to, self.route.table(), self.site).is_ok()
        };
        let signs = |gateway: usize| self.sight.signs[gateway][self.site];
        let Some(here) = here else {
            // The cluster brings it back to its own path. So that one must work, whichever it is.
            let all_work = self.sight.gateways().all(|to| works(&to) && signs(to) == Signs::Works);
            return if all_work {
                Ok(&[])
            } else {
                Err(self.why_no_target().unwrap_or(Exemption::ForeignTarget))
            };
        };

        let others = self.sight.gateways().filter(works).map(signs);
        let best = others.max_by_key(|signs| (*signs == Signs::Works, *signs == Signs::Mute));
        let best = best.ok_or_else(|| self.why_no_target().unwrap_or(Exemption::AnswersLost))?;
        match (signs(here), best) {
            (Signs::Dead, _) | (Signs::Fails, Signs::Works | Signs::Mute) => Ok(&[]),
            (Signs::Works, Signs::Works) if drops.is_shown(self.sim, self.sight, self.route, here) => Ok(&[]),
            (Signs::Works, Signs::Works) => Err(self.why_unseen(here, drops)),
            // A node that does not work with the others may still be heard, and its probes are answered.
            (Signs::Silent, _) if self.sight.own_signs[here][self.site] == Signs::Works => {
                Err(self.why_unseen(here, drops))
            }
            (Signs::Silent | Signs::Mute, Signs::Works) => Ok(&[Exemption::UnknownGrace]),
            _ => Err(Exemption::NoBetter),
        }
    }

    /// Why the cluster may use none of the gateways through which traffic could flow. `None` if it may use one.
    fn why_no_target(&self) -> Option<Exemption> {
        let carriers = || carriers(self.sim, self.sight, self.site);
        if carriers().any(|gateway| self.is_usable(gateway)) {
            return None;
        }
        let is_heard = carriers().any(|gateway| self.majority.contains(&GATEWAYS[gateway]));
        Some(if is_heard { Exemption::PolicyOutdated } else { Exemption::TargetAway })
    }

    /// Why nothing shows the loss on a path whose probes are answered.
    fn why_unseen(&self, here: usize, drops: &Drops) -> Exemption {
        if self.sight.world.carries(here, self.site) && !self.sight.drops_route(here, self.route) {
            Exemption::AnswersElsewhere
        } else if has_probe(self.sim, self.sight, self.route) {
            Exemption::EvidenceMuted
        } else if drops.is_shown_by_link(self.sim, here, self.site)
            && drops.answers_may_stay(self.sim, self.route, here)
        {
            Exemption::AnswersUnknown
        } else {
            Exemption::LooksWell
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

    fn with_address(&self, shared: SharedAddress, drops: &Drops) -> Result<Waits, Exemption> {
        let wanted = self.sim.wanted();
        let (address, _) = wanted.addresses().next().ok_or(Exemption::NotAdopted)?;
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
        self.can_move(address)?;
        if !(0..2).any(works) {
            return Err(self.why_no_target().unwrap_or(Exemption::AnswersLost));
        }

        let moved = self.sim.cloud.changed_by(address);
        let cause = self.sim.trace.with(|record| record.accepted.get(&moved?).map(|it| it.cause));
        let was_planned = matches!(cause, Some(Cause::Drain | Cause::Pin | Cause::Switchover));
        let tries: Waits =
            if was_planned { &[Exemption::Opening] } else { &[Exemption::Opening, Exemption::NextTry] };
        let Some(holder) = shared.holder else {
            return if (0..2).all(works) { Ok(tries) } else { Err(Exemption::ForeignTarget) };
        };

        match self.sight.signs[holder][0] {
            Signs::Dead => Ok(&[Exemption::Opening]),
            Signs::Fails => Ok(tries),
            Signs::Works if works(holder) || drops.is_shown(self.sim, self.sight, self.route, holder) => {
                Ok(tries)
            }
            Signs::Works => Err(self.why_unseen(holder, drops)),
            // Without a single answer to anybody, nothing is a reason to move it.
            Signs::Silent | Signs::Mute if self.sight.signs[1 - holder][0] != Signs::Fails => {
                Err(Exemption::AddressUnanswered)
            }
            Signs::Silent | Signs::Mute if was_planned => Ok(&[Exemption::UnknownGrace, Exemption::Opening]),
            Signs::Silent | Signs::Mute => {
                Ok(&[Exemption::UnknownGrace, Exemption::Opening, Exemption::NextTry])
            }
        }
    }

    /// The cluster must manage this route, know where it points, be allowed to change that, and have a node that can.
    fn can_move(&self, route: &Route) -> Result<(), Exemption> {
        let (state, cloud) = (self.state, &self.sim.cloud);
        let is_it =
            |known: &&Route| (known.table(), known.destination()) == (route.table(), route.destination());
        let known =
            state.policy.routes.iter().find(is_it).filter(|it| state.assignments.contains_key(&it.id));
        let (known, target) = known.zip(cloud.target(route)).ok_or(Exemption::NotAdopted)?;
        if cloud.hides_edit(route, &target) {
            return Err(Exemption::EditUnread);
        }

        // Somebody has pointed it at something else than a path. That may be on purpose.
        let is_foreign = state.policy.path_by_target(known, &target).is_none();
        let repairs = known.drift == DriftAction::Repair
            && state.repairs(&known.id, state.log_now()) < state.policy.timing.drift_repairs
            && cloud.shows_routes();
        if is_foreign && !repairs {
            return Err(Exemption::ForeignTarget);
        }

        let can_call = self.majority.iter().any(|node| cloud.takes_calls_of(*node, route.role.as_ref()));
        if can_call { Ok(()) } else { Err(Exemption::CallsRefused) }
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
