//! An address and its routes move as one, or not at all.
//!
//! A route that moves with an address has no choice of its own. If the old path has failed, it moves at the same time as the address,
//! because nothing is left to lose. If the old path still works, it waits until EC2 has moved the address. So a refused call interrupts
//! nothing.
//!
//! Each move of the address is a try. Its tunnel must open, and the routes must follow. Otherwise it is rolled back. For a planned
//! move, this is a part of its trial.

use super::{Choice, Plan, Situation};
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::health::{Alarm, Code};
use crate::ids::PathId;
use crate::policy::{Address, Route};
use crate::state::Assignment;
use crate::time::HumanMs;

/// Selects the path of a route that moves with an address.
pub(super) fn choose(situation: &Situation<'_>, plan: &Plan, address: &Route, current: &PathId) -> Choice {
    let name = &address.id;
    let assignment = situation.state.assignments.get(name);
    let Some(assignment) = assignment.filter(|it| address.paths.contains(&it.path)) else {
        return Choice::Stay(vec![format!(
            "it moves with the address {name}, which is on none of its paths yet"
        )]);
    };
    let is = |path: &PathId, verdict| plan.path_verdict(path) == Some(verdict);
    let other = address.paths.iter().find(|path| **path != assignment.path);
    let still_there = other.filter(|other| is(other, Verdict::Up) && !situation.has_arrived(address));
    let to = still_there.unwrap_or(&assignment.path);
    let reasons = vec![format!("it moves with the address {name}, which is on {to}")];
    let moves_on = is(to, Verdict::Down) && other.is_some_and(|other| !is(other, Verdict::Down));
    // The node on the gateway that still has the address may be silent.
    let is_refused = assignment.failed_calls().next().is_some_and(|own| !own.may_stray());
    let waits = is_refused && !situation.has_arrived(address) && plan.may_work(current);
    if waits && *to != *current && *to == assignment.path {
        return Choice::Stay(vec![format!(
            "it moves with the address {name}, whose move to {to} has failed"
        )]);
    }
    if to == current || moves_on {
        return Choice::Stay(reasons);
    }
    Choice::Move { to: to.clone(), cause: Cause::WithAddress, reasons }
}

/// An address with an assignment, and the routes that move with it.
pub(super) struct Together<'a> {
    situation: &'a Situation<'a>,
    route: &'a Route,
    address: &'a Address,
    assignment: &'a Assignment,
}

impl<'a> Together<'a> {
    /// `None` for a route, and for an address that moves with another one.
    pub fn of(situation: &'a Situation<'a>, route: &'a Route) -> Option<Self> {
        let address = route.address().filter(|_| situation.state.policy.moves_with(route).is_none())?;
        Some(Self { situation, route, address, assignment: situation.state.assignments.get(&route.id)? })
    }

    /// The routes that move with it, without those that don't exist.
    fn routes(&self) -> impl Iterator<Item = (&'a Route, &'a Assignment)> {
        let Situation { state, evidence, .. } = *self.situation;
        let exists =
            |route: &&Route| evidence.routes.get(&route.id).is_none_or(|facts| facts.target.is_some());
        let routes = state.policy.moved_with(self.route).filter(exists);
        routes.filter_map(|route| Some((route, state.assignments.get(&route.id)?)))
    }

    fn is_here(&self, route: &Route, assignment: &Assignment) -> bool {
        assignment.target == self.assignment.target && self.situation.has_arrived(route)
    }

    /// A planned move must work for all routes. A failover has helped if it works for one.
    fn enough_routes_are_here(&self) -> bool {
        let (here, behind): (Vec<_>, Vec<_>) = self.routes().partition(|(route, it)| self.is_here(route, it));
        behind.is_empty() || !here.is_empty() && !self.assignment.tries_a_plan()
    }

    /// Whether its path is `Up`, and it is there with its routes.
    pub fn has_opened(&self, plan: &Plan) -> bool {
        plan.is_up(&self.assignment.path)
            && self.is_here(self.route, self.assignment)
            && self.enough_routes_are_here()
    }

    /// For how long the last of its routes has been with it.
    pub fn followed_ms(&self) -> Option<u64> {
        let here = self.routes().filter(|(route, it)| self.is_here(route, it));
        let last = here.map(|(_, it)| it.called()).max().unwrap_or(self.assignment.since);
        self.enough_routes_are_here().then(|| self.situation.now.since_ms(last))
    }

    /// Why a try has not succeeded, although its path is not `Down`.
    pub fn why_failed(&self, plan: &Plan) -> Option<String> {
        let (Assignment { path, tries, .. }, now) = (self.assignment, self.situation.now);
        if !(tries.on_trial && plan.may_work(path) && self.is_here(self.route, self.assignment)) {
            return None;
        }

        let within = HumanMs(self.address.opens_within_ms);
        let is_late = |since| now.since_ms(since) >= within.0;
        if self.assignment.tries_a_plan() && !plan.is_up(path) && is_late(self.assignment.called()) {
            return Some(format!("{path} has not come up within {within}"));
        }

        let is_stuck = |(route, it): &(&Route, &Assignment)| {
            it.target == self.assignment.target
                && !self.is_here(route, it)
                && it.failed_calls().last().is_some_and(|first| is_late(first.at))
        };
        let (stuck, _) = self.routes().find(is_stuck).filter(|_| !self.enough_routes_are_here())?;
        Some(format!("{} has not followed within {within}: its calls fail", stuck.id))
    }

    /// The alarm for a path on which its traffic has not flowed, until it may be tried again.
    pub fn failed_try(&self, to: &PathId) -> Option<Alarm> {
        let Situation { state, now, .. } = *self.situation;
        let failed = state.failed_try_of_address(to)?;
        let tried = format!("the last time, its traffic has not flowed on {to}");
        let alarm = |detail| Alarm::new(Code::AddressStays, &self.route.id, detail);
        match failed.asked_again.then(|| failed.until_for(&state.policy.timing, self.address)) {
            None => Some(alarm(format!("{tried}; it is tried again when an operator repeats the command"))),
            Some(at) => (now < at).then(|| {
                alarm(format!("{tried}; the next try is in {}", HumanMs(at.since_ms(now)))).with_remedy(
                    "wait: each try interrupts the traffic, so each waits longer than the one before",
                )
            }),
        }
    }

    /// Why a trial does not begin. It would interrupt the traffic, probably in vain.
    pub fn objection(&self, to: &PathId, cause: Cause) -> Option<Alarm> {
        let failed = self.failed_try(to).filter(|_| cause.is_asked_for());
        failed.or_else(|| self.route_left_behind(to)).filter(|_| cause.is_tried())
    }

    fn route_left_behind(&self, to: &PathId) -> Option<Alarm> {
        let Situation { state, evidence, .. } = *self.situation;
        let age_ms = |route: &Route| evidence.routes.get(&route.id).map(|facts| facts.age_ms);
        let newest_ms = age_ms(self.route).unwrap_or(0).min(state.policy.timing.observation_stale_after_ms());
        self.routes().find_map(|(route, _)| {
            let why = if self.situation.is_denied(route) {
                "EC2 denies the call that moves it"
            } else if age_ms(route).is_none_or(|age_ms| age_ms > newest_ms) {
                "the newest read has not shown it"
            } else {
                return None;
            };
            let detail = format!("it does not move to {to} without {}: {why}", route.id);
            let remedy = "give the nodes access to that route's table. The move then begins by itself";
            Some(Alarm::new(Code::AddressStays, &self.route.id, detail).with_remedy(remedy))
        })
    }
}
