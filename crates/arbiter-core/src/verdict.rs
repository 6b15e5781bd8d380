//! The verdicts on gateways and paths.
//!
//! ```text
//!  reports ──► is it fresh? ──► gateway verdict ──► path verdict ──► the planner
//!  the provider's state ───────────┘                    ▲
//!  own gateway's required probes ──────────────────────-┘
//! ```
//!
//! Each verdict says how long it has held, and what each node reports, for people. [`crate::check`] evaluates the same evidence again
//! with its own code.

use crate::assessment::Assessments;
use crate::evidence::{Ending, Evidence, InstanceFacts, InstanceState, NodeFacts, ProbeFact, Verdict};
use crate::ids::{NodeId, PathId, ProbeId};
use crate::majority::majority_of;
use crate::planted::{Bug, planted};
use crate::policy::{Gateway, Path, Policy, Probe, ProbeKind, ProbeRole, Subject};
use crate::time::HumanMs;

/// A path is `Down` within this time of its first lost probe, also with the longest default timeout.
const FAILS_WITHIN_MS: u64 = 1_500;

/// One path can stay `Down` through several blips, while another one returns in between. Trouble that begins later is no shared fault. So
/// a path that flaps does not keep a route on a dead one.
const BLIPS_WITHIN_MS: u64 = 3_000;

/// A shorter loss of probes may only be a blip, or a stateful firewall that waits for the return traffic to follow. It ends no trial, and is no
/// reason for a change that costs more than it saves.
pub const BLIP_MS: u64 = 2_000;

/// How likely a path is to carry traffic, the worst first. A route that must leave its path takes any that has a better viability.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Viability {
    /// `Down`, and no packet can or may pass: its gateway is `Down`, does not forward, or is revoked.
    Dead,
    /// `Down` by its probes. Packets may pass all the same, if only the probed host is dead.
    Failing,
    /// `Unknown`.
    Unsure,
    /// `Unknown`: it has just got its address.
    Opening,
    /// `Unknown`: it lacks only its address, but nothing can test that.
    Standby,
    /// `Up`.
    Works,
}

impl Viability {
    const fn of(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Up => Self::Works,
            Verdict::Unknown => Self::Unsure,
            Verdict::Down => Self::Failing,
        }
    }

    /// Whether a route may come here although nothing forces it to.
    pub fn can_take(self) -> bool {
        self >= Self::Standby
    }
}

/// A verdict, how long it has held, and its reasons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judgement {
    pub verdict: Verdict,
    pub viability: Viability,
    /// How good the line of a path is. It says something only if the path is `Up`.
    pub grade: Grade,
    /// What speaks against a path that is `Up`, although no route leaves it for that.
    pub caveat: Option<Caveat>,
    pub trouble: Trouble,
    /// The minimum time for which it has held.
    pub for_ms: u64,
    /// What each node reports, and how old the report is, for people.
    pub reasons: Vec<String>,
    /// The probe that decides against a path, if one does.
    pub failing: Option<FailingProbe>,
    /// Whether the traffic of each route passes a path.
    pub assessed: Assessments,
}

/// A probe that speaks against a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailingProbe {
    pub id: ProbeId,
    /// The name of the node that sends it.
    pub sender: String,
    pub state: Verdict,
    pub for_ms: u64,
}

impl Judgement {
    /// The verdict on this path and its main cause, as a clause for people.
    pub fn say(&self, path: &PathId) -> String {
        let verdict = self.verdict;
        match (&self.failing, self.reasons.first()) {
            (Some(FailingProbe { id, sender, state, for_ms }), _) => {
                format!(
                    "{path} is {verdict}, because probe {id} of {sender} has been {state} for {}",
                    HumanMs(*for_ms)
                )
            }
            (None, Some(reason)) => format!("{path} is {verdict}, because {reason}"),
            (None, None) => format!("{path} is {verdict}"),
        }
    }

