//! A route that keeps its path: its calls are repeated until one succeeds, and changes by others are repaired or reported.
//!
//! EC2 can show a table as it was some time ago, and a call without an answer can still take effect. So there are several possible causes if a
//! route does not point at its path, and each needs another response.

use super::Case;
use crate::address::SHOWN_LATE_MS;
use crate::command::{Cause, Outcome};
use crate::evidence::{READ_STALENESS_MS, RouteFacts, Verdict};
use crate::health::{Alarm, Code};
use crate::ids::PathId;
use crate::plan::Choice;
use crate::plan::Situation;
use crate::planted::{Bug, planted};
use crate::policy::{DriftAction, Path, Route, Target, Timing};
use crate::state::{Assignment, ClusterState, OWN_INTENTS_REMEMBERED_MS, OwnIntent};
use crate::time::{HumanMs, LogMs};
use crate::verdict::{self, Viability};

/// The wait before a failed call is repeated. It doubles each time, up to `reconcile_interval`.
const REISSUE_WAIT_MS: u64 = 250;

impl Case<'_, '_> {
    /// The route keeps its assignment. If it points elsewhere, the call is repeated, or the drift is repaired.
    pub(super) fn keep(&mut self, assignment: &Assignment) {
        let state = self.situation.state;
        let Some(path) = state.policy.path(&assignment.path).cloned() else { return };
        if path.target != assignment.target {
            let reason = format!("path {} now points at {}", path.id, path.target);
            if self.found_on().is_some_and(|found| found.id != path.id) && !self.is_worth_a_call(&path) {
                return self.why([format!("{reason}, but the route is on a better path")]);
            }
            return self.plan_move(&path.id, Cause::PolicyChange, vec![reason]);
        }
        let Some(facts) = self.read else {
            self.tell_of_last_call(assignment, &path);
            self.repeat_unread(assignment, &path);
            return self.repair_unread(assignment, &path);
        };
        let Some(seen) = facts.target.clone() else { return };
        if seen == path.target {
            return;
        }
        let now = self.situation.now;
        let last = assignment.own.back().filter(|own| own.after == path.target);
        let unacknowledged = last.is_some_and(|own| own.outcome != Some(Outcome::Done));
        self.tell_of_last_call(assignment, &path);
        if let Some((to, reasons)) = self.instead_of_refused(assignment, &path) {
            self.wants(&to);
            self.plan_move(&to, Cause::TargetRefused, reasons);
            return;
        }
        if unacknowledged || strayed(assignment, &seen, now) {
            let wait_ms = reissue_wait_ms(state, assignment);
            let since_ms = last.map_or(u64::MAX, |own| now.since_ms(own.at));
            if self.is_worth_a_call(&path) && since_ms >= wait_ms {
                let what = if unacknowledged {
                    "the last call was not acknowledged"
                } else {
                    "an old call took effect late"
                };
                self.plan_move(&path.id, Cause::Reissue, vec![format!("it points at {seen}: {what}")]);
            }
            return;
        }
        // Answers to its probes say more about an address than a read does that may be old.
        let is_heard_there = self.route.address().is_some()
            && self.plan.is_up(&path.id)
            && last.is_some_and(|own| {
                own.before.as_ref() == Some(&seen) && now.since_ms(own.at) < SHOWN_LATE_MS
            });
        if is_heard_there || read_too_early(assignment, facts, &seen, &state.policy.timing, now) {
            self.why(["the newest read may be older than the last call".to_owned()]);
            self.tell_of_undone_calls(assignment, &path, &seen);
            // Each change of leader loses some log time. But an older epoch's call that was acknowledged has ended before this one began.
            let is_newer = last.is_some_and(|own| own.id.epoch < state.tenure.epoch)
                && now.since_ms(state.tenure.began) > facts.age_ms.saturating_add(READ_STALENESS_MS);
            if is_newer && self.route.address().is_none() {
                self.leave_if_it_fails(&path);
            }
            return;
        }
        self.drifted(assignment, &path, &seen, facts);
    }

    /// The one of its paths at which the provider last showed the route.
    fn found_on(&self) -> Option<&Path> {
        self.situation.state.policy.path_by_target(self.route, self.facts?.target.as_ref()?)
    }

