//! Plans one route: whether it is adopted, moved, repaired or left alone.

mod keep;

use super::Choice;
use super::next::kept_away;
use super::with_address::Together;
use super::{Adoption, Plan, PlannedAction, RouteView, Situation, with_address};
use crate::assessment::Assessment;
use crate::command::{Action, Cause, Mode, Record, Refusal};
use crate::evidence::{RouteFacts, Verdict};
use crate::health::{Alarm, Code};
use crate::ids::PathId;
use crate::ownership::Claimant;
use crate::planted::{Bug, planted};
use crate::policy::{DriftAction, Path, Route, Target};
use crate::route_table::say_missing;
use crate::select::{Decision, Selector, may_use};
use crate::state::Assignment;
use crate::time::HumanMs;
use crate::verdict::bgp::{self, BgpStatus};
use crate::verdict::{Judgement, Viability};

/// This many counted failovers raise an alarm. One is a failure, and two may have the same cause.
const FLAPS_FOR_ALARM: u32 = 3;

pub(super) fn plan(situation: &Situation<'_>, route: &Route, plan: &mut Plan) {
    let facts = situation.evidence.routes.get(&route.id);
    let limit_ms = situation.state.policy.timing.observation_stale_after_ms();
    let read = facts.filter(|facts| facts.age_ms <= limit_ms);
    let assignment = situation.state.assignments.get(&route.id);
    plan.routes.insert(
        route.id.clone(),
        RouteView {
            committed: assignment.map(|assignment| assignment.path.clone()),
            desired: assignment.map(|assignment| assignment.path.clone()),
            observed: facts.and_then(|facts| facts.target.clone()),
            observed_age_ms: facts.map(|facts| facts.age_ms),
            why: Vec::new(),
        },
    );
    let mut case = Case { situation, route, facts, read, plan };
    case.provider_alarms();
    if let Some(owner) = situation.evidence.yielded.get(&route.id) {
        return case.yields_to(owner, assignment);
    }
    case.flapping();
    match assignment {
        None => case.unassigned(),
        Some(assignment) => case.assigned(assignment),
    }
}

struct Case<'a, 'p> {
    situation: &'a Situation<'a>,
    route: &'a Route,
    /// What the provider showed last, at any age.
    facts: Option<&'a RouteFacts>,
    /// The same, if it is recent enough to act on it.
    read: Option<&'a RouteFacts>,
    plan: &'p mut Plan,
}

impl Case<'_, '_> {
    /// The address with which the route moves.
    fn address(&self) -> Option<&Route> {
        self.situation.state.policy.moves_with(self.route)
    }

    fn selector<'s>(&'s self, current: Option<&'s PathId>) -> Option<Selector<'s>> {
        Selector::new(self.situation, self.plan, self.route, current)
    }

    /// Whether the address with which the route moves has a better path. If something keeps it from moving, its own alarm says so.
    fn address_wants_to_move(&self) -> bool {
        let view = self.address().and_then(|address| self.plan.routes.get(&address.id));
        view.is_some_and(|view| view.desired != view.committed)
    }

    fn alarm(&mut self, code: Code, detail: impl Into<String>) {
        self.plan.alarms.push(Alarm::new(code, &self.route.id, detail));
    }

    /// An alarm that an operator ends by moving the route to this path.
    fn alarm_with_way_out(&mut self, code: Code, detail: String, to: &PathId) {
        let remedy = code.remedy().replace("ROUTE", self.route.id.as_str()).replace("PATH", to.as_str());
        self.plan.alarms.push(Alarm::new(code, &self.route.id, detail).with_remedy(remedy));
    }

    fn why(&mut self, reasons: impl IntoIterator<Item = String>) {
        if let Some(view) = self.plan.routes.get_mut(&self.route.id) {
            view.why.extend(reasons);
        }
    }

    fn wants(&mut self, path: &PathId) {
        if let Some(view) = self.plan.routes.get_mut(&self.route.id) {
            view.desired = Some(path.clone());
        }
    }

