//! Where earlier rules carry out an operator's command otherwise. Their logs have the refused commands too.

use super::versions::{Answer, RESOURCE_IDENTITY, TRIALS};
use crate::command::{Applied, Mode, Operation, Refusal, RestartEnding};
use crate::ids::{PathId, RouteId};
use crate::policy::{Path, Policy, Route, Target};
use crate::state::{ClusterState, refuse_errors};

/// `operate` applies the operation by today's rules.
pub(super) fn apply(
    state: &mut ClusterState,
    operation: &Operation,
    operate: impl FnOnce(&mut ClusterState) -> Answer,
) -> Answer {
    let mut copy = state.clone();
    hide_obstacles(&mut copy, operation);

    let applied = operate(&mut copy)?;
    if applied == Applied::Accepted {
        correct(&mut copy, state, operation)?;
        *state = copy;
    }
    Ok(applied)
}

/// Removes what only today's rules would heed.
fn hide_obstacles(state: &mut ClusterState, operation: &Operation) {
    let has_first_rules = state.rules_version < RESOURCE_IDENTITY;
    match operation {
        Operation::Pause { .. } if has_first_rules => state.overrides.pause = None,
        Operation::RestartGateway { .. } if has_first_rules => {
            state.overrides.pause = None;
            state.overrides.mode = Mode::Act;
        }
        Operation::ApplyPolicy { policy, .. } if has_first_rules => forget_renamed(state, policy),
        Operation::MayGo { .. } if state.rules_version < TRIALS => state.overrides.drains.clear(),
        _ => {}
    }
}

/// Puts back what was hidden, and refuses what only the earlier rules refuse.
fn correct(after: &mut ClusterState, before: &ClusterState, operation: &Operation) -> Result<(), Refusal> {
    let has_first_rules = before.rules_version < RESOURCE_IDENTITY;
    match operation {
        Operation::RestartGateway { .. } if has_first_rules => {
            after.overrides.pause.clone_from(&before.overrides.pause);
            after.overrides.mode = before.overrides.mode;
        }
        Operation::ApplyPolicy { .. } if has_first_rules => {
            refuse_errors(&after.policy)?;
            refuse_later_parts(&after.policy)?;
        }
        Operation::ReplaceGateway { gateway, .. } if has_first_rules => {
            refuse_errors(&after.policy)?;
            if after.start_to_come() == Some(gateway) {
                after.close_slot(RestartEnding::Gone);
            }
        }
        Operation::MayGo { for_ms, .. } if before.rules_version < TRIALS => {
            after.overrides.drains.clone_from(&before.overrides.drains);
            keep_whole_permission(after, before, *for_ms);
        }
        Operation::Switchover { path, .. } if before.rules_version < TRIALS => heed_notice(before, path)?,
        _ => {}
    }
    Ok(())
}

/// The first rules keep what is known of a route or gateway under its name.
fn forget_renamed(state: &mut ClusterState, new: &Policy) {
    let old = &state.policy;
    state.assignments.retain(|id, _| old.route(id).map(Route::key) == new.route(id).map(Route::key));

    let is_known =
        |route: &RouteId, path: &mut PathId| new.route(route).is_some_and(|route| route.paths.contains(path));
    state.overrides.pins.retain(is_known);
    state.overrides.switchovers.retain(is_known);
    state.overrides.drains.retain(|gateway, _| new.gateway(gateway).is_some());
}

/// Under the first rules each node validates a policy, and knows only some of today's targets. A newer leader can have proposed the others.
fn refuse_later_parts(policy: &Policy) -> Result<(), Refusal> {
    let has_later_target = |path: &Path| match path.gateway.as_ref().and_then(|id| policy.gateway(id)) {
        Some(gateway) => {
            !gateway.has_instance() || path.target != Target::Interface(gateway.interface.clone())
        }
        None => matches!(path.target, Target::Other(_)),
    };

    match policy.paths.iter().find(|path| policy.linux.is_none() && has_later_target(path)) {
        Some(path) => Err(Refusal::InvalidPolicy(vec![format!("{} needs later rules", path.id)])),
        None => Ok(()),
    }
}

/// A permission to go may last longer than a day.
fn keep_whole_permission(after: &mut ClusterState, before: &ClusterState, for_ms: u64) {
    let asked = after.log_now().plus_ms(for_ms);
    let granted = before.overrides.leave.as_ref().map_or(asked, |leave| leave.until);
    if let Some(leave) = &mut after.overrides.leave {
        leave.until = asked.max(granted);
    }
}

/// A notice of AWS wins against an operator.
fn heed_notice(state: &ClusterState, path: &PathId) -> Result<(), Refusal> {
    match state.policy.path(path).and_then(|path| path.gateway.as_ref()) {
        Some(gateway) if state.is_drained(gateway) => {
            Err(Refusal::Other(format!("gateway {gateway} is about to go")))
        }
        _ => Ok(()),
    }
}
