//! Before there were hold-downs, outages were counted for each route. Lost pings and the failed move of an address had records of their own.

use super::versions::{Answer, HOLD_DOWNS};
use crate::command::{Applied, Refusal};
use crate::ids::PathId;
use crate::state::{ClusterState, HoldDown, Reason};

/// Turns the failed move of each address into a hold-down of its path.
pub(super) fn take_from_addresses(state: &mut ClusterState) {
    for (id, assignment) in &mut state.assignments {
        if let Some(failed) = assignment.tries.failed.take()
            && let Some(address) = state.policy.route(id)
            && let Some(path) = state.policy.path_by_target(address, &failed.target)
        {
            state.hold_downs.entry(path.id.clone()).or_insert(failed);
        }
    }
}

/// Counts the outages of each route for its first path.
pub(super) fn take_from_routes(state: &mut ClusterState) {
    state.not_forwarded.clear();

    for (id, assignment) in &state.assignments {
        let home = state.policy.route(id).and_then(|route| state.policy.path(route.paths.first()?));
        if let Some(home) = home
            && assignment.flaps > 0
        {
            let hold =
                HoldDown::new(Reason::Outage, assignment.flaps, home.target.clone(), assignment.flapped);
            state.hold_downs.entry(home.id.clone()).or_insert(hold);
        }
    }
}

/// Records whether a path loses the pings of another gateway. If nothing can tell any more, it is held down as after a rollback.
pub(crate) fn apply_forwarding(state: &mut ClusterState, path: &PathId, forwards: Option<bool>) -> Answer {
    if state.policy.path(path).is_none() {
        return Err(Refusal::Other(format!("{path} is no path of the policy")));
    }

    let was_recorded = state.not_forwarded.remove(path);
    match forwards {
        Some(false) if state.rules_version < HOLD_DOWNS => {
            state.proved.remove(path);
            state.not_forwarded.insert(path.clone());
        }
        None if was_recorded => state.note_black_hole(path),
        _ => {}
    }
    Ok(Applied::Accepted)
}
