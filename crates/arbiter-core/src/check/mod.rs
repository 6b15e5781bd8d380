//! The independent check whether the recorded evidence supports an intent.
//!
//! `apply` calls it on every node for every intent. It shares no code with the planner and [`crate::verdict`], and works the other
//! way round: the planner evaluates everything and then chooses, while the check takes one intent and tests its conditions. So each
//! detects errors in the other, and a property test compares them. The check may be stricter than the planner, but never more
//! permissive.

mod address;
mod contested;
mod forwarded;
mod instances;
mod line;
mod observed;
mod restart;
mod routes;
mod trial;

#[cfg(test)]
pub(crate) mod ask;
#[cfg(test)]
mod tests;

pub use contested::contested_by;

use crate::command::{Action, Cause, Intent, RestartEnding};
use crate::evidence::Evidence;
use crate::ids::{GatewayId, InstanceId, PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::return_path;
use crate::state::{ClusterState, RestartLock, Trial};
use crate::time::LogMs;
use observed::require;
use std::collections::BTreeSet;

/// Whether the evidence supports the intent. If not, the error says which condition is not met.
pub fn intent(state: &ClusterState, intent: &Intent, evidence: &Evidence, now: LogMs) -> Result<(), String> {
    if planted(Bug::CheckSkipped) {
        return Ok(());
    }
    if intent.reasons.is_empty() {
        return Err("it carries no reasons".to_owned());
    }
    match &intent.action {
        Action::SetRoute { route, before, path, after, .. } => {
            let change = routes::Change { route, before: before.as_ref(), path, after, cause: intent.cause };
            routes::check(state, evidence, &change, now)
        }
        Action::Stop { gateway, instance, force } => {
            let stop = instances::Stop { gateway, instance, force: *force, cause: intent.cause };
            instances::check_stop(state, evidence, &stop, now)
        }
        Action::Start { gateway, instance } => {
            require(intent.cause == Cause::StartOwed, || format!("{} is no cause to start", intent.cause))?;
            instances::check_start(state, evidence, gateway, instance)
        }
    }
}

/// Whether the evidence shows that no person has stopped an instance: then the cluster may start it without having stopped it.
pub fn no_person_stopped(
    state: &ClusterState,
    evidence: &Evidence,
    gateway: &GatewayId,
    instance: &InstanceId,
    now: LogMs,
) -> bool {
    instances::no_person_stopped(state, evidence, gateway, instance, now)
}

/// Whether the evidence lets a frozen route fail over to a path: that path has been steady for a while, the route's gateway is dead, or the
/// move is the move back from a try.
pub fn outweighs_freeze(state: &ClusterState, evidence: &Evidence, route: &RouteId, to: &PathId) -> bool {
    let (policy, observed) = (&state.policy, observed::Observed::new(state, evidence));
    let must_leave = state.assignments.get(route).is_some_and(|assigned| {
        assigned.tries.on_trial || policy.path(&assigned.path).is_some_and(|from| observed.path_is_dead(from))
    });
    must_leave
        || policy
            .path(to)
            .is_some_and(|to| observed.path_can_take(to, policy.timing.frozen_leaves_after_ms()))
}

/// Whether the route has failed over, and routers that no gateway signals still reply through this path. A freeze would keep the two
/// directions apart.
pub fn rejoins_untold_site(state: &ClusterState, evidence: &Evidence, route: &RouteId, to: &PathId) -> bool {
    let failed_over = state.assignments.get(route).filter(|assigned| assigned.cause == Some(Cause::Failover));
    !return_path::is_signalled(&state.policy, evidence, to)
        && failed_over
            .is_some_and(|assigned| observed::Observed::new(state, evidence).replies_take(to, assigned))
}

/// The routes whose probes decide the trial of this move.
pub fn watched(
    state: &ClusterState,
    evidence: &Evidence,
    route: &RouteId,
    cause: Cause,
) -> BTreeSet<RouteId> {
    observed::Observed::new(state, evidence).watched(route, cause)
}

/// What a path that is `Up` loses of a route's forwarded probes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LostProbes {
    Requests,
    /// Their repair may not show while the path is a standby.
    OnlyReplies,
}

pub fn lost_probes(
    state: &ClusterState,
    evidence: &Evidence,
    route: &RouteId,
    path: &PathId,
) -> Option<LostProbes> {
    let observed = observed::Observed::new(state, evidence);
    let route = state.policy.route(route)?;
    if !observed.loses_forwarded_probes(route, path) || !observed.path_is_up(state.policy.path(path)?, 0) {
        return None;
    }
    Some(if observed.drops_requests(route, path) { LostProbes::Requests } else { LostProbes::OnlyReplies })
}

/// Whether forwarded probes or connection attempts speak against the new path of a trial.
pub fn loses_packets(state: &ClusterState, evidence: &Evidence, route: &RouteId, trial: &Trial) -> bool {
    state
        .policy
        .route(route)
        .is_some_and(|route| observed::Observed::new(state, evidence).loses_packets(route, trial))
}

/// Whether the evidence supports closing the slot.
pub fn close_slot(
    state: &ClusterState,
    slot: &RestartLock,
    ending: RestartEnding,
    evidence: &Evidence,
) -> Result<(), String> {
    instances::check_close(state, slot, ending, evidence)
}

/// The part of the evidence that the check of these actions needs. It is stored in the log with them.
#[must_use]
pub fn evidence_for<'a>(
    state: &ClusterState,
    evidence: &Evidence,
    actions: impl IntoIterator<Item = &'a Action>,
) -> Evidence {
    let (mut routes, mut gateways) = (BTreeSet::new(), BTreeSet::new());
    for action in actions {
        match action {
            Action::SetRoute { route, .. } => {
                routes.insert(route.clone());
            }
            Action::Start { gateway, .. } => {
                gateways.insert(gateway.clone());
            }
            // Another gateway must be running, and this one may have no route that could move to another path.
            Action::Stop { gateway, .. } => {
                gateways.extend(state.policy.machines().map(|machine| machine.id.clone()));
                let on_it = state.assignments.iter().filter(|(_, assignment)| {
                    state.policy.path(&assignment.path).is_some_and(|p| p.gateway.as_ref() == Some(gateway))
                });
                routes.extend(on_it.map(|(route, _)| route.clone()));
                let contesting = evidence.routes.keys().find(|route| {
                    contested_by(state, evidence, route).is_some_and(|contested| contested.id == *gateway)
                });
                routes.extend(contesting.cloned());
                if state.restart_of(gateway).is_some() {
                    routes.extend(restart::routes_over(&state.policy, gateway).map(|route| route.id.clone()));
                }
            }
        }
    }

    // The verdicts on the paths of an address depend on where it was read.
    let policy = &state.policy;
    let addresses = routes.iter().filter_map(|id| policy.moves_with(policy.route(id)?));
    let mut addresses: BTreeSet<_> = addresses.map(|address| address.id.clone()).collect();
    routes.append(&mut addresses);
    evidence.restricted_to(policy, &routes, &gateways)
}
