//! Which way the site's replies to a subnet take. The forwarded probes show that on every path, because they have the subnet's addresses.

use super::forwarded_probes::Assessor;
use super::result::{ByPath, Replies};
use crate::forwarded::ProbeKey;
use crate::ids::PathId;
use crate::policy::Route;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// A path that has just come up needs many seconds for the probes of many subnets. Until a route has a result of its own, those of the routes
/// with the same paths stand in.
pub(super) fn add(all: &mut ByPath, probes: &Assessor<'_>) {
    let mut unmeasured = Vec::new();
    let mut of_siblings: BTreeMap<(&[PathId], &PathId), Replies> = BTreeMap::new();

    for (route, keys) in probes.probed_routes() {
        for path in route.paths.iter().filter(|path| probes.up_ms(path).is_some()) {
            let Some(replies) = of_route(probes, route, path, keys) else {
                unmeasured.push((route, path));
                continue;
            };

            let worst = of_siblings.entry((&route.paths, path)).or_insert(replies);
            *worst = replies.min(*worst);
            all.entry(path.clone()).or_default().replies.insert(route.id.clone(), replies);
        }
    }

    for (route, path) in unmeasured {
        if let Some(replies) = of_siblings.get(&(route.paths.as_slice(), path)) {
            all.entry(path.clone()).or_default().replies.insert(route.id.clone(), *replies);
        }
    }
}

/// A route is as good as the worst of its subnets, and a subnet as the best of its hosts. The router counts only without hosts.
fn of_route(
    probes: &Assessor<'_>,
    route: &Route,
    path: &PathId,
    keys: &BTreeSet<ProbeKey>,
) -> Option<Replies> {
    let is_to_host = |key: &ProbeKey| probes.policy.is_probed_host(key.target);
    let has_host = keys.iter().any(is_to_host);

    let mut subnets: BTreeMap<Ipv4Addr, Replies> = BTreeMap::new();
    for key in keys.iter().filter(|key| key.path == *path && is_to_host(key) == has_host) {
        let Some(result) = probes.measured.get(key) else { continue };
        let delivered = result.outcome.reach.delivered;
        let is_complete =
            !delivered.is_empty() && delivered.loss(probes.best_on_any_path(key, keys).delivered).is_none();

        let replies = match (is_complete, has_host) {
            (true, true) => Replies::OfHost,
            (true, false) => Replies::OfRouter,
            (false, true) if probes.is_relayed(route, result) => Replies::Relayed,
            (false, _) => Replies::Missing,
        };
        let best = subnets.entry(key.source).or_insert(replies);
        *best = replies.max(*best);
    }
    subnets.into_values().min()
}
