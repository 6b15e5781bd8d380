//! Judges each open trial: keep the move, or roll it back.
//!
//! ```text
//!  a planned move ─► open ─┬─ its probe is answered after the move ──► verified
//!                          ├─ its probe is lost ──► back; rolled back, and the path is avoided for a while
//!                          └─ nothing can tell ───► unverified
//! ```
//!
//! A route without a probe goes back with one that has made the same move. But the probe of another route verifies nothing.

use super::{Choice, Plan, Situation, Trials, rescue};
use crate::command::{Cause, Record};
use crate::evidence::Verdict;
use crate::feature::Feature;
use crate::health::{Alarm, Code};
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::Route;
use crate::probe::ProbeTiming;
use crate::state::{Assignment, Trial};
use crate::time::{HumanMs, LogMs};
use crate::verdict::Prospect;
use crate::verdict::route::{SITE_FOLLOWS_MS, Said, probed};
use std::collections::BTreeMap;

/// A probe that is lost for this long after a move ends its trial. A stateful firewall drops packets for less, until the answers follow.
const LOST_MS: u64 = 2_000;

/// Answers count from this long after a move. Until then they may come from before it, or by the old way back.
const SETTLES_MS: u64 = 3_000;

/// A probe that says nothing for this long will not decide. Its sender has restarted by then, if it does.
const PATIENCE_MS: u64 = 20_000;

enum Finding {
    Open,
    Verified,
    Unverified,
    Failed(String),
}

pub(super) fn plan(situation: &Situation<'_>, plan: &mut Plan) {
    let state = situation.state;
    if !state.has(Feature::Trials) {
        return;
    }
    let judge = Judge::new(situation, plan);
    let mut trials = Trials::default();
    for route in &state.policy.routes {
        judge.decide(route, &mut trials);
    }
    rescue::plan(situation, plan, &judge.probes, &mut trials);

    plan.trials = trials;
    plan.alarms.extend(state.distrusted.keys().filter_map(|path| alarm(situation, path)));
}

fn alarm(situation: &Situation<'_>, path: &PathId) -> Option<Alarm> {
    let left = HumanMs(situation.state.avoided_until(path, situation.now)?.since_ms(situation.now));
    Some(Alarm::new(Code::PathAvoided, path, format!("routes try it again in {left}")))
}

struct Judge<'a> {
    situation: &'a Situation<'a>,
    plan: &'a Plan,
    probes: BTreeMap<&'a RouteId, Said<'a>>,
    /// The routes whose newest trial has had a probe.
    watched: Vec<(&'a RouteId, &'a Assignment)>,
}

impl<'a> Judge<'a> {
    fn new(situation: &'a Situation<'a>, plan: &'a Plan) -> Self {
        let Situation { state, evidence, .. } = *situation;
        let watched =
            state.assignments.iter().filter(|(_, it)| it.trial.as_ref().is_some_and(Trial::is_watched));
        Self { situation, plan, probes: probed(&state.policy, evidence), watched: watched.collect() }
    }

    fn decide(&self, route: &Route, trials: &mut Trials) {
        let Some(assignment) = self.situation.state.assignments.get(&route.id) else { return };
        let since_ms = self.situation.now.since_ms(assignment.since);
        trials.are_waiting |= assignment.cause == Some(Cause::TakenBack) && since_ms <= SITE_FOLLOWS_MS;
        let Some(trial) = assignment.open_trial() else { return };
        let keep = |is_verified| Record::Trial { route: route.id.clone(), began: trial.began, is_verified };
        let is_overdue = self.since_arrival_ms(route, assignment) >= Some(PATIENCE_MS);
        trials.are_waiting = true;

        let finding = match trial.is_watched() {
            true => self.by_own_probes(route, assignment, trial),
            false => self.by_other_routes(route, assignment, trial),
        };
        match finding {
            Finding::Verified => trials.results.push(keep(true)),
            Finding::Unverified => trials.results.push(keep(false)),
            Finding::Failed(why) if self.plan.is_usable(self.situation.state, route, &trial.from) => {
                let back =
                    Choice::Move { to: trial.from.clone(), cause: Cause::TakenBack, reasons: vec![why] };
                trials.ways_back.insert(route.id.clone(), back);
            }
            Finding::Open | Finding::Failed(_) => {
                trials.results.extend(is_overdue.then(|| keep(false)));
            }
        }
    }

