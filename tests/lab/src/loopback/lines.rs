//! The lines between the nodes.

use super::addresses::Addresses;
use super::relay::Relay;
use crate::reference::Node;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// A relay for the connections that one node opens to another. By default there are none, and the nodes connect directly.
#[derive(Debug, Default)]
pub struct Lines(BTreeMap<(Node, Node), Relay>);

impl Lines {
    pub(super) async fn relayed(addresses: &Addresses) -> std::io::Result<Self> {
        let mut relays = BTreeMap::new();
        for from in Node::ALL {
            for to in from.others() {
                relays.insert((from, to), Relay::start(addresses.nodes[to.index()]).await?);
            }
        }
        Ok(Self(relays))
    }

    pub(super) fn relay(&self, from: Node, to: Node) -> Option<SocketAddr> {
        self.0.get(&(from, to)).map(Relay::addr)
    }

    /// Cuts the connections that the first node opens to the second where `is_cut` says so, and repairs all others.
    ///
    /// # Panics
    /// The cluster has no relays, so a test would pass without its fault.
    pub fn cut(&self, is_cut: impl Fn(Node, Node) -> bool) {
        assert!(!self.0.is_empty(), "only a cluster with `relays` has lines that can be cut");
        for ((from, to), relay) in &self.0 {
            relay.set_silent(is_cut(*from, *to));
        }
    }

    pub fn isolate(&self, node: Node) {
        self.cut(|from, to| from == node || to == node);
    }

    pub fn heal(&self) {
        self.cut(|_, _| false);
    }
}
