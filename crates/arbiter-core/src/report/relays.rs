//! Which node passes on whose report.
//!
//! If each node passed on all reports, the traffic between two nodes would grow with the cluster. So at rest only a few do it for each
//! pair, and all others join in when the receiver misses a report.

use super::Report;
use crate::ids::NodeId;
use std::collections::BTreeMap;

/// In a cluster of five, these are all the other nodes.
const RELAYS_AT_REST: usize = 3;

#[derive(Debug, Clone, Default)]
pub(super) struct Relays {
    pub zones: BTreeMap<NodeId, String>,
}

impl Relays {
    /// Whether `me` always passes on the reports of `origin` to `peer`. Nodes of a third zone come first, because they still reach both
    /// when the line between two zones is cut.
    pub fn is_chosen(&self, me: NodeId, origin: NodeId, peer: NodeId) -> bool {
        let zones_of_pair = [origin, peer].map(|node| self.zones.get(&node));
        let rank =
            |node: NodeId| (zones_of_pair.contains(&self.zones.get(&node)), node.0.wrapping_sub(origin.0));

        let thirds = self.zones.keys().filter(|node| ![origin, peer].contains(node));
        thirds.filter(|node| rank(**node) < rank(me)).count() < RELAYS_AT_REST
    }
}

/// Whether the node that wrote `of_peer` may hear nothing of the other report's node without help. `None` if it is not heard itself.
pub(super) fn is_missed(report: &Report, of_peer: Option<&Report>, stale_after_ms: u64) -> bool {
    let Some(of_peer) = of_peer else { return true };
    let echo = of_peer.echoes.get(&report.node).filter(|echo| echo.boot == report.boot);
    of_peer.indirect_peers > 0 || echo.is_none_or(|echo| report.stamp.since_ms(echo.stamp) > stale_after_ms)
}
