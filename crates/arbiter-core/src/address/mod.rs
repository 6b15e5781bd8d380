//! An address that moves between two gateways, and what depends on it.
//!
//! Only the gateway with the address reaches the far end. So the probes of the other one are lost, and this proves nothing.
//! [`Evidence::with_addresses`] notes that in the evidence. Verdicts, plans and checks then work as for a route. [`Keeper`] decides on each
//! gateway whether its tunnel is opened or closed.

mod keeper;
#[cfg(test)]
mod tests;

pub use keeper::{Keeper, Order, Sight};

use crate::command::{Cause, Outcome};
use crate::evidence::{Evidence, Excuse, ProbeFact, Verdict};
use crate::planted::{Bug, planted};
use crate::policy::{Address, Gateway, Path, Policy, Probe, ProbeKind, ProbeRole, Route, Subject};
use crate::state::{Assignment, ClusterState};
use crate::time::LogMs;
use crate::verdict;

/// Whether EC2 has acknowledged the newest move of the address, or shows it where it is assigned.
pub fn has_arrived(address: &Route, assignment: &Assignment, evidence: &Evidence) -> bool {
    let seen = evidence.routes.get(&address.id).and_then(|facts| facts.target.as_ref());
    let call = assignment.own.back().filter(|own| own.after == assignment.target);
    seen == Some(&assignment.target) || call.is_none_or(|own| own.outcome == Some(Outcome::Done))
}

/// Whether the waits after the move of an address are not over, by the newest entry. A new leader goes on from there.
pub fn is_waiting(state: &ClusterState) -> bool {
    state.policy.addresses().any(|(route, address)| {
        let newest = state.assignments.get(&route.id).map(|it| it.own.back().map_or(it.since, |own| own.at));
        newest.is_some_and(|at| state.log_now().since_ms(at) < address.retry_after_ms)
    })
}

/// One of the two paths of an address.
struct Side<'a> {
    path: &'a Path,
    gateway: &'a Gateway,
    /// The probes of the path that can't succeed without the address.
    probes: Vec<&'a Probe>,
}

impl<'a> Side<'a> {
    fn both(policy: &'a Policy, address: &Route) -> Option<[Self; 2]> {
        let side = |id| {
            let (path, subject) = (policy.path(id)?, Subject::Path(id.clone()));
            let needs_it = |probe: &&Probe| probe.subject == subject && probe.kind != ProbeKind::Forwarding;
            let probes = policy.probes.iter().filter(needs_it).collect();
            Some(Self { path, gateway: policy.gateway(path.gateway.as_ref()?)?, probes })
        };
        Some([side(address.paths.first()?)?, side(address.paths.get(1)?)?])
    }

    /// What the gateway's own node says of the required probes.
    fn facts(&self, evidence: &'a Evidence) -> impl Iterator<Item = (&'a Probe, &'a ProbeFact)> {
        let reported = evidence.nodes.get(&self.gateway.node);
        let required = self.probes.iter().filter(|probe| probe.role == ProbeRole::Required);
        required.filter_map(move |probe| Some((*probe, reported?.probes.get(&probe.id)?)))
    }

    /// Changes what counts of each probe that is not `Up`.
    fn restate(&self, evidence: &mut Evidence, change: impl Fn(&Probe, &mut ProbeFact)) {
        let sent = self.probes.iter().flat_map(|probe| probe.observers.iter().map(move |node| (probe, node)));
        for (probe, node) in sent {
            let fact = evidence.nodes.get_mut(node).and_then(|facts| facts.probes.get_mut(&probe.id));
            if let Some(fact) = fact.filter(|fact| fact.state != Verdict::Up) {
                change(probe, fact);
            }
        }
    }

    fn excuse(&self, evidence: &mut Evidence, excuse: Excuse, for_ms: u64) {
        let state = if excuse == Excuse::Standby { Verdict::Up } else { Verdict::Unknown };
        self.restate(evidence, |_, fact| {
            *fact = ProbeFact { excuse: Some(excuse), ..ProbeFact::new(state, for_ms) }
        });
    }
}

