//! The evidence on addresses in a cluster that still has a node with rules version 6. Its check knows nothing of a standby.

use crate::address::{judge, needing_it};
use crate::evidence::{Evidence, Excuse, ProbeFact, Verdict};
use crate::feature::Feature;
use crate::state::ClusterState;
use crate::time::LogMs;
use crate::verdict::{self, Viability};
use std::borrow::Cow;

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
