//! The kinds of evidence, in their order.

use super::{connections, forwarded_probes, link_pings, route_probes, silent_site};
use crate::evidence::Evidence;
use crate::ids::PathId;
use crate::state::ClusterState;
use crate::time::LogMs;
use crate::verdict::Judgement;
use std::collections::BTreeMap;

/// Adds the assessments to the verdicts.
pub fn assess(
    paths: &mut BTreeMap<PathId, Judgement>,
    state: &ClusterState,
    evidence: &Evidence,
    now: LogMs,
) {
    let mut all = forwarded_probes::assess(state, evidence, paths);
    if state.has_trials() {
        link_pings::add(&mut all, state, evidence, paths);
        route_probes::add(&mut all, state, evidence, paths, now);
        connections::add(&mut all, state, evidence, paths, now);
        silent_site::add(&mut all, state);
    }

    for (path, judgement) in paths {
        judgement.assessed = all.remove(path).unwrap_or_default();
    }
}
