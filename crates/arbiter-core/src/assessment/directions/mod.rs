//! What else a packet meets on a path, in each direction. This is assessed only for the paths at which routes point, and moves nothing.

mod outbound;
mod return_traffic;

pub(crate) use outbound::{Detour, Outbound};
pub(crate) use return_traffic::ReturnRisk;

use super::Assessment;
use crate::evidence::{Evidence, ProbeFact, Verdict};
use crate::ids::{GatewayId, NodeId, PathId, ProbeId};
use crate::line::LineQuality;
use crate::policy::{Path, Policy, Probe, ProbeKind, Route, Subject};
use crate::report::Report;
use crate::state::ClusterState;
use crate::verdict::route::Said;
use crate::verdict::{self, Freshness, Judgement};
use std::collections::{BTreeMap, BTreeSet};

/// What shows that a gateway forwards no packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotForwarding<'a> {
    Probe(&'a ProbeId),
    SourceDestCheck,
}

/// The evidence, sorted by path.
pub(crate) struct Directions<'a> {
    state: &'a ClusterState,
    policy: &'a Policy,
    evidence: &'a Evidence,
    paths: &'a BTreeMap<PathId, Judgement>,
    reports: &'a [(Report, Option<u64>)],
    /// What the nodes that are heard say about each path.
    said: BTreeMap<&'a PathId, Vec<Said<'a>>>,
    dropping: BTreeMap<&'a GatewayId, NotForwarding<'a>>,
    /// The paths whose `forwarding` probe was `Down` in the last report of a node that is unreachable, each with this node.
    last_dropping: BTreeSet<(&'a PathId, NodeId)>,
    /// The same for the paths whose line was bad.
    last_bad: BTreeSet<(&'a PathId, NodeId)>,
}

impl<'a> Directions<'a> {
    pub fn new(
        state: &'a ClusterState,
        evidence: &'a Evidence,
        paths: &'a BTreeMap<PathId, Judgement>,
        reports: &'a [(Report, Option<u64>)],
    ) -> Self {
        let policy = &*state.policy;
        let (said, dropping, last_dropping, last_bad) = Default::default();
        let mut directions =
            Self { state, policy, evidence, paths, reports, said, dropping, last_dropping, last_bad };

        for probe in &policy.probes {
            for node in &probe.observers {
                if let Some(fact) = evidence.nodes.get(node).and_then(|facts| facts.probes.get(&probe.id)) {
                    directions.add(*node, probe, fact);
                }
            }
        }

        for gateway in &policy.gateways {
            if verdict::fresh_instance(policy, evidence, gateway).is_some_and(|seen| seen.source_dest_check) {
                directions.dropping.insert(&gateway.id, NotForwarding::SourceDestCheck);
            }
        }
        directions
    }

    fn add(&mut self, node: NodeId, probe: &'a Probe, fact: &'a ProbeFact) {
        let Subject::Path(path) = &probe.subject else { return };
        let drops = probe.kind == ProbeKind::Forwarding && fact.state == Verdict::Down;

        if self.is_heard(node) {
            let gateway = self.policy.gateway_of_node(node).filter(|_| drops);
            self.dropping.extend(gateway.map(|gateway| (&gateway.id, NotForwarding::Probe(&probe.id))));
            self.said.entry(path).or_default().push((probe, fact));
        } else {
            let is_bad = fact.state == Verdict::Up && fact.line.as_ref().is_some_and(LineQuality::is_bad);
            self.last_dropping.extend(drops.then_some((path, node)));
            self.last_bad.extend(is_bad.then_some((path, node)));
        }
    }

    /// What the forwarded probes say. They cover both directions.
    pub fn round_trip(&self, route: &Route, path: &PathId) -> Option<&'a Assessment> {
        self.paths.get(path)?.assessed.routes.get(&route.id)
    }

    fn said(&self, path: &PathId) -> impl Iterator<Item = Said<'a>> {
        self.said.get(path).into_iter().flatten().copied()
    }

    fn verdict(&self, path: &PathId) -> Option<Verdict> {
        self.paths.get(path).map(|judged| judged.verdict)
    }

    fn may_work(&self, path: &PathId) -> bool {
        self.verdict(path).is_some_and(|verdict| verdict != Verdict::Down)
    }

    fn is_heard(&self, node: NodeId) -> bool {
        verdict::freshness(self.policy, self.evidence, node) == Freshness::Fresh
    }

    /// The report of the path's gateway, if it is fresh.
    fn report(&self, path: &Path) -> Option<&'a Report> {
        let node = self.policy.gateway(path.gateway.as_ref()?)?.node;
        let mut reports = self.reports.iter().map(|(report, _)| report);
        reports.find(|report| report.node == node).filter(|_| self.is_heard(node))
    }

    /// Whether its gateway tells the router not to use this path.
    fn is_withdrawn(&self, path: &PathId) -> bool {
        let Some(report) = self.policy.path(path).and_then(|path| self.report(path)) else { return false };
        self.said(path).any(|(probe, _)| report.probes.get(&probe.id).is_some_and(|said| said.withdrawn))
    }
}
