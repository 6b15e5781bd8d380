//! Each node has its own address in 127.0.0.0/8. So all can use the usual ports, and no outgoing connection takes that of a dead node.

use crate::reference::Node;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};

const PORT: u16 = 7_400;
const STATUS_PORT: u16 = 7_480;

/// The addresses of a cluster, by [`Node::index`].
#[derive(Debug, Clone)]
pub struct Addresses {
    pub nodes: [SocketAddr; 3],
    /// The far ends of the tunnels.
    pub tunnels: [SocketAddr; 2],
}

impl Addresses {
    pub(super) fn new(tunnels: [SocketAddr; 2]) -> Self {
        Self { nodes: std::array::from_fn(|_| node_address()), tunnels }
    }

    pub fn by_node(&self) -> BTreeMap<Node, SocketAddr> {
        Node::ALL.into_iter().zip(self.nodes).collect()
    }

    /// The value of `ARBITER_ENDPOINT` for all nodes.
    pub fn endpoints(&self) -> String {
        self.nodes.map(|address| address.to_string()).join(",")
    }

    /// Where a node serves its status page.
    pub fn status_port(&self, node: Node) -> SocketAddr {
        SocketAddr::new(self.nodes[node.index()].ip(), STATUS_PORT)
    }
}

/// An address that no other node uses, in this or another process.
pub fn node_address() -> SocketAddr {
    static NODES: AtomicU32 = AtomicU32::new(0);

    // Few nodes run at once, so that an address is free again when it is used a second time.
    let node = NODES.fetch_add(1, Ordering::Relaxed);
    let process = std::process::id();
    let byte = |number: u32| (number % 250) as u8 + 1;
    SocketAddr::from(([127, byte(process), byte(process / 250), byte(node)], PORT))
}
