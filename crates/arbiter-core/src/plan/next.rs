//! What happens to a route next, in words. It follows from the plan, and from what keeps the cluster from carrying it out.

use super::{Lack, Plan, RouteView, Situation};
use crate::command::Action;
use crate::evidence::Verdict;
use crate::ids::PathId;
use crate::policy::{DriftAction, Path, Policy, Route};
use crate::return_path::Site;
use crate::select::Hold;
use crate::state::{Avoidance, ClusterState, Request};
use crate::time::HumanMs;
use crate::verdict::{self, Viability};

/// EC2 takes this many calls at once, and then five a second.
const AT_ONCE: usize = 50;

/// What happens to a route next, and when; `None` if it is where it belongs.
pub fn next(situation: &Situation<'_>, plan: &Plan, route: &Route) -> Option<String> {
    let Some(case) = Case::of(situation, plan, route) else {
        let blocker = situation.blocker_of(&route.id).filter(|_| route.address().is_some())?;
        return Some(format!("no gateway gets it now: {blocker}"));
    };
    if route.address().is_some()
        && case.is_up(case.on)
        && let Some(why) = plan.why_it_stays(&route.id)
    {
        return Some(why.to_owned());
    }
    if case.is_well() {
        return case.waits_to_leave();
    }
    if let Some(blocker) = situation.blocker_of(&route.id) {
        return Some(format!("it does not move now: {blocker}"));
    }
    case.moves()
        .or_else(|| case.is_elsewhere())
        .or_else(|| case.waits_for_address())
        .or_else(|| case.fails())
        .or_else(|| case.returns())
}

/// The path to which a person must move a route, because its traffic is interrupted and the cluster can't move it now. A pause is no such
/// case: it is ended instead.
pub fn by_hand<'a>(situation: &Situation<'a>, plan: &Plan, route: &Route) -> Option<&'a Path> {
    let policy: &'a Policy = &situation.state.policy;
    let case = Case::of(situation, plan, route)?;
    let held = situation.blocker_of(&route.id).is_some() && situation.state.overrides.pause.is_none();
    // A majority that this node does not hear may have moved it, and for a good reason.
    let is_unseen_move = |path: &Path| path.id != *case.on && case.judged(&path.id).0 == Verdict::Unknown;
    let flows = case.observed().is_some_and(|path| case.is_up(&path.id) || is_unseen_move(path));

    // Kernel routes are set on their hosts.
    if !held || flows || policy.linux.is_some() {
        return None;
    }

    let moved = policy.moves_with(route).unwrap_or(route);
    let desired = plan.routes.get(&moved.id)?.desired.as_ref().filter(|path| plan.can_take(path));
    let used = case.observed().map_or(case.on, |path| &path.id);
    if !matches!(situation.lack, Lack::Majority { .. }) {
        return policy.path(desired?);
    }

    let seems_to_work = moved.paths.iter().find(|path| seen_alone(situation, plan, path) == Verdict::Up);
    match seen_alone(situation, plan, used) {
        Verdict::Up | Verdict::Unknown => policy.path(desired?),
        Verdict::Down => policy.path(desired.or(seems_to_work)?),
    }
}

/// What a path seems to do. Without a majority, a silent gateway is never `Down` while EC2 calls it running, so this node's probes decide.
fn seen_alone(situation: &Situation<'_>, plan: &Plan, id: &PathId) -> Verdict {
    if plan.can_take(id) {
        return Verdict::Up;
    }

    let policy = &situation.state.policy;
    let gateway = policy.path(id).and_then(|path| policy.gateway(path.gateway.as_ref()?));
    let silent = gateway.filter(|gateway| verdict::is_down(policy, situation.evidence, gateway.node));
    match (plan.path_verdict(id), silent) {
        (Some(Verdict::Unknown), Some(gateway)) => verdict::by_any_voter(policy, situation.evidence, gateway),
        (verdict, _) => verdict.unwrap_or_default(),
    }
}

struct Case<'a> {
    situation: &'a Situation<'a>,
    plan: &'a Plan,
    route: &'a Route,
    view: &'a RouteView,
    /// The committed path.
    on: &'a PathId,
    home: &'a PathId,
}

impl<'a> Case<'a> {
    /// `None` while no path is committed.
    fn of(situation: &'a Situation<'a>, plan: &'a Plan, route: &'a Route) -> Option<Self> {
        let view = plan.routes.get(&route.id)?;
        let (on, home) = (view.committed.as_ref()?, situation.state.home(route)?);
        Some(Self { situation, plan, route, view, on, home })
    }

    /// A path's verdict, and for how long it has held.
    fn judged(&self, path: &PathId) -> (Verdict, u64) {
        self.plan.paths.get(path).map_or((Verdict::Down, 0), |it| (it.verdict, it.for_ms))
    }

    fn is_up(&self, path: &PathId) -> bool {
        self.judged(path).0 == Verdict::Up
    }

    /// The path to which the route points, as the provider last showed it.
    fn observed(&self) -> Option<&Path> {
        let target = self.view.observed.as_ref()?;
        self.situation.state.policy.path_by_target(self.route, target)
    }

