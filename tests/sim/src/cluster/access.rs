//! Keeps each host's copy of the access list, by the rules that `arbiterd` uses.

use super::sim::Sim;
use arbiter_core::access::AccessList;
use arbiter_core::access_copy::{AccessCopy, Offer, first_list};
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use arbiter_raft::RaftNode;
use std::sync::Arc;

impl Sim {
    /// Asks the product's rule about this node's copy.
    fn judge_copy(
        &self,
        node: NodeId,
        state: &ClusterState,
        takes: impl FnOnce(AccessCopy<'_>) -> bool,
    ) -> bool {
        let keys = self.net.keys(node);
        takes(AccessCopy { node, key: keys.own.as_ref(), list: &keys.list, state })
    }

    /// What `arbiterd` does whenever it has applied entries.
    pub fn adopt_log(&self, node: NodeId, raft: &RaftNode) {
        let state = Arc::clone(&raft.state().borrow());
        let is_current = raft.is_current(&state);
        let takes = self.judge_copy(node, &state, |copy| copy.takes_log(is_current));

        self.net.change_keys(node, |keys| {
            keys.cluster.clone_from(&state.cluster_id);
            keys.is_joining &= state.cluster_id.is_none();
            if takes {
                keys.list = Arc::clone(&state.access);
            }
        });
        super::invariants::s8::check(
            &self.trace,
            node,
            &state,
            is_current.then(|| self.net.keys(node).list).as_deref(),
        );
    }

    /// What `arbiterd` does every two seconds.
    pub fn compare_copies(&self, node: NodeId) {
        let Some(raft) = self.raft(node).filter(|_| self.net.frozen_until(node).is_none()) else { return };
        self.adopt_log(node, &raft);

        let state = Arc::clone(&raft.state().borrow());
        if !raft.has_leader() {
            for peer in self.nodes() {
                self.fetch(node, &state, peer);
            }
        } else if let Some(change) = first_list(&state, &self.net.keys(node).list)
            && let Some(leader) = self.leader().filter(|leader| self.may_ask(node, *leader))
            && let Some(leader) = self.raft(leader)
        {
            tokio::spawn(async move { leader.change_access(change, "a file").await });
        }
    }

    fn may_ask(&self, node: NodeId, peer: NodeId) -> bool {
        let has_say = self.state(peer).is_some_and(|theirs| theirs.has_say(node).is_ok());
        has_say && self.net.connects(node, peer) && !self.net.is_cut(node, peer)
    }

    fn fetch(&self, node: NodeId, state: &ClusterState, peer: NodeId) {
        let Some(theirs) = self.state(peer) else { return };
        if peer == node || !self.may_ask(node, peer) {
            return;
        }

        let their_copy = self.net.keys(peer).list;
        let offer = Offer::of(&theirs, &their_copy);
        if self.judge_copy(node, state, |copy| copy.takes(offer)) {
            self.net.change_keys(node, |keys| keys.list = Arc::new(AccessList::clone(offer.list)));
        }
    }
}