    /// Whether the assigned path is no worse than where the route is. A path whose probes are lost must be better.
    fn is_worth_a_call(&self, path: &Path) -> bool {
        let state = self.situation.state;
        let found = self.found_on().filter(|found| found.id != path.id);
        let now = match found {
            // What depends on an address carries nothing away from it.
            _ if state.policy.address_of(&path.id).is_some() => Viability::Dead,
            Some(found) => self.plan.viability(&found.id),
            None => Viability::Unsure,
        };
        match self.plan.viability(&path.id) {
            Viability::Dead => false,
            Viability::Failing => now == Viability::Dead,
            // Of two paths about which nothing is known, the route does not go to one whose gateway may be dead, or whose
            // probes have only just begun.
            Viability::Unsure if now == Viability::Unsure && found.is_some() => {
                let gateway = path.gateway.as_ref().and_then(|id| self.plan.gateways.get(id));
                gateway.is_none_or(|it| it.verdict == Verdict::Up)
                    && verdict::undecided(&state.policy, self.situation.evidence, path).is_none()
            }
            better => better >= now,
        }
    }

    /// Raises an alarm if the newest call that has ended did not point the route at this path.
    fn tell_of_last_call(&mut self, assignment: &Assignment, path: &Path) {
        let last = assignment.own.iter().rev().find(|own| own.outcome.is_some());
        let Some(last) = last.filter(|own| own.after == path.target).and_then(|own| own.outcome.as_ref())
        else {
            return;
        };
        let (code, why) = match last {
            Outcome::Failed { code, message } => (Code::CallFailed, format!("{code}: {message}")),
            Outcome::NotSent(not_sent) => (Code::CallNotSent, not_sent.reason.clone()),
            Outcome::Done | Outcome::NoAnswer { .. } => return,
        };
        let code = if last.is_rate_limited() { Code::ProviderThrottled } else { code };
        let mut alarm = Alarm::new(code, &self.route.id, format!("pointing it at {}: {why}", path.target));
        alarm.denied_on = last.is_denied().then(|| self.route.table().to_owned());

        // The usual remedy is for a call that was too late.
        let is_unconnected = code == Code::CallNotSent && !last.is_late();
        let remedy = "it is repeated, also by other nodes. Check the leader's credentials, and its connection to the API";
        self.plan.alarms.push(if is_unconnected { alarm.with_remedy(remedy) } else { alarm });
    }

    /// A route leaves a failing path even in a drift war. If each such call is undone at once, all reads are too early to show the drift.
    /// The calls themselves show it.
    fn tell_of_undone_calls(&mut self, assignment: &Assignment, path: &Path, seen: &Target) {
        let Situation { state, now, .. } = *self.situation;
        let takes_back = |own: &&OwnIntent| own.before.as_ref() == Some(seen) && own.after == path.target;
        let earlier_calls = recent(assignment, now).rev().take_while(takes_back).skip(1);
        let undone = earlier_calls.filter(|own| own.outcome == Some(Outcome::Done)).count();

        if u32::try_from(undone).unwrap_or(u32::MAX) > state.policy.timing.drift_repairs {
            let detail = format!("assigned to {}, but somebody keeps pointing it back at {seen}", path.id);
            self.alarm_with_way_out(Code::DriftWar, detail, &path.id);
        }
    }

    /// Nobody can read the route. A call that was not acknowledged is repeated all the same, because that does no harm.
    fn repeat_unread(&mut self, assignment: &Assignment, path: &Path) {
        let Situation { state, now, .. } = *self.situation;
        let last = assignment.own.back().filter(|own| own.after == path.target);
        let Some(last) = last.filter(|own| own.outcome != Some(Outcome::Done)) else { return };
        let wait_ms = reissue_wait_ms(state, assignment);
        let may_repeat = !planted(Bug::RepeatsWaitForReads);
        // The last read may be older than several calls. On whichever of its paths the route is, a living gateway is no worse.
        let is_dead = |id: &PathId| self.plan.viability(id) == Viability::Dead;
        let is_last_alive =
            last.before.as_ref().is_some_and(|it| state.policy.path_by_target(self.route, it).is_some())
                && self.route.paths.iter().all(|id| is_dead(id) != (*id == path.id));
        if may_repeat && (is_last_alive || self.is_worth_a_call(path)) && now.since_ms(last.at) >= wait_ms {
            let why = "the last call was not acknowledged, and the route can't be read".to_owned();
            self.plan_move(&path.id, Cause::Reissue, vec![why]);
        }
    }

