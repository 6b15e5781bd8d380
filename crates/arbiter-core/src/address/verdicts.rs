//! What the probes of the two paths of an address prove, before and after its move.

use crate::command::Outcome;
use crate::evidence::{Evidence, ProbeFact, READ_STALENESS_MS, RouteFacts, Verdict};
use crate::ids::PathId;
use crate::planted::{Bug, planted};
use crate::policy::{Address, Gateway, Path, Policy, Probe, ProbeKind, ProbeRole, Route, Subject, Target};
use crate::state::{Assignment, ClusterState};
use crate::time::{HumanMs, LogMs};
use crate::verdict::{self, Freshness, Judgement, Viability};
use std::collections::BTreeMap;

/// For this long after a move, `DescribeAddresses` may show the address where it was. AWS names no limit, and 15 s are no exception.
pub const SHOWN_LATE_MS: u64 = 60_000;

/// Whether EC2 has acknowledged the newest move of a route or an address, or has shown it where it is assigned since. An older read may
/// be from the last time that it was there.
pub fn has_arrived(state: &ClusterState, evidence: &Evidence, now: LogMs, route: &Route) -> bool {
    let Some(assignment) = state.assignments.get(&route.id) else { return false };
    let is_newer = |facts: &&RouteFacts| facts.age_ms <= now.since_ms(assignment.since);
    let seen = evidence.routes.get(&route.id).filter(is_newer).and_then(|facts| facts.target.as_ref());
    let call = assignment.own.back().filter(|own| own.after == assignment.target);
    seen == Some(&assignment.target) || call.is_none_or(|own| own.outcome == Some(Outcome::Done))
}

/// Whether the first waits after the move of an address are not over, by the newest entry. A new leader goes on from there.
pub fn is_waiting(state: &ClusterState) -> bool {
    state.policy.addresses().any(|(route, address)| {
        let assignment = state.assignments.get(&route.id);
        assignment.is_some_and(|it| state.log_now().since_ms(it.called()) < address.retry_after_ms)
    })
}

/// Corrects the verdicts on the paths of all addresses.
pub(crate) fn judge(
    state: &ClusterState,
    evidence: &Evidence,
    now: LogMs,
    paths: &mut BTreeMap<PathId, Judgement>,
) {
    let policy = &*state.policy;
    for (route, address) in policy.addresses().filter(|(route, _)| policy.moves_with(route).is_none()) {
        let Some(mut sides) = Side::both(policy, evidence, route, paths) else { continue };
        if let Some(assignment) = state.assignments.get(&route.id).filter(|it| route.paths.contains(&it.path))
        {
            sides.sort_by_key(|side| side.path.id != assignment.path);
            Held { state, evidence, route, address, assignment, now }.judge(&mut sides);
        } else if let Some(seen) = evidence.routes.get(&route.id).and_then(|facts| facts.target.as_ref()) {
            sides.iter_mut().filter(|side| side.path.target != *seen).for_each(|side| side.stands_by(0));
        }
        paths.extend(sides.map(|side| (side.path.id.clone(), side.says)));
    }
}

/// The probes of a path that can't succeed without the address.
fn needing_it<'a>(policy: &'a Policy, path: &PathId) -> impl Iterator<Item = &'a Probe> {
    let subject = Subject::Path(path.clone());
    policy.probes.iter().filter(move |probe| probe.subject == subject && probe.kind != ProbeKind::Forwarding)
}

/// One of the two paths of an address.
struct Side<'a> {
    path: &'a Path,
    gateway: &'a Gateway,
    /// What the gateway's own node says of the required probes that need the address.
    facts: Vec<(&'a Probe, &'a ProbeFact)>,
    /// Its probe of the forwarding, if that is `Down`.
    drops: Option<(&'a Probe, &'a ProbeFact)>,
    /// For how long that node has been heard. `None` if it is silent.
    heard_ms: Option<u64>,
    says: Judgement,
}

impl<'a> Side<'a> {
    fn both(
        policy: &'a Policy,
        evidence: &'a Evidence,
        address: &Route,
        paths: &BTreeMap<PathId, Judgement>,
    ) -> Option<[Self; 2]> {
        let side = |id| {
            let path = policy.path(id)?;
            let gateway = policy.gateway(path.gateway.as_ref()?)?;
            let reported = evidence.nodes.get(&gateway.node);
            let required = needing_it(policy, id).filter(|probe| probe.role == ProbeRole::Required);
            let with_fact = |probe: &'a Probe| Some((probe, reported?.probes.get(&probe.id)?));
            let facts = required.filter_map(with_fact).collect();
            let forwarding = policy.probes.iter().filter(|probe| probe.kind == ProbeKind::Forwarding);
            let drops = forwarding.filter_map(with_fact).find(|(_, fact)| fact.state == Verdict::Down);
            let is_heard = verdict::freshness(policy, evidence, gateway.node) == Freshness::Fresh;
            let heard_ms = reported.filter(|_| is_heard).map(|facts| facts.heard_for_ms);
            Some(Self { path, gateway, facts, drops, heard_ms, says: paths.get(id)?.clone() })
        };
        Some([side(address.paths.first()?)?, side(address.paths.get(1)?)?])
    }

