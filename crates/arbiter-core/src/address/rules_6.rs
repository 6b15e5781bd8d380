//! Addresses in a cluster that still has a node with rules version 6. Its log does not remember tries, and its check knows nothing of a
//! standby.

use super::{Held, Side, judge, needing_it};
use crate::command::Cause;
use crate::evidence::{Evidence, Excuse, ProbeFact, Verdict};
use crate::feature::Feature;
use crate::state::ClusterState;
use crate::time::LogMs;
use crate::verdict::{self, Prospect};
use std::borrow::Cow;

/// After a failover that has not helped, the address stays for `retry_after`.
pub(super) fn rests_for_ms(held: &Held<'_>, holder: &Side<'_>) -> u64 {
    let held_ms = held.now.since_ms(held.assignment.since);
    let in_vain = holder.facts.iter().any(|(_, fact)| fact.not_up_ms >= Some(held_ms));
    if in_vain && held.assignment.cause == Some(Cause::Failover) { held.address.retry_after_ms } else { 0 }
}

/// Whether a conclusion about this path can be recorded as a fresh result of its probes.
pub(super) fn can_record(side: &Side<'_>) -> bool {
    side.heard_ms.is_some() && !side.facts.is_empty()
}

impl Evidence {
    /// The evidence that is recorded with an intent. Before rules version 7, the probes of an address must say what the planner has
    /// concluded from them.
    pub fn to_record(&self, state: &ClusterState, now: LogMs) -> Cow<'_, Self> {
        let (policy, mut recorded) = (&*state.policy, Cow::Borrowed(self));
        if state.has(Feature::AddressTries) {
            return recorded;
        }
        let of_addresses = || policy.paths.iter().filter(|path| policy.address_of(&path.id).is_some());
        let mut paths = of_addresses().map(|it| (it.id.clone(), verdict::path(policy, self, it))).collect();
        judge(state, self, now, &mut paths);
        for (path, says) in &paths {
            let (state, excuse) = match says.prospect {
                Prospect::Standby => (Verdict::Up, Some(Excuse::Standby)),
                Prospect::Opening => (Verdict::Unknown, Some(Excuse::Opening)),
                Prospect::Failing => (Verdict::Down, None),
                Prospect::Dead | Prospect::Unsure | Prospect::Works => continue,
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