    fn provider_alarms(&mut self) {
        match self.read {
            None => {
                let place = format!("{} {}", self.route.table(), self.route.destination());
                let alarm = Alarm::new(Code::RouteUnread, &self.route.id, place);
                self.plan.alarms.push(match self.route.host() {
                    Some(_) => alarm.with_remedy(Code::HostUnread.remedy()),
                    None => alarm,
                });
            }
            // A more specific route is no fault yet: the traffic depends on it.
            Some(facts) if facts.target.is_none() => {
                let detail =
                    say_missing(self.route, facts.carried_by.as_deref(), facts.shadowed_by.as_deref());
                self.alarm(Code::RouteMissing, detail);
            }
            Some(facts) => {
                if facts.blackhole {
                    let target = facts.target.as_ref().map(ToString::to_string).unwrap_or_default();
                    self.alarm(Code::Blackhole, format!("{} → {target}", self.route.destination()));
                }
                if let Some(shadow) = &facts.shadowed_by {
                    let on_premises = self.route.host().is_some();
                    let code = if on_premises { Code::RouteConflict } else { Code::Shadowed };
                    self.alarm(code, shadow.clone());
                }
            }
        }
    }

    fn flapping(&mut self) {
        let (state, now) = (self.situation.state, self.situation.now);
        let flaps = state.flaps(&self.route.id, now);
        if flaps >= FLAPS_FOR_ALARM {
            let decay = HumanMs(state.policy.timing.flap_decay_ms);
            self.alarm(
                Code::Flapping,
                format!("{flaps} recent failovers are counted; one is forgotten every {decay}"),
            );
        }
    }

    /// A route without an assignment is adopted if it points at one of its paths. Otherwise it is drift.
    fn unassigned(&mut self) {
        let Some(target) = self.read.and_then(|facts| facts.target.as_ref()) else { return };
        let policy = &self.situation.state.policy;
        if let Some(path) = policy.path_by_target(self.route, target) {
            let reason = format!("it was found pointing at {target}");
            self.wants(&path.id);
            self.adopt(path, reason);
            return;
        }
        // A kernel route that does not exist yet is no drift: the cluster creates it.
        let (new, found) = (*target == Target::nowhere(), as_found(self.route, target));
        if !new {
            self.plan.drift.insert(self.route.id.clone(), Some(target.clone()));
            self.alarm(Code::Drift, found.clone());
        }
        if self.route.drift == DriftAction::Report && !new {
            return;
        }
        let first = self.selector(None).and_then(|selector| selector.first());
        let Some((to, mut reasons)) = first else { return };
        // The other target may carry the traffic. An address can't wait: its path comes up only after the move.
        let may_flow = !new && self.route.is_in_table() && self.read.is_some_and(|facts| !facts.blackhole);
        if may_flow && !self.plan.is_up(&to) {
            return self.why([format!("{found}; it stays there until one of them is Up")]);
        }
        reasons.insert(0, found);
        self.plan_move(&to, Cause::Initial, reasons);
    }

    /// Another cluster moves the route, and the assignment follows.
    fn yields_to(&mut self, owner: &Claimant, assignment: Option<&Assignment>) {
        self.alarm(Code::ClaimedByOther, format!("by cluster {owner}"));
        self.say_it_is_held();

        let policy = &self.situation.state.policy;
        let seen = self.read.and_then(|facts| facts.target.as_ref());
        let Some(path) = seen.and_then(|seen| policy.path_by_target(self.route, seen)) else { return };
        if assignment.is_none_or(|assignment| assignment.path != path.id) && !self.is_busy() {
            let record =
                Record::Yielded { route: self.route.id.clone(), path: path.id.clone(), owner: owner.clone() };
            self.plan.yielded_moves.push(record);
        }
    }

