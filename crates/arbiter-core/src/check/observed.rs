//! The conditions on gateways and paths that an intent may need, each as a yes-or-no question.

use crate::evidence::{Ending, Evidence, InstanceFacts, InstanceState, RouteFacts, Verdict};
use crate::ids::NodeId;
use crate::planted::{Bug, planted};
use crate::policy::{Gateway, Path, Policy, Probe, ProbeKind, ProbeRole, Route, Subject};
use crate::state::ClusterState;

/// Answers yes-or-no questions about the evidence, under a policy.
#[derive(Clone, Copy)]
pub(super) struct Observed<'a> {
    pub policy: &'a Policy,
    pub evidence: &'a Evidence,
    pub state: &'a ClusterState,
}

impl<'a> Observed<'a> {
    pub fn new(state: &'a ClusterState, evidence: &'a Evidence) -> Self {
        Self { policy: &state.policy, evidence, state }
    }

    fn age(&self, node: NodeId) -> Option<u64> {
        let age_ms = self.evidence.nodes.get(&node).and_then(|facts| facts.age_ms);
        if planted(Bug::StaleIsFresh) { age_ms.map(|_| 0) } else { age_ms }
    }

    pub fn hears(&self, node: NodeId) -> bool {
        self.age(node).is_some_and(|age_ms| age_ms <= self.policy.timing.report_stale_after_ms)
    }

    /// How long a node has been silent, if its report is stale.
    pub fn silence_ms(&self, node: NodeId) -> Option<u64> {
        let silent_ms = self.age(node).unwrap_or(self.evidence.listening_ms);
        (silent_ms > self.policy.timing.report_stale_after_ms).then_some(silent_ms)
    }

