//! Whether a node's report is new enough to count.

use crate::evidence::Evidence;
use crate::ids::{NodeId, PathId};
use crate::majority::majority_of;
use crate::planted::{Bug, planted};
use crate::policy::Policy;

/// A stall, an election and a restart of the process are over sooner.
const DOWN_AFTER_MS: u64 = 5_000;

/// A node has heard the others, has caught up with the log, and its probes have decided, this long after its start.
pub const STARTS_WITHIN_MS: u64 = 3_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// The report is new enough to count.
    Fresh,
    /// The report is too old. Or there is none, although this node has listened for long enough.
    Stale { for_ms: u64 },
    /// There is no report, but this node has not listened for long enough to call the other one silent.
    NotYet,
}

/// Whether a node's newest report counts.
pub fn freshness(policy: &Policy, evidence: &Evidence, node: NodeId) -> Freshness {
    let limit_ms = policy.timing.report_stale_after_ms;
    match evidence.nodes.get(&node).and_then(|facts| facts.age_ms) {
        Some(age_ms) if age_ms <= limit_ms || planted(Bug::StaleIsFresh) => Freshness::Fresh,
        Some(age_ms) => Freshness::Stale { for_ms: age_ms },
        None if evidence.listening_ms > limit_ms => Freshness::Stale { for_ms: evidence.listening_ms },
        None => Freshness::NotYet,
    }
}

/// Whether the node on the gateway of a path reports now. A path without a node has nobody to miss.
pub fn is_path_heard(policy: &Policy, evidence: &Evidence, path: &PathId) -> bool {
    policy.node_of_path(path).is_none_or(|node| freshness(policy, evidence, node) == Freshness::Fresh)
}

/// Whether a node is down, and has not only stalled.
pub fn is_down(policy: &Policy, evidence: &Evidence, node: NodeId) -> bool {
    matches!(freshness(policy, evidence, node), Freshness::Stale { for_ms } if for_ms >= DOWN_AFTER_MS)
}

/// Whether this node hears enough to know where the routes are.
pub fn is_in_touch(policy: &Policy, evidence: &Evidence) -> bool {
    let heard = evidence.voters.iter().filter(|node| freshness(policy, evidence, **node) == Freshness::Fresh);
    evidence.listening_ms >= STARTS_WITHIN_MS && heard.count() >= majority_of(evidence.voters.len())
}
