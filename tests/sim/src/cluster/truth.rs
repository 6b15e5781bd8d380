//! Which hosts, tunnels and on-premises routers really work.

use super::policy::GATEWAYS;
use super::tape::Tape;
use arbiter_core::ids::NodeId;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Debug, Default)]
struct Inner {
    dead_hosts: BTreeSet<NodeId>,
    down_tunnels: BTreeSet<NodeId>,
    dead_routers: BTreeSet<NodeId>,
    /// Gateways that don't reach the peer, because they lack the address or have only just got it.
    closed: BTreeSet<NodeId>,
    /// Hosts whose security group permits no pings.
    unpingable: BTreeSet<NodeId>,
    /// The addresses that have answered each node's probes. A node keeps this on its disk.
    answered: BTreeSet<(NodeId, IpAddr)>,
}

/// The world around the cluster. A tunnel and its router are named by the node of their gateway. Clones share it.
#[derive(Debug, Clone)]
pub struct Truth(Arc<Mutex<Inner>>, Tape);

fn set(nodes: &mut BTreeSet<NodeId>, node: NodeId, is_in: bool) {
    if is_in {
        nodes.insert(node);
    } else {
        nodes.remove(&node);
    }
}

impl Inner {
    fn carries(&self, node: NodeId) -> bool {
        ![&self.dead_hosts, &self.down_tunnels, &self.dead_routers].iter().any(|set| set.contains(&node))
    }
}

impl Truth {
    pub fn new(tape: Tape) -> Self {
        Self(Arc::default(), tape)
    }

    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        let mut inner = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let carried = GATEWAYS.map(|node| inner.carries(node));
        let done = f(&mut inner);
        for (node, before) in GATEWAYS.into_iter().zip(carried) {
            let after = inner.carries(node);
            if before != after {
                let now_ms = self.1.now_ms();
                self.1.with(|record| record.carries.entry(node).or_default().push((now_ms, after)));
            }
        }
        done
    }

    pub fn set_host_dead(&self, node: NodeId, dead: bool) {
        self.with(|inner| set(&mut inner.dead_hosts, node, dead));
    }

    pub fn set_tunnel_down(&self, node: NodeId, down: bool) {
        self.with(|inner| set(&mut inner.down_tunnels, node, down));
    }

    pub fn set_router_dead(&self, node: NodeId, dead: bool) {
        self.with(|inner| set(&mut inner.dead_routers, node, dead));
    }

    pub fn set_closed(&self, node: NodeId, closed: bool) {
        self.with(|inner| set(&mut inner.closed, node, closed));
    }

    /// Whether the far end answers the probes of this gateway.
    pub fn reaches_peer(&self, node: NodeId) -> bool {
        self.with(|inner| inner.carries(node) && !inner.closed.contains(&node))
    }

    /// This address has answered a probe of the node.
    pub fn note_answer(&self, node: NodeId, address: IpAddr) {
        self.with(|inner| inner.answered.insert((node, address)));
    }

    pub fn has_answered(&self, node: NodeId, address: IpAddr) -> bool {
        self.with(|inner| inner.answered.contains(&(node, address)))
    }

    /// The node has lost its disk.
    pub fn forget_answers(&self, node: NodeId) {
        self.with(|inner| inner.answered.retain(|(of, _)| *of != node));
    }

    /// This host never answers pings.
    pub fn forbid_pings(&self, node: NodeId) {
        self.with(|inner| inner.unpingable.insert(node));
        self.1.with(|record| record.unpingable.insert(node));
    }

    pub fn answers_pings(&self, node: NodeId) -> bool {
        self.with(|inner| !inner.unpingable.contains(&node))
    }

    pub fn host_is_dead(&self, node: NodeId) -> bool {
        self.with(|inner| inner.dead_hosts.contains(&node))
    }

    /// Whether traffic through this gateway reaches the site.
    pub fn carries(&self, node: NodeId) -> bool {
        self.with(|inner| inner.carries(node))
    }

    /// Repairs all tunnels and routers. Hosts return when their instances run.
    pub fn heal(&self) {
        self.with(|inner| {
            inner.down_tunnels.clear();
            inner.dead_routers.clear();
        });
    }
}
