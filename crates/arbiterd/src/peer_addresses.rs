//! The addresses of the peers: those of this node's file until Raft runs, and then those that Raft uses.

use arbiter_core::ids::NodeId;
use arbiter_raft::{Addresses, RaftNode, RaftView};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// The addresses of the peers. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct PeerAddresses {
    own: Arc<BTreeMap<NodeId, String>>,
    members: Arc<OnceLock<(Addresses, watch::Receiver<RaftView>)>>,
}

impl PeerAddresses {
    pub fn new(own: &BTreeMap<NodeId, String>) -> Self {
        Self { own: Arc::new(own.clone()), members: Arc::default() }
    }

    /// Uses Raft's addresses from now on.
    pub fn follow(&self, raft: &RaftNode) {
        // Only `build` calls this, and only once.
        let _ = self.members.set((raft.addresses().clone(), raft.view()));
    }

    pub fn own(&self) -> &BTreeMap<NodeId, String> {
        &self.own
    }

    /// The address of a node, `host:port`.
    pub fn address(&self, node: NodeId) -> Option<String> {
        let Some((addresses, view)) = self.members.get() else { return self.own.get(&node).cloned() };
        let in_membership = view.borrow().addresses.get(&node).cloned();
        addresses.of(node, in_membership.as_deref())
    }
}
