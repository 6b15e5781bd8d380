//! Judges each open trial: keep the move, or roll it back.
//!
//! ```text
//!  a planned move ─► open ─┬─ its traffic flows after the move ──► verified
//!                          ├─ its traffic has stopped ──► back; rolled back, and the path is avoided for a while
//!                          └─ nothing can tell ───► unverified
//! ```

use super::findings::{Finding, Judge};
use super::with_address::Together;
use super::{Choice, Plan, Situation, Trials, forwarding, rescue};
use crate::command::{Cause, Record};
use crate::health::{Alarm, Code};
use crate::ids::PathId;
use crate::policy::Route;
use crate::time::HumanMs;

/// A probe that says nothing for this long will not decide. Its sender has restarted by then, if it does.
const PATIENCE_MS: u64 = 20_000;

pub(super) fn plan(situation: &Situation<'_>, plan: &mut Plan) {
    let state = situation.state;
    let judge = Judge::new(situation, plan);
    let mut trials = Trials::default();
    if state.has_trials() {
        forwarding::plan(situation, plan, &judge.probes, &mut trials);
        state.policy.routes.iter().for_each(|route| decide(&judge, route, &mut trials));
        rescue::plan(situation, plan, &judge.probes, &mut trials);
    }
    state.policy.addresses().for_each(|(address, _)| decide_try(&judge, address, &mut trials));

    plan.trials = trials;
    let without_fault = plan.paths.iter().filter(|(_, judged)| judged.forwarded.fault().is_none());
    plan.alarms.extend(without_fault.filter_map(|(path, _)| alarm(situation, path)));
}

fn decide(judge: &Judge<'_>, route: &Route, trials: &mut Trials) {
    let Some(assignment) = judge.situation.state.assignments.get(&route.id) else { return };
    trials.are_waiting |= assignment.recovers(judge.situation.now);
    let Some(trial) = assignment.open_trial() else { return };
    let keep = |is_verified| Record::Trial { route: route.id.clone(), began: trial.began, is_verified };
    let is_overdue = judge.since_all_arrived_ms(route, assignment, trial) >= Some(PATIENCE_MS);
    trials.are_waiting = true;

    let finding = judge.finding(route, assignment, trial);
    if matches!(finding, Finding::Open | Finding::Failed(_)) && judge.situation.has_arrived(route) {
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
    let route = situation.state.policy.routes.iter().find(|route| route.paths.contains(path))?;
    let alarm = Alarm::new(Code::PathAvoided, path, format!("routes try it again in {left}"));
    Some(alarm.with_remedy(Code::PathAvoided.remedy().replace("ROUTE", route.id.as_str())))
}
