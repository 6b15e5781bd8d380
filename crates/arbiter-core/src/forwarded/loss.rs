//! How much a route loses on a path, to compare one path with another. The log remembers it, so a change needs new rules.

use super::facts::{ProbeKey, Role};
use super::packets::Loss;
use super::targets::{is_to_host_of, sources};
use crate::evidence::Evidence;
use crate::ids::PathId;
use crate::policy::Route;
use crate::state::ClusterState;

/// That of its worst subnet, as measured in use. The hosts of its destination decide, and the far end if none has ever answered.
pub fn loss_of(state: &ClusterState, evidence: &Evidence, route: &Route, path: &PathId) -> Option<Loss> {
    // No probe goes to a prefix list.
    route.network()?;

    let policy = &*state.policy;
    let baseline = state.baseline.with_reported(policy, evidence);

    let is_to_host = |key: &ProbeKey| is_to_host_of(policy, route, key);
    let is_to_far_end = |key: &ProbeKey| !policy.is_probed_host(key.target);

    let of_subnet = |source| {
        let is_own = |key: &ProbeKey| key.source == source && route.paths.contains(&key.path);
        let has_host = !baseline.of_any(|key| is_own(key) && is_to_host(key)).delivered.is_empty();
        let decides =
            |key: &ProbeKey| is_own(key) && if has_host { is_to_host(key) } else { is_to_far_end(key) };

        let all = evidence.nodes.values().flat_map(|facts| &facts.forwarded_probes.measured);
        let on_path = all.filter(|result| {
            decides(&result.key) && result.key.path == *path && result.outcome.role == Role::InUse
        });
        let delivered = on_path.map(|result| result.outcome.reach.delivered).reduce(|all, one| all | one)?;
        delivered.loss(baseline.of_any(decides).delivered)
    };
    sources(policy, route).filter_map(of_subnet).max()
}
