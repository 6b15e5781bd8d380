//! What the evidence says about an open trial.
//!
//! Each kind of evidence has a finding, and the gravest one counts. A route's own probe outranks all that can only guess at its traffic.

use super::counters::Counters;
use super::with_address::Together;
use super::{Plan, Situation, forwarding};
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::forwarded::{Assessment, Gap, Proof};
use crate::ids::{NodeId, PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Probe, Route, Subject};
use crate::probe::ProbeTiming;
use crate::return_path;
use crate::state::{Assignment, Drill, Trial};
use crate::time::LogMs;
use crate::verdict::route::{SETTLES_MS, SITE_FOLLOWS_MS, Said, is_forwarded, passage, probed};
use crate::verdict::{Freshness, Viability, freshness};
use std::collections::BTreeMap;

/// A probe that is lost for this long after a move ends its trial. A stateful firewall drops packets for less, until the answers follow.
const LOST_MS: u64 = 2_000;

/// The pings of another gateway show a new fault within this time. So do the counters of a node that learns of the move late.
const FAULT_SHOWS_MS: u64 = 5_000;

/// A route whose trial has ended still counts as part of the same move for this long. A trial lasts at most 20 s.
const SAME_MOVE_MS: u64 = 30_000;

/// What one kind of evidence says. The gravest comes last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Unverified,
    Verified,
    Open,
    Failed(String),
}

impl Finding {
    /// For evidence that can only delay the result.
    const fn open_while(is_awaited: bool) -> Self {
        if is_awaited { Self::Open } else { Self::Unverified }
    }
}

/// The best evidence that a trial has of its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Basis {
    Nothing,
    Counters,
    Probe,
}

impl Basis {
    fn of(trial: &Trial) -> Self {
        match trial.counted {
            _ if trial.is_watched() => Self::Probe,
            Some(_) => Self::Counters,
            None => Self::Nothing,
        }
    }
}

/// An open trial, with what several kinds of evidence need.
struct Case<'a> {
    route: &'a Route,
    assignment: &'a Assignment,
    trial: &'a Trial,
    counters: Option<Counters<'a>>,
    /// The probe of some route is answered through the new path.
    is_probed_there: bool,
}

pub(super) struct Judge<'a> {
    pub situation: &'a Situation<'a>,
    pub plan: &'a Plan,
    pub probes: BTreeMap<&'a RouteId, Said<'a>>,
    /// The routes that their own evidence has sent back, each with the time of that.
    failed: Vec<(&'a RouteId, LogMs, &'a Trial)>,
    /// One open trial for each old and new path, and each kind of evidence.
    open: BTreeMap<(&'a PathId, &'a PathId, Basis), &'a Trial>,
    /// For each old and new path, how long ago the last route on trial has arrived. EC2 moves five in a second.
    last_arrival_ms: BTreeMap<(&'a PathId, &'a PathId), u64>,
    /// And how many routes make this move.
    movers: BTreeMap<(&'a PathId, &'a PathId), usize>,
}

impl<'a> Judge<'a> {
    pub fn new(situation: &'a Situation<'a>, plan: &'a Plan) -> Self {
        let Situation { state, evidence, .. } = *situation;
        let (failed, open, last_arrival_ms, movers) = Default::default();
        let mut judge = Self {
            situation,
            plan,
            probes: probed(&state.policy, evidence),
            failed,
            open,
            last_arrival_ms,
            movers,
        };

        for (id, assignment) in &state.assignments {
            judge.failed.extend(assignment.failed_trial().map(|trial| (id, assignment.since, trial)));
            let is_recent =
                |trial: &&Trial| trial.is_open() || situation.now.since_ms(trial.began_at) < SAME_MOVE_MS;
            let Some(trial) = assignment.trial.as_ref().filter(is_recent) else { continue };
            *judge.movers.entry((&trial.from, &trial.to)).or_default() +=
                usize::from(assignment.path == trial.to);
            if !trial.is_open() {
                continue;
            }

            judge.open.insert((&trial.from, &trial.to, Basis::of(trial)), trial);

            let own_ms = state.policy.route(id).and_then(|route| judge.since_arrival_ms(route, assignment));
            let Some(own_ms) = own_ms else { continue };
            let last_ms = judge.last_arrival_ms.entry((&trial.from, &trial.to)).or_insert(own_ms);
            *last_ms = own_ms.min(*last_ms);
        }
        judge
    }

