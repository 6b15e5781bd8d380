//! The active faults of the demo, and what is unreachable because of them.

use crate::reference::Node;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ActiveFaults {
    /// Connections that are cut, as pairs of nodes in ascending order.
    cut_lines: BTreeSet<(Node, Node)>,
    /// Gateways whose tunnel is cut.
    cut_tunnels: BTreeSet<Node>,
    /// Hosts that are dead or stopped.
    dead_hosts: BTreeSet<Node>,
}

impl ActiveFaults {
    /// Cuts the connection between two nodes.
    pub fn cut_line(&mut self, a: Node, b: Node) {
        self.cut_lines.insert((a.min(b), a.max(b)));
    }

    pub fn cut_tunnel(&mut self, gateway: Node) {
        self.cut_tunnels.insert(gateway);
    }

    /// Repairs connections and tunnels. Hosts come back only when they boot.
    pub fn repair(&mut self) {
        self.cut_lines.clear();
        self.cut_tunnels.clear();
    }

    pub fn set_dead(&mut self, host: Node, dead: bool) {
        if dead {
            self.dead_hosts.insert(host);
        } else {
            self.dead_hosts.remove(&host);
        }
    }

    pub fn is_dead(&self, host: Node) -> bool {
        self.dead_hosts.contains(&host)
    }

    /// Whether nothing gets from one node to the other, in either direction.
    pub fn is_cut(&self, a: Node, b: Node) -> bool {
        self.is_dead(a) || self.is_dead(b) || self.cut_lines.contains(&(a.min(b), a.max(b)))
    }

    /// Whether nothing comes back through a gateway's tunnel.
    pub fn is_tunnel_silent(&self, gateway: Node) -> bool {
        self.is_dead(gateway) || self.cut_tunnels.contains(&gateway)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repaired_tunnel_stays_silent_while_its_host_is_dead() {
        let mut faults = ActiveFaults::default();
        faults.cut_line(Node::Two, Node::One);
        faults.cut_tunnel(Node::One);
        faults.set_dead(Node::One, true);
        assert!(faults.is_cut(Node::One, Node::Two) && faults.is_tunnel_silent(Node::One));
        assert!(!faults.is_cut(Node::Two, Node::Witness) && !faults.is_tunnel_silent(Node::Two));
        faults.repair();
        assert!(faults.is_cut(Node::Witness, Node::One) && faults.is_tunnel_silent(Node::One));
        faults.set_dead(Node::One, false);
        assert_eq!(faults, ActiveFaults::default());
    }

    #[test]
    fn a_cut_connection_affects_only_its_two_nodes() {
        let mut faults = ActiveFaults::default();
        faults.cut_line(Node::One, Node::Two);
        let silent = |a, b| faults.is_cut(a, b);
        assert!(silent(Node::One, Node::Two) && silent(Node::Two, Node::One));
        assert!(!silent(Node::One, Node::Witness) && !silent(Node::Witness, Node::Two));
        assert!(!faults.is_tunnel_silent(Node::One));
    }
}
