//! Judges each open trial: keep the move, or roll it back.
//!
//! ```text
//!  a planned move ─► open ─┬─ its traffic flows after the move ──► verified
//!                          ├─ its traffic has stopped, or its probes don't pass ──► back; rolled back, and the path is held down
//!                          └─ nothing can tell ───► unverified ─► its first users all fail ─► back, if an operator has sent it away
//! ```

use super::findings::{Finding, Judge};
use super::with_address::Together;
use super::{Choice, Plan, Situation, Trials};
use crate::command::{Cause, Record};
use crate::evidence::Verdict;
use crate::health::{Alarm, Code};
use crate::ids::PathId;
use crate::policy::Route;
use crate::state::Trial;
use crate::time::HumanMs;

/// A probe that says nothing for this long will not decide. Its sender has restarted by then, if it does.
const PATIENCE_MS: u64 = 20_000;

pub(super) fn plan(situation: &Situation<'_>, plan: &mut Plan) {
    let state = situation.state;
    let judge = Judge::new(situation, plan);
    let mut trials = Trials { are_waiting: is_waiting(&judge), ..Trials::default() };
    decide_all(&judge, &mut trials);
    state.policy.routes.iter().for_each(|route| reconsider(&judge, route, &mut trials));
    state.policy.addresses().for_each(|(address, _)| decide_try(&judge, address, &mut trials));

    let changes = state.baseline.changes(&state.policy, situation.evidence);
    trials.results.extend((!changes.is_empty()).then_some(Record::Baseline(changes)));

    plan.trials = trials;
    let without_fault = plan.paths.iter().filter(|(_, judged)| judged.assessed.fault().is_none());
    let avoided: Vec<Alarm> = without_fault.filter_map(|(path, _)| alarm(situation, plan, path)).collect();
    plan.alarms.extend(avoided);
}

fn is_waiting(judge: &Judge<'_>) -> bool {
    let Situation { state, now, .. } = *judge.situation;
    state.assignments.values().any(|assignment| assignment.recovers(now) || assignment.open_trial().is_some())
        || judge.probes.values().any(|(_, fact)| fact.state == Verdict::Down)
        || judge.plan.paths.values().any(|path| path.assessed.is_pending())
}

/// An open trial with its finding.
struct Judged<'a> {
    route: &'a Route,
    trial: &'a Trial,
    finding: Finding,
    is_overdue: bool,
}

impl<'a> Judged<'a> {
    fn of(judge: &Judge<'a>, route: &'a Route) -> Option<Self> {
        let assignment = judge.situation.state.assignments.get(&route.id)?;
        let trial = assignment.open_trial()?;
        let is_overdue = judge.since_all_arrived_ms(route, assignment, trial) >= Some(PATIENCE_MS);
        let finding = judge.finding(route, assignment, trial);
        Some(Self { route, trial, finding, is_overdue })
    }
}

/// A route without a probe of its own returns with any other that has made the same move. So it waits for their results.
fn decide_all(judge: &Judge<'_>, trials: &mut Trials) {
    let policy = &judge.situation.state.policy;
    let all: Vec<Judged<'_>> = policy.routes.iter().filter_map(|route| Judged::of(judge, route)).collect();

    let mut undecided: Vec<&Trial> = Vec::new();
    for judged in all.iter().filter(|judged| judged.finding >= Finding::Open) {
        let may_fail = judged.trial.is_watched() || judge.situation.has_arrived(judged.route);
        if may_fail && !undecided.iter().any(|other| other.is_same_move(judged.trial, policy)) {
            undecided.push(judged.trial);
        }
    }

    for mut judged in all {
        let follows_others =
            !judged.trial.is_watched() && judged.route.address().is_none() && !judged.is_overdue;
        if follows_others && undecided.iter().any(|other| other.is_same_move(judged.trial, policy)) {
            judged.finding = judged.finding.max(Finding::Open);
        }
        decide(judge, judged, trials);
    }
}

