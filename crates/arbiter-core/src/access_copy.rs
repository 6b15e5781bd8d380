//! Which access list a node uses.
//!
//! The log has the list. A node keeps a copy in a file, because it needs the keys of the others before the log can reach it. The copy
//! only bridges that time: as soon as the node has caught up with a leader, the log's list replaces it, whatever their serials are.

use crate::access::{AccessChange, AccessList};
use crate::ids::{ClusterId, Fingerprint, NodeId};
use crate::planted::{Bug, planted};
use crate::state::ClusterState;

/// A node's copy of the list, beside its log.
#[derive(Debug, Clone, Copy)]
pub struct AccessCopy<'a> {
    pub node: NodeId,
    /// Its own key, if only the list vouches for it.
    pub key: Option<&'a Fingerprint>,
    pub list: &'a AccessList,
    pub state: &'a ClusterState,
}

/// What a node answers to one that has no leader.
#[derive(Debug, Clone, Copy)]
pub struct Offer<'a> {
    /// The cluster whose log has this list. `None` for a file.
    pub cluster: Option<&'a ClusterId>,
    pub list: &'a AccessList,
}

impl<'a> Offer<'a> {
    /// The offer of a node with this state and this copy.
    pub fn of(state: &'a ClusterState, copy: &'a AccessList) -> Self {
        if state.access.is_unused() {
            return Self { cluster: None, list: copy };
        }
        Self { cluster: state.cluster_id.as_ref(), list: &state.access }
    }
}

impl AccessCopy<'_> {
    /// Whether the log's list replaces the copy. `is_current`: the node has applied all that its leader has committed.
    pub fn takes_log(&self, is_current: bool) -> bool {
        let of_log = &*self.state.access;
        if of_log.is_unused() || std::ptr::eq(of_log, self.list) {
            return false;
        }
        if is_current && !planted(Bug::FileOverrulesLog) {
            return true;
        }
        of_log.serial >= self.list.serial && !self.predates_own_key(of_log)
    }

    /// Whether another node's list replaces the copy.
    pub fn takes(&self, offer: Offer<'_>) -> bool {
        let may_be_ours = match offer.cluster {
            _ if self.state.access.is_unused() => true,
            Some(cluster) => self.state.cluster_id.as_ref() == Some(cluster),
            None => false,
        };
        may_be_ours && offer.list.serial > self.list.serial && !self.predates_own_key(offer.list)
    }

    /// A node that has just joined has a part of the list, without a serial. Its log passes through older lists.
    fn predates_own_key(&self, list: &AccessList) -> bool {
        self.list.is_unused() && self.key.is_some() && list.nodes.get(&self.node) != self.key
    }
}

/// The entry that makes a node's copy the first list of a log that has none.
pub fn first_list(state: &ClusterState, copy: &AccessList) -> Option<AccessChange> {
    if copy.serial <= state.access.serial {
        return None;
    }
    let change = AccessChange::Restore(copy.clone());
    (!state.is_overruled_by(&change)).then_some(change)
}