impl Evidence {
    /// The same without losses of probes that an address explains.
    #[must_use]
    pub fn with_addresses(mut self, state: &ClusterState, now: LogMs) -> Self {
        let policy = &*state.policy;
        for (route, address) in policy.addresses().filter(|(route, _)| policy.moves_with(route).is_none()) {
            let Some(mut sides) = Side::both(policy, route) else { continue };
            match state.assignments.get(&route.id).filter(|it| route.paths.contains(&it.path)) {
                Some(assignment) => {
                    sides.sort_by_key(|side| side.path.id != assignment.path);
                    Held { policy, route, address, assignment, now }.explain(&sides, &mut self);
                }
                None => {
                    let Some(seen) = self.routes.get(&route.id).and_then(|facts| facts.target.clone()) else {
                        continue;
                    };
                    for side in sides.iter().filter(|side| side.path.target != seen) {
                        side.excuse(&mut self, Excuse::Standby, 0);
                    }
                }
            }
        }
        self
    }
}

/// An address that is assigned to one of its paths.
struct Held<'a> {
    policy: &'a Policy,
    route: &'a Route,
    address: &'a Address,
    assignment: &'a Assignment,
    now: LogMs,
}

impl Held<'_> {
    fn explain(&self, [holder, other]: &[Side<'_>; 2], evidence: &mut Evidence) {
        let Self { policy, address, assignment, now, .. } = *self;
        let held_ms = now.since_ms(assignment.since);
        let called_ms = assignment.own.back().map_or(held_ms, |own| now.since_ms(own.at).min(held_ms));
        let arrived = has_arrived(self.route, assignment, evidence);
        self.judge_unanswered(holder, other, evidence);
        self.judge_unanswered(other, holder, evidence);

        // If a failover has not helped, the fault is probably at the far end. Both paths are then `Down` until it is time to try again.
        let in_vain = assignment.cause == Some(Cause::Failover)
            && called_ms < address.retry_after_ms
            && !planted(Bug::AddressRetriesAtOnce)
            && holder.facts(evidence).any(|(_, fact)| !fact.unproven && fact.not_up_ms >= Some(held_ms));
        // The target may answer nobody. Then both paths stay `Unknown`, and no time is a reason to interrupt the tunnel.
        let is_mute = [holder, other].iter().all(|side| side.facts(evidence).all(|(_, fact)| fact.unproven));
        let holder_is_dead = verdict::gateway(policy, evidence, holder.gateway).verdict == Verdict::Down;
        if (holder_is_dead || arrived && !in_vain && !is_mute) && !planted(Bug::StandbyIsDown) {
            other.excuse(evidence, Excuse::Standby, held_ms);
        }

        // If the other path is `Down`, the address can't be taken away too early. Then the alarms may as well say that nothing works.
        let could_leave = verdict::path(policy, evidence, other.path).verdict != Verdict::Down;
        let opens = called_ms < address.opens_within_ms && could_leave && !planted(Bug::NoTimeToOpen);
        if !arrived || opens {
            holder.excuse(evidence, Excuse::Opening, if arrived { 0 } else { held_ms });
        } else {
            // The time as a standby does not count towards `unknown_grace`.
            holder.restate(evidence, |_, fact| {
                fact.for_ms = fact.for_ms.min(held_ms);
                fact.not_up_ms = fact.not_up_ms.map(|ms| ms.min(held_ms));
            });
        }
    }

    /// A gateway that never had the address never had an answer. Its losses count if the same target has answered the other gateway.
    fn judge_unanswered(&self, side: &Side<'_>, other: &Side<'_>, evidence: &mut Evidence) {
        let answered = other.facts(evidence).filter(|(_, fact)| !fact.unproven);
        let answered: Vec<_> = answered.map(|(probe, _)| (probe.target, probe.kind.clone())).collect();
        side.restate(evidence, |probe, fact| {
            let answers =
                answered.iter().any(|(target, kind)| (*target, kind) == (probe.target, &probe.kind));
            if fact.unproven && answers && fact.for_ms >= self.address.opens_within_ms {
                (fact.state, fact.unproven) = (Verdict::Down, false);
            }
        });
    }
}
