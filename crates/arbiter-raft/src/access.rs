//! The access list in the log: the first one, and each change.

use crate::members::{MemberError, catch_up};
use crate::node::{Inner, RaftNode};
use arbiter_core::access::{AccessChange, AccessList};
use arbiter_core::command::{Applied, Command, EntryId, Proposal};
use arbiter_core::state::ClusterState;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

/// A leader that is silent for this long may be one whose key this node does not know. An election takes less.
const LEADER_SILENT_AFTER: Duration = Duration::from_secs(2);

impl RaftNode {
    /// If this node forms a cluster, it asks `source` for the first list. Only the first source counts.
    pub fn form_with(&self, source: impl Fn() -> BoxFuture<'static, AccessList> + Send + Sync + 'static) {
        self.inner().first_list.get_or_init(|| Box::new(source));
    }

    /// Whether this node hears a leader, or leads with a majority.
    pub fn has_leader(&self) -> bool {
        let backed = self.inner().view().borrow().millis_since_quorum_ack.map(Duration::from_millis);
        [backed, self.leader_heard()].into_iter().flatten().any(|ago| ago < LEADER_SILENT_AFTER)
    }

    /// Whether this node has a leader, and `state` has all that it has announced as committed.
    pub fn is_current(&self, state: &ClusterState) -> bool {
        let inner = self.inner();
        self.has_leader()
            && state.applied.term.0 == inner.raft.status().current_term
            && state.applied.index.0 >= inner.known_commit()
    }

    /// As the leader, commits a change. One that excludes a disk needs a working majority without it, as each replacement does.
    ///
    /// What `apply` would refuse or skip is not proposed. So a guest with a used token can't fill the log.
    ///
    /// Returns the entry of the change. If it needs none, that is the last applied entry.
    ///
    /// # Errors
    /// Only after [`MemberError::Doubt`] the change may have been made. Each change can be repeated.
    pub fn change_access<'a>(
        &'a self,
        change: AccessChange,
        by: &'a str,
    ) -> BoxFuture<'a, Result<EntryId, MemberError>> {
        Box::pin(async move {
            let inner = self.inner();
            catch_up(inner).await?;
            let before = Arc::clone(&inner.state.borrow());
            if before.is_overruled_by(&change) {
                return Ok(before.applied);
            }

            let command = Command::Access { change: Box::new(change), by: by.to_owned() };
            let proposal = Proposal { wall_ms: (inner.wall_ms)(), command };
            let mut after = ClusterState::clone(&before);
            match after.apply(before.applied, &proposal) {
                Applied::Refused(refusal) => return Err(MemberError::Refused(refusal)),
                Applied::Repeated => return Ok(before.applied),
                _ => {}
            }

            let excluded =
                before.remaining().find(|node| before.recorded_disk(*node) != after.recorded_disk(*node));
            match excluded {
                Some(node) => self.exclude_disk(node, proposal.command).await,
                None => self.commit(proposal.command).await,
            }
        })
    }
}

/// The list for the first entry of the log.
pub(crate) async fn first_list(node: &Inner) -> Option<Box<AccessList>> {
    let list = node.first_list.get()?().await;
    (!list.is_unused()).then(|| Box::new(list))
}