    fn is_busy(&self) -> bool {
        let resource = self.route.resource();
        self.situation.in_flight.contains(&resource)
            || self.situation.state.unsettled_on(&resource).next().is_some()
    }

    fn adopt(&mut self, path: &Path, reason: String) {
        if !self.is_busy() {
            let adoption = Adoption { route: self.route.id.clone(), path: path.id.clone(), reason };
            self.plan.adoptions.push(adoption);
        }
    }

    fn assigned(&mut self, assignment: &Assignment) {
        if self.follow_while_observing(assignment) {
            return;
        }
        let choice = match self.address().filter(|_| !planted(Bug::RoutesIgnoreAddress)) {
            Some(address) => with_address::choose(self.situation, self.plan, address, &assignment.path),
            None => self.choose(assignment),
        };
        match choice {
            Choice::Move { to, cause, reasons } => self.moves(assignment, &to, cause, reasons),
            Choice::Stay(why) => {
                self.why(why);
                self.standing(assignment);
                self.say_what_holds_it(assignment);
                self.keep(assignment);
            }
        }
    }

    /// An address chooses like a route, but makes no planned move that would probably be in vain.
    fn choose(&mut self, assignment: &Assignment) -> Choice {
        let decision = self.selector(Some(&assignment.path)).map(|selector| selector.decide());
        let Some(Decision { choice, holds }) = decision else { return Choice::Stay(Vec::new()) };
        if !holds.is_empty() {
            self.plan.holds.insert(self.route.id.clone(), holds);
        }

        let Some(together) = Together::of(self.situation, self.route) else { return choice };
        let Choice::Move { to, cause, .. } = &choice else { return choice };
        let Some(alarm) = together.objection(to, *cause) else { return choice };
        let why = alarm.detail.clone();
        self.plan.alarms.push(alarm);
        // What holds back a planned move must not hold back one that is needed.
        self.must_leave(&assignment.path).unwrap_or(Choice::Stay(vec![why]))
    }

    /// The move that is needed if the route is on this path, whoever has put it there.
    fn must_leave(&self, path: &PathId) -> Option<Choice> {
        self.selector(Some(path))?.must_leave()
    }

    /// In observe mode, the assignment follows the route wherever others move it. So the advice fits the network as it is.
    fn follow_while_observing(&mut self, assignment: &Assignment) -> bool {
        let seen = self.read.and_then(|facts| facts.target.as_ref());
        let Some(seen) = seen.filter(|seen| **seen != assignment.target) else { return false };
        if self.situation.state.overrides.mode != Mode::Observe {
            return false;
        }
        self.plan.drift.insert(self.route.id.clone(), Some(seen.clone()));
        if let Some(path) = self.situation.state.policy.path_by_target(self.route, seen) {
            self.adopt(path, format!("somebody else pointed it at {seen}"));
        }
        true
    }

    fn moves(&mut self, assignment: &Assignment, to: &PathId, cause: Cause, reasons: Vec<String>) {
        self.wants(to);
        self.why(reasons.iter().cloned());
        let frozen = self.situation.state.frozen_for(cause, &self.route.id, self.situation.now);
        let is_exempt =
            || self.leaves_while_frozen(assignment, to, cause) || self.rejoins_replies(assignment, to, cause);
        if let Some(until) = frozen.filter(|_| !is_exempt()) {
            let left = HumanMs(until.since_ms(self.situation.now));
            let detail = format!("it would move to {to} ({cause}); it thaws in {left}");
            self.alarm_with_way_out(Code::Frozen, detail, to);
            // It stays on its committed path, although another path may be better.
            self.away_from_home(assignment);
            self.keep(assignment);
            return;
        }
        self.plan_move(to, cause, reasons);
    }