    /// What is wrong with the line of a path, if it is bad.
    pub fn why_bad(&self) -> Option<&String> {
        self.reasons.first().filter(|_| self.grade == Grade::Bad)
    }

    /// Whether this path, which is `Up`, had trouble when the other one failed. Then they may share an uplink, and a move is of no use: this
    /// one is about to fail, or the other one about to return.
    pub fn shares_fault_of(&self, failed: &Self) -> bool {
        let is_together = self.trouble.began_ms.is_some_and(|began_ms| {
            began_ms <= failed.for_ms.saturating_add(FAILS_WITHIN_MS)
                && failed.for_ms <= began_ms.saturating_add(BLIPS_WITHIN_MS)
        });
        let may_show_soon = failed.for_ms < self.trouble.shows_after_ms;
        (is_together || may_show_soon) && failed.has_lost_probe() && !planted(Bug::SharedFaultIgnored)
    }

    /// Whether it is `Down` only because a probe is. No other fault ends by itself, and only this one has an age by which a wait can end.
    fn has_lost_probe(&self) -> bool {
        self.viability == Viability::Failing && self.failing.is_some()
    }

    /// Whether planned work must keep off the path: its link is degraded, it has a fault, or its probes have yet to show that it has none.
    pub fn is_in_doubt(&self) -> bool {
        self.grade == Grade::Bad || self.assessed.fault().is_some() || self.assessed.is_pending()
    }

    pub(crate) const fn new(viability: Viability, for_ms: u64, reasons: Vec<String>) -> Self {
        let verdict = match viability {
            Viability::Dead | Viability::Failing => Verdict::Down,
            Viability::Unsure | Viability::Opening | Viability::Standby => Verdict::Unknown,
            Viability::Works => Verdict::Up,
        };
        Self {
            verdict,
            viability,
            grade: Grade::Good,
            caveat: None,
            trouble: Trouble { began_ms: None, shows_after_ms: 0 },
            for_ms,
            reasons,
            failing: None,
            assessed: Assessments::NONE,
        }
    }
}

/// What the provider reports about an instance, if it was read recently enough.
pub fn fresh_instance<'a>(
    policy: &Policy,
    evidence: &'a Evidence,
    gateway: &Gateway,
) -> Option<&'a InstanceFacts> {
    let limit_ms = policy.timing.observation_stale_after_ms();
    evidence.instances.get(&gateway.id).filter(|facts| facts.age_ms <= limit_ms)
}

/// Whether an instance counts as gone: it is terminated, or has been absent for `gone_after`.
pub fn is_gone(policy: &Policy, facts: &InstanceFacts) -> bool {
    match facts.state {
        InstanceState::Terminated => true,
        InstanceState::Absent => facts.state_for_ms >= policy.remediation.gone_after_ms,
        _ => false,
    }
}

