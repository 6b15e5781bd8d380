//! A route whose own probe is lost on a path that is `Up` tries another path, once. So does an address, if all probes of its routes are lost.
//!
//! The other routes of the path go along, unless a probe shows that it carries some traffic. Only then do the site's answers leave it, too.
//! If the probe is no better there, the probed host may be dead. Then all go back, and the next try waits.
//!
//! Without such a probe, the routes leave a gateway that is known to forward nothing.

use super::{Choice, Plan, Situation, Trials};
use crate::command::Cause;
use crate::evidence::{ProbeFact, Verdict};
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Probe, Route};
use crate::return_path;
use crate::state::{Assignment, Trial};
use crate::time::HumanMs;
use crate::verdict::route::{SITE_FOLLOWS_MS, Said, better, passage};
use crate::verdict::{Freshness, freshness};
use std::collections::{BTreeMap, BTreeSet};

/// After a rescue in vain, the same outage waits so many times `failback_max`: half an hour with the defaults.
const SAME_OUTAGE_WAITS: u64 = 3;

pub(super) fn plan(
    situation: &Situation<'_>,
    plan: &Plan,
    probes: &BTreeMap<&RouteId, Said<'_>>,
    trials: &mut Trials,
) {
    if planted(Bug::NeverRescued) {
        return;
    }
    let rescuer = Rescuer { situation, plan, probes: by_mover(&situation.state.policy, probes) };
    for (_, assignment, (_, fact)) in rescuer.probed() {
        let carries = fact.state == Verdict::Up || !rescuer.has_lasted(assignment, fact);
        *trials.carries.entry(assignment.path.clone()).or_insert(true) &= carries;
    }
    rescuer.begin(trials);
    rescuer.take_others_along(trials);
    rescuer.leave_dropping_gateways(trials);
}

/// An address has the best result of the probes of its routes.
fn by_mover<'a>(
    policy: &'a Policy,
    probes: &BTreeMap<&RouteId, Said<'a>>,
) -> BTreeMap<&'a RouteId, Said<'a>> {
    let mut best = BTreeMap::new();
    for (route, said) in probes.iter().filter_map(|(id, said)| Some((policy.route(id)?, *said))) {
        let known = best.entry(&policy.moves_with(route).unwrap_or(route).id).or_insert(said);
        *known = better(*known, said);
    }
    best
}

struct Rescuer<'a> {
    situation: &'a Situation<'a>,
    plan: &'a Plan,
    probes: BTreeMap<&'a RouteId, Said<'a>>,
}

impl<'a> Rescuer<'a> {
    /// The routes and addresses that have a probe.
    fn probed(&self) -> impl Iterator<Item = (&'a Route, &'a Assignment, Said<'a>)> {
        let state = self.situation.state;
        self.probes
            .iter()
            .filter_map(|(id, said)| Some((state.policy.route(id)?, state.assignments.get(id)?, *said)))
    }

    /// Of the paths of one route, only one is left at a time. Otherwise two routes would change places, and no answer would move.
    fn begin(&self, trials: &mut Trials) {
        let open = self.probed().filter_map(|(_, assignment, _)| assignment.open_trial());
        let mut left: BTreeSet<&PathId> = open.filter(|it| it.is_rescue()).map(|it| &it.from).collect();

        for (route, assignment, (probe, fact)) in self.probed().filter(|it| it.2.1.state == Verdict::Down) {
            trials.are_waiting = true;
            let is_repeated = self.was_in_vain(assignment, fact);
            if is_repeated {
                trials.lost_anyway.extend(self.situation.state.policy.probed_with(&route.id).cloned());
            }

            let here = &assignment.path;
            let has_its_turn = route.paths.iter().all(|path| path == here || !left.contains(path));
            let is_due = has_its_turn
                && self.is_watched_steadily(probe)
                && self.is_stopped(route, assignment, fact)
                && self.may_repeat(assignment, fact);
            // The probed host is probably still dead, and that is no reason to use a gateway on which somebody works.
            let is_worth_it = |to: &&PathId| is_due && !(is_repeated && self.is_drained(to));
            let Some(to) = self.other_path(route, here).filter(is_worth_it) else { continue };

            left.insert(here);
            let why = format!(
                "{here} is Up, but probe {} has had no answer for {}",
                probe.id,
                HumanMs(fact.for_ms)
            );
            trials.rescues.insert(route.id.clone(), rescue(to, why));
        }
    }