    /// Whether a frozen route may leave its path, which fails, for this one: that has been steady for a while, or there is no choice.
    fn leaves_while_frozen(&self, assignment: &Assignment, to: &PathId, cause: Cause) -> bool {
        let state = self.situation.state;
        let after_ms = state.policy.timing.frozen_leaves_after_ms();
        let is_steady = |it: &Judgement| it.viability.can_take() && it.for_ms >= after_ms;
        let must_leave =
            assignment.tries.on_trial || self.plan.viability(&assignment.path) == Viability::Dead;
        let fails = matches!(cause, Cause::Failover | Cause::UnknownGrace);
        fails
            && !planted(Bug::FrozenOnDeadPath)
            && (must_leave || self.plan.paths.get(to).is_some_and(is_steady))
    }

    /// Whether the move undoes a failover that the site has not followed.
    fn rejoins_replies(&self, assignment: &Assignment, to: &PathId, cause: Cause) -> bool {
        let Situation { state, now, .. } = *self.situation;
        let home = state.policy.path(to);
        (assignment.cause, cause) == (Some(Cause::Failover), Cause::Failback)
            && home.is_some_and(|home| self.plan.has_site_stayed(&self.route.id, home, assignment, now))
    }

    /// Alarms of a route that stays.
    fn standing(&mut self, assignment: &Assignment) {
        let ours = self.route.paths.contains(&assignment.path);
        let verdict = self.plan.path_verdict(&assignment.path).filter(|_| ours);
        match verdict {
            None => {
                let detail = format!("{} is no longer one of its paths", assignment.path);
                self.alarm(Code::NoBetterPath, detail);
            }
            Some(Verdict::Down) if self.address_wants_to_move() || self.waits_a_moment() => {}
            Some(Verdict::Down) => self.alarm(Code::NoBetterPath, assignment.path.to_string()),
            Some(Verdict::Unknown) => self.alarm(Code::PathUnknown, assignment.path.to_string()),
            Some(Verdict::Up) => self.tell_of_lost_session(assignment),
        }
        self.tell_of_last_move(assignment);
        self.away_from_home(assignment);
    }

    /// A router without any route from BGP replies through the route's first path, and may not know that this one is dead.
    fn tell_of_lost_session(&mut self, assignment: &Assignment) {
        let Situation { state, evidence, now, .. } = *self.situation;
        let used = &assignment.path;
        let has_failed = |id: &&PathId| self.plan.path_verdict(id) == Some(Verdict::Down);
        let Some(first) = self.route.paths.first().filter(has_failed) else { return };

        let Some(session) = BgpStatus::of(&state.policy, evidence, used) else { return };
        let stays_missing = session.is_missing() && session.for_ms >= bgp::STAYS_LOST_MS;
        let may_be_ignored = session.signal_against(self.route, used).is_some()
            && now.since_ms(assignment.since) >= bgp::STAYS_LOST_MS
            && !self.plan.assessment(&self.route.id, used).is_some_and(Assessment::proves_return_path);
        if stays_missing || may_be_ignored {
            self.alarm(
                Code::SiteUntold,
                format!("it uses {used}, and the site may still answer through {first}"),
            );
        }
    }

    /// Whether another path is `Up`, and the route is about to move there unless its own path returns.
    fn waits_a_moment(&self) -> bool {
        self.plan.holds_of(&self.route.id).any(|(_, hold)| hold.is_momentary())
    }

    /// An address does not return by itself, so nothing else shows that its other gateway has failed.
    fn tell_of_last_move(&mut self, assignment: &Assignment) {
        let Situation { state, now, .. } = *self.situation;
        let is_recent = now.since_ms(assignment.since) < state.policy.timing.flap_decay_ms;
        let is_rescued = assignment.cause == Some(Cause::Rescue);
        let failed =
            self.route.address().is_some() && (is_rescued || assignment.cause.is_some_and(Cause::is_failure));
        let left = self.route.paths.iter().find(|path| **path != assignment.path);
        let Some(left) =
            left.filter(|_| failed && is_recent && self.plan.why_it_stays(&self.route.id).is_none())
        else {
            return;
        };
        let together = Together::of(self.situation, self.route).filter(|_| !is_rescued);
        match together.and_then(|together| together.failed_try(left)) {
            Some(alarm) => self.plan.alarms.push(alarm),
            None => {
                self.alarm(Code::AddressMoved, format!("{left} failed, and it is on {} now", assignment.path))
            }
        }
    }