/// Says that a gateway's instance has ended, if it has. No rule reads it: it is for people.
pub fn instance_end(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Option<String> {
    let facts = fresh_instance(policy, evidence, gateway)?;
    // EC2 may show a new instance at its interface first.
    let is_new = facts.state == InstanceState::Absent && facts.interface_attached && !is_gone(policy, facts);
    (facts.state.has_ended() && !is_new).then(|| facts.state.say(&gateway.instance))
}

/// The required probes of a subject that a node sends, each with what it says. One that has never had an answer says nothing, and
/// is left out if another one can show that the subject works. If none can, nothing is `Up`.
fn required_probes<'a>(
    policy: &'a Policy,
    subject: &'a Subject,
    node: NodeId,
    facts: Option<&NodeFacts>,
) -> Vec<(&'a Probe, ProbeFact)> {
    let sent = policy
        .probes_of(subject)
        .filter(|probe| probe.role == ProbeRole::Required && probe.observers.contains(&node));
    let fact =
        |probe: &Probe| facts.and_then(|facts| facts.probes.get(&probe.id)).cloned().unwrap_or_default();
    let mut probes: Vec<_> = sent.map(|probe| (probe, fact(probe))).collect();
    // Only what comes back through a path shows that it works. If no probe sends packets, strongSwan's word must do.
    let sends = probes.iter().any(|(probe, _)| probe.kind.sends_packets());
    let can_show =
        |probe: &Probe| if sends { probe.kind.sends_packets() } else { probe.kind != ProbeKind::Forwarding };
    // A session can be switched off at either end, lack its speaker, or lose its packets by chance, while the line works.
    let loses = probes.iter().any(|(_, fact)| line::breaks_sessions(fact));
    let abstains = |probe: &Probe, fact: &ProbeFact| match fact.state {
        Verdict::Up => false,
        Verdict::Unknown => true,
        Verdict::Down => probe.kind == ProbeKind::Bfd && loses && fact.for_ms < line::SESSION_RETURNS_MS,
    };
    let speaks = |probe: &Probe, fact: &ProbeFact| {
        !(fact.unproven || probe.kind.is_session() && abstains(probe, fact))
    };
    if probes.iter().any(|(probe, fact)| can_show(probe) && speaks(probe, fact)) {
        // A kernel that has never forwarded is a clear sign.
        probes.retain(|(probe, fact)| speaks(probe, fact) || probe.kind == ProbeKind::Forwarding);
    } else if !probes.iter().any(|(probe, _)| can_show(probe)) {
        let are_up = probes.iter_mut().filter(|(_, fact)| fact.state == Verdict::Up);
        are_up.for_each(|(_, fact)| fact.state = Verdict::Unknown);
    }
    probes
}

/// What one observer reports about a gateway.
///
/// If it sends several probes, one that is up is enough for `Up`. `Down` needs all of them.
fn observer_says(policy: &Policy, gateway: &Gateway, node: NodeId, facts: &NodeFacts) -> (Verdict, u64) {
    let subject = Subject::Gateway(gateway.id.clone());
    let probes = required_probes(policy, &subject, node, Some(facts));
    let states: Vec<_> = probes.iter().map(|(_, fact)| (fact.state, fact.for_ms)).collect();
    if let Some(up) = states.iter().filter(|(state, _)| *state == Verdict::Up).max_by_key(|(_, ms)| *ms) {
        return *up;
    }
    if !states.is_empty() && states.iter().all(|(state, _)| *state == Verdict::Down) {
        let for_ms = states.iter().map(|(_, ms)| *ms).min().unwrap_or(0);
        return (Verdict::Down, for_ms);
    }
    (Verdict::Unknown, 0)
}

