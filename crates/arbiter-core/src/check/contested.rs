//! A gateway is *contested* if somebody else points routes at it while this cluster does not hear it. It may be serving another cluster.

use super::observed::{Observed, require};
use crate::evidence::Evidence;
use crate::ids::RouteId;
use crate::planted::{Bug, planted};
use crate::policy::Gateway;
use crate::state::ClusterState;
use crate::time::LogMs;

/// The gateway at which somebody else has recently pointed this route, after its node fell silent.
pub fn contested_by<'a>(
    state: &'a ClusterState,
    evidence: &Evidence,
    route: &RouteId,
) -> Option<&'a Gateway> {
    let policy = &state.policy;
    let assignment = state.assignments.get(route)?;
    let facts = evidence.routes.get(route)?;
    let seen = facts.target.as_ref()?;
    if planted(Bug::ContestedStopped) || *seen == assignment.target || !assignment.is_acknowledged() {
        return None;
    }

    let path = policy.path_by_target(policy.route(route)?, seen)?;
    let gateway = policy.gateway(path.gateway.as_ref()?)?;
    let silent_ms = Observed::new(state, evidence).silence_ms(gateway.node)?;
    let is_recent = facts.target_for_ms < policy.timing.contested_for_ms();
    (is_recent && facts.target_for_ms <= silent_ms).then_some(gateway)
}

pub(super) fn is_uncontested(
    state: &ClusterState,
    evidence: &Evidence,
    gateway: &Gateway,
    now: LogMs,
) -> Result<(), String> {
    let recorded = state.instances.get(&gateway.instance).and_then(|record| record.contested);
    let was_lately = recorded.is_some_and(|at| now.since_ms(at) < state.policy.timing.contested_for_ms());
    let is_now = evidence.routes.keys().any(|route| contested_by(state, evidence, route) == Some(gateway));
    require(!was_lately && !is_now, || "somebody else points routes at it".to_owned())
}