    /// A sender that has stood still reports the loss from before that, as if it had lasted.
    fn is_watched_steadily(&self, probe: &Probe) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        let mut heard = probe
            .observers
            .iter()
            .filter(|node| freshness(&state.policy, evidence, **node) == Freshness::Fresh);
        heard.any(|node| evidence.nodes.get(node).is_some_and(|facts| facts.heard_for_ms >= SITE_FOLLOWS_MS))
    }

    /// Whether nothing but the path explains the loss.
    fn is_stopped(&self, route: &Route, assignment: &Assignment, fact: &ProbeFact) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        let is_lost_there = |id: &RouteId| {
            let read = evidence.routes.get(id).and_then(|read| read.target.as_ref());
            read == Some(&assignment.target)
                && state.assignments.get(id).is_some_and(|own| self.has_lasted(own, fact))
        };

        assignment.open_trial().is_none()
            && !assignment.tries.on_trial
            && self.plan.is_sound(&assignment.path)
            && is_lost_there(&route.id)
            && state.policy.probed_with(&route.id).all(is_lost_there)
    }

    /// Whether the probe has been lost on the route's present path for longer than a site needs to follow.
    fn has_lasted(&self, assignment: &Assignment, fact: &ProbeFact) -> bool {
        fact.for_ms.min(self.situation.now.since_ms(assignment.called())) >= SITE_FOLLOWS_MS
    }

    /// Whether the probe has been lost since a rescue that has not helped.
    fn was_in_vain(&self, assignment: &Assignment, fact: &ProbeFact) -> bool {
        assignment
            .vain_rescue
            .as_ref()
            .is_some_and(|vain| fact.for_ms >= self.situation.now.since_ms(vain.at))
    }

    fn may_repeat(&self, assignment: &Assignment, fact: &ProbeFact) -> bool {
        let Situation { state, now, .. } = *self.situation;
        let first_wait_ms = match self.was_in_vain(assignment, fact) {
            true => SAME_OUTAGE_WAITS * state.policy.timing.failback_max_ms,
            false => state.policy.timing.failback_after_ms,
        };
        assignment.vain_rescue.as_ref().is_none_or(|vain| vain.after_wait(first_wait_ms) <= now)
    }

    /// A path on which traffic has stopped comes last, after a drained gateway.
    fn other_path(&self, route: &'a Route, here: &PathId) -> Option<&'a PathId> {
        let state = self.situation.state;
        let suits = |id: &&PathId| {
            let may_forward = !state.not_forwarded.contains(*id)
                && self.plan.fault_beyond(&state.policy, route, id, here).is_none();
            // Nothing can test a standby.
            let is_sound = route.address().is_some() || self.plan.is_sound(id);
            *id != here && may_forward && is_sound && self.plan.is_usable(state, route, id)
        };
        route
            .paths
            .iter()
            .filter(suits)
            .min_by_key(|id| (state.distrusted.contains_key(*id), self.is_drained(id)))
    }

    fn is_drained(&self, path: &PathId) -> bool {
        let state = self.situation.state;
        state.policy.path(path).and_then(|path| path.gateway.as_ref()).is_some_and(|it| state.is_drained(it))
    }

    /// Whether the site has answered through the new path all along. A stateful firewall then explains the loss, and the other routes of
    /// the old path may well work.
    fn has_joined_its_answers(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> bool {
        let state = self.situation.state;
        let was_in_use =
            || state.assignments.values().any(|it| it.path == trial.to && it.since < assignment.since);
        state.policy.announced_subnets(route).is_empty()
            && return_path::preferred_to(route, &trial.from).contains(&trial.to)
            && (return_path::can_tell(&state.policy, &trial.to).is_err() || was_in_use())
    }

    /// A route with a probe that is lost has its own rescue, and that of the others follows from it.
    fn leave_dropping_gateways(&self, trials: &mut Trials) {
        let state = self.situation.state;
        let has_lost_probe = |path: &PathId| {
            self.probed().any(|(_, it, (_, fact))| it.path == *path && fact.state == Verdict::Down)
        };

        for here in state.not_forwarded.intersection(&trials.not_forwarded).filter(|it| !has_lost_probe(it)) {
            let is_there = |route: &&Route| {
                state
                    .assignments
                    .get(&route.id)
                    .is_some_and(|it| it.path == *here && it.open_trial().is_none())
            };
            for route in state.policy.routes.iter().filter(is_there) {
                let to = self.other_path(route, here).filter(|to| self.takes_its_answers(route, here, to));
                let Some(to) = to else { continue };
                let why = format!("{here} is Up, but its gateway forwards nothing into it");
                trials.rescues.entry(route.id.clone()).or_insert_with(|| rescue(to, why));
            }
        }
    }

    /// Whether the site's answers would leave this path, too. If not, the move can't help. And if the gateway drops only the pings, it would
    /// part the packets from their answers, and no evidence could take that back.
    fn takes_its_answers(&self, route: &Route, here: &PathId, to: &PathId) -> bool {
        let policy = &self.situation.state.policy;
        let is_preferred =
            return_path::has_way_back(policy, route) && return_path::preferred_to(route, to).contains(here);
        let takes_no_answers = passage(policy, self.situation.evidence, here)
            .is_some_and(|counted| counted.is_one_way)
            && !planted(Bug::OneWayIgnored);

        !is_preferred || takes_no_answers || return_path::can_tell(policy, here).is_ok()
    }

    fn take_others_along(&self, trials: &mut Trials) {
        let Situation { state, now, .. } = *self.situation;
        let carries = |path: &PathId| {
            self.probed().any(|(_, it, (_, fact))| it.path == *path && fact.state == Verdict::Up)
        };
        for (leading, led, _) in self.probed() {
            let trial =
                led.trial.as_ref().filter(|it| it.is_rescue() && it.is_watched() && it.to == led.path);
            let Some(trial) = trial.filter(|it| it.is_open() || state.avoided_until(&it.from, now).is_some())
            else {
                continue;
            };
            if carries(&trial.from) || self.has_joined_its_answers(leading, led, trial) {
                continue;
            }

            let is_left_behind = |route: &&Route| {
                let assignment = state.assignments.get(&route.id);
                assignment.is_some_and(|it| it.path == trial.from && it.since <= led.since)
                    && self.plan.is_up(&trial.to)
                    && self.plan.is_usable(self.situation.state, route, &trial.to)
            };
            for route in state.policy.routes.iter().filter(is_left_behind) {
                let why = format!("the traffic of {} has stopped on {}", leading.id, trial.from);
                trials.rescues.entry(route.id.clone()).or_insert_with(|| rescue(&trial.to, why));
            }
        }
    }
}

fn rescue(to: &PathId, why: String) -> Choice {
    Choice::Move { to: to.clone(), cause: Cause::Rescue, reasons: vec![why] }
}
