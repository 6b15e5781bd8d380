//! A list that has outlived its majority may lack revocations. So its people, and the nodes that were left behind, count only when root has
//! confirmed them.

use super::{AccessList, Person};
use crate::ids::NodeId;
use crate::time::UnixMs;

impl AccessList {
    /// Suspends all people and these nodes, and ends all unused tokens.
    pub fn suspend(&mut self, nodes: impl IntoIterator<Item = NodeId>, now: UnixMs) {
        let unconfirmed = self.unconfirmed.get_or_insert_default();
        unconfirmed.since = now.max(unconfirmed.since);
        unconfirmed.people.append(&mut self.people);
        unconfirmed.nodes = nodes.into_iter().collect();
        unconfirmed.confirmed_names.clear();

        self.invitations.retain(|invitation| invitation.used_by.is_some());
        self.serial = self.serial.saturating_add(1);
    }

    pub fn unconfirmed_person(&self, name: &str) -> Option<&Person> {
        self.unconfirmed.as_ref()?.people.get(name)
    }

    pub fn has_unconfirmed_node(&self, node: NodeId) -> bool {
        self.unconfirmed.as_ref().is_some_and(|unconfirmed| unconfirmed.nodes.contains(&node))
    }

    /// Whether a CA's certificate for this person is from before the recovery, and root has not confirmed the name.
    pub fn has_unconfirmed_certificate(&self, name: &str, valid_from: UnixMs) -> bool {
        self.unconfirmed.as_ref().is_some_and(|unconfirmed| {
            valid_from <= unconfirmed.since && !unconfirmed.confirmed_names.contains(name)
        })
    }

    /// Ends the key that a person had before the recovery.
    pub(super) fn forget_unconfirmed_person(&mut self, name: &str) {
        if let Some(unconfirmed) = &mut self.unconfirmed {
            unconfirmed.people.remove(name);
        }
    }

    /// The key that the node had before the recovery has ended, so there is nothing left to confirm.
    pub(super) fn forget_unconfirmed_node(&mut self, node: NodeId) {
        if let Some(unconfirmed) = &mut self.unconfirmed {
            unconfirmed.nodes.remove(&node);
        }
    }
}
