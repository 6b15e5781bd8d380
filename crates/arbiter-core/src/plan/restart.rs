//! The restart that an operator has requested. First the gateway's routes move away, as in a drain. Then the gateway is stopped.
//!
//! The guards are those of remediation, except that the gateway may be healthy or drained.

use super::situation::busy;
use super::stops::{
    costs_majority, no_other_gateway, owes_start, serves_other_owner, still_boots, stop, unfit, why_forbidden,
};
use super::{Act, Plan, Readiness, Situation};
use crate::assessment::Assessment;
use crate::command::{Action, Cause, Refusal};
use crate::evidence::{InstanceFacts, InstanceState, Verdict};
use crate::health::{Alarm, Code};
use crate::ids::PathId;
use crate::policy::{Gateway, Path, Route};
use crate::state::{Restart, stop_guards};
use crate::time::HumanMs;
use crate::verdict::{self, Viability};

pub(super) fn plan(
    situation: &Situation<'_>,
    gateway: &Gateway,
    facts: &InstanceFacts,
    asked: &Restart,
    plan: &mut Plan,
) {
    let readiness = match (readiness(situation, gateway, facts, asked, plan), situation.blocker(Act::Restart))
    {
        // It may name a step that the cluster can't take now.
        (Readiness::Waits(_), Some(blocker)) => Readiness::Waits(blocker.why),
        (readiness, _) => readiness,
    };
    if let Readiness::Waits(why) | Readiness::Blocked(why) = &readiness {
        waits(situation, asked, why, plan);
    } else if !busy(situation, gateway) {
        let mut reasons = vec![format!("{} asked for it: {}", asked.by, asked.reason)];
        if asked.force {
            reasons.push("by force: even if a route loses its last working path".to_owned());
        }
        plan.actions.push(stop(gateway, false, Cause::OperatorRestart, reasons));
    }
    plan.restart = Some(readiness);
}

/// A restart waits while the state of the instance is not known.
pub(super) fn unseen(situation: &Situation<'_>, asked: &Restart, plan: &mut Plan) {
    let why = "EC2 has not reported the state of its instance recently".to_owned();
    waits(situation, asked, &why, plan);
    plan.restart = Some(Readiness::Waits(why));
}

fn waits(situation: &Situation<'_>, asked: &Restart, why: &str, plan: &mut Plan) {
    let left = HumanMs(asked.until.since_ms(situation.now));
    let detail =
        format!("requested by {} ({}): {why}; the request expires in {left}", asked.by, asked.reason);
    plan.alarms.push(Alarm::new(Code::RestartWaits, &asked.gateway, detail));
}

fn readiness(
    situation: &Situation<'_>,
    gateway: &Gateway,
    facts: &InstanceFacts,
    asked: &Restart,
    plan: &Plan,
) -> Readiness {
    let (state, now) = (situation.state, situation.now);
    let policy = &state.policy;
    if asked.until <= now {
        return Readiness::Blocked("the request has expired".to_owned());
    }
    if let Some(why) = why_forbidden(policy, gateway) {
        return Readiness::Blocked(why);
    }
    if verdict::is_gone(policy, facts) {
        let instance = &gateway.instance;
        return Readiness::Blocked(format!(
            "its instance {instance} is gone; launch a new one with its interface"
        ));
    }
    if facts.state != InstanceState::Running {
        return Readiness::Blocked(format!("EC2 reports its instance as {}", facts.state_and_reason()));
    }
    let blocker = unfit(facts)
        .or_else(|| serves_other_owner(situation, gateway))
        .or_else(|| no_other_gateway(situation, gateway).or_else(|| owes_start(situation, gateway)))
        .or_else(|| costs_majority(situation, gateway));
    if let Some(why) = blocker {
        return Readiness::Blocked(why);
    }
    if let Some(why) = still_boots(facts) {
        return Readiness::Waits(why);
    }
    let of_routes = routes(situation, gateway, asked, plan);
    if let Some(Readiness::Blocked(why)) = of_routes {
        return Readiness::Blocked(why);
    }
    match stop_guards(state, &gateway.id, &gateway.instance, Cause::OperatorRestart, now) {
        Err(doubt @ Refusal::Unsettled(_)) => return Readiness::Waits(doubt.to_string()),
        Err(refusal) => return Readiness::Blocked(refusal.to_string()),
        Ok(()) => {}
    }
    if let Some(refusal) = state.halted(now) {
        return Readiness::Waits(refusal.to_string());
    }
    of_routes.unwrap_or(Readiness::Now)
}

/// Why the gateway's routes prevent or delay the restart. A route that prevents it comes first.
fn routes(situation: &Situation<'_>, gateway: &Gateway, asked: &Restart, plan: &Plan) -> Option<Readiness> {
    let policy = &situation.state.policy;
    let over = |path: &&Path| path.gateway.as_ref() == Some(&gateway.id);
    let mut first = None;
    for route in &policy.routes {
        let paths: Vec<&Path> = route.paths.iter().filter_map(|id| policy.path(id)).collect();
        let (here, elsewhere): (Vec<&Path>, Vec<&Path>) = paths.into_iter().partition(over);
        if here.is_empty() {
            continue;
        }
        let case = Case { situation, plan, route, here, elsewhere, force: asked.force };
        match case.readiness() {
            Some(hindered @ Readiness::Blocked(_)) => return Some(hindered),
            waits => first = first.or(waits),
        }
    }
    first
}

