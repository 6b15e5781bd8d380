//! The key of a host, and its copy of the access list. Both outlive its disk. They decide which nodes can connect, as in TLS.

use arbiter_core::access::AccessList;
use arbiter_core::ids::{ClusterId, Fingerprint, NodeId};
use std::sync::Arc;

#[derive(Debug, Clone, Default)]
pub struct Keys {
    /// `None`: it has a certificate of a CA, as each host has at first.
    pub own: Option<Fingerprint>,
    pub list: Arc<AccessList>,
    /// It has used a token or was called back, and has not got the log yet.
    pub is_joining: bool,
    /// The cluster that its reports name.
    pub cluster: Option<ClusterId>,
}

impl Keys {
    /// Whether the holder of this list accepts these keys for this node.
    pub fn are_accepted(&self, node: NodeId, list: &AccessList) -> bool {
        match &self.own {
            Some(own) => list.nodes.get(&node) == Some(own),
            None => !list.revoked_nodes.contains_key(&node),
        }
    }
}
