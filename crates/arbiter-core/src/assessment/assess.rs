//! The kinds of evidence, in their order.

use super::forwarded_probes::Assessor;
use super::{connections, link_pings, replies, route_probes, silent_node, silent_site, whole_path};
use crate::evidence::Evidence;
use crate::ids::PathId;
use crate::return_path::Sites;
use crate::state::ClusterState;
use crate::time::LogMs;
use crate::verdict::Judgement;
use std::collections::BTreeMap;

/// Adds the assessments to the verdicts.
pub(crate) fn assess(
    paths: &mut BTreeMap<PathId, Judgement>,
    state: &ClusterState,
    evidence: &Evidence,
    sites: &Sites<'_>,
    now: LogMs,
) {
    let probes = Assessor::of(state, evidence, paths);
    let mut all = probes.as_ref().map(Assessor::assess).unwrap_or_default();
    if let Some(probes) = &probes {
        whole_path::add(&mut all, probes);
        replies::add(&mut all, probes);
    }
    link_pings::add(&mut all, state, evidence, paths);
    route_probes::add(&mut all, state, evidence, paths, probes.as_ref(), now);
    connections::add(&mut all, state, evidence, paths, sites, now);
    silent_site::add(&mut all, state, evidence, now);
    silent_node::add(&mut all, &state.policy, evidence, probes.as_ref());

    for (path, judgement) in paths {
        judgement.assessed = all.remove(path).unwrap_or_default();
    }
}