    /// Nobody can read the route. When it was last read, somebody had moved it to a path that does not work now. If it is back meanwhile, the
    /// repair does no harm.
    fn repair_unread(&mut self, assignment: &Assignment, path: &Path) {
        let now = self.situation.now;
        let Some(facts) = self.facts else { return };
        let Some(seen) = facts.target.as_ref().filter(|seen| **seen != path.target) else { return };
        let fails = self.found_on().is_some_and(|found| !self.plan.is_up(&found.id));
        // A call that was not acknowledged is repeated instead. A read soon after a call may show old data, but no later read will tell.
        let was_read =
            |own: &OwnIntent| own.outcome == Some(Outcome::Done) && now.since_ms(own.at) > facts.age_ms;
        if fails && assignment.own.back().is_none_or(was_read) {
            self.drifted(assignment, path, seen, facts);
        }
    }

    /// The provider refuses the target of the assigned path, for example because the interface is gone. To repeat the call would
    /// not help, so the route gets the next best path that is `Up` and whose target was not refused recently.
    fn instead_of_refused(&self, assignment: &Assignment, path: &Path) -> Option<(PathId, Vec<String>)> {
        let Situation { state, now, .. } = *self.situation;
        if self.address().is_some() {
            return None;
        }
        let refused = |target: &Target| {
            let newest = recent(assignment, now).rev().find(|own| own.after == *target);
            newest.and_then(|own| own.outcome.as_ref()).filter(|outcome| outcome.refuses_the_target())
        };
        let newest = assignment.own.back().filter(|own| own.after == path.target)?;
        let outcome = newest.outcome.as_ref().filter(|outcome| outcome.refuses_the_target())?;
        let takes = |id: &&PathId| {
            let Some(other) = state.policy.path(id).filter(|other| other.target != path.target) else {
                return false;
            };
            let kept_off = |gateway| state.is_blocked(gateway) || state.is_drained(gateway);
            self.plan.can_take(id)
                && !other.gateway.as_ref().is_some_and(kept_off)
                && refused(&other.target).is_none()
        };
        let to = self.route.paths.iter().find(takes)?;
        let why = format!("pointing it at {} {outcome}", path.target);
        Some((to.clone(), vec![why, format!("{to} is {}", self.plan.path_verdict(to)?)]))
    }

    /// Somebody else has changed the route.
    fn drifted(&mut self, assignment: &Assignment, path: &Path, seen: &Target, facts: &RouteFacts) {
        let state = self.situation.state;
        let timing = &state.policy.timing;
        self.plan.drift.insert(self.route.id.clone(), Some(seen.clone()));
        let since = HumanMs(facts.target_for_ms);
        let detail =
            format!("assigned to {} ({}), but it points at {seen} (for {since})", path.id, path.target);
        if self.route.drift == DriftAction::Report {
            self.alarm(Code::Drift, format!("{detail}; the policy says to report it, not to repair it"));
            return self.leave_if_it_fails(path);
        }
        let repairs = state.repairs(&self.route.id, self.situation.now);
        if repairs >= timing.drift_repairs {
            let window = HumanMs(timing.drift_window_ms);
            let detail = format!("{detail}; repaired {repairs} times within {window}");
            self.alarm_with_way_out(Code::DriftWar, detail, &path.id);
            return self.leave_if_it_fails(path);
        }
        let ours = recent(assignment, self.situation.now)
            .any(|own| own.after == *seen || own.before.as_ref() == Some(seen));
        // What depends on an address works only where the address is.
        let works = |found: &Path| self.plan.is_up(&found.id) && state.policy.address_of(&found.id).is_none();
        let up = self.found_on().is_some_and(works);
        if up && !ours && facts.target_for_ms < timing.drift_grace_ms {
            let stays = match self.situation.blocker_of(&self.route.id) {
                None => format!("so it stays there for {}", HumanMs(timing.drift_grace_ms)),
                Some(blocker) => format!("and it stays there: {}", blocker.why),
            };
            self.alarm(Code::Drift, format!("{detail}; that path works, {stays}"));
            return;
        }
        self.alarm(Code::Drift, detail.clone());
        if self.is_worth_a_call(path) {
            self.plan_move(&path.id, Cause::DriftRepair, vec![detail]);
        }
    }