fn decide(judge: &Judge<'_>, judged: Judged<'_>, trials: &mut Trials) {
    let Judged { route, trial, finding, is_overdue } = judged;
    let keep = |is_verified| Record::Trial { route: route.id.clone(), began: trial.began, is_verified };
    if finding >= Finding::Open && judge.situation.has_arrived(route) {
        trials.awaited.insert(route.id.clone());
    }

    match finding {
        Finding::Verified => trials.results.push(keep(true)),
        Finding::Unverified => trials.results.push(keep(false)),
        Finding::Failed(why) if judge.plan.is_usable(judge.situation.state, route, &trial.from) => {
            trials.ways_back.insert(route.id.clone(), way_back(&trial.from, why));
        }
        Finding::Open | Finding::Failed(_) => {
            trials.results.extend(is_overdue.then(|| keep(false)));
        }
    }
}

/// A route that was idle during its trial is judged by its first users.
fn reconsider<'a>(judge: &Judge<'a>, route: &'a Route, trials: &mut Trials) {
    let state = judge.situation.state;
    let Some(assignment) = state.assignments.get(&route.id) else { return };
    let Some(trial) = assignment.unverified_request() else { return };

    if route.address().is_none() && route.paths.first() == Some(&trial.to) {
        // One dead server must not drive a route from home, for example after a drill.
        return;
    }

    // Somebody may be at work on the old gateway by now.
    let may_return = judge.plan.can_take(&trial.from)
        && judge.plan.is_usable(state, route, &trial.from)
        && judge.plan.fault_beyond(&route.id, &trial.from, &trial.to).is_none();
    if may_return && let Some(why) = judge.late_failure(route, assignment, trial) {
        trials.ways_back.insert(route.id.clone(), way_back(&trial.from, why));
    }
}

/// The move of an address that is no trial: a failover, or any in a cluster with older rules. Its tunnel must open all the same.
fn decide_try(judge: &Judge<'_>, address: &Route, trials: &mut Trials) {
    let assignment = judge.situation.state.assignments.get(&address.id);
    let Some(assignment) = assignment.filter(|it| it.open_trial().is_none()) else { return };
    let Some(together) = Together::of(judge.situation, address) else { return };

    if assignment.tries.unproved_since.is_some() && together.has_opened(judge.plan) {
        trials.results.push(Record::Proved { address: address.id.clone(), index: assignment.index });
    }
    let back = address.paths.iter().find(|to| **to != assignment.path && judge.plan.can_take(to));
    if let Some((to, why)) = back.zip(together.why_failed(judge.plan)) {
        trials.ways_back.insert(address.id.clone(), way_back(to, why));
    }
}

fn way_back(to: &PathId, why: String) -> Choice {
    Choice::Move { to: to.clone(), cause: Cause::TakenBack, reasons: vec![why] }
}

fn alarm(situation: &Situation<'_>, plan: &Plan, path: &PathId) -> Option<Alarm> {
    let left = HumanMs(situation.state.held_down_until(path, situation.now)?.since_ms(situation.now));
    let route = situation.state.policy.routes.iter().find(|route| route.paths.contains(path))?;
    let alarm = Alarm::new(Code::PathAvoided, path, format!("routes try it again in {left}"));
    let remedy = Code::PathAvoided.remedy().replace("ROUTE", route.id.as_str());

    Some(alarm.with_remedy(match returned_to_silent_node(situation, plan, path) {
        Some(home) => format!("start the node of {home}: nobody else can tell its router of a move. If that is not the cause, {remedy}"),
        None => remedy,
    }))
}

/// The `Unknown` path to which a route has been rolled back, if that route can also take this one.
fn returned_to_silent_node<'a>(situation: &Situation<'a>, plan: &Plan, path: &PathId) -> Option<&'a PathId> {
    let state = situation.state;
    let routes = state.policy.routes.iter().filter(|route| route.paths.contains(path));
    routes
        .filter_map(|route| state.assignments.get(&route.id))
        .filter(|assignment| assignment.cause == Some(Cause::TakenBack))
        .map(|assignment| &assignment.path)
        .find(|home| plan.path_verdict(home) == Some(Verdict::Unknown))
}
