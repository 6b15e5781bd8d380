//! Which nodes are heard only through others. A third node relays reports, but no entries of the log.

use crate::ids::NodeId;
use crate::time::MonoMs;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy)]
struct Last {
    /// A message of the node itself.
    direct: MonoMs,
    /// A newer report of it, by any way.
    news: MonoMs,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Arrivals(BTreeMap<NodeId, Last>);

impl Arrivals {
    pub fn note_direct(&mut self, node: NodeId, now: MonoMs) {
        self.of(node, now).direct = now;
    }

    pub fn note_news(&mut self, node: NodeId, now: MonoMs) {
        self.of(node, now).news = now;
    }

    pub fn indirect_peers(&self, stale_after_ms: u64, now: MonoMs) -> u32 {
        let is_indirect = |last: &&Last| {
            now.since_ms(last.news) <= stale_after_ms && last.news.since_ms(last.direct) > stale_after_ms
        };
        self.0.values().filter(is_indirect).count().try_into().unwrap_or(u32::MAX)
    }

    pub fn retain(&mut self, keep: impl Fn(NodeId) -> bool) {
        self.0.retain(|node, _| keep(*node));
    }

    fn of(&mut self, node: NodeId, now: MonoMs) -> &mut Last {
        self.0.entry(node).or_insert(Last { direct: now, news: now })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_indirect_while_only_others_bring_its_news() {
        let (mut arrivals, node) = (Arrivals::default(), NodeId(1));
        arrivals.note_direct(node, MonoMs(0));
        assert_eq!(arrivals.indirect_peers(300, MonoMs(1_000)), 0, "it may be dead");

        arrivals.note_news(node, MonoMs(1_000));
        assert_eq!(arrivals.indirect_peers(300, MonoMs(1_100)), 1);
        assert_eq!(arrivals.indirect_peers(300, MonoMs(1_400)), 0, "nobody hears it any more");

        arrivals.note_direct(node, MonoMs(1_100));
        assert_eq!(arrivals.indirect_peers(300, MonoMs(1_100)), 0);
    }
}