    fn required(&self, subject: &Subject, observer: NodeId) -> Vec<&'a Probe> {
        let decides = |probe: &&Probe| {
            probe.subject == *subject
                && probe.role == ProbeRole::Required
                && probe.observers.contains(&observer)
        };
        let mut probes: Vec<_> = self.policy.probes.iter().filter(decides).collect();
        // A probe without a single answer is no evidence, unless there is nothing else that can show that the subject works.
        let none_sends = !probes.iter().any(|probe| probe.kind.sends_packets());
        let is_kernel = |probe: &Probe| probe.kind == ProbeKind::Forwarding;
        let shows = |probe: &Probe| probe.kind.sends_packets() || none_sends && !is_kernel(probe);
        // On a line that loses 3 % of its pings one by one, a session that has just ended may only have lost its packets.
        let fact = |probe: &Probe| self.evidence.nodes.get(&observer)?.probes.get(&probe.id);
        let mut answered = probes.iter().filter_map(|probe| fact(probe)).filter(|it| it.state == Verdict::Up);
        let is_lossy =
            answered.any(|it| it.line.as_ref().is_some_and(|line| line.loss_permille >= 30 && !line.blips));
        let is_chance = |probe: &Probe| {
            probe.kind == ProbeKind::Bfd
                && is_lossy
                && fact(probe).is_some_and(|it| it.state == Verdict::Down && it.for_ms < 30_000)
        };
        let is_mute = |probe: &Probe| {
            let abstains = probe.kind.is_session()
                && (self.reported(observer, probe) == Verdict::Unknown || is_chance(probe));
            abstains || self.is_unproven(observer, probe)
        };
        if probes.iter().any(|probe| shows(probe) && !is_mute(probe)) {
            probes.retain(|probe| is_kernel(probe) || !is_mute(probe));
        }
        probes
    }

    /// Whether the kernel's forwarding is all that this node checks of the probe's subject. That shows nothing about a tunnel.
    fn checks_only_the_kernel(&self, observer: NodeId, probe: &Probe) -> bool {
        let is_kernel =
            |probe: &Probe| probe.kind == ProbeKind::Forwarding && probe.role == ProbeRole::Required;
        is_kernel(probe) && self.required(&probe.subject, observer).into_iter().all(is_kernel)
    }

    fn reported(&self, observer: NodeId, probe: &Probe) -> Verdict {
        let fact = self.evidence.nodes.get(&observer).and_then(|facts| facts.probes.get(&probe.id));
        fact.map_or(Verdict::Unknown, |fact| fact.state)
    }

    fn is_unproven(&self, observer: NodeId, probe: &Probe) -> bool {
        let facts = self.evidence.nodes.get(&observer);
        facts.and_then(|facts| facts.probes.get(&probe.id)).is_some_and(|fact| fact.unproven)
    }

    fn state(&self, observer: NodeId, probe: &Probe) -> (Verdict, u64) {
        let facts = self.evidence.nodes.get(&observer);
        match facts.and_then(|facts| facts.probes.get(&probe.id)).map(|fact| (fact.state, fact.for_ms)) {
            Some((Verdict::Up, for_ms)) if self.checks_only_the_kernel(observer, probe) => {
                (Verdict::Unknown, for_ms)
            }
            said => said.unwrap_or((Verdict::Unknown, 0)),
        }
    }

    fn others(&self, gateway: &Gateway) -> Vec<NodeId> {
        self.evidence.voters.iter().copied().filter(|voter| *voter != gateway.node).collect()
    }

    /// How many of the other voters freshly report that the gateway has been down for at least this long.
    fn reports_of_down(&self, gateway: &Gateway, at_least_ms: u64) -> usize {
        let subject = Subject::Gateway(gateway.id.clone());
        let says_down = |voter: &&NodeId| {
            let probes = self.required(&subject, **voter);
            self.hears(**voter)
                && !probes.is_empty()
                && probes.iter().all(|probe| {
                    let (state, for_ms) = self.state(**voter, probe);
                    state == Verdict::Down && for_ms >= at_least_ms
                })
        };
        self.others(gateway).iter().filter(says_down).count()
    }

    /// Whether a majority of the other voters freshly reports the gateway up.
    pub fn majority_reports_up(&self, gateway: &Gateway) -> bool {
        let subject = Subject::Gateway(gateway.id.clone());
        let sees = |voter: &&NodeId| {
            let probes = self.required(&subject, **voter);
            self.hears(**voter) && probes.iter().any(|probe| self.state(**voter, probe).0 == Verdict::Up)
        };
        let others = self.others(gateway);
        others.iter().filter(sees).count() * 2 > others.len()
    }

    /// What the provider reports about a gateway, if it was read recently enough.
    pub fn provider(&self, gateway: &Gateway) -> Option<&'a InstanceFacts> {
        self.evidence.instances.get(&gateway.id).filter(|facts| self.is_recent(facts.age_ms))
    }

    /// The same for a route.
    pub fn read(&self, route: &Route) -> Option<&'a RouteFacts> {
        self.evidence.routes.get(&route.id).filter(|facts| self.is_recent(facts.age_ms))
    }

    fn is_recent(&self, age_ms: u64) -> bool {
        let timing = &self.policy.timing;
        age_ms <= timing.reconcile_interval_ms.saturating_mul(2).saturating_add(timing.call_timeout_ms)
    }

    pub fn is_gone(&self, facts: &InstanceFacts) -> bool {
        let absent = facts.state == InstanceState::Absent;
        facts.state == InstanceState::Terminated
            || absent && facts.state_for_ms >= self.policy.remediation.gone_after_ms
    }

    /// Whether the gateway's own node has announced that its host shuts down, and the host has not come up again since.
    fn host_shuts_down(&self, gateway: &Gateway) -> bool {
        let ending = self.evidence.nodes.get(&gateway.node).map_or(Ending::None, |facts| facts.ending);
        let subject = Subject::Gateway(gateway.id.clone());
        let saw_it_come_up = |voter: &&NodeId| {
            let ups = self.required(&subject, **voter).into_iter().map(|probe| self.state(**voter, probe));
            let newest = ups.filter(|(state, _)| *state == Verdict::Up).map(|(_, for_ms)| for_ms).max();
            let report_ms = self.age(**voter).filter(|_| self.hears(**voter));
            let up_ms = newest.zip(report_ms).map(|(for_ms, report_ms)| for_ms.saturating_add(report_ms));
            up_ms.zip(self.silence_ms(gateway.node)).is_some_and(|(up_ms, silent_ms)| up_ms < silent_ms)
        };
        let others = self.others(gateway);
        ending == Ending::Host && others.iter().filter(saw_it_come_up).count() * 2 <= others.len()
    }

    /// Whether the gateway has been `Down` for at least this long.
    pub fn gateway_is_down(&self, gateway: &Gateway, at_least_ms: u64) -> bool {
        if self.host_shuts_down(gateway) {
            return at_least_ms == 0 || self.silence_ms(gateway.node).is_some_and(|ms| ms >= at_least_ms);
        }
        if self.silence_ms(gateway.node).is_none_or(|ms| ms < at_least_ms) || self.hears(gateway.node) {
            return false;
        }
        let witnesses = self.reports_of_down(gateway, at_least_ms);
        let agree = witnesses > 1 && witnesses * 2 > self.others(gateway).len();
        if agree || witnesses > 0 && planted(Bug::OneObserverCondemns) {
            return true;
        }
        let off = |facts: &InstanceFacts| {
            use InstanceState::{ShuttingDown, Stopped, Stopping};
            facts.state_for_ms >= at_least_ms
                && (matches!(facts.state, Stopping | Stopped | ShuttingDown) || self.is_gone(facts))
        };
        !self.majority_reports_up(gateway) && self.provider(gateway).is_some_and(off)
    }

    pub fn gateway_is_up(&self, gateway: &Gateway) -> bool {
        !self.host_shuts_down(gateway) && self.can_be_seen(gateway)
    }

    /// Whether the gateway is seen, whatever it has announced: its own node reports, or a majority of the others
    /// reports it up.
    pub fn can_be_seen(&self, gateway: &Gateway) -> bool {
        self.hears(gateway.node) || self.majority_reports_up(gateway)
    }

    /// Whether a node's reports have arrived without a gap for at least this long.
    pub fn hears_for(&self, node: NodeId, at_least_ms: u64) -> bool {
        let heard_ms = self.evidence.nodes.get(&node).map_or(0, |facts| facts.heard_for_ms);
        self.hears(node) && heard_ms >= at_least_ms
    }

    pub fn gateway_of(&self, path: &Path) -> Option<&'a Gateway> {
        path.gateway.as_ref().and_then(|id| self.policy.gateway(id))
    }

    /// Whether the path has been `Up` for at least this long.
    pub fn path_is_up(&self, path: &Path, at_least_ms: u64) -> bool {
        let subject = Subject::Path(path.id.clone());
        let all_up = |node: NodeId| {
            let probes = self.required(&subject, node);
            let up = |probe: &&Probe| {
                let (state, for_ms) = self.state(node, probe);
                state == Verdict::Up && for_ms >= at_least_ms
            };
            self.hears_for(node, at_least_ms) && !probes.is_empty() && probes.iter().all(up)
        };
        match self.gateway_of(path) {
            Some(owner) => all_up(owner.node) && !self.path_is_dead(path),
            None => path.observers.iter().filter(|node| all_up(**node)).count() * 2 > path.observers.len(),
        }
    }

    /// Whether a route may come to this path although nothing forces it to, and whether that has been so for at least this long.
    pub fn path_can_take(&self, path: &Path, at_least_ms: u64) -> bool {
        self.path_is_up(path, at_least_ms) || self.stands_by(path, at_least_ms)
    }

    /// Whether no packet can or may pass the path's gateway.
    pub fn path_is_dead(&self, path: &Path) -> bool {
        let Some(owner) = self.gateway_of(path) else { return false };
        let cannot_forward = |facts: &InstanceFacts| !facts.interface_attached || facts.source_dest_check;
        let kernel_drops = |probe: &Probe| {
            probe.kind == ProbeKind::Forwarding && self.state(owner.node, probe).0 == Verdict::Down
        };
        let beside = self.policy.forwarding_probes_beside(path);
        self.state.is_revoked(&owner.id)
            || self.gateway_is_down(owner, 0)
            || self.provider(owner).is_some_and(cannot_forward)
            || self.hears(owner.node)
                && self
                    .required(&Subject::Path(path.id.clone()), owner.node)
                    .into_iter()
                    .chain(beside)
                    .any(kernel_drops)
    }

    pub fn path_is_down(&self, path: &Path) -> bool {
        let subject = Subject::Path(path.id.clone());
        let says_down = |node: NodeId| {
            let probes = self.required(&subject, node);
            self.hears(node) && probes.iter().any(|probe| self.state(node, probe).0 == Verdict::Down)
        };
        let Some(owner) = self.gateway_of(path) else {
            return path.observers.iter().filter(|node| says_down(**node)).count() * 2 > path.observers.len();
        };
        let lost = says_down(owner.node);
        self.path_is_dead(path)
            || !self.stands_by(path, 0) && self.shared(path).map_or(lost, |shared| shared.fails(path, lost))
    }

    /// Whether the path is `Unknown`, and has not been `Up` for at least this long.
    pub fn path_is_unknown(&self, path: &Path, at_least_ms: u64) -> bool {
        let not_up_long = |node: NodeId| {
            let probes = self.required(&Subject::Path(path.id.clone()), node);
            let facts = self.evidence.nodes.get(&node);
            let not_up_ms = |probe: &&Probe| facts?.probes.get(&probe.id)?.not_up_ms;
            probes.iter().filter_map(not_up_ms).any(|ms| ms >= at_least_ms)
        };
        self.path_stays_as_unknown(path, at_least_ms)
            || self.path_stays_as_unknown(path, 0)
                && (self.gateway_of(path).is_some_and(|owner| not_up_long(owner.node))
                    || self.shared(path).is_some_and(|shared| shared.has_been_on_its_way(path, at_least_ms)))
    }

    /// Whether the path is `Unknown`, and the reports on it, or the silence, have not changed for at least this long.
    fn path_stays_as_unknown(&self, path: &Path, at_least_ms: u64) -> bool {
        if self.path_is_up(path, 0) || self.path_is_down(path) {
            return false;
        }
        let Some(owner) = self.gateway_of(path) else {
            let unchanged = |node: &NodeId| self.unchanged_for(path, *node, at_least_ms);
            return at_least_ms == 0 || !path.observers.is_empty() && path.observers.iter().all(unchanged);
        };
        if !self.hears(owner.node) {
            return at_least_ms == 0 || self.silence_ms(owner.node).is_some_and(|ms| ms >= at_least_ms);
        }
        let subject = Subject::Path(path.id.clone());
        let waits = |probe: &&Probe| {
            let (state, for_ms) = self.state(owner.node, probe);
            state == Verdict::Unknown && for_ms >= at_least_ms
        };
        at_least_ms == 0 || self.required(&subject, owner.node).iter().any(waits)
    }

    /// Whether the path has been `Unknown` for longer than its probes need to decide. Only then may a route move to it.
    pub fn path_stays_unknown(&self, path: &Path) -> bool {
        let decided_ms = self.policy.path_decided_within_ms(path);
        if !self.path_stays_as_unknown(path, decided_ms) {
            return false;
        }
        let Some(owner) = self.gateway_of(path) else { return true };
        if self.hears(owner.node) {
            let subject = Subject::Path(path.id.clone());
            let begun = |(state, for_ms): (Verdict, u64)| state == Verdict::Unknown && for_ms < decided_ms;
            return !self
                .required(&subject, owner.node)
                .into_iter()
                .any(|probe| begun(self.state(owner.node, probe)));
        }
        let subject = Subject::Gateway(owner.id.clone());
        let unchanged_for = |voter: &&NodeId| {
            !self.hears(**voter)
                || self
                    .required(&subject, **voter)
                    .into_iter()
                    .all(|probe| self.state(**voter, probe).1 >= decided_ms)
        };
        let others = self.others(owner);
        others.iter().filter(unchanged_for).count() * 2 > others.len()
    }

    /// Whether a node's report about a path, or its silence, has not changed for at least this long.
    fn unchanged_for(&self, path: &Path, node: NodeId, at_least_ms: u64) -> bool {
        if !self.hears(node) {
            return self.silence_ms(node).is_some_and(|ms| ms >= at_least_ms);
        }
        let says: Vec<_> = self
            .required(&Subject::Path(path.id.clone()), node)
            .into_iter()
            .map(|probe| self.state(node, probe))
            .collect();
        let held = |verdict| says.iter().any(|(state, for_ms)| *state == verdict && *for_ms >= at_least_ms);
        let has = |verdict| says.iter().any(|(state, _)| *state == verdict);
        if has(Verdict::Down) {
            held(Verdict::Down)
        } else if has(Verdict::Unknown) {
            held(Verdict::Unknown)
        } else {
            !says.is_empty()
                && says.iter().all(|(_, for_ms)| *for_ms >= at_least_ms)
                && self.hears_for(node, at_least_ms)
        }
    }

    /// Whether each required probe of the path has ever had an answer, at each of its observers.
    pub fn all_have_had_answers(&self, path: &Path) -> bool {
        let subject = Subject::Path(path.id.clone());
        let decides = |probe: &&Probe| probe.subject == subject && probe.role == ProbeRole::Required;
        let mut required = self.policy.probes.iter().filter(decides).filter(|probe| !probe.kind.is_session());
        required.all(|probe| !probe.observers.iter().any(|node| self.is_unproven(*node, probe)))
    }

    /// Whether all advisory probes of the path have been freshly up for at least this long.
    pub fn no_advisory_fails(&self, path: &Path, at_least_ms: u64) -> bool {
        let subject = Subject::Path(path.id.clone());
        let warns = |probe: &&Probe| probe.subject == subject && probe.role == ProbeRole::Advisory;
        self.policy.probes.iter().filter(warns).all(|probe| {
            probe.observers.iter().all(|node| {
                let (state, for_ms) = self.state(*node, probe);
                self.hears_for(*node, at_least_ms) && state == Verdict::Up && for_ms >= at_least_ms
            })
        })
    }
}

/// Turns the answer to a question into a condition. The error says what is not met.
pub(super) fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}