    /// For how long the route has been where it is assigned. For an address, this counts from when its tunnel came up.
    fn since_arrival_ms(&self, route: &Route, assignment: &Assignment) -> Option<u64> {
        let Situation { state, now, .. } = *self.situation;
        let acknowledged = assignment.open_trial().and_then(|trial| trial.arrived);
        let shown = || self.situation.has_arrived(route).then(|| self.latest_effect(assignment));
        let since_ms = now.since_ms(acknowledged.or_else(shown)?);

        let path = self.plan.paths.get(&assignment.path)?;
        match path.prospect {
            Prospect::Works => Some(since_ms.min(path.for_ms)),
            Prospect::Unsure if state.policy.address_of(&assignment.path).is_none() => Some(since_ms),
            _ => None,
        }
    }

    /// When the newest call has taken effect at the latest, if it does so in time.
    fn latest_effect(&self, assignment: &Assignment) -> LogMs {
        assignment.called().plus_ms(self.situation.state.policy.timing.call_timeout_ms)
    }

    /// For how long the probe of a route has taken the path of this trial. A route of an address arrives after that.
    fn on_path_ms(&self, id: &RouteId, moved: &Route, assignment: &Assignment) -> Option<u64> {
        let Situation { state, now, .. } = *self.situation;
        let since_ms = self.since_arrival_ms(moved, assignment)?;
        if *id == moved.id {
            return Some(since_ms);
        }
        let (route, own) = (state.policy.route(id)?, state.assignments.get(id)?);
        let has_followed = own.path == assignment.path && self.situation.has_arrived(route);
        has_followed.then(|| since_ms.min(now.since_ms(own.called())))
    }

    fn by_own_probes(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Finding {
        let timing = &self.situation.state.policy.timing;
        let allowed_ms = if trial.is_rescue() { SITE_FOLLOWS_MS } else { LOST_MS };
        let mut all_are_answered = true;

        for id in &trial.watched {
            let Some((probe, fact)) = self.probes.get(id) else {
                all_are_answered = false;
                continue;
            };
            let on_path_ms = self.on_path_ms(id, route, assignment);
            let lost_ms =
                on_path_ms.or_else(|| self.stuck_ms(route, assignment, trial)).map(|ms| ms.min(fact.for_ms));
            if fact.state == Verdict::Down && lost_ms >= Some(allowed_ms) && !planted(Bug::NeverRolledBack) {
                return Finding::Failed(format!("probe {} gets no answer through {}", probe.id, trial.to));
            }

            let notices_ms = ProbeTiming::from(*probe).decides_within_ms() + timing.report_stale_after_ms;
            all_are_answered &= fact.state == Verdict::Up && on_path_ms >= Some(notices_ms.max(SETTLES_MS));
        }
        if all_are_answered { Finding::Verified } else { Finding::Open }
    }

    /// For how long EC2 should have made a planned move. The answers may have moved all the same, and a drained gateway makes a detour.
    fn stuck_ms(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Option<u64> {
        let Situation { state, now, .. } = *self.situation;
        let is_stuck = route.address().is_none() && !trial.is_rescue() && !self.situation.has_arrived(route);
        is_stuck.then(|| now.since_ms(assignment.since.plus_ms(state.policy.timing.call_timeout_ms)))
    }

    fn by_other_routes(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Finding {
        // An address has only its own try: each of its moves interrupts.
        let policy = &self.situation.state.policy;
        let is_same = |other: &Trial| route.address().is_none() && other.is_same_move(trial, policy);
        let has_failed =
            |other: &Assignment| other.failed_trial().is_some_and(is_same) && other.since >= assignment.since;
        if let Some((id, _)) = self.watched.iter().find(|(_, other)| has_failed(other)) {
            return Finding::Failed(format!("the traffic of {id} has not flowed after the same move"));
        }

        // A route with a probe may make the same move a moment later.
        let wait_ms = if self.probes.is_empty() { 0 } else { SETTLES_MS };
        let is_tried = |other: &Assignment| other.open_trial().is_some_and(is_same);
        let is_over = self.since_arrival_ms(route, assignment) >= Some(wait_ms)
            && !self.watched.iter().any(|(_, other)| is_tried(other));
        if is_over { Finding::Unverified } else { Finding::Open }
    }
}