    pub fn finding(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Finding {
        let counters = Counters::of(self.situation, trial);
        let is_probed_there = forwarding::is_answered_on(self.situation, &self.probes, &trial.to);
        let case = Case { route, assignment, trial, counters, is_probed_there };

        let measured = self.by_forwarded_probes(&case);
        let of_traffic = match (trial.is_watched(), measured) {
            (true, _) if self.has_lost_its_probes(trial) => self.without_its_probes(&case),
            (true, _) => self.by_own_probes(&case),
            (false, Some(measured)) => self.by_other_routes(&case).max(measured),
            (false, None) => {
                self.by_other_routes(&case).max(self.by_counters(&case)).max(self.by_node_of_target(&case))
            }
        };

        let of_path = self.by_fault(&case).max(self.by_pings(trial)).max(self.by_opening(route));
        of_traffic.max(of_path).max(self.by_return_traffic(&case))
    }

    fn by_fault(&self, case: &Case<'_>) -> Finding {
        let Trial { from, to, .. } = case.trial;
        let fault = self.plan.fault_beyond(&self.situation.state.policy, case.route, to, from);
        fault.map_or(Finding::Unverified, |fault| Finding::Failed(fault.to_string()))
    }

    /// `None` if they can't tell. Then the other evidence decides.
    fn by_forwarded_probes(&self, case: &Case<'_>) -> Option<Finding> {
        match self.plan.assessment(&case.route.id, &case.trial.to)? {
            Assessment::Unmeasured(Gap::NoResult | Gap::NoReply { is_in_use: true }) => None,
            Assessment::Unmeasured(Gap::HostSilent { host, for_ms }) => {
                let moved_ms = self.situation.now.since_ms(case.trial.began_at);
                ((*for_ms)? < moved_ms)
                    .then(|| Finding::Failed(format!("{host} has not answered since the move")))
            }
            _ if self.proof(case).is_some() => Some(Finding::Verified),
            _ => Some(Finding::Open),
        }
    }

    /// What the forwarded probes have shown since the move.
    fn proof(&self, case: &Case<'_>) -> Option<&'a Proof> {
        let Assessment::Passes(proof) = self.plan.assessment(&case.route.id, &case.trial.to)? else {
            return None;
        };
        (proof.in_use_age_ms? < self.situation.now.since_ms(case.trial.began_at)).then_some(proof)
    }

    /// A drained gateway must not go while the site, although it was told, still answers through it.
    fn by_return_traffic(&self, case: &Case<'_>) -> Finding {
        let Some(proof) = self.proof(case).filter(|proof| proof.reaches_host) else {
            return by_answers(case);
        };
        let Trial { from, to, cause, .. } = case.trial;
        let is_told = return_path::can_tell(&self.situation.state.policy, from).is_ok();

        if *cause == Cause::Drain && is_told && proof.returns_through.as_ref() == Some(from) {
            return Finding::Failed(format!("the site still answers through {from}, and not through {to}"));
        }
        Finding::Unverified
    }

    fn by_pings(&self, trial: &Trial) -> Finding {
        match self.situation.state.not_forwarded.contains(&trial.to) && !trial.is_rescue() {
            true => Finding::Failed(format!("the gateway of {} forwards nothing into it", trial.to)),
            false => Finding::Unverified,
        }
    }

    /// The tunnel of an address must open, and its routes must follow.
    fn by_opening(&self, route: &Route) -> Finding {
        let Some(together) = Together::of(self.situation, route) else { return Finding::Unverified };
        let is_awaited = !together.has_opened(self.plan);
        together.why_failed(self.plan).map_or(Finding::open_while(is_awaited), Finding::Failed)
    }

    /// For how long the route has been where it is assigned. For an address, this counts from when its tunnel came up.
    fn since_arrival_ms(&self, route: &Route, assignment: &Assignment) -> Option<u64> {
        let Situation { state, now, .. } = *self.situation;
        let acknowledged = assignment.open_trial().and_then(|trial| trial.arrived);
        let shown = || self.situation.has_arrived(route).then(|| self.latest_effect(assignment));
        let since_ms = now.since_ms(acknowledged.or_else(shown)?);

        let path = self.plan.paths.get(&assignment.path)?;
        match path.viability {
            Viability::Works => Some(since_ms.min(path.for_ms)),
            Viability::Unsure if state.policy.address_of(&assignment.path).is_none() => Some(since_ms),
            _ => None,
        }
    }

    /// The same for the last of the routes that make this move together.
    pub fn since_all_arrived_ms(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Option<u64> {
        let own_ms = self.since_arrival_ms(route, assignment)?;
        match Together::of(self.situation, route) {
            Some(together) => together.followed_ms().map(|followed_ms| followed_ms.min(own_ms)),
            None => self.last_arrival_ms.get(&(&trial.from, &trial.to)).copied(),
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

    fn by_own_probes(&self, case: &Case<'_>) -> Finding {
        let Case { route, assignment, trial, .. } = *case;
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

    /// Whether all nodes that send the probes of a planned move have fallen silent.
    fn has_lost_its_probes(&self, trial: &Trial) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        let is_watched =
            |probe: &&Probe| matches!(&probe.subject, Subject::Route(id) if trial.watched.contains(id));
        let is_silent = |node: &NodeId| {
            matches!(freshness(&state.policy, evidence, *node), Freshness::Stale { for_ms: LOST_MS.. })
        };

        let are_unheard = trial.watched.iter().all(|id| !self.probes.contains_key(id));
        let mut senders =
            state.policy.probes.iter().filter(is_watched).flat_map(|it| &it.observers).peekable();
        are_unheard && !trial.is_rescue() && senders.peek().is_some() && senders.all(is_silent)
    }

    /// The old path is known to have worked. So the route stays only if the counters speak for the new one. They don't show what its probe
    /// would have.
    fn without_its_probes(&self, case: &Case<'_>) -> Finding {
        let trial = case.trial;
        let counted_ms = self.counted_ms(case);
        match case.counters.as_ref().is_some_and(|counters| self.shows_its_traffic(trial, counters)) {
            true if counted_ms >= Some(SETTLES_MS) => Finding::Unverified,
            false if counted_ms >= Some(LOST_MS) && self.fails_by_silence(case) => Finding::Failed(format!(
                "the node that sends its probe is silent, so nothing shows that traffic flows through {}",
                trial.to
            )),
            _ => Finding::Open,
        }
    }

    /// Whether a move is rolled back if its evidence falls silent. The return from a drill is not: that path has just carried the traffic.
    fn fails_by_silence(&self, case: &Case<'_>) -> bool {
        // The drill may give up before the trial is over.
        let returns_from = |drill: &Drill| {
            let is_its_move = !drill.ahead.is_empty() || case.trial.began < drill.step_began;
            is_its_move && drill.route == case.route.id && drill.start == case.trial.to
        };
        !self.situation.state.drill.as_ref().is_some_and(returns_from) && !planted(Bug::SilentTargetKept)
    }

    /// For how long EC2 should have made a planned move. The answers may have moved all the same, and a drained gateway makes a detour.
    fn stuck_ms(&self, route: &Route, assignment: &Assignment, trial: &Trial) -> Option<u64> {
        let Situation { state, now, .. } = *self.situation;
        let is_stuck = route.address().is_none() && !trial.is_rescue() && !self.situation.has_arrived(route);
        is_stuck.then(|| now.since_ms(assignment.since.plus_ms(state.policy.timing.call_timeout_ms)))
    }

    /// A route goes back with one that has made the same move, and waits for one that knows more. That verifies nothing.
    fn by_other_routes(&self, case: &Case<'_>) -> Finding {
        let Case { route, assignment, trial, .. } = *case;
        // An address has only its own trial: each of its moves interrupts.
        let policy = &self.situation.state.policy;
        let is_same = |other: &Trial| route.address().is_none() && other.is_same_move(trial, policy);

        let failed = self.failed.iter().find(|(_, at, other)| *at >= assignment.since && is_same(other));
        if let Some((id, ..)) = failed {
            return Finding::Failed(format!("the traffic of {id} has not flowed after the same move"));
        }
        Finding::open_while(
            self.open.values().any(|other| Basis::of(other) > Basis::of(trial) && is_same(other)),
        )
    }

    fn by_counters(&self, case: &Case<'_>) -> Finding {
        let Case { route, assignment, trial, is_probed_there, .. } = *case;
        let Some(counters) = &case.counters else {
            let arrived_ms = self.since_arrival_ms(route, assignment);
            let awaits_counters = trial.counted.is_some() && !is_probed_there;
            return Finding::open_while(
                awaits_counters || arrived_ms < Some(self.wait_without_probe_ms(trial)),
            );
        };

        let counted_ms = self.counted_ms(case);
        let may_fail = counted_ms >= Some(LOST_MS) && !is_probed_there && !planted(Bug::CountersIgnored);
        // The answers in the new tunnel may all belong to the routes that are at home there.
        let Situation { state, evidence, .. } = *self.situation;
        let may_verify = counted_ms >= Some(SETTLES_MS)
            && !return_path::is_unannounced(&state.policy, evidence, route, &trial.to);

        match counters.why_stopped(route) {
            Some(why) if may_fail => Finding::Failed(why),
            _ if may_verify && self.shows_its_traffic(trial, counters) => Finding::Verified,
            _ => Finding::open_while(counted_ms < Some(self.wait_without_probe_ms(trial))),
        }
    }

    /// Whether the counters show the traffic of this very route on its new path. Of several routes, one may have lost it.
    fn shows_its_traffic(&self, trial: &Trial, counters: &Counters<'_>) -> bool {
        counters.has_taken_over() && self.movers.get(&(&trial.from, &trial.to)) == Some(&1)
    }

    /// For how long the counters should have shown the traffic of all routes. The move of an address interrupts it, and TCP then waits for up
    /// to that time again.
    fn counted_ms(&self, case: &Case<'_>) -> Option<u64> {
        let Case { route, assignment, trial, .. } = *case;
        let arrived_ms = self.since_all_arrived_ms(route, assignment, trial)?;
        let moved_ms = self.situation.now.since_ms(trial.began_at).saturating_sub(arrived_ms);
        arrived_ms.checked_sub(if route.address().is_some() { moved_ms } else { 0 })
    }

    /// Nothing else can tell while the node of the new path is silent, or has only just returned. The old path is known to have worked.
    fn by_node_of_target(&self, case: &Case<'_>) -> Finding {
        let Case { route, trial, is_probed_there, .. } = *case;
        let Situation { state, evidence, .. } = *self.situation;
        let Trial { from, to, .. } = trial;
        if is_probed_there || trial.is_rescue() || route.address().is_some() {
            return Finding::Unverified;
        }

        let unknown_ms =
            self.plan.paths.get(to).filter(|it| it.verdict == Verdict::Unknown).map(|it| it.for_ms);
        if unknown_ms >= Some(LOST_MS) && self.plan.is_up(from) && self.fails_by_silence(case) {
            return Finding::Failed(format!(
                "{to} has become Unknown, so nothing can show that traffic flows"
            ));
        }

        let is_pinged = is_forwarded(&state.policy, evidence, to);
        let has_traffic = passage(&state.policy, evidence, to).is_some_and(|it| it.sent > 0);
        let awaits_pings = is_pinged == Some(false) && !has_traffic;
        Finding::open_while(awaits_pings || unknown_ms.is_some() && is_pinged.is_some())
    }

    /// How long anything that could end the trial needs. A route with a probe may make the same move a moment later.
    fn wait_without_probe_ms(&self, trial: &Trial) -> u64 {
        let Situation { state, evidence, .. } = *self.situation;
        let is_carried = forwarding::carries_traffic(self.situation, &self.probes, &trial.to);
        let awaits_pings = !is_carried && is_forwarded(&state.policy, evidence, &trial.to).is_some();
        if awaits_pings || trial.counted.is_some_and(|counted| counted.from.sends_steadily) {
            FAULT_SHOWS_MS
        } else if trial.counted.is_some() || !self.probes.is_empty() {
            SETTLES_MS
        } else {
            0
        }
    }
}

/// The site's answers must follow a move that somebody has asked for.
fn by_answers(case: &Case<'_>) -> Finding {
    let Trial { from, to, .. } = case.trial;
    match case.counters.as_ref().and_then(Counters::answers_stay_ms) {
        Some(SITE_FOLLOWS_MS..) => {
            Finding::Failed(format!("the site still answers through {from}, and not through {to}"))
        }
        stay_ms => Finding::open_while(stay_ms.is_some()),
    }
}
