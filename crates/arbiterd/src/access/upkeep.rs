//! The tasks that keep this node's copy of the access list, and its file, equal to the log's.

use super::{Access, from_json};
use crate::tasks::Tasks;
use arbiter_access::ListFile;
use arbiter_core::access::{AccessChange, AccessList};
use arbiter_core::access_copy::{Offer, first_list};
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_proto::v1::FetchAccessRequest;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tonic::Status;

/// The time between two looks: as long as a leader must be silent before other nodes are asked.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The wait after the file could not be written. Each failure is logged.
const WRITE_AGAIN_AFTER: Duration = Duration::from_secs(60);

impl Access {
    pub fn start(self: &Arc<Self>, tasks: &Tasks) {
        // Before the first client is let in: after a recovery, the file still has people who are unconfirmed.
        self.adopt_log();

        tasks.keep("access list", Arc::clone(self), Self::follow_log);
        if self.trust.credentials().is_some() {
            tasks.keep("file of the access list", Arc::clone(self), Self::keep_file);
            tasks.keep("copies of the access list", Arc::clone(self), Self::compare_copies);

            // Raft must not keep alive what owns it.
            let access = Arc::downgrade(self);
            self.raft.form_with(move || Box::pin(Self::list_to_form_with(access.clone())));
        }
    }

    /// If all nodes have lost their disks, another one may have a newer file.
    async fn list_to_form_with(access: Weak<Self>) -> AccessList {
        let Some(access) = access.upgrade() else { return AccessList::default() };
        access.fetch_from_all().await;
        access.suspend_inherited_people().await;

        let _no_change_under_way = access.stored.lock().await;
        AccessList::clone(&access.list())
    }

    /// The copy is about to become the list of a new cluster. If it is from an earlier one, it may lack that one's last revocations.
    async fn suspend_inherited_people(&self) {
        let mut stored = self.stored.lock().await;
        if std::mem::take(&mut stored.was_in_log) {
            let now = self.clock.wall_ms();
            self.trust.access().send_modify(|list| Arc::make_mut(list).suspend([], now));
        }
    }

    async fn follow_log(self: Arc<Self>) {
        let mut states = self.raft.state();
        loop {
            self.adopt_log();

            let state = self.state();
            if state.cluster_id.is_some() && state.access.is_unused() {
                self.suspend_inherited_people().await;
            }
            if states.changed().await.is_err() {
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
        let wanted = ListFile {
            is_founding: stored.is_founding && !is_formed,
            is_joining: stored.is_joining && !is_formed,
            was_in_log: stored.was_in_log || !self.state().access.is_unused(),
            list: AccessList::clone(&self.list()),
        };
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

            self.adopt_log();
            if !self.raft.has_leader() {
                self.fetch_from_all().await;
            } else if let Some(change) = self.missing_in_log()
                && let Err(error) = self.commit(change, &self.policy().node_name(self.me)).await
            {
                tracing::debug!(%error, "the access list in the log was not brought up to date");
            }
        }
    }

    async fn fetch_from_all(&self) {
        let others = self.addresses().into_keys().filter(|node| *node != self.me);
        let asked = futures::future::join_all(others.map(|node| self.fetch(node))).await;
        for error in asked.into_iter().filter_map(Result::err) {
            tracing::debug!(%error, "a node has not sent its access list");
        }
    }

    async fn fetch(&self, node: NodeId) -> Result<(), Status> {
        let (state, own) = (self.state(), self.list());
        // Such a host could offer any list.
        if state.was_removed(node) || own.has_unconfirmed_node(node) {
            return Ok(());
        }

        let knows_nothing = own.is_unused() && state.cluster_id.is_none();
        let peers = if knows_nothing { &self.expired_peers } else { &self.peers };
        let reply = peers.access(node)?.fetch(FetchAccessRequest {}).await?.into_inner();

        let list: AccessList = from_json(&reply.json)?;
        let cluster = (!reply.cluster_id.is_empty()).then_some(ClusterId(reply.cluster_id));
        let mut stored = self.stored.lock().await;
        let is_adopted = self.adopt(|copy| {
            copy.takes(Offer { cluster: cluster.as_ref(), list: &list }).then(|| Arc::new(list))
        });
        stored.was_in_log |= is_adopted && (reply.was_in_log || cluster.is_some());
        Ok(())
    }

    /// The first list, or this node's certificate if the cluster keeps those of its nodes.
    fn missing_in_log(&self) -> Option<AccessChange> {
        let (own, state) = (self.list(), self.state());
        state.cluster_id.as_ref()?;
        if let Some(first) = first_list(&state, &own) {
            return Some(first);
        }

        let credentials = self.trust.credentials().filter(|it| own.keeps_nodes && !it.is_listed())?;
        let certificate = credentials.is_of_own_authority().then(|| credentials.fingerprint());
        (own.nodes.get(&self.me) != certificate.as_ref())
            .then_some(AccessChange::Keep { node: self.me, certificate })
    }
}
