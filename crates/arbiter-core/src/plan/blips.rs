//! Many routes sit out a blip on a detour.
//!
//! EC2 may take only five calls a second, and the site's router uses one tunnel for all subnets. If the line returns while the routes
//! leave it, those that have left are parted from their answers until they are back. A detour takes all routes at once, in both
//! directions. So it costs nothing to wait until the fault has lasted.

use super::{Plan, Situation};
use crate::ids::{GatewayId, PathId};
use crate::policy::{Path, Route};
use crate::verdict::Judgement;
use std::collections::BTreeSet;

/// EC2 moves so many routes within the time of a blip, also if it has just been busy.
const MOVED_AT_ONCE: usize = 10;

/// The paths whose routes wait.
pub(super) fn sat_out(situation: &Situation<'_>, plan: &Plan) -> BTreeSet<PathId> {
    let paths = situation.state.policy.paths.iter();
    let failed = paths.filter(|path| plan.paths.get(&path.id).is_some_and(Judgement::may_be_a_blip));
    failed.filter(|path| has_many_detoured(situation, plan, path)).map(|path| path.id.clone()).collect()
}

fn has_many_detoured(situation: &Situation<'_>, plan: &Plan, path: &Path) -> bool {
    let state = situation.state;
    let is_there = |route: &&Route| state.assignments.get(&route.id).is_some_and(|it| it.path == path.id);
    let routes: Vec<&Route> = state.policy.routes.iter().filter(is_there).collect();

    let has_working_detour = |route: &&Route| {
        let Some(through) = detour(situation, path, route) else { return false };
        let mut paths = route.paths.iter().filter_map(|id| state.policy.path(id));
        paths.any(|it| it.gateway.as_ref() == Some(through) && plan.is_up(&it.id))
    };
    routes.len() > MOVED_AT_ONCE && routes.iter().all(has_working_detour)
}

/// The gateway through which that of `path` sends the packets of a route.
fn detour<'a>(situation: &Situation<'a>, path: &Path, route: &Route) -> Option<&'a GatewayId> {
    let node = situation.state.policy.gateway(path.gateway.as_ref()?)?.node;
    situation.evidence.nodes.get(&node)?.detours.get(&route.network()?)
}
