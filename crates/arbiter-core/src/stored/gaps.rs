//! Earlier releases record no unmeasured routes. They conclude them from the problem of a silent host, or of a gateway that sends no probes.

use crate::availability::Period;
use crate::command::{Command, Incident, Proposal};
use crate::forwarded::Targets;
use crate::health::Code;
use crate::ids::RouteId;
use crate::state::ClusterState;
use std::collections::BTreeSet;

/// The times in which some routes were not measured, by the problems that an entry is about to end.
pub(super) fn ended_by(state: &ClusterState, proposal: &Proposal) -> Vec<(Period, BTreeSet<RouteId>)> {
    let Command::Incidents { record, .. } = &proposal.command else { return Vec::new() };

    let mut gaps = Vec::new();
    for (key, _) in &record.ended {
        let Some(incident) = state.incidents.get(key).map(|open| &open.incident) else { continue };
        let Some(from) = incident.since_wall_ms.filter(|_| incident.code == Code::Unmeasured.name()) else {
            continue;
        };

        let to = record.ended_wall_ms.get(key).copied().unwrap_or(proposal.wall_ms);
        let routes = concerned_routes(state, incident);
        if !routes.is_empty() {
            gaps.push((Period { from, to }, routes));
        }
    }
    gaps
}

fn concerned_routes(state: &ClusterState, incident: &Incident) -> BTreeSet<RouteId> {
    let mut routes = BTreeSet::new();
    for (route, keys) in Targets::of(&state.policy).of_routes {
        let probes_host = keys.iter().any(|key| key.target.to_string() == incident.subject);
        let path = state.assignments.get(&route).and_then(|assignment| state.policy.path(&assignment.path));
        let gateway = path.and_then(|path| path.gateway.as_ref());

        if probes_host || gateway.is_some_and(|gateway| gateway.as_str() == incident.subject) {
            routes.insert(route);
        }
    }
    routes
}
