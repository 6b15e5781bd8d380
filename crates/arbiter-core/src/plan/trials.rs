//! Judges each open trial: keep the move, or roll it back.
//!
//! ```text
//!  a planned move ─► open ─┬─ its traffic flows after the move ──► verified
//!                          ├─ its traffic has stopped ──► back; rolled back, and the path is avoided for a while
//!                          └─ nothing can tell ───► unverified
//! ```
//!
//! The route's own probe decides. Without one, the counters of the tunnels do, and the pings of another gateway. A route also goes back with
//! one that has made the same move. But the probe of another route verifies nothing.

use super::counters::Counters;
use super::with_address::Together;
use super::{Choice, Plan, Situation, Trials, forwarding, rescue};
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
use crate::verdict::route::{SITE_FOLLOWS_MS, Said, is_forwarded, passage, probed};
use std::collections::BTreeMap;

/// A probe that is lost for this long after a move ends its trial. A stateful firewall drops packets for less, until the answers follow.
const LOST_MS: u64 = 2_000;

/// Answers count from this long after a move. Until then they may come from before it, or by the old way back.
const SETTLES_MS: u64 = 3_000;

/// A probe that says nothing for this long will not decide. Its sender has restarted by then, if it does.
const PATIENCE_MS: u64 = 20_000;

/// The pings of another gateway show a new fault within this time. So do the counters of a node that learns of the move late.
const FAULT_SHOWS_MS: u64 = 5_000;

/// After a rollback, TCP has resumed and the counters show steady traffic again within this time.
const STEADY_AGAIN_MS: u64 = 10_000;

enum Finding {
    Open,
    Verified,
    Unverified,
    Failed(String),
}

pub(super) fn plan(situation: &Situation<'_>, plan: &mut Plan) {
    let state = situation.state;
    let judge = Judge::new(situation, plan);
    let mut trials = Trials::default();
    if state.has(Feature::Trials) {
        forwarding::plan(situation, plan, &judge.probes, &mut trials);
        state.policy.routes.iter().for_each(|route| judge.decide(route, &mut trials));
        rescue::plan(situation, plan, &judge.probes, &mut trials);
    }
    state.policy.addresses().for_each(|(address, _)| judge.decide_opening(address, &mut trials));

    plan.trials = trials;
    plan.alarms.extend(state.policy.paths.iter().filter_map(|path| alarm(situation, &path.id)));
}

/// Whether a route has been rolled back so lately that its traffic may not show yet.
pub(super) fn recovers(assignment: &Assignment, now: LogMs) -> bool {
    let needs_counters = assignment.trial.as_ref().is_some_and(|it| it.counted.is_some() && !it.is_watched());
    let needed_ms = if needs_counters { STEADY_AGAIN_MS } else { SITE_FOLLOWS_MS };
    assignment.cause == Some(Cause::TakenBack) && now.since_ms(assignment.since) < needed_ms
}

fn alarm(situation: &Situation<'_>, path: &PathId) -> Option<Alarm> {
    if situation.state.not_forwarded.contains(path) {
        let alarm = Alarm::new(
            Code::PathAvoided,
            path,
            "its gateway no longer forwards the pings of another gateway",
        );
        return Some(alarm.with_remedy(
            "check the firewall of that gateway. It must forward the site's traffic, and pings from the interface `detour`. \
             The router must answer those through the tunnel",
        ));
    }
    let left = HumanMs(situation.state.avoided_until(path, situation.now)?.since_ms(situation.now));
    Some(Alarm::new(Code::PathAvoided, path, format!("routes try it again in {left}")))
}

struct Judge<'a> {
    situation: &'a Situation<'a>,
    plan: &'a Plan,
    probes: BTreeMap<&'a RouteId, Said<'a>>,
    /// The routes that their own evidence has sent back, each with the time of that.
    failed: Vec<(&'a RouteId, LogMs, &'a Trial)>,
    /// One open trial for each old and new path, and each kind of evidence.
    open: BTreeMap<(&'a PathId, &'a PathId, bool, bool), &'a Trial>,
    /// For each old and new path, how long ago the last route on trial has arrived. EC2 moves five in a second.
    last_arrival_ms: BTreeMap<(&'a PathId, &'a PathId), u64>,
}

