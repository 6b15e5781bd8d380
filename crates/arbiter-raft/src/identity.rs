//! The identity in a data directory: which node, disk and cluster it belongs to.

use crate::disk::Disk;
use crate::planted::{Bug, planted};
use crate::record::{self, meta_key};
use crate::store::{Batch, Store, StoreError};
use crate::types::LogId;
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The identity that is stored in a data directory. It is written when the directory is created and when its disk joins a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The cluster name in the configuration when the directory was created.
    pub cluster_name: String,
    pub node: NodeId,
    /// A random number that identifies the disk. It is drawn when the directory is created.
    pub incarnation: Incarnation,
    /// The cluster that this disk belongs to. Without one the disk takes no part in Raft.
    #[serde(default)]
    pub cluster: Option<ClusterId>,
    /// The founding disks, if this is one of them.
    #[serde(default)]
    pub founders: BTreeMap<NodeId, Incarnation>,
    /// The founding node that creates the founding record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founder: Option<NodeId>,
    /// The log index of the entry that admitted this disk; 0 for a founding disk.
    #[serde(default)]
    pub admitted_at: u64,
    /// The term and the id of the leader that admitted this disk. No earlier leader gets its support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted_by: Option<(u64, NodeId)>,
    /// The cluster that was recovered from this disk's cluster without this node, after the majority was lost. This
    /// disk takes no part in any cluster any more.
    #[serde(default)]
    pub succeeded_by: Option<ClusterId>,
}

#[derive(Debug, Clone, thiserror::Error)]
pub enum IdentityError {
    #[error(
        "it belongs to node {found}, this is node {configured}: \
         correct `--node` or the directory's path; never copy a data directory from node to node"
    )]
    OtherNode { found: NodeId, configured: NodeId },
    #[error(
        "it belongs to the cluster `{found}`, the configuration says `{configured}`: \
         correct the cluster's name or the directory's path"
    )]
    OtherCluster { found: String, configured: String },
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Identity {
    /// Reads the identity of a directory, or creates one for a new directory.
    ///
    /// # Errors
    /// [`IdentityError`]: the directory belongs to another node or cluster, or can't be read or written.
    pub async fn open(
        disk: &Disk,
        node: NodeId,
        cluster_name: &str,
        draw: impl FnOnce() -> u64,
    ) -> Result<Self, IdentityError> {
        if let Some(found) = Self::read(disk.store())? {
            found.check_owner(node, cluster_name)?;
            return Ok(found);
        }
        let new = Self {
            cluster_name: cluster_name.to_owned(),
            node,
            incarnation: Incarnation(draw()),
            cluster: None,
            founders: BTreeMap::new(),
            founder: None,
            admitted_at: 0,
            admitted_by: None,
            succeeded_by: None,
        };
        new.write(disk).await?;
        Ok(new)
    }

    /// Whether a log that ends at `last` has the entry that admitted this disk. The disk votes only for such a log, also if it is its own.
    ///
    /// A shorter log has an earlier membership, in which this node's id means the old disk. That may be a majority by itself, or with one
    /// node that was away.
    pub(crate) fn is_admitted_in(&self, last: Option<LogId>) -> bool {
        if self.admitted_at == 0 || planted(Bug::OldMembershipCounts) {
            return true;
        }
        let Some(last) = last else { return false };

        let leader = (last.leader_id.term, NodeId(last.leader_id.node_id));
        last.index >= self.admitted_at && self.admitted_by.is_none_or(|admitted_by| leader >= admitted_by)
    }

    pub(crate) fn check_owner(&self, node: NodeId, cluster_name: &str) -> Result<(), IdentityError> {
        if self.node != node {
            return Err(IdentityError::OtherNode { found: self.node, configured: node });
        }
        if self.cluster_name != cluster_name {
            let (found, configured) = (self.cluster_name.clone(), cluster_name.to_owned());
            return Err(IdentityError::OtherCluster { found, configured });
        }
        Ok(())
    }

    pub(crate) fn read(store: &dyn Store) -> Result<Option<Self>, StoreError> {
        let bytes = store.get(&meta_key("identity"))?;
        bytes.map(|bytes| record::decode("the directory's identity", &bytes)).transpose()
    }

    /// Writes the identity durably.
    ///
    /// # Errors
    /// The identity can't be written.
    pub async fn write(&self, disk: &Disk) -> Result<(), StoreError> {
        let mut batch = Batch::default();
        self.put(&mut batch)?;
        disk.write(batch, true).await
    }

    pub(crate) fn put(&self, batch: &mut Batch) -> Result<(), StoreError> {
        batch.put(meta_key("identity"), record::encode("the directory's identity", self)?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::MemStore;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_folder_of_another_node_or_cluster_is_refused() {
        let disk = Disk::start(Arc::new(MemStore::new())).unwrap();
        let first = Identity::open(&disk, NodeId(1), "blue", || 17).await.unwrap();
        let again = Identity::open(&disk, NodeId(1), "blue", || 18).await.unwrap();
        assert_eq!(first, again, "the incarnation is drawn once");
        let error = Identity::open(&disk, NodeId(2), "blue", || 19).await.unwrap_err();
        assert!(error.to_string().contains("belongs to node 1, this is node 2"), "{error}");
        let error = Identity::open(&disk, NodeId(1), "green", || 19).await.unwrap_err();
        assert!(error.to_string().contains("`blue`") && error.to_string().contains("`green`"), "{error}");
    }

    #[tokio::test]
    async fn a_log_has_the_admission_only_if_it_is_as_long_and_as_new() {
        let disk = Disk::start(Arc::new(MemStore::new())).unwrap();
        let founder = Identity::open(&disk, NodeId(1), "blue", || 17).await.unwrap();
        assert!(founder.is_admitted_in(None));

        let joined = Identity { admitted_at: 20, admitted_by: Some((5, NodeId(2))), ..founder };
        assert!(!joined.is_admitted_in(None));
        for (term, leader, index, has_it) in
            [(5, 2, 20, true), (6, 1, 21, true), (5, 2, 19, false), (9, 1, 19, false), (5, 1, 30, false)]
        {
            let last = crate::types::log_id(term, leader, index);
            assert_eq!(joined.is_admitted_in(Some(last)), has_it, "{last}");
        }
    }

    #[tokio::test]
    async fn a_folder_of_a_later_version_is_refused() {
        let store = MemStore::new();
        let disk = Disk::start(Arc::new(store)).unwrap();
        let mut batch = Batch::default();
        batch.put(meta_key("identity"), vec![record::FORMAT + 1, b'{', b'}']);
        disk.write(batch, true).await.unwrap();
        let error = Identity::open(&disk, NodeId(1), "blue", || 1).await.unwrap_err();
        assert!(matches!(error, IdentityError::Store(StoreError::Newer { .. })), "{error}");
    }
}