    fn is_there(&self) -> bool {
        self.observed().is_some_and(|path| path.id == *self.on)
    }

    fn is_well(&self) -> bool {
        let wants = self.view.desired.as_ref() == Some(self.on);
        self.on == self.home && wants && self.is_there() && self.is_up(self.on) && !self.is_on_bad_line()
    }

    /// The route is asked to leave its gateway, and no other path takes it.
    fn waits_to_leave(&self) -> Option<String> {
        let state = self.situation.state;
        let gateway = state.policy.path(self.on)?.gateway.as_ref()?;
        state
            .request_to_avoid(gateway)
            .map(|_| format!("it leaves {gateway} as soon as another path can take it"))
    }

    fn is_on_bad_line(&self) -> bool {
        self.plan.paths.get(self.on).is_some_and(|it| it.why_bad().is_some())
    }

    /// What takes the route off its degraded link.
    fn stays_on_bad_line(&self) -> String {
        let (state, on) = (self.situation.state, self.on);
        let until = if let Some(address) = state.policy.address_of(on) {
            format!("an operator moves the address: `arbiterctl switchover {} PATH`", address.id)
        } else if state.requested_paths(&self.route.id).any(|(path, _)| path == on) {
            "the operator who has put it there moves it".to_owned()
        } else if state.preferred_path(self.route).is_some_and(|(path, _)| path.id == *on) {
            "the followed cluster leaves it".to_owned()
        } else if self.plan.holds_of(&self.route.id).any(|(_, hold)| *hold == Hold::Asymmetric) {
            "a probed host shows that the replies get back if it takes another path".to_owned()
        } else {
            "another path is clearly better".to_owned()
        };
        format!("it stays on the degraded link of {on} until {until}")
    }

    /// A call is planned or under way.
    fn moves(&self) -> Option<String> {
        let state = self.situation.state;
        let to = |action: &Action| match action {
            Action::SetRoute { route, path, .. } if *route == self.route.id => Some(path.clone()),
            _ => None,
        };
        let resource = self.route.resource();
        let under_way = || state.unsettled_on(&resource).next();
        let planned =
            self.plan.actions.iter().enumerate().find_map(|(before, it)| Some((before, to(&it.action)?)));
        Some(match planned.or_else(|| Some((0, to(&under_way()?.1.intent.action)?)))? {
            (0..AT_ONCE, to) => format!("it moves to {to} now"),
            (before, to) => format!("it moves to {to} after {before} other routes, as fast as EC2 allows"),
        })
    }

    /// The route does not point where it is committed.
    fn is_elsewhere(&self) -> Option<String> {
        let Situation { state, now, .. } = *self.situation;
        let (timing, on) = (&state.policy.timing, self.on);
        if self.is_there() {
            return None;
        }
        Some(if self.view.observed.is_none() {
            "EC2 does not show it: it was not read yet, or does not exist".to_owned()
        } else if !self.plan.drift.contains_key(&self.route.id) {
            format!("the call that moves it to {on} is repeated")
        } else if self.route.drift == DriftAction::Report {
            "it stays where somebody else has put it: the policy says `drift = \"report\"`".to_owned()
        } else if state.repairs(&self.route.id, now) >= timing.drift_repairs {
            format!(
                "it stays where somebody else keeps putting it, until `arbiterctl switchover {} {on}`",
                self.route.id
            )
        } else {
            format!(
                "somebody else has moved it: it is back on {on} within {}",
                HumanMs(timing.drift_grace_ms)
            )
        })
    }

    /// The path does not work, and the waits of an address decide what comes next.
    fn waits_for_address(&self) -> Option<String> {
        let Situation { state, now, .. } = *self.situation;
        let (policy, on) = (&*state.policy, self.on);
        let route = policy.address_of(on).filter(|_| !self.is_up(on))?;
        if route.id != self.route.id {
            return Some(format!("it moves when the address {} moves", route.id));
        }
        let (address, other) = (route.address()?, policy.path(route.paths.iter().find(|path| *path != on)?)?);
        if self.plan.gateways.get(other.gateway.as_ref()?)?.verdict != Verdict::Up {
            return None;
        }
        let assignment = state.assignments.get(&route.id)?;
        let wait_ms = match (self.plan.viability(on), self.plan.viability(&other.id)) {
            (Viability::Opening, Viability::Standby | Viability::Works) => address.opens_within_ms,
            (Viability::Failing, Viability::Failing) => assignment.rests_for_ms(address),
            _ => return None,
        };
        let within_ms = wait_ms.checked_sub(now.since_ms(assignment.called()))?;
        Some(format!("unless {on} comes up, it moves to {} within {}", other.id, HumanMs(within_ms)))
    }

