//! How much a route loses on a path, to compare one path with another. The log remembers it, so a change needs new rules.

use super::facts::{Measurement, Role};
use super::packets::{Loss, Packets};
use super::targets::sources;
use crate::evidence::Evidence;
use crate::ids::PathId;
use crate::policy::{Policy, Route};

/// That of its worst subnet, as measured in use. The hosts of its destination decide, and the far end if none has ever answered.
pub fn loss_of(policy: &Policy, evidence: &Evidence, route: &Route, path: &PathId) -> Option<Loss> {
    let destination = route.network()?;
    let of_subnet = |source| {
        let all = evidence.nodes.values().flat_map(|facts| &facts.forwarded_probes.measured);
        let own = all.filter(|result| result.key.source == source && route.paths.contains(&result.key.path));
        let (mut hosts, far_ends): (Vec<_>, Vec<_>) =
            own.partition(|result| policy.is_probed_host(result.key.target));
        hosts.retain(|result| destination.contains(result.key.target.into()));

        let deciding = [hosts, far_ends].into_iter().find(|results| !expected(results).is_empty())?;
        let on_path =
            deciding.iter().filter(|result| result.key.path == *path && result.outcome.role == Role::InUse);
        let delivered = on_path.map(|result| result.outcome.reach.delivered).reduce(|all, one| all | one)?;
        delivered.loss(expected(&deciding))
    };
    sources(policy, route).filter_map(of_subnet).max()
}

fn expected(results: &[&Measurement]) -> Packets {
    results.iter().fold(Packets::NONE, |all, result| all | result.outcome.best.delivered)
}