/// What each voter reports about a gateway, without the gateway's own node.
fn poll(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Poll {
    let mut poll = Poll::default();
    for voter in evidence.voters.iter().copied().filter(|voter| *voter != gateway.node) {
        poll.voters += 1;
        let name = policy.node_name(voter);
        let fresh = freshness(policy, evidence, voter) == Freshness::Fresh;
        let Some(facts) = evidence.nodes.get(&voter).filter(|_| fresh) else {
            poll.reasons.push(format!("{name} is silent"));
            continue;
        };
        let (says, for_ms) = observer_says(policy, gateway, voter, facts);
        let age = HumanMs(facts.age_ms.unwrap_or(0));
        poll.reasons.push(format!("{name} says {says} for {} (report {age} old)", HumanMs(for_ms)));
        match says {
            Verdict::Down => {
                poll.down_for_ms.push(for_ms);
                poll.dissent.push(format!("{name} says {says} for {}", HumanMs(for_ms)));
            }
            Verdict::Up => poll.up_for_ms.push(for_ms.saturating_add(facts.age_ms.unwrap_or(0))),
            Verdict::Unknown => {}
        }
    }
    poll.down_for_ms.sort_unstable_by(|a, b| b.cmp(a));
    poll.up_for_ms.sort_unstable();
    poll
}

#[derive(Default)]
struct Poll {
    voters: usize,
    /// For each voter that reports up: how long ago it saw the gateway come up, shortest first.
    up_for_ms: Vec<u64>,
    /// For each voter that reports down: for how long, longest first.
    down_for_ms: Vec<u64>,
    /// The reports of down, for people.
    dissent: Vec<String>,
    reasons: Vec<String>,
}

impl Poll {
    const fn majority(&self) -> usize {
        majority_of(self.voters)
    }

    /// How long a majority has reported down, if it does. At least two voters must report it: in a cluster of one or
    /// two voters, a single one would be the majority, and its own connection could be at fault.
    fn majority_down_for_ms(&self) -> Option<u64> {
        let needed = if planted(Bug::OneObserverCondemns) { 1 } else { self.majority().max(2) };
        self.down_for_ms.get(needed - 1).copied()
    }

    const fn majority_up(&self) -> bool {
        self.up_for_ms.len() >= self.majority()
    }

    /// The minimum time for which a majority has reported up.
    fn majority_up_for_ms(&self) -> u64 {
        let longest = self.up_for_ms.len().checked_sub(self.majority());
        longest.and_then(|index| self.up_for_ms.get(index)).copied().unwrap_or(0)
    }

    /// Whether a majority saw the gateway come up within the last `ms`.
    fn came_up_within(&self, ms: u64) -> bool {
        self.up_for_ms.get(self.majority() - 1).is_some_and(|up_ms| *up_ms < ms)
    }
}

/// The verdict on a gateway.
pub fn gateway(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Judgement {
    let mut says = judge_gateway(policy, evidence, gateway);
    if says.verdict == Verdict::Down
        && let Some(end) = instance_end(policy, evidence, gateway)
    {
        says.reasons.insert(0, end);
    }
    says
}

fn judge_gateway(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Judgement {
    let own = evidence.nodes.get(&gateway.node);
    let name = policy.node_name(gateway.node);
    let fresh = freshness(policy, evidence, gateway.node);
    let silent_ms = match fresh {
        Freshness::Stale { for_ms } => Some(for_ms),
        Freshness::Fresh | Freshness::NotYet => None,
    };
    let poll = poll(policy, evidence, gateway);
    // If the host has come up since, its announcement no longer counts, even if its node does not report yet.
    let ends = own.is_some_and(|facts| facts.ending == Ending::Host);
    if ends && !silent_ms.is_some_and(|ms| poll.came_up_within(ms)) {
        let reason = format!("{name} announced that its host shuts down");
        return Judgement::new(Viability::Dead, silent_ms.unwrap_or(0), vec![reason]);
    }
    if fresh == Freshness::Fresh {
        let age = HumanMs(own.and_then(|facts| facts.age_ms).unwrap_or(0));
        let heard_ms = own.map_or(0, |facts| facts.heard_for_ms);
        return Judgement::new(
            Viability::Works,
            heard_ms,
            vec![format!("{name} itself reports ({age} old)")],
        );
    }
    let mut reasons = vec![silent_ms.map_or_else(
        || format!("{name} has not reported yet"),
        |ms| format!("{name} is silent for {}", HumanMs(ms)),
    )];
    reasons.extend(poll.reasons.iter().cloned());
    if poll.majority_up() {
        return Judgement::new(Viability::Works, poll.majority_up_for_ms(), reasons);
    }
    let Some(silent_ms) = silent_ms else {
        return Judgement::new(Viability::Unsure, 0, reasons);
    };
    if let Some(down_ms) = poll.majority_down_for_ms() {
        // A probe that never had an answer is not `Down`.
        reasons.push("these probes had replies before".to_owned());
        return Judgement::new(Viability::Dead, silent_ms.min(down_ms), reasons);
    }
    if let Some(facts) = fresh_instance(policy, evidence, gateway) {
        let off = matches!(
            facts.state,
            InstanceState::Stopping | InstanceState::Stopped | InstanceState::ShuttingDown
        );
        if off || is_gone(policy, facts) {
            reasons.push(format!("the provider says {} for {}", facts.state, HumanMs(facts.state_for_ms)));
            return Judgement::new(Viability::Dead, silent_ms.min(facts.state_for_ms), reasons);
        }
    }
    Judgement::new(Viability::Unsure, silent_ms, reasons)
}

/// The voters whose fresh reports say `Down`, for people. If the gateway is not `Down`, their connection to it is at
/// fault.
pub fn dissent(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Vec<String> {
    poll(policy, evidence, gateway).dissent
}

/// What the probes of the voters that are heard say of a gateway, however few these are. No rule reads it: it is for people.
pub(crate) fn by_any_voter(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Verdict {
    let poll = poll(policy, evidence, gateway);
    if !poll.up_for_ms.is_empty() {
        return Verdict::Up;
    }
    if poll.down_for_ms.is_empty() { Verdict::Unknown } else { Verdict::Down }
}

/// Whether a gateway is seen, whatever it has announced: its own report is fresh, or a majority of the other voters
/// reports it up. Such a gateway is never stopped.
pub fn can_be_seen(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> bool {
    freshness(policy, evidence, gateway.node) == Freshness::Fresh
        || poll(policy, evidence, gateway).majority_up()
}

/// The verdict on a path.
pub fn path(policy: &Policy, evidence: &Evidence, path: &Path) -> Judgement {
    let mut says = ungraded_path(policy, evidence, path);
    if says.verdict != Verdict::Up {
        return says;
    }

    if let Some((grade, why)) = line::flaw(policy, evidence, path) {
        says.grade = grade;
        says.reasons.insert(0, why);
    }
    says.caveat = line::caveat(policy, evidence, path);
    says.trouble = line::trouble(policy, evidence, path);
    says
}

fn ungraded_path(policy: &Policy, evidence: &Evidence, path: &Path) -> Judgement {
    let Some(owner) = path.gateway.as_ref().and_then(|id| policy.gateway(id)) else {
        return observed_path(policy, evidence, path);
    };
    let host = gateway(policy, evidence, owner);
    if host.verdict == Verdict::Down {
        let mut reasons = vec![format!("gateway {} is Down", owner.id)];
        reasons.extend(host.reasons);
        return Judgement::new(Viability::Dead, host.for_ms, reasons);
    }
    if let Some(facts) = fresh_instance(policy, evidence, owner) {
        if !facts.interface_attached {
            let to = if owner.has_instance() { owner.instance.as_str() } else { "an instance" };
            let reason = instance_end(policy, evidence, owner)
                .unwrap_or_else(|| format!("interface {} is not attached to {to}", owner.interface));
            return Judgement::new(Viability::Dead, 0, vec![reason]);
        }
        if facts.source_dest_check {
            let reason = format!("the source/destination check of {} is on", owner.interface);
            return Judgement::new(Viability::Dead, 0, vec![reason]);
        }
    }
    let name = policy.node_name(owner.node);
    match freshness(policy, evidence, owner.node) {
        Freshness::Fresh => {}
        Freshness::Stale { for_ms } => {
            let mut reasons = vec![format!("{name} is silent for {}", HumanMs(for_ms))];
            reasons.extend(host.reasons.into_iter().skip(1));
            let for_ms = for_ms.max(not_up_for_ms(policy, evidence, path, owner.node));
            return Judgement::new(Viability::Unsure, for_ms, reasons);
        }
        Freshness::NotYet => {
            return Judgement::new(Viability::Unsure, 0, vec![format!("{name} has not reported yet")]);
        }
    }
    let states = required_states(policy, evidence, path, owner.node);
    let mut says = heard(evidence, owner.node, combine(&name, states));
    if says.verdict == Verdict::Unknown {
        says.for_ms = says.for_ms.max(not_up_for_ms(policy, evidence, path, owner.node));
    }
    let subject = Subject::Path(path.id.clone());
    let probes = required_probes(policy, &subject, owner.node, evidence.nodes.get(&owner.node));
    if probes.iter().any(|(probe, fact)| probe.kind == ProbeKind::Forwarding && fact.state == Verdict::Down) {
        says.viability = Viability::Dead;
    }
    says
}

/// The verdict on a path whose gateway does not forward, as a probe of another one of its paths shows.
pub(crate) fn dropped_by_kernel(policy: &Policy, evidence: &Evidence, path: &Path) -> Option<Judgement> {
    let node = policy.gateway(path.gateway.as_ref()?)?.node;
    let facts =
        evidence.nodes.get(&node).filter(|_| freshness(policy, evidence, node) == Freshness::Fresh)?;
    policy.forwarding_probes_beside(path).find_map(|probe| {
        let fact = facts.probes.get(&probe.id).filter(|fact| fact.state == Verdict::Down)?;
        let says = combine(&policy.node_name(node), vec![(probe.id.clone(), fact.state, fact.for_ms)]);
        Some(Judgement { viability: Viability::Dead, ..says })
    })
}

/// How long a required probe of the path has not been `Up`, whatever the node did in that time. A process that crashes again and again
/// would otherwise begin the time of `Unknown` anew each time.
fn not_up_for_ms(policy: &Policy, evidence: &Evidence, path: &Path, node: NodeId) -> u64 {
    let subject = Subject::Path(path.id.clone());
    let probes = required_probes(policy, &subject, node, evidence.nodes.get(&node));
    probes.iter().filter_map(|(_, fact)| fact.not_up_ms).max().unwrap_or(0)
}

/// `Up` has held only for as long as the node that reports it was heard without a gap. What it observed before was no
/// fresh evidence for anyone.
fn heard(evidence: &Evidence, node: NodeId, mut says: Judgement) -> Judgement {
    if says.verdict == Verdict::Up {
        let heard_ms = evidence.nodes.get(&node).map_or(0, |facts| facts.heard_for_ms);
        says.for_ms = says.for_ms.min(heard_ms);
    }
    says
}

/// The states of a path's required probes, as one node reports them.
fn required_states(
    policy: &Policy,
    evidence: &Evidence,
    path: &Path,
    node: NodeId,
) -> Vec<(ProbeId, Verdict, u64)> {
    let subject = Subject::Path(path.id.clone());
    let probes = required_probes(policy, &subject, node, evidence.nodes.get(&node));
    probes.into_iter().map(|(probe, fact)| (probe.id.clone(), fact.state, fact.for_ms)).collect()
}

/// `Down` if one probe is down, for as long as the longest of them. `Up` if all are up, for as long as the shortest of
/// them.
fn combine(name: &str, states: Vec<(ProbeId, Verdict, u64)>) -> Judgement {
    let reasons: Vec<_> = states
        .iter()
        .map(|(probe, state, ms)| format!("{name}: probe {probe} {state} for {}", HumanMs(*ms)))
        .collect();
    let Some(shortest_ms) = states.iter().map(|(_, _, ms)| *ms).min() else {
        return Judgement::new(Viability::Unsure, 0, vec![format!("{name} has no required probe of it")]);
    };

    let not_up = states.into_iter().filter(|(_, state, _)| *state != Verdict::Up);
    let Some((id, state, for_ms)) = not_up.max_by_key(|(_, state, ms)| (*state == Verdict::Down, *ms)) else {
        return Judgement::new(Viability::Works, shortest_ms, reasons);
    };
    let failing = FailingProbe { id, sender: name.to_owned(), state, for_ms };
    Judgement { failing: Some(failing), ..Judgement::new(Viability::of(state), for_ms, reasons) }
}

/// The verdict on a path without a gateway: that of a majority of the observers that the policy names.
fn observed_path(policy: &Policy, evidence: &Evidence, path: &Path) -> Judgement {
    let majority = majority_of(path.observers.len());
    let mut reasons = Vec::new();
    let (mut up_ms, mut down_ms) = (Vec::new(), Vec::new());
    let mut failing = Vec::new();
    // The verdict of the majority can't change while no observer changes its report.
    let mut unchanged_ms = u64::MAX;
    for node in &path.observers {
        let name = policy.node_name(*node);
        match freshness(policy, evidence, *node) {
            Freshness::Fresh => {}
            Freshness::Stale { for_ms } => {
                unchanged_ms = unchanged_ms.min(for_ms);
                reasons.push(format!("{name} is silent for {}", HumanMs(for_ms)));
                continue;
            }
            Freshness::NotYet => {
                unchanged_ms = 0;
                reasons.push(format!("{name} has not reported yet"));
                continue;
            }
        }
        let says = combine(&name, required_states(policy, evidence, path, *node));
        let says = heard(evidence, *node, says);
        unchanged_ms = unchanged_ms.min(says.for_ms);
        reasons.extend(says.reasons);
        failing.extend(says.failing);
        match says.verdict {
            Verdict::Up => up_ms.push(says.for_ms),
            Verdict::Down => down_ms.push(says.for_ms),
            Verdict::Unknown => {}
        }
    }
    for (verdict, ages) in [(Verdict::Up, &mut up_ms), (Verdict::Down, &mut down_ms)] {
        ages.sort_unstable_by(|a, b| b.cmp(a));
        if let Some(for_ms) = ages.get(majority - 1).copied() {
            let failing = failing.into_iter().find(|probe| probe.state == verdict);
            return Judgement { failing, ..Judgement::new(Viability::of(verdict), for_ms, reasons) };
        }
    }
    let unchanged_ms = if path.observers.is_empty() { 0 } else { unchanged_ms };
    reasons.insert(0, "its observers don't agree, or are unreachable".to_owned());
    Judgement::new(Viability::Unsure, unchanged_ms, reasons)
}

/// What prevents the return to a path although it is `Up`: a graceful shutdown, an advisory probe, a required one without a single answer,
/// or a degraded link.
pub fn failback_blocked(policy: &Policy, evidence: &Evidence, path: &Path, for_ms: u64) -> Option<String> {
    if bgp::BgpStatus::of(policy, evidence, &path.id).is_some_and(bgp::BgpStatus::shuts_down) {
        return Some("its router announces a graceful shutdown".to_owned());
    }

    let subject = Subject::Path(path.id.clone());
    for probe in policy.probes_of(&subject) {
        for node in &probe.observers {
            let fact = evidence.nodes.get(node).and_then(|facts| facts.probes.get(&probe.id));
            if probe.role == ProbeRole::Required {
                // A router need not speak BFD or BGP.
                if fact.is_some_and(|fact| fact.unproven) && !probe.kind.is_session() {
                    let name = policy.node_name(*node);
                    return Some(format!("required probe {} from {name} has never had an answer", probe.id));
                }
                continue;
            }
            let fresh = freshness(policy, evidence, *node) == Freshness::Fresh;
            let (state, said_ms) = fact.map_or((Verdict::Unknown, 0), |fact| (fact.state, fact.for_ms));
            let since_ms = said_ms.min(evidence.nodes.get(node).map_or(0, |facts| facts.heard_for_ms));
            let name = policy.node_name(*node);
            if !fresh || state != Verdict::Up {
                return Some(format!("advisory probe {} from {name} is {state}", probe.id));
            }
            if since_ms < for_ms {
                let since = HumanMs(since_ms);
                return Some(format!("advisory probe {} from {name} is Up only for {since}", probe.id));
            }
        }
    }
    line::flaw(policy, evidence, path).map(|(_, why)| why)
}

pub mod bgp;
mod fresh;
pub mod line;
mod revoked;
pub mod route;
mod undecided;

pub use fresh::{Freshness, STARTS_WITHIN_MS, freshness, is_down, is_in_touch, is_path_heard};
pub use line::{Caveat, Grade, Trouble};
pub use revoked::revoked;

pub use undecided::undecided;

#[cfg(test)]
mod tables;
#[cfg(test)]
mod tests;
