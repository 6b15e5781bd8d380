//! The intents of an earlier release. Their calls have been made, so today's check must not refuse what that release has accepted.

use super::versions::{ADDRESS_TRIES, Answer, CAREFUL_STOPS, PROOF_THROUGH_PATH, RESOURCE_IDENTITY, TRIALS};
use crate::check;
use crate::command::{Action, Cause, EntryId, Intent, IntentBatch, Refusal};
use crate::evidence::Evidence;
use crate::forwarded::{Measurement, Reach, sources};
use crate::ids::{PathId, RouteId};
use crate::policy::{Policy, Route};
use crate::return_path;
use crate::state::{Assignment, ClusterState};
use crate::time::UnixMs;
use std::collections::BTreeMap;

pub(super) fn apply(state: &mut ClusterState, at: EntryId, wall_ms: UnixMs, batch: &IntentBatch) -> Answer {
    if state.rules_version >= RESOURCE_IDENTITY {
        return state.apply_intents(at, wall_ms, batch, was_justified);
    }

    let (mut batch, before) = (batch.clone(), state.assignments.clone());
    batch.intents.iter_mut().for_each(|intent| identify(intent, &state.policy));
    let answer = state.apply_intents(at, wall_ms, &batch, was_justified);
    count_all_moves(state, &before);
    answer
}

pub(super) fn apply_of_last_release(
    state: &mut ClusterState,
    at: EntryId,
    wall_ms: UnixMs,
    batch: &IntentBatch,
) -> Answer {
    state.advance(at, wall_ms, batch.stamp)?;

    // That release sends no forwarded probes through the tunnel of an address.
    let mut batch = batch.clone();
    for facts in batch.evidence.nodes.values_mut() {
        facts.forwarded_probes.restrict(|path| state.policy.address_of(path).is_none());
    }
    state.apply_intents(at, wall_ms, &batch, is_justified_by_fewer_probes)
}

/// These rules heed fewer forwarded probes, no connections in a failback or after a trial, no link of an address, and nothing that shortens
/// `unknown_grace`. Nodes of that release may be in the cluster, and would refuse a move that needs the others.
fn is_justified_by_fewer_probes(
    state: &ClusterState,
    intent: &Intent,
    evidence: &Evidence,
) -> Result<(), Refusal> {
    let Action::SetRoute { route, .. } = &intent.action else { return state.is_justified(intent, evidence) };
    let mut evidence = evidence.clone();
    let nodes = evidence.nodes.values_mut();

    match (intent.cause, state.policy.route(route)) {
        (Cause::Failback, _) => {
            for facts in nodes {
                facts.forwarded_probes.measured.clear();
                facts.connections.records.clear();
            }
        }
        (Cause::TakenBack, _)
            if state.assignments.get(route).and_then(Assignment::unverified_request).is_some() =>
        {
            return Err(Refusal::Other(format!("the trial of {route} is over")));
        }
        (Cause::TakenBack, Some(route)) if route.address().is_some() => {
            nodes.flat_map(|facts| facts.probes.values_mut()).for_each(|fact| fact.line = None);
        }
        (Cause::UnknownGrace, _) => {
            for facts in nodes {
                facts.forwarded_probes.measured.clear();
                facts.link_pings.clear();
            }
        }
        (Cause::Failover, Some(route)) => {
            // What has ever passed stays, because it is the standard for the probes of other paths.
            let measured = nodes.flat_map(|facts| &mut facts.forwarded_probes.measured);
            let of_others = measured.filter(|result| !concerns(&state.policy, route, result));
            of_others.for_each(|result| result.outcome.reach = Reach::ALL);
        }
        _ => {}
    }
    state.is_justified(intent, &evidence)
}

/// Whether a probe is from the route's own subnets, or from any with which it shares its return traffic.
fn concerns(policy: &Policy, route: &Route, result: &Measurement) -> bool {
    return_path::can_tell(policy, &result.key.path).is_ok() && return_path::shares_way_back(policy, route)
        || sources(policy, route).any(|source| source == result.key.source)
}

/// The first rules count an operator's moves towards a freeze, too.
fn count_all_moves(state: &mut ClusterState, before: &BTreeMap<RouteId, Assignment>) {
    for (route, assignment) in &mut state.assignments {
        let has_moved = before.get(route).is_some_and(|old| old.path != assignment.path);
        if has_moved && assignment.cause.is_some_and(|cause| !cause.can_be_frozen()) {
            assignment.moves.push_back(assignment.since);
        }
    }
}