    /// The change is not repaired. But a route leaves a path of its own that fails, whoever has put it there.
    fn leave_if_it_fails(&mut self, assigned: &Path) {
        let Some(found) = self.found_on() else { return };
        let state = self.situation.state;
        let is_there = |address: &Route| {
            let assignment = state.assignments.get(&address.id);
            assignment.is_some_and(|it| it.path == assigned.id && self.situation.has_arrived(address))
        };
        let choice = match self.address() {
            Some(address) if is_there(address) && self.is_worth_a_call(assigned) => {
                let reasons =
                    vec![format!("it carries nothing on {} without the address {}", found.id, address.id)];
                Some(Choice::Move { to: assigned.id.clone(), cause: Cause::WithAddress, reasons })
            }
            Some(_) => None,
            // Answers to its probes show that the address is where it belongs.
            None if self.route.address().is_some() && self.plan.is_up(&assigned.id) => None,
            None => self.must_leave(&found.id),
        };
        if let Some(Choice::Move { to, cause, reasons }) = choice {
            self.why(reasons.iter().cloned());
            self.plan_move(&to, cause, reasons);
        }
    }
}

/// The cluster's own calls of the last ten minutes on a route.
fn recent(assignment: &Assignment, now: LogMs) -> impl DoubleEndedIterator<Item = &OwnIntent> {
    assignment.own.iter().filter(move |own| now.since_ms(own.at) < OWN_INTENTS_REMEMBERED_MS)
}

/// Whether the route may point at `seen` because a call of the cluster took effect late.
///
/// Each such call can take effect only once. If the cluster has already moved the route back from there, somebody else has moved
/// it there again.
fn strayed(assignment: &Assignment, seen: &Target, now: LogMs) -> bool {
    let mut put_back = 0_usize;
    for own in recent(assignment, now).rev() {
        if own.before.as_ref() == Some(seen) && own.outcome == Some(Outcome::Done) {
            put_back += 1;
        }
        if own.after == *seen && own.may_stray() {
            if put_back == 0 {
                return true;
            }
            put_back -= 1;
        }
    }
    false
}

/// Whether the read may show the state from before the cluster's newest call. Then it does not prove that somebody else has
/// changed the route.
fn read_too_early(
    assignment: &Assignment,
    facts: &RouteFacts,
    seen: &Target,
    timing: &Timing,
    now: LogMs,
) -> bool {
    let Some(own) = assignment.own.back() else { return false };
    let shows_before = own.before.as_ref() == Some(seen);
    let call_ms = timing.dispatch_window_ms.saturating_add(timing.call_timeout_ms);
    let lag_ms = if shows_before { call_ms.saturating_add(READ_STALENESS_MS) } else { 0 };
    now.since_ms(own.at) <= facts.age_ms.saturating_add(lag_ms)
}

/// How long to wait before a failed call is repeated. The wait doubles with each failure in a row. A new leader begins again, because it may
/// succeed where the old one did not.
///
/// Throttled calls don't count, because the EC2 client's rate limit already delays all routes alike. If they counted, the most
/// important routes would wait longest, because their calls are made, and throttled, first.
fn reissue_wait_ms(state: &ClusterState, assignment: &Assignment) -> u64 {
    let failed = assignment.failed_calls().filter(|own| own.id.epoch == state.tenure.epoch);
    let doublings = u32::try_from(failed.count().saturating_sub(1)).unwrap_or(16).min(16);
    (REISSUE_WAIT_MS << doublings).min(state.policy.timing.reconcile_interval_ms)
}
