//! A fault that several subnets meet is one of the whole path, until a subnet shows otherwise.
//!
//! A gateway sends only a few probes at a time, and those that fail take longest. With many subnets, the last one would wait ten seconds
//! for a result of its own.

use super::forwarded_probes::Assessor;
use super::result::{Assessment, Assessments, ByPath, Fault, Source};
use crate::forwarded::ProbeKey;
use crate::ids::PathId;
use crate::policy::Route;
use std::collections::{BTreeMap, BTreeSet};

/// A route with its probes.
type Probed<'a> = (&'a Route, &'a BTreeSet<ProbeKey>);

pub(super) fn add(all: &mut ByPath, probes: &Assessor<'_>) {
    for (path, assessed) in all.iter_mut().filter(|(_, assessed)| assessed.fault().is_some()) {
        let mut by_destination: BTreeMap<&str, Vec<Probed<'_>>> = BTreeMap::new();
        for (route, keys) in probes.probed_routes().filter(|(route, _)| route.paths.contains(path)) {
            by_destination.entry(route.destination()).or_default().push((route, keys));
        }

        for routes in by_destination.values() {
            spread(assessed, probes, path, routes);
        }
    }
}

/// Gives a common fault to the routes whose results are older than it.
fn spread(assessed: &mut Assessments, probes: &Assessor<'_>, path: &PathId, routes: &[Probed<'_>]) {
    let fault_of = |route: &Route| assessed.routes.get(&route.id).and_then(Assessment::fault);
    let Some(fault) = common_fault(routes.iter().filter_map(|(route, _)| fault_of(route)).collect()) else {
        return;
    };

    let mut outdated = Vec::new();
    for (route, keys) in routes.iter().filter(|(route, _)| fault_of(route).is_none()) {
        let mut results = keys.iter().filter(|key| key.path == *path).map(|key| probes.measured.get(key));
        let is_here = probes.state.assignments.get(&route.id).is_some_and(|at| at.path == *path);

        if results.any(|result| result.is_some_and(|result| result.age_ms > fault.for_ms)) {
            outdated.push(route.id.clone());
        } else if is_here && matches!(assessed.routes.get(&route.id), Some(Assessment::Passes(_))) {
            return;
        }
    }
    assessed.routes.extend(outdated.into_iter().map(|route| (route, Assessment::Fails(fault.clone()))));
}

/// The oldest of the worst faults, if the probes of more than one subnet have it.
fn common_fault(faults: Vec<&Fault>) -> Option<Fault> {
    let worst = faults.iter().map(|fault| fault.loss).max()?;
    let mut sources = BTreeSet::new();
    let mut oldest: Option<&Fault> = None;

    for fault in faults.into_iter().filter(|fault| fault.loss == worst) {
        let Source::ForwardedProbe { source, .. } = fault.source else { continue };
        sources.insert(source);
        oldest = oldest.filter(|known| known.for_ms >= fault.for_ms).or(Some(fault));
    }
    oldest.filter(|_| sources.len() > 1).cloned()
}
