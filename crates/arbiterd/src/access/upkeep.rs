//! The tasks that keep this node's copy of the access list, its file, and the log equal.

use super::{Access, from_json};
use crate::tasks::Tasks;
use arbiter_access::ListFile;
use arbiter_core::access::{AccessChange, AccessList};
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::FetchAccessRequest;
use std::sync::Arc;
use std::time::Duration;
use tonic::Status;

/// The time between two looks. A leader that is silent for as long may be one whose certificate this node does not know.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The wait after the file could not be written. Each failure is logged.
const WRITE_AGAIN_AFTER: Duration = Duration::from_secs(60);

impl Access {
    pub fn start(self: &Arc<Self>, tasks: &Tasks) {
        tasks.keep("access list", Arc::clone(self), Self::follow_log);
        if self.trust.credentials().is_some() {
            tasks.keep("file of the access list", Arc::clone(self), Self::keep_file);
            tasks.keep("copies of the access list", Arc::clone(self), Self::compare_copies);
        }
    }

    async fn follow_log(self: Arc<Self>) {
        let mut states = self.raft.state();
        loop {
            let list = Arc::clone(&states.borrow().access);
            self.adopt(Arc::clone(&list));
            if states.wait_for(|state| !Arc::ptr_eq(&state.access, &list)).await.is_err() {
                return;
            }
        }
    }

    async fn keep_file(self: Arc<Self>) {
        let (mut lists, mut states) = (self.trust.access().subscribe(), self.raft.state());
        loop {
            let is_formed = states.borrow().cluster_id.is_some();
            if let Err(error) = self.store(is_formed).await {
                tracing::warn!(error = %format!("{error:#}"), "if this node loses its data, it will know only an older access list");
                tokio::time::sleep(WRITE_AGAIN_AFTER).await;
                continue;
            }

            let changed = tokio::select! {
                changed = lists.changed() => changed,
                formed = states.wait_for(|state| state.cluster_id.is_some()), if !is_formed => formed.map(drop),
            };
            if changed.is_err() {
                return;
            }
        }
    }

    async fn store(&self, is_formed: bool) -> anyhow::Result<()> {
        let mut stored = self.stored.lock().await;
        let wanted =
            ListFile { is_founding: stored.is_founding && !is_formed, list: AccessList::clone(&self.list()) };
        if *stored != wanted {
            self.write(wanted.clone()).await?;
            *stored = wanted;
        }
        Ok(())
    }

    /// What fails here fails because nodes are away, and other alarms say that. So it is only tried again.
    async fn compare_copies(self: Arc<Self>) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;

            if !self.has_leader() {
                let others = self.addresses().into_keys().filter(|node| *node != self.me);
                let asked = futures::future::join_all(others.map(|node| self.fetch(node))).await;
                for error in asked.into_iter().filter_map(Result::err) {
                    tracing::debug!(%error, "a node has not sent its access list");
                }
            } else if let Some(change) = self.missing_in_log()
                && let Err(error) = self.commit(change, &self.policy().node_name(self.me)).await
            {
                tracing::debug!(%error, "the access list in the log was not brought up to date");
            }
        }
    }

    fn has_leader(&self) -> bool {
        let backed = self.raft.view().borrow().millis_since_quorum_ack.map(Duration::from_millis);
        [backed, self.raft.leader_heard()].into_iter().flatten().any(|ago| ago < LOOK_EVERY)
    }

    async fn fetch(&self, node: NodeId) -> Result<(), Status> {
        let (state, own) = (self.state(), self.list());
        if state.was_removed(node) {
            return Ok(());
        }

        let knows_nothing = own.is_unused() && state.cluster_id.is_none();
        let peers = if knows_nothing { &self.expired_peers } else { &self.peers };
        let theirs: AccessList =
            from_json(&peers.access(node)?.fetch(FetchAccessRequest {}).await?.into_inner().json)?;
        if theirs.serial > own.serial {
            self.adopt(Arc::new(theirs));
        }
        Ok(())
    }

    /// A newer list than the log has, or this node's certificate if the cluster keeps those of its nodes.
    fn missing_in_log(&self) -> Option<AccessChange> {
        let (own, state) = (self.list(), self.state());
        state.cluster_id.as_ref()?;
        if own.serial > state.access.serial {
            return Some(AccessChange::Restore(AccessList::clone(&own)));
        }

        let credentials = self.trust.credentials().filter(|it| own.keeps_nodes && !it.is_listed())?;
        let certificate = credentials.is_of_own_authority().then(|| credentials.fingerprint());
        (own.nodes.get(&self.me) != certificate.as_ref())
            .then_some(AccessChange::Keep { node: self.me, certificate })
    }
}