/// One route that has a path over the gateway.
struct Case<'a> {
    situation: &'a Situation<'a>,
    plan: &'a Plan,
    route: &'a Route,
    here: Vec<&'a Path>,
    elsewhere: Vec<&'a Path>,
    force: bool,
}

impl Case<'_> {
    fn verdict(&self, path: &PathId) -> Verdict {
        self.plan.path_verdict(path).unwrap_or(Verdict::Unknown)
    }

    /// Another path that the route can use now.
    fn alternative(&self) -> Option<&Path> {
        let state = self.situation.state;
        let open = |path: &&&Path| {
            let gateway = path.gateway.as_ref();
            gateway.is_none_or(|gateway| !state.is_blocked(gateway) && !state.is_drained(gateway))
        };
        self.elsewhere
            .iter()
            .filter(open)
            .filter(|path| {
                self.plan.assessment(&self.route.id, &path.id).and_then(Assessment::fault).is_none()
            })
            .find(|it| self.plan.can_take(&it.id) && !state.has_failed_try(it))
            .copied()
    }

    /// Why this route prevents or delays the restart, if it does.
    fn readiness(&self) -> Option<Readiness> {
        let (state, id) = (self.situation.state, &self.route.id);
        let alternative = self.alternative();
        let works = self.here.iter().find(|path| self.verdict(&path.id) != Verdict::Down);
        let assigned = state.assignments.get(id).map(|assignment| &assignment.path);
        // An address has moved away. Its gateway must stay until the other one has shown that it works.
        let is_tried = |it: &&&Path| {
            assigned == Some(&it.id)
                && matches!(self.plan.viability(&it.id), Viability::Opening | Viability::Standby)
        };
        if let Some(tried) = self.elsewhere.iter().find(is_tried).filter(|_| !self.force) {
            return Some(Readiness::Waits(format!("route {id}: {} has not come up yet", tried.id)));
        }
        let trial = state
            .assignments
            .get(id)
            .and_then(|it| it.open_trial())
            .filter(|it| it.has_evidence() || self.plan.trials.awaited.contains(id));
        if trial.is_some_and(|trial| self.here.iter().any(|path| path.id == trial.from)) && !self.force {
            return Some(Readiness::Waits(format!("route {id}: its move is not verified yet")));
        }
        if let (Some(works), None, false) = (works, alternative, self.force) {
            let verdict = self.verdict(&works.id);
            return Some(Readiness::Blocked(format!(
                "route {id} would lose {}, which is {verdict}, and no other path can take it: {}; `--force` restarts the \
                 gateway all the same",
                works.id,
                self.others()
            )));
        }
        if let Some((intent, _)) = state.unsettled_on(&self.route.resource()).next() {
            return Some(Readiness::Waits(format!("route {id}: intent {intent} is unsettled")));
        }
        if self.here.iter().any(|path| assigned == Some(&path.id)) {
            let unsure = self.elsewhere.iter().find(|path| self.verdict(&path.id) != Verdict::Down);
            return match (alternative, unsure) {
                (Some(to), _) => Some(Readiness::Waits(format!("route {id} moves to {} first", to.id))),
                (None, Some(to)) if !self.force => {
                    Some(Readiness::Waits(format!("route {id} is still on it, and could move to {}", to.id)))
                }
                _ => self.awaits_planned_call(),
            };
        }
        self.unseen_elsewhere()
            .filter(|_| !self.force)
            .map(Readiness::Waits)
            .or_else(|| self.awaits_planned_call())
    }

    /// A call that the same plan has for this route is unsettled when the stop is checked.
    fn awaits_planned_call(&self) -> Option<Readiness> {
        let id = &self.route.id;
        let mut actions = self.plan.actions.iter().map(|planned| &planned.action);
        let is_called = actions.any(|action| matches!(action, Action::SetRoute { route, .. } if route == id));
        is_called.then(|| Readiness::Waits(format!("route {id} is set first")))
    }

    /// The route's other paths, each with the reason why the route can't use it.
    fn others(&self) -> String {
        let state = self.situation.state;
        let says = |path: &&Path| {
            let drained = path.gateway.as_ref().is_some_and(|gateway| state.is_drained(gateway));
            let word = match self.verdict(&path.id) {
                _ if drained => "drained".to_owned(),
                Verdict::Up if state.is_distrusted(path) => "Up, but traffic has stopped on it".to_owned(),
                verdict => verdict.to_string(),
            };
            format!("{} is {word}", path.id)
        };
        let all: Vec<String> = self.elsewhere.iter().map(says).collect();
        if all.is_empty() { "it has none".to_owned() } else { all.join(", ") }
    }

    /// The route must also be observed on another path. It is not enough that it is assigned to one.
    fn unseen_elsewhere(&self) -> Option<String> {
        let (id, limit_ms) =
            (&self.route.id, self.situation.state.policy.timing.observation_stale_after_ms());
        let read = self.situation.evidence.routes.get(id).filter(|facts| facts.age_ms <= limit_ms);
        let Some(facts) = read else { return Some(format!("route {id} has not been read recently")) };
        let seen = facts.target.as_ref()?;
        let here = self.here.iter().any(|path| path.target == *seen);
        here.then(|| format!("route {id} is still seen pointing at {seen}"))
    }
}
