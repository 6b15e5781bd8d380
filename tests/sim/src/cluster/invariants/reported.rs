//! What the evidence of an intent reports of a gateway or a path. S4 and S5 read it with this code, so that they can't share a mistake with
//! the product's verdicts.

use arbiter_core::evidence::{Ending, Evidence, InstanceFacts, InstanceState, NodeFacts, ProbeFact, Verdict};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Gateway, Path, Policy, Probe, ProbeKind, ProbeRole, Subject};

/// The best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reported {
    /// Nothing speaks against it.
    NotDown,
    /// Something does, and has another possible cause. A planner may weigh it either way.
    Disputed,
    Down,
}

#[derive(Clone, Copy)]
pub struct Reports<'a> {
    pub policy: &'a Policy,
    pub evidence: &'a Evidence,
}

impl<'a> Reports<'a> {
    /// Whether its own node is heard, or most of the other voters get replies from it.
    pub fn see(self, gateway: &Gateway) -> bool {
        let votes = self.votes(gateway);
        self.fresh(gateway.node).is_some() || 2 * count(&votes, Verdict::Up) > votes.len()
    }

    pub fn of_gateway(self, gateway: &Gateway) -> Reported {
        let own = self.evidence.nodes.get(&gateway.node);
        let is_silent = self.fresh(gateway.node).is_none();
        if own.is_some_and(|own| own.ending == Ending::Host) {
            // It may have booted since.
            return if is_silent && self.see(gateway) { Reported::Disputed } else { Reported::Down };
        }
        if self.see(gateway) {
            return Reported::NotDown;
        }

        let votes = self.votes(gateway);
        let against = count(&votes, Verdict::Down);
        let reported = match self.instance(gateway).map(|instance| instance.state) {
            _ if against >= 2 && 2 * against > votes.len() => Reported::Down,
            None | Some(InstanceState::Running | InstanceState::Pending) => Reported::NotDown,
            // EC2 does not show a new instance at once.
            Some(InstanceState::Absent) => Reported::Disputed,
            Some(_) => Reported::Down,
        };
        let has_had_time = own.is_some_and(|own| own.age_ms.is_some())
            || self.evidence.listening_ms > self.policy.timing.report_stale_after_ms;
        if has_had_time { reported } else { reported.min(Reported::Disputed) }
    }

    pub fn of_path(self, path: &Path, gateway: &Gateway) -> Reported {
        let instance = self.instance(gateway);
        if instance.is_some_and(|instance| !instance.interface_attached || instance.source_dest_check) {
            return Reported::Down;
        }

        let results = self.results_of_path(path, gateway);
        let loses_packets =
            results.iter().any(|(_, fact)| fact.line.as_ref().is_some_and(|line| line.loss_permille > 0));
        let of_probes = results.iter().map(|(probe, fact)| match probe.kind {
            _ if fact.state != Verdict::Down => Reported::NotDown,
            ProbeKind::Forwarding => Reported::Down,
            ProbeKind::Bfd if loses_packets => Reported::Disputed,
            _ if fact.unproven => Reported::Disputed,
            _ => Reported::Down,
        });
        of_probes.fold(self.of_gateway(gateway), Reported::max)
    }

    /// Whether the path has probes, and its gateway reports each of them `Up`.
    pub fn all_probes_pass(self, path: &Path, gateway: &Gateway) -> bool {
        let results = self.results_of_path(path, gateway);
        !results.is_empty() && results.iter().all(|(_, fact)| fact.state == Verdict::Up)
    }

    pub fn fresh(self, node: NodeId) -> Option<&'a NodeFacts> {
        let facts = self.evidence.nodes.get(&node)?;
        (facts.age_ms? <= self.policy.timing.report_stale_after_ms).then_some(facts)
    }

    fn instance(self, gateway: &Gateway) -> Option<&'a InstanceFacts> {
        let facts = self.evidence.instances.get(&gateway.id)?;
        (facts.age_ms <= self.policy.timing.observation_stale_after_ms()).then_some(facts)
    }

    /// A kernel that does not forward concerns all paths of its gateway, whichever of them has the probe.
    fn results_of_path(self, path: &Path, gateway: &Gateway) -> Vec<(&'a Probe, &'a ProbeFact)> {
        let of_kernel = |probe: &Probe, other| {
            probe.kind == ProbeKind::Forwarding && self.policy.node_of_path(other) == Some(gateway.node)
        };
        self.results(gateway.node, |probe| match &probe.subject {
            Subject::Path(id) => *id == path.id || of_kernel(probe, id),
            Subject::Gateway(_) | Subject::Route(_) => false,
        })
    }

    /// What each of the other voters says.
    fn votes(self, gateway: &Gateway) -> Vec<Verdict> {
        let subject = Subject::Gateway(gateway.id.clone());
        let vote = |voter: &NodeId| {
            let results = self.results(*voter, |probe| probe.subject == subject);
            let states = results.iter().filter(|(_, fact)| !fact.unproven).map(|(_, fact)| fact.state);
            states.min().unwrap_or(Verdict::Unknown)
        };
        self.evidence.voters.iter().filter(|voter| **voter != gateway.node).map(vote).collect()
    }

    /// Those of a node's required probes. There are none unless its report is fresh.
    fn results(self, node: NodeId, is_wanted: impl Fn(&'a Probe) -> bool) -> Vec<(&'a Probe, &'a ProbeFact)> {
        let required = self.policy.probes.iter().filter(|probe| {
            probe.role == ProbeRole::Required && probe.observers.contains(&node) && is_wanted(probe)
        });
        required.filter_map(|probe| Some((probe, self.fresh(node)?.probes.get(&probe.id)?))).collect()
    }
}

fn count(votes: &[Verdict], wanted: Verdict) -> usize {
    votes.iter().filter(|vote| **vote == wanted).count()
}
