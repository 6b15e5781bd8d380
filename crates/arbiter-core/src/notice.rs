//! Which ends of instances the leader records. A recorded one keeps routes off the gateway, as a drain does.
//!
//! So a notice never makes a path `Down`. If no other path works, the traffic flows over this one until its last moment.

use crate::command::{Notice, Record};
use crate::evidence::Evidence;
use crate::ids::NodeId;
use crate::state::ClusterState;
use crate::time::UnixMs;
use crate::verdict::{self, Freshness};

/// Routes leave this long before a scheduled event. The date is one of AWS's clock, and EC2 answers no node whose own is wrong by more
/// than five minutes. The rest is for the moves.
pub const BEFORE_EVENT_MS: u64 = 900_000;

/// What differs from the log. `reported`: the notice in a node's newest report.
pub fn news(
    state: &ClusterState,
    evidence: &Evidence,
    reported: impl Fn(NodeId) -> Option<Notice>,
    wall_ms: UnixMs,
) -> Vec<Record> {
    let policy = &*state.policy;
    let of_node = |node: NodeId| {
        // No sign is no evidence: what is recorded stays while its source is silent.
        let recorded = state.notices.get(&node).copied();
        let own = match verdict::freshness(policy, evidence, node) {
            Freshness::Fresh => reported(node),
            _ => recorded.filter(|it| *it != Notice::ScheduledEvent),
        };
        let is_due = |gateway| match verdict::fresh_instance(policy, evidence, gateway) {
            Some(facts) => {
                let date = facts.event.as_ref().and_then(|event| event.not_before);
                date.is_some_and(|date| date.0.saturating_sub(wall_ms.0) <= BEFORE_EVENT_MS)
            }
            None => recorded == Some(Notice::ScheduledEvent),
        };
        let notice = own
            .or_else(|| policy.gateway_of_node(node).is_some_and(is_due).then_some(Notice::ScheduledEvent));
        (notice != recorded).then_some(Record::Notice { node, notice })
    };
    policy.nodes.iter().filter_map(|node| of_node(node.id)).collect()
}
