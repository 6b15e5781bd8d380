//! Applies a change of the access list, together with what it means for the record of a member.

use super::{ClusterState, Event, Membership};
use crate::access::{AccessChange, AccessEvent, AccessList, Grantee};
use crate::command::{Applied, EntryId, Refusal};
use crate::ids::NodeId;
use crate::planted::{Bug, planted};
use crate::time::UnixMs;
use std::sync::Arc;

impl ClusterState {
    /// Whether the change would put a node's file in the place of the log's list.
    pub fn is_overruled_by(&self, change: &AccessChange) -> bool {
        matches!(change, AccessChange::Restore(_))
            && !self.access.is_unused()
            && !planted(Bug::FileOverrulesLog)
    }

    pub(crate) fn change_access(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        change: &AccessChange,
        by: &str,
    ) -> Result<Applied, Refusal> {
        if self.is_overruled_by(change) {
            return Ok(Applied::Repeated);
        }

        // On a copy, because the member's record can still refuse the change.
        let mut list = AccessList::clone(&self.access);
        let changed = list.change(change, wall_ms).map_err(|refusal| Refusal::Other(refusal.to_string()))?;
        let Some(event) = changed else { return Ok(Applied::Repeated) };

        match event {
            AccessEvent::Joined(Grantee::Node(node)) => {
                self.make_way(node)?;
                list.distrust_earlier_hosts(node, wall_ms);
                self.forget_instance(node);
            }
            AccessEvent::NodeRevoked { node } => self.revoke_member(node),
            _ => {}
        }

        self.access = Arc::new(list);
        self.remember(at, wall_ms, Event::AccessChanged { by: by.to_owned(), change: event });
        Ok(Applied::Accepted)
    }

    fn revoke_member(&mut self, node: NodeId) {
        // A removed node has only its key to lose.
        let Ok(member) = self.make_way(node) else { return };
        member.is_revoked = true;
        if member.place == Membership::In {
            member.place = Membership::Vacant;
        }
        self.end_leaving(node);
    }
}