    /// Replaces the verdict, unless the path works or is dead. Those two don't depend on where the address is believed to be.
    fn becomes(&mut self, viability: Viability, for_ms: u64, reason: &str) {
        if !matches!(self.says.viability, Viability::Works | Viability::Dead) {
            self.says = Judgement::new(viability, for_ms, vec![format!("{} {reason}", self.gateway.id)]);
        }
    }

    fn stands_by(&mut self, for_ms: u64) {
        if let Some(heard_ms) = self.heard_ms.filter(|_| !planted(Bug::StandbyIsDown)) {
            let reason = "stands by, untested: only the gateway with the address can test its path";
            self.becomes(Viability::Standby, for_ms.min(heard_ms), reason);
            // Its other probes were lost long before, and say nothing.
            if let Some((probe, fact)) = self.drops.filter(|_| self.says.viability == Viability::Dead) {
                let reason =
                    format!("{}: probe {} Down for {}", self.gateway.id, probe.id, HumanMs(fact.for_ms));
                self.says = Judgement::new(Viability::Dead, fact.for_ms, vec![reason]);
            }
        }
    }

    /// The path is `Down`. If its probes say so themselves, their words stay.
    fn fails(&mut self, reason: &str) {
        if self.says.verdict != Verdict::Down {
            self.becomes(Viability::Failing, 0, reason);
        }
    }
}

/// An address that is assigned to one of its paths.
struct Held<'a> {
    state: &'a ClusterState,
    evidence: &'a Evidence,
    route: &'a Route,
    address: &'a Address,
    assignment: &'a Assignment,
    now: LogMs,
}

impl Held<'_> {
    fn judge(&self, [holder, other]: &mut [Side<'_>; 2]) {
        let held_ms = self.now.since_ms(self.assignment.since);
        let arrived = has_arrived(self.state, self.evidence, self.now, self.route);
        if let Some(seen) = self.read_elsewhere().filter(|_| arrived && holder.says.verdict != Verdict::Up) {
            if other.says.verdict == Verdict::Up {
                holder.fails("has lost the address");
                return;
            }
            return [holder, other]
                .into_iter()
                .filter(|it| it.path.target != *seen)
                .for_each(|it| it.stands_by(0));
        }
        // The target may answer nobody. Then both paths stay `Unknown`, and no time is a reason to interrupt the tunnel.
        let is_mute = holder.facts.iter().chain(&other.facts).all(|(_, fact)| fact.unproven);
        if holder.says.viability == Viability::Dead {
            other.stands_by(held_ms);
        } else if arrived && self.called_ms() < self.assignment.rests_for_ms(self.address) {
            other.fails("had no replies either when it last had the address");
        } else if arrived && !is_mute {
            other.stands_by(held_ms);
        }

        // If the other path is `Down`, the address can't be taken away too early. Then the alarms may as well say that nothing works.
        let could_leave = other.says.verdict != Verdict::Down;
        let opens =
            self.called_ms() < self.address.opens_within_ms && could_leave && !planted(Bug::NoTimeToOpen);
        // The time as a standby does not count towards `unknown_grace`.
        holder.says.for_ms = holder.says.for_ms.min(held_ms);
        if holder.heard_ms.is_some() && (!arrived || opens) {
            let for_ms = if arrived { 0 } else { held_ms };
            holder.becomes(Viability::Opening, for_ms, "gets the address, and its probes have no answer yet");
        } else if holder.heard_ms.is_some() && self.is_refuted(holder, other) {
            holder.fails("gets no answer from a target that has answered the other gateway");
        }
    }

    fn called_ms(&self) -> u64 {
        self.now.since_ms(self.assignment.called())
    }

    /// Where somebody else has put the address, by a read that is newer than the last call.
    fn read_elsewhere(&self) -> Option<&Target> {
        let facts = self.evidence.routes.get(&self.route.id)?;
        // An old read must not prolong a try.
        let lag_ms =
            self.assignment.tries.unproved_since.map_or(READ_STALENESS_MS, |_| self.address.opens_within_ms);
        let counts = facts.age_ms <= self.state.policy.timing.observation_stale_after_ms()
            && self.called_ms() > facts.age_ms.saturating_add(lag_ms);
        facts.target.as_ref().filter(|seen| counts && **seen != self.assignment.target)
    }

    /// A gateway that never had the address never had an answer. Its losses count if the same target has answered the other gateway.
    fn is_refuted(&self, holder: &Side<'_>, other: &Side<'_>) -> bool {
        let has_answered = |probe: &Probe| {
            let is_same = |it: &Probe| (it.target, &it.kind) == (probe.target, &probe.kind);
            other.facts.iter().any(|(it, fact)| is_same(it) && !fact.unproven)
        };
        let waited = |fact: &ProbeFact| fact.unproven && fact.for_ms >= self.address.opens_within_ms;
        holder.facts.iter().any(|(probe, fact)| waited(fact) && has_answered(probe))
    }
}