    /// The committed path does not work, or the route may not leave it.
    fn fails(&self) -> Option<String> {
        let Situation { state, now, .. } = *self.situation;
        let (on, wants_more) = (self.on, self.view.desired.as_ref() != Some(self.on));
        if let Some(until) = state.frozen_until(&self.route.id, now).filter(|_| wants_more) {
            let left = HumanMs(until.since_ms(now));
            return Some(format!(
                "it has moved too often: it stays on {on} for {left}, unless an operator moves it"
            ));
        }
        match self.judged(on).0 {
            Verdict::Up => self.is_on_bad_line().then(|| self.stays_on_bad_line()),
            Verdict::Unknown | Verdict::Down => {
                let mut holds = self.plan.holds_of(&self.route.id);
                let leaves = holds.find_map(|(to, hold)| self.leaves_after(to, hold));
                Some(leaves.unwrap_or_else(|| format!("it stays on {on} until one of its paths is Up")))
            }
        }
    }

    /// What ends a wait on a path that is not `Up`.
    fn leaves_after(&self, to: &PathId, hold: &Hold) -> Option<String> {
        let on = self.on;
        Some(match hold {
            Hold::KeepsReturnTraffic(_) => {
                format!("it stays on {on} while its return traffic takes that path")
            }
            Hold::StillForwards(_) => {
                format!("it stays on {on} while the pings of another gateway pass that path")
            }
            Hold::HeldDown { left_ms } => {
                format!("if {on} stays Unknown, it tries {to} again in {}", HumanMs(*left_ms))
            }
            Hold::Grace { left_ms } => {
                format!("if {on} stays Unknown, it moves to a path that is Up in {}", HumanMs(*left_ms))
            }
            _ if hold.is_momentary() => format!("if {on} stays Down, it moves to {to} in a moment"),
            _ => return None,
        })
    }

    /// The route is on a working path, and waits for its home path.
    fn returns(&self) -> Option<String> {
        let Situation { state, now, .. } = *self.situation;
        let (on, home) = (self.on, self.home);
        if on == home {
            return None;
        }
        let is_dropped =
            self.plan.paths.get(on).is_some_and(|it| it.assessed.drops_traffic_of(&self.route.id));
        if is_dropped && !self.plan.can_take(home) {
            return Some(format!(
                "it returns to {home} as soon as that is Up, because {on} drops its traffic"
            ));
        }
        if let Some(why) = kept_away(state, self.plan, self.route, home) {
            return Some(format!("it stays on {on}: {why}"));
        }
        if state
            .policy
            .address_of(home)
            .and(state.policy.path(home))
            .is_some_and(|it| state.has_failed_try(it))
        {
            return Some(format!("it stays on {on}: the last time, its traffic has not flowed on {home}"));
        }

        Some(match self.plan.hold(&self.route.id, home) {
            Some(Hold::HeldDown { left_ms }) => {
                format!("traffic has stopped on {home}, so it tries that again in {}", HumanMs(*left_ms))
            }
            Some(Hold::NotUp { .. }) => {
                let wait = HumanMs(state.failback_wait_ms(home, now));
                format!("it returns to {home} when that has been Up for {wait}")
            }
            Some(Hold::Recovering { up_ms, wait_ms }) => {
                format!(
                    "it returns to {home} in {}, if that stays Up",
                    HumanMs(wait_ms.saturating_sub(*up_ms))
                )
            }
            Some(hold) => format!("it returns to {home} when this is over: {hold}"),
            None => format!("it returns to {home} now"),
        })
    }
}

/// What keeps a route away from its home path until an operator acts, and the command for that.
pub(super) fn kept_away(state: &ClusterState, plan: &Plan, route: &Route, home: &PathId) -> Option<String> {
    let route = state.policy.moves_with(route).unwrap_or(route);
    let id = &route.id;
    if let Some(pin) = state.overrides.pins.get(id).filter(|pin| *pin != home) {
        return Some(format!("it is pinned to {pin}. To end that: `arbiterctl unpin {id}`"));
    }
    if state.drill_of(id).is_some() {
        return Some("a drill moves it, and then puts it back".to_owned());
    }
    if let Some(to) = state.overrides.switchovers.get(id).filter(|to| *to != home) {
        return Some(format!(
            "an operator moved it to {to}. To move it home: `arbiterctl switchover {id} {home}`"
        ));
    }
    let is_pinned = state.overrides.pins.contains_key(id);
    if state.policy.manual_failback && !is_pinned {
        return Some(format!(
            "the policy has `failback = false`, so it returns only if it gets no replies. To move it home: `arbiterctl switchover {id} {home}`"
        ));
    }
    if plan.groups.site(id) == Some(Site::BehindNat) && !is_pinned {
        return Some(format!("{}. To move it home: `arbiterctl switchover {id} {home}`", Hold::BehindNat));
    }
    let gateway = state.policy.path(home)?.gateway.as_ref()?;
    if let Some(request) = state.request_to_avoid(gateway) {
        return Some(match request.trigger {
            Avoidance::Drain => format!("{gateway} is drained. To end that: `arbiterctl undrain {gateway}`"),
            _ => Request { until: None, ..request }.say(gateway, state.log_now()),
        });
    }
    if is_pinned && state.failed_try_of_address(home).is_some_and(|failed| !failed.asked_again) {
        return Some(format!(
            "the last time, its traffic has not flowed on {home}. After a repair, pin it there again"
        ));
    }
    let stays = route.address().is_some() && !is_pinned;
    stays.then(|| {
        format!("an address does not return by itself. To move it home: `arbiterctl switchover {id} {home}`")
    })
}
