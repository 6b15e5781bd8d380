//! Decides what the traffic of each route does, and remembers since when.

use super::dates::{Dates, Look};
use super::place::{Calls, Place};
use super::way::Ways;
use super::whole_way::WholeWays;
use super::{Flow, FlowInputs, Flows, Traffic};
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::forwarded::Targets;
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Route, Target};
use crate::route_table::say_missing;
use crate::state::Assignment;
use crate::time::{HumanMs, MonoMs};
use crate::verdict::route::may_forward_unseen;
use crate::verdict::{Judgement, is_path_heard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What one process remembers between two looks. Log time is of no use here: it stands still on a follower.
#[derive(Debug, Default)]
pub struct Watch {
    /// The policy of the last look, which has given the routes their names.
    policy: Arc<Policy>,
    /// Its routes that a probe follows to a host.
    probed: BTreeSet<RouteId>,
    routes: BTreeMap<RouteId, Watched>,
    /// Since when each path is known to be `Down`.
    down: BTreeMap<PathId, MonoMs>,
}

#[derive(Debug)]
struct Watched {
    calls: Calls,
    dates: Dates,
    /// The path on which its traffic has stopped, with the target that this had then.
    stopped_on: Option<(PathId, Target)>,
}

impl Watched {
    /// A new interface for a failed gateway ends no outage: the route must first point there.
    fn on_replaced_target(&self, policy: &Policy, route: &Route, place: &Place<'_>) -> Option<Traffic> {
        let (path, target) = self.stopped_on.as_ref()?;
        let is_replaced = route.paths.contains(path) && policy.path_by_target(route, target).is_none();

        (is_replaced && place.target == Some(Some(target))).then(|| {
            Traffic::new(Flow::Stopped, format!("it points at {target}, the former target of {path}"))
        })
    }
}

impl Watch {
    pub fn look(&mut self, inputs: &FlowInputs<'_>, now: MonoMs) -> Flows {
        let policy = &inputs.state.policy;
        let mut before = self.take_routes(policy);
        let is_heard = |path: &PathId| is_path_heard(policy, inputs.evidence, path);
        let stays = policy.routes.iter().filter_map(|route| {
            let mut stay = before.get_mut(&route.id)?.dates.stay(is_heard, now)?;
            stay.unanswered_since.take_if(|_| may_have_unseen_replies(inputs, route));
            Some((route.id.clone(), stay))
        });
        let ways = Ways::new(inputs, stays.collect());
        let (mut places, whole_ways) = (BTreeMap::new(), WholeWays::new(inputs));
        let mut flows = Flows::new();
        // Addresses come first, so their places are known when their routes need them.
        let others = policy.routes.iter().filter(|route| route.address().is_none());
        for route in policy.addresses().map(|(route, _)| route).chain(others) {
            let before = before.remove(&route.id);
            let known = before.as_ref().map(|it| &it.calls);
            let calls = Calls::of(inputs.state, route, known, now);
            let place = Place::of(inputs, route, &calls, now);
            if let (Some(_), Some(Some(target))) = (route.address(), place.target) {
                places.insert(&route.id, target);
            }

            let left_behind =
                before.as_ref().and_then(|before| before.on_replaced_target(policy, route, &place));
            let on_path = left_behind.unwrap_or_else(|| of_route(inputs, &ways, route, &place, &places));
            let stopped_on = match (on_path.flow, &on_path.path) {
                (Flow::Stopped, Some(path)) => {
                    place.target.flatten().map(|target| (path.clone(), target.clone()))
                }
                (Flow::Stopped, None) => before.as_ref().and_then(|before| before.stopped_on.clone()),
                _ => None,
            };

            let mut traffic = whole_ways.correct(route, on_path);
            if planted(if traffic.flow.passes() { Bug::FlowsUnsaid } else { Bug::StopsUnsaid }) {
                traffic.flow = Flow::Unknown;
            }
            let is_unmeasured = self.probed.contains(&route.id)
                && (traffic.flow == Flow::Unknown || traffic.flow.passes() && !traffic.is_measured(route));
            let mut dates = before.map_or_else(|| Dates::first(&traffic, now), |before| before.dates);
            let has_failed_over = has_failed_over(inputs, route);
            dates.follow(
                &mut traffic,
                is_unmeasured,
                Look { now, route: &route.id, has_failed_over, paths: inputs.paths },
            );

            let watched = Watched { calls, dates, stopped_on };
            self.routes.insert(route.id.clone(), watched);
            flows.insert(route.id.clone(), traffic);
        }
        flows
    }

    /// What is remembered, by the names of this policy. A route may have got the name of another one.
    fn take_routes(&mut self, policy: &Arc<Policy>) -> BTreeMap<RouteId, Watched> {
        let (routes, old) =
            (std::mem::take(&mut self.routes), std::mem::replace(&mut self.policy, Arc::clone(policy)));
        if Arc::ptr_eq(&old, policy) {
            return routes;
        }

        let targets = Targets::of(policy);
        let ids = policy.routes.iter().map(|route| &route.id);
        self.probed = ids.filter(|id| targets.covers(policy, id)).cloned().collect();

        let name = |id: &RouteId| Some(policy.route_by_key(&old.route(id)?.key())?.id.clone());
        routes.into_iter().filter_map(|(id, watched)| Some((name(&id)?, watched))).collect()
    }

    /// The provider does not say since when an interface is broken. So a path is `Down` at least since this process has seen that.
    pub fn date(&mut self, paths: &mut BTreeMap<PathId, Judgement>, now: MonoMs) {
        let mut before = std::mem::take(&mut self.down);
        for (id, path) in paths.iter_mut().filter(|(_, it)| it.verdict == Verdict::Down && it.for_ms == 0) {
            let since = before.remove(id).unwrap_or(now);
            path.for_ms = now.since_ms(since);
            self.down.insert(id.clone(), since);
        }
    }
}

fn has_failed_over(inputs: &FlowInputs<'_>, route: &Route) -> bool {
    let decides = inputs.state.policy.moves_with(route).unwrap_or(route);
    inputs.state.assignments.get(&decides.id).is_some_and(|last| last.cause == Some(Cause::Failover))
}

/// A gateway that is only cut off looks like a dead one, and still delivers the replies.
fn may_have_unseen_replies(inputs: &FlowInputs<'_>, route: &Route) -> bool {
    let policy = &inputs.state.policy;
    let mut nodes = route.paths.iter().filter_map(|path| policy.node_of_path(path));
    nodes.any(|node| may_forward_unseen(policy, inputs.evidence, node))
}

/// For how long the node on the gateway of a path has been heard without a gap.
fn heard_ms(inputs: &FlowInputs<'_>, path: &PathId) -> Option<u64> {
    let policy = &inputs.state.policy;
    let node = policy.node_of_path(path)?;
    Some(inputs.evidence.nodes.get(&node)?.heard_for_ms)
}

/// `addresses`: the interface that has each address, as far as this is known.
fn of_route(
    inputs: &FlowInputs<'_>,
    ways: &Ways<'_>,
    route: &Route,
    place: &Place<'_>,
    addresses: &BTreeMap<&RouteId, &Target>,
) -> Traffic {
    let policy = &inputs.state.policy;
    let assignment = inputs.state.assignments.get(&route.id);
    let committed = assignment.map(|assignment| &assignment.target);
    let to = |target: &Target| match policy.path_by_target(route, target) {
        Some(path) => ways.of(route, path, addresses),
        None if *target != Target::nowhere() => {
            Traffic::new(Flow::Unknown, format!("it points at {target}, which nothing probes"))
        }
        None if route.address().is_some() => {
            Traffic::new(Flow::Stopped, "no gateway has the address".to_owned())
        }
        None => Traffic::new(Flow::Unknown, "its kernel route is not set yet".to_owned()),
    };
    let traffic = match place.target {
        _ if planted(Bug::CommittedIsWhereItIs) && committed.is_some() => {
            committed.map(to).unwrap_or_default()
        }
        Some(Some(target)) => to(target),
        Some(None) => of_missing(inputs, route, place, to),
        None => of_unread(policy, route, assignment, to),
    };
    let path = traffic.path.clone();
    let instead = |other: Traffic| Traffic { path: path.clone(), ..other };
    if place.is_blackhole(&traffic, path.as_ref().and_then(|id| heard_ms(inputs, id)).unwrap_or(0)) {
        return instead(Traffic::new(Flow::Stopped, "EC2 reports a blackhole".to_owned()));
    }
    if !traffic.flow.passes() {
        return traffic;
    }
    if place.read.is_some_and(|read| read.blackhole) {
        return instead(Traffic::blind(
            "EC2 has reported a blackhole before its gateway returned".to_owned(),
        ));
    }
    if let Some(doubt) = place.doubts.iter().find(|doubt| !to(doubt).flow.passes()) {
        return instead(Traffic::blind(format!("a call without an answer may have pointed it at {doubt}")));
    }
    if let Some(age_ms) = place.outdated_ms.filter(|_| !inputs.leads) {
        return instead(Traffic::blind(format!("this node has not read it for {}", HumanMs(age_ms))));
    }
    match place.read.and_then(|read| read.shadowed_by.as_ref()).filter(|_| traffic.flow == Flow::Flows) {
        Some(other) => instead(Traffic::new(Flow::Impaired, format!("another route takes a part: {other}"))),
        None => traffic,
    }
}

/// The log can't show that traffic flows. But it has stopped if the committed path is dead, or the one that no call is known to have left.
fn of_unread(
    policy: &Policy,
    route: &Route,
    assignment: Option<&Assignment>,
    to: impl Fn(&Target) -> Traffic,
) -> Traffic {
    let if_stopped = |target: &Target| Some(to(target)).filter(|traffic| traffic.flow == Flow::Stopped);
    let on_committed = assignment.and_then(|assignment| if_stopped(&assignment.target));

    // Nothing may take that path for the route's place: a call may have moved it after all.
    let on_old = || {
        let on_each = old_targets(policy, route, assignment?).into_iter().map(if_stopped);
        Some(Traffic { path: None, ..on_each.collect::<Option<Vec<_>>>()?.pop()? })
    };
    on_committed.or_else(on_old).unwrap_or_else(|| Traffic::blind("it was not read yet".to_owned()))
}

/// Where a route may still point, because no call has succeeded. If the leader could not read it, that is any other path.
fn old_targets<'a>(policy: &'a Policy, route: &Route, assignment: &'a Assignment) -> Vec<&'a Target> {
    if let Some(seen) = assignment.seen_before_vain_calls() {
        return vec![seen];
    }
    if assignment.is_acknowledged() {
        return Vec::new();
    }

    let others = route.paths.iter().filter(|path| **path != assignment.path);
    others.filter_map(|path| Some(&policy.path(path)?.target)).collect()
}

/// The traffic of a missing route goes where the other routes of its table send it.
fn of_missing(
    inputs: &FlowInputs<'_>,
    route: &Route,
    place: &Place<'_>,
    to: impl Fn(&Target) -> Traffic,
) -> Traffic {
    let policy = &inputs.state.policy;
    let carrier = place.read.and_then(|read| read.carried_by.as_deref());
    let part = place.read.and_then(|read| read.shadowed_by.as_deref());
    let said = say_missing(route, carrier, part);
    match (carrier, part) {
        // It is added to the policy first, and to its table then. No traffic has depended on it yet.
        (None, None) if route.is_in_table() && !inputs.state.assignments.contains_key(&route.id) => {
            Traffic::new(Flow::Unknown, format!("it is not created yet: {said}"))
        }
        (None, None) => Traffic::new(Flow::Stopped, said),
        (Some(carrier), None) if policy.path_by_target(route, &carrier.target).is_some() => {
            let traffic = to(&carrier.target);
            Traffic { evidence: format!("{said}; {}", traffic.evidence), ..traffic }
        }
        _ => Traffic::new(Flow::Unknown, said),
    }
}