    fn away_from_home(&mut self, assignment: &Assignment) {
        // The alarm of its address says it.
        if self.address().is_some() {
            return;
        }
        let state = self.situation.state;
        let Some(home) = state.home(self.route).filter(|home| **home != assignment.path) else { return };
        let alarm = Alarm::new(Code::AwayFromHome, &self.route.id, format!("on {}", assignment.path));
        self.plan.alarms.push(match kept_away(state, self.plan, self.route, home) {
            Some(remedy) => alarm.with_remedy(remedy),
            None => alarm,
        });
    }

    /// Says why nothing moves now, if the route may wait for a move.
    fn say_what_holds_it(&mut self, assignment: &Assignment) {
        let works = self.plan.is_up(&assignment.path);
        let at_home = self.situation.state.home(self.route) == Some(&assignment.path);
        if !works || !at_home {
            self.say_it_is_held();
        }
    }

    fn say_it_is_held(&mut self) {
        let Some(blocker) = self.situation.blocker_of(&self.route.id) else { return };
        let said = format!("it does not move now: {}", blocker.why);
        if self.plan.routes.get(&self.route.id).is_some_and(|view| !view.why.contains(&said)) {
            self.why([said]);
        }
    }

    /// Plans a call that points the route at this path, unless an earlier call on the route has not ended or is unsettled.
    fn plan_move(&mut self, to: &PathId, cause: Cause, reasons: Vec<String>) {
        let state = self.situation.state;
        let Some(path) = state.policy.path(to) else { return };
        let resource = self.route.resource();
        self.say_it_is_held();
        // While the cluster is paused or new, nothing is planned. In observe mode, a planned action becomes advice.
        if let Some(refusal) =
            state.halted(self.situation.now).filter(|_| state.overrides.mode != Mode::Observe)
        {
            let paused = matches!(refusal, Refusal::Paused(_));
            if paused && (cause.is_failure() || cause == Cause::WithAddress) {
                self.alarm(Code::HeldByPause, format!("it would move to {to} ({cause}); {refusal}"));
            }
            if !paused {
                self.why([refusal.to_string()]);
            }
            return;
        }
        if let Err(why) = may_use(self.situation, self.plan, self.route, path) {
            self.why([why]);
            return;
        }
        if self.situation.in_flight.contains(&resource) {
            return;
        }
        if self.situation.must_read.contains(&self.route.id) {
            self.why(["the route must be read first".to_owned()]);
            return;
        }
        let action = Action::SetRoute {
            route: self.route.id.clone(),
            before: self.facts.and_then(|facts| facts.target.clone()),
            path: path.id.clone(),
            after: path.target.clone(),
            key: Some(self.route.key()),
        };
        let waits = state.unsettled_on(&resource).find(|(id, doubt)| {
            let waits =
                doubt.intent.id.epoch >= state.tenure.epoch || !doubt.intent.action.same_after(&action);
            waits && !state.bug_hides(**id, &action)
        });
        if let Some((id, _)) = waits {
            self.why([format!("it waits until intent {id} is settled")]);
            return;
        }
        if self.read.is_some_and(|facts| facts.target.is_none()) {
            return;
        }
        self.plan.actions.push(PlannedAction { action, cause, reasons, importance: self.route.importance });
    }
}

/// Describes a route that has no assignment yet and is on none of its paths.
fn as_found(route: &Route, target: &Target) -> String {
    if *target == Target::nowhere() {
        return if route.address().is_some() { "no gateway has it yet" } else { "it does not exist yet" }
            .to_owned();
    }
    format!("it points at {target}, which is not one of its paths")
}