/// The first rules know a route only by its name. A snapshot can have such intents.
pub(super) fn identify_unsettled(state: &mut ClusterState) {
    if state.rules_version < RESOURCE_IDENTITY {
        state.unsettled.values_mut().for_each(|doubt| identify(&mut doubt.intent, &state.policy));
    }
}

fn identify(intent: &mut Intent, policy: &Policy) {
    if let Action::SetRoute { route, key: key @ None, .. } = &mut intent.action {
        *key = policy.route(route).map(Route::key);
    }
}

fn was_justified(state: &ClusterState, intent: &Intent, evidence: &Evidence) -> Result<(), Refusal> {
    match state.is_justified(intent, evidence) {
        Err(_) if is_judged_otherwise(state, intent, evidence) && still_has_its_reason(state, intent) => {
            Ok(())
        }
        judgement => judgement,
    }
}

/// Whether the earlier rules read the evidence for this intent in a way that today's rules don't have.
fn is_judged_otherwise(state: &ClusterState, intent: &Intent, evidence: &Evidence) -> bool {
    let rules = state.rules_version;
    let policy = &state.policy;

    // Probes that send no packets were a proof like all others, and the leader recorded its conclusions about an address as facts.
    let has_other_verdicts = rules < PROOF_THROUGH_PATH
        && policy.probes.iter().any(|probe| !probe.kind.sends_packets() || probe.kind.is_session())
        || rules < ADDRESS_TRIES && policy.addresses().next().is_some();

    has_other_verdicts
        || match intent.action {
            // Only these rules count the packets of whole tunnels, record lost pings, and guess where an untold router replies.
            Action::SetRoute { .. } => {
                rules == TRIALS && matches!(intent.cause, Cause::TakenBack | Cause::Rescue | Cause::Failback)
            }
            Action::Stop { .. } => {
                let is_contested =
                    evidence.routes.keys().any(|route| check::contested_by(state, evidence, route).is_some());
                is_contested
                    || rules < CAREFUL_STOPS
                        && matches!(intent.cause, Cause::Remediate | Cause::OperatorRestart)
            }
            Action::Start { .. } => false,
        }
}

/// A planner proposes only what its own check supports. So `apply` has refused such an intent only if an entry between the plan and the
/// proposal had taken its reason away. The state shows that.
fn still_has_its_reason(state: &ClusterState, intent: &Intent) -> bool {
    match &intent.action {
        Action::SetRoute { route, path, .. } => move_is_wanted(state, route, path, intent.cause),
        Action::Stop { gateway, .. } if intent.cause == Cause::OperatorRestart => {
            state.restart_of(gateway).is_some()
        }
        Action::Stop { .. } | Action::Start { .. } => true,
    }
}

fn move_is_wanted(state: &ClusterState, id: &RouteId, to: &PathId, cause: Cause) -> bool {
    let Some(route) = state.policy.route(id) else { return false };
    let Some(assigned) = state.assignments.get(id) else {
        return cause == Cause::Initial;
    };

    let pinned = state.overrides.pins.get(id);
    let switched = state.switched(id);
    let is_held_by_operator = [pinned, switched].contains(&Some(&assigned.path));
    let is_followed = state.preferred_path(route).is_some_and(|(path, _)| path.id == *to);
    let may_be_tried = !is_drained(state, to) && !state.is_held_down(to, state.log_now());

    match cause {
        Cause::Initial => false,
        Cause::Switchover => switched == Some(to) && may_be_tried,
        Cause::Pin => pinned == Some(to) && may_be_tried,
        Cause::Drain => is_drained(state, &assigned.path) && may_be_tried,
        Cause::Failback | Cause::BadLine => !is_held_by_operator && may_be_tried,
        Cause::Follow => is_followed && !is_held_by_operator && !is_drained(state, to),
        Cause::TakenBack => assigned.open_trial().is_some() || assigned.tries.on_trial,
        _ => true,
    }
}

fn is_drained(state: &ClusterState, path: &PathId) -> bool {
    let gateway = state.policy.path(path).and_then(|path| path.gateway.as_ref());
    gateway.is_some_and(|gateway| state.is_drained(gateway))
}
