//! Addresses in a cluster that still has a node with rules version 6. Its check knows nothing of a standby.

use super::feature::Feature;
use crate::address::{judge, needing_it};
use crate::command::Cause;
use crate::evidence::{Evidence, Excuse, ProbeFact, Verdict};
use crate::ids::PathId;
use crate::plan::Plan;
use crate::policy::Address;
use crate::state::{Assignment, ClusterState};
use crate::time::LogMs;
use crate::verdict::{self, Viability};
use std::borrow::Cow;

impl ClusterState {
    /// Earlier rules record only conclusions, and only in the place of a probe that was reported.
    pub(crate) const fn records_address_tries(&self) -> bool {
        self.has(Feature::AddressTries)
    }

    /// For how long an address stays with its holder. Without tries, it stays for `retry_after` after a failover that has not helped.
    pub(crate) fn address_rests_for_ms<'a>(
        &self,
        address: &Address,
        assignment: &Assignment,
        mut of_holder: impl Iterator<Item = &'a ProbeFact>,
        now: LogMs,
    ) -> u64 {
        if self.records_address_tries() {
            return assignment.rests_for_ms(address);
        }

        let held_ms = now.since_ms(assignment.since);
        let in_vain = of_holder.any(|fact| fact.not_up_ms >= Some(held_ms));
        if in_vain && assignment.cause == Some(Cause::Failover) { address.retry_after_ms } else { 0 }
    }
}

impl Plan {
    /// Whether the recorded evidence would call this path `Up`. Earlier rules call a standby so.
    pub(crate) fn is_recorded_up(&self, state: &ClusterState, path: &PathId) -> bool {
        if state.records_address_tries() { self.is_up(path) } else { self.can_take(path) }
    }
}

impl Evidence {
    /// The evidence that is recorded with an intent. Before rules version 7, the probes of an address must say what the planner has
    /// concluded from them.
    pub fn to_record(&self, state: &ClusterState, now: LogMs) -> Cow<'_, Self> {
        let (policy, mut recorded) = (&*state.policy, Cow::Borrowed(self));
        if state.records_address_tries() {
            return recorded;
        }
        let of_addresses = || policy.paths.iter().filter(|path| policy.address_of(&path.id).is_some());
        let mut paths = of_addresses().map(|it| (it.id.clone(), verdict::path(policy, self, it))).collect();
        judge(state, self, now, &mut paths);
        for (path, says) in &paths {
            let (state, excuse) = match says.viability {
                Viability::Standby => (Verdict::Up, Some(Excuse::Standby)),
                Viability::Opening => (Verdict::Unknown, Some(Excuse::Opening)),
                Viability::Failing => (Verdict::Down, None),
                Viability::Dead | Viability::Unsure | Viability::Works => continue,
            };
            let sent =
                needing_it(policy, path).flat_map(|it| it.observers.iter().map(move |node| (it, node)));
            for (probe, node) in sent {
                let fact = recorded.to_mut().nodes.get_mut(node).and_then(|it| it.probes.get_mut(&probe.id));
                if let Some(fact) = fact.filter(|fact| fact.state != Verdict::Up) {
                    *fact = ProbeFact { excuse, ..ProbeFact::new(state, says.for_ms) };
                }
            }
        }
        recorded
    }
}
