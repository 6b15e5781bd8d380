//! Where a route points now. A read can be older than the cluster's own call, and a call without an answer may have taken effect.

use super::{Flow, FlowInputs, Traffic};
use crate::command::Outcome;
use crate::evidence::{READ_STALENESS_MS, RouteFacts, Verdict};
use crate::ids::IntentId;
use crate::policy::{Probe, Route, Subject, Target};
use crate::state::{Assignment, ClusterState, OwnIntent};
use crate::time::MonoMs;

/// A call, and when it has come into its present state at the latest. `None` if it has been there since the first look.
type Sighted = Option<(IntentId, Option<MonoMs>)>;

/// The calls on a route that say something about its place.
#[derive(Debug)]
pub(super) struct Calls {
    /// The newest one that was acknowledged.
    done: Sighted,
    /// The newest one after it that may have taken effect.
    stray: Sighted,
}

impl Calls {
    /// `before`: those of the last look, if the route was there.
    pub fn of(state: &ClusterState, route: &Route, before: Option<&Self>, now: MonoMs) -> Self {
        let assignment = state.assignments.get(&route.id);
        let sighted = |own: Option<&OwnIntent>, known: fn(&Self) -> Sighted| {
            let OwnIntent { id, at, .. } = *own?;
            // A node that catches up with the log learns of calls that have ended long ago.
            let over_ms = state.log_now().since_ms(at.plus_ms(state.policy.timing.takeover_wait_ms()));
            let same = before.and_then(known).filter(|(known, _)| *known == id);
            Some(same.unwrap_or((id, before.map(|_| MonoMs(now.0.saturating_sub(over_ms))))))
        };
        let done = assignment.and_then(|it| it.own.iter().rfind(is_done));
        Self { done: sighted(done, |it| it.done), stray: sighted(strays(assignment).next(), |it| it.stray) }
    }
}

fn is_done(own: &&OwnIntent) -> bool {
    own.outcome == Some(Outcome::Done)
}

/// The calls that may have taken effect after the newest one that was acknowledged, newest first.
fn strays(assignment: Option<&Assignment>) -> impl Iterator<Item = &OwnIntent> {
    let newest_first = assignment.into_iter().flat_map(|it| it.own.iter().rev());
    newest_first.take_while(|own| !is_done(own)).filter(|own| own.may_stray())
}

pub(super) struct Place<'a> {
    /// `None` if nothing is known, and `Some(None)` if the route is missing.
    pub target: Option<Option<&'a Target>>,
    /// The read that shows this, if it is not known from a call or from probes.
    pub read: Option<&'a RouteFacts>,
    /// Other targets, at which calls without an answer may have pointed it.
    pub doubts: Vec<&'a Target>,
    /// The age of the newest read, if it is too old to rely on.
    pub outdated_ms: Option<u64>,
}

impl<'a> Place<'a> {
    pub fn of(inputs: &FlowInputs<'a>, route: &Route, calls: &Calls, now: MonoMs) -> Self {
        let (state, facts) = (inputs.state, inputs.evidence.routes.get(&route.id));
        if let Some(target) = answered_at(inputs, route) {
            return Self { target: Some(Some(target)), read: None, doubts: Vec::new(), outdated_ms: None };
        }
        // The target of a call, unless the read is so much newer that it must show the effect.
        let unread = |call: Sighted, takes_ms: u64| {
            let (id, seen) = call?;
            let lag_ms = |facts: &RouteFacts| facts.age_ms.saturating_add(takes_ms + READ_STALENESS_MS);
            let is_shown = facts.is_some_and(|facts| seen.is_none_or(|at| now.since_ms(at) > lag_ms(facts)));
            let own = state.assignments.get(&route.id)?.own.iter().rev().find(|own| own.id == id)?;
            (!is_shown).then_some(&own.after)
        };
        // Anybody may have moved the route since a call of unknown age.
        let called = unread(calls.done.filter(|(_, seen)| seen.is_some()), 0);
        let is_in_doubt = unread(calls.stray, state.policy.timing.takeover_wait_ms()).is_some();
        let doubts = strays(is_in_doubt.then(|| state.assignments.get(&route.id)).flatten());
        let read = facts.filter(|facts| called.is_none() || called == facts.target.as_ref());
        let age_ms = facts.map_or(inputs.evidence.listening_ms, |facts| facts.age_ms);
        Self {
            target: called.map(Some).or_else(|| read.map(|read| read.target.as_ref())),
            read,
            doubts: doubts.map(|own| &own.after).collect(),
            outdated_ms: Some(age_ms).filter(|ms| *ms > state.policy.timing.observation_stale_after_ms()),
        }
    }

    /// Whether the provider says so, and its read is not older than the start of the gateway. `runs_ms`: for how long that has been heard.
    pub fn is_blackhole(&self, traffic: &Traffic, runs_ms: u64) -> bool {
        let runs_ms = runs_ms.max(traffic.for_ms);
        let is_newer = |read: &RouteFacts| runs_ms > read.age_ms.saturating_add(READ_STALENESS_MS);
        self.read.is_some_and(|read| match traffic.flow {
            _ if !read.blackhole => false,
            Flow::Stopped => false,
            Flow::Unknown => true,
            Flow::Impaired | Flow::Flows => is_newer(read),
        })
    }
}

/// Only the gateway with an address gets answers through its tunnel. They say more than a read, which can be a minute late.
fn answered_at<'a>(inputs: &FlowInputs<'a>, route: &Route) -> Option<&'a Target> {
    let policy = &inputs.state.policy;
    route.address().filter(|_| policy.moves_with(route).is_none())?;
    let mut answered = route.paths.iter().filter(|id| {
        let subject = Subject::Path((*id).clone());
        inputs.paths.get(id).is_some_and(|it| it.verdict == Verdict::Up)
            && policy.probes_of(&subject).any(Probe::decides_by_packets)
    });
    let only = answered.next().filter(|_| answered.next().is_none())?;
    Some(&policy.path(only)?.target)
}