impl<'a> Judge<'a> {
    fn new(situation: &'a Situation<'a>, plan: &'a Plan) -> Self {
        let Situation { state, evidence, .. } = *situation;
        let (failed, open, last_arrival_ms) = Default::default();
        let mut judge =
            Self { situation, plan, probes: probed(&state.policy, evidence), failed, open, last_arrival_ms };

        for (id, assignment) in &state.assignments {
            judge.failed.extend(assignment.failed_trial().map(|trial| (id, assignment.since, trial)));
            let Some(trial) = assignment.open_trial() else { continue };
            judge.open.insert((&trial.from, &trial.to, trial.is_watched(), trial.has_evidence()), trial);

            let own_ms = state.policy.route(id).and_then(|route| judge.since_arrival_ms(route, assignment));
            let Some(own_ms) = own_ms else { continue };
            let last_ms = judge.last_arrival_ms.entry((&trial.from, &trial.to)).or_insert(own_ms);
            *last_ms = own_ms.min(*last_ms);
        }
        judge
    }

    fn decide(&self, route: &Route, trials: &mut Trials) {
        let Some(assignment) = self.situation.state.assignments.get(&route.id) else { return };
        trials.are_waiting |= recovers(assignment, self.situation.now);
        let Some(trial) = assignment.open_trial() else { return };
        let keep = |is_verified| Record::Trial { route: route.id.clone(), began: trial.began, is_verified };
        let is_overdue = self.since_all_arrived_ms(route, assignment, trial) >= Some(PATIENCE_MS);
        trials.are_waiting = true;

        let finding = self.finding(route, assignment, trial);
        if matches!(finding, Finding::Open | Finding::Failed(_)) && self.situation.has_arrived(route) {
            trials.awaited.insert(route.id.clone());
        }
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

    /// Each move of an address is also tried for whether its tunnel opens, and its routes follow. So is a failover.
    fn decide_opening(&self, address: &Route, trials: &mut Trials) {
        let Some(assignment) = self.situation.state.assignments.get(&address.id) else { return };
        let Some(together) = Together::of(self.situation, address) else { return };

        let awaits_probe = assignment.open_trial().is_some_and(Trial::is_watched);
        if together.is_proved(self.plan) && !awaits_probe {
            trials.results.push(Record::Proved { address: address.id.clone(), index: assignment.index });
        }
        trials.ways_back.extend(together.way_back(self.plan).map(|back| (address.id.clone(), back)));
    }

    fn finding(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Finding {
        let Trial { from, to, .. } = trial;
        if self.situation.state.not_forwarded.contains(to) && !trial.is_rescue() {
            return Finding::Failed(format!("the gateway of {to} forwards nothing into it"));
        }

        let counters = Counters::of(self.situation, trial);
        let finding = match trial.is_watched() {
            true => self.by_own_probes(route, assignment, trial),
            false => self.without_probe(route, assignment, trial, counters.as_ref()),
        };
        match counters.and_then(|counters| counters.answers_stay_ms()) {
            _ if matches!(finding, Finding::Failed(_)) => finding,
            Some(SITE_FOLLOWS_MS..) => {
                Finding::Failed(format!("the site still answers through {from}, and not through {to}"))
            }
            Some(_) => Finding::Open,
            None => finding,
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

    /// The same for the last of the routes that make this move together.
    fn since_all_arrived_ms(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Option<u64> {
        self.since_arrival_ms(route, assignment)
            .and(self.last_arrival_ms.get(&(&trial.from, &trial.to)).copied())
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
        // The answers follow a rescue only when the last route has left.
        let may_fail =
            !trial.is_rescue() || self.since_all_arrived_ms(route, assignment, trial) >= Some(allowed_ms);
        let mut all_are_answered = true;

        for id in &trial.watched {
            let Some((probe, fact)) = self.probes.get(id) else {
                all_are_answered = false;
                continue;
            };
            let on_path_ms = self.on_path_ms(id, route, assignment);
            let lost_ms =
                on_path_ms.or_else(|| self.stuck_ms(route, assignment, trial)).map(|ms| ms.min(fact.for_ms));
            let is_lost = fact.state == Verdict::Down && lost_ms >= Some(allowed_ms);
            if is_lost && may_fail && !planted(Bug::NeverRolledBack) {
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

    fn without_probe(
        &self,
        route: &Route,
        assignment: &Assignment,
        trial: &Trial,
        counters: Option<&Counters<'_>>,
    ) -> Finding {
        // An address has only its own try: each of its moves interrupts.
        let policy = &self.situation.state.policy;
        let is_same = |other: &Trial| route.address().is_none() && other.is_same_move(trial, policy);
        if let Some((id, ..)) =
            self.failed.iter().find(|(_, at, other)| *at >= assignment.since && is_same(other))
        {
            return Finding::Failed(format!("the traffic of {id} has not flowed after the same move"));
        }

        // The counters show all routes together.
        let arrived_ms = match counters {
            Some(_) => self.since_all_arrived_ms(route, assignment, trial),
            None => self.since_arrival_ms(route, assignment),
        };
        let is_probed_there = forwarding::is_answered_on(self.situation, &self.probes, &trial.to);
        let stopped = counters
            .filter(|_| arrived_ms >= Some(LOST_MS) && !is_probed_there && !planted(Bug::CountersIgnored));
        if let Some(why) = stopped.and_then(|counters| counters.why_stopped(route)) {
            return Finding::Failed(why);
        }

        let needs_target = !is_probed_there && !trial.is_rescue() && route.address().is_none();
        if needs_target && let Some(finding) = self.without_word_of_target(trial, counters.is_some()) {
            return finding;
        }

        let knows_more = |other: &Trial| other.is_watched() || other.has_evidence() && !trial.has_evidence();
        let awaits_other = self.open.values().any(|other| knows_more(other) && is_same(other));
        let has_taken_over = counters.is_some_and(Counters::has_taken_over);
        let wait_ms = if has_taken_over { SETTLES_MS } else { self.wait_without_probe_ms(trial) };
        if awaits_other || arrived_ms < Some(wait_ms) {
            Finding::Open
        } else if has_taken_over {
            Finding::Verified
        } else {
            Finding::Unverified
        }
    }

    /// Nothing else can tell while the node of the new path is silent, or has only just returned. The old path is known to have worked.
    fn without_word_of_target(&self, trial: &Trial, has_counters: bool) -> Option<Finding> {
        let Situation { state, evidence, .. } = *self.situation;
        let Trial { from, to, .. } = trial;
        let is_pinged = is_forwarded(&state.policy, evidence, to);
        let unknown_ms =
            self.plan.paths.get(to).filter(|it| it.verdict == Verdict::Unknown).map(|it| it.for_ms);
        let has_traffic = passage(&state.policy, evidence, to).is_some_and(|it| it.sent > 0);

        if unknown_ms >= Some(LOST_MS) && self.plan.is_up(from) && !planted(Bug::SilentTargetKept) {
            return Some(Finding::Failed(format!(
                "{to} has become Unknown, so nothing can show that traffic flows"
            )));
        }
        let awaits_counters = trial.counted.is_some() && !has_counters;
        let awaits_pings = is_pinged == Some(false) && !has_traffic;
        (awaits_counters || awaits_pings || unknown_ms.is_some() && is_pinged.is_some())
            .then_some(Finding::Open)
    }

    /// How long anything that could end the trial needs. A route with a probe may make the same move a moment later.
    fn wait_without_probe_ms(&self, trial: &Trial) -> u64 {
        let Situation { state, evidence, .. } = *self.situation;
        let is_carried = forwarding::carries_traffic(self.situation, &self.probes, &trial.to);
        let awaits_pings = !is_carried && is_forwarded(&state.policy, evidence, &trial.to).is_some();
        if awaits_pings || trial.counted.is_some_and(|counted| counted.from.is_steady) {
            FAULT_SHOWS_MS
        } else if trial.counted.is_some() || !self.probes.is_empty() {
            SETTLES_MS
        } else {
            0
        }
    }
}
