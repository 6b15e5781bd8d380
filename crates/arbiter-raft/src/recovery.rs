//! Recovery after the majority is lost for good: the store of a surviving node becomes the store of a new one-node cluster.
//!
//! The node must be stopped. [`Survivor::examine`] only reads, [`Survivor::recover`] writes. The result looks like the
//! store of a node that has just installed a snapshot: the state with the whole log applied, and no entries after it.
//! So the node starts in the normal way.
//!
//! Nothing takes effect before the last batch, the switch. This one batch contains the reference to the new snapshot
//! with its membership, the identity of the directory (with the new cluster id and a new incarnation), the vote, and the
//! deletion of the log. If the power fails before the switch, the node is still a member of the old cluster. If it
//! fails after the switch, the node is the only member of the new cluster.

use crate::identity::{Identity, IdentityError};
use crate::log_store::{check_snapshot_covers, read_meta, read_whole};
use crate::machine::{Pointer, apply_entry, encode_state, load, stage};
use crate::record::{self, LOG, meta_key};
use crate::settings::system_random;
use crate::store::{Store, StoreError};
use crate::types::{LogId, SnapshotMeta, StoredMembership, Vote, entry_id, log_id};
use arbiter_core::access::AccessList;
use arbiter_core::ids::{ClusterId, Fingerprint, Incarnation, NodeId};
use arbiter_core::state::{ClusterState, Recovery};
use arbiter_core::time::UnixMs;
use openraft::{BasicNode, Membership};
use std::collections::{BTreeMap, BTreeSet};

/// Why a store can't be recovered. Nothing was changed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "this node was never a member of a formed cluster, so there is nothing to recover: recover another surviving node. \
         If there is none, move all data directories away and start the nodes; they form a new cluster"
    )]
    NotFormed,
    #[error("node {0} was removed from the cluster: recover a node that belongs to it")]
    Removed(NodeId),
    /// The cluster has admitted another disk for this node.
    #[error(
        "another disk was admitted for node {0} after this one, so this data directory is out of date: recover that disk, or \
         another surviving node"
    )]
    OtherDisk(NodeId),
    /// The cluster was recovered on another node.
    #[error(
        "the cluster {old} was recovered on another node, as {new}: start this node, and run `arbiterctl member replace` for it"
    )]
    Superseded {
        old: ClusterId,
        /// The recovered cluster.
        new: ClusterId,
    },
    #[error(
        "node {node} is already the only voter of the cluster {cluster}: there is nothing to recover, start the node"
    )]
    Alone { node: NodeId, cluster: ClusterId },
}

/// The content of a surviving node's store, with its whole log applied.
pub struct Survivor {
    pub identity: Identity,
    /// The state after the whole log, including entries that may never have been committed.
    pub state: ClusterState,
    pub last: LogId,
    /// The last committed entry that is recorded on this disk. More may be committed.
    pub committed: Option<LogId>,
    /// The newest vote of this node.
    pub vote: Vote,
    /// The voters in the newest membership in the log.
    pub voters: BTreeSet<NodeId>,
    pub learners: BTreeSet<NodeId>,
    /// The addresses of the members in the newest membership.
    pub addresses: BTreeMap<NodeId, String>,
    pointer: Option<Pointer>,
}

/// The decision of an operator to recover the cluster.
#[derive(Debug, Clone)]
pub struct Decision {
    pub by: String,
    pub wall_ms: UnixMs,
    /// A random id for the new cluster.
    pub cluster_id: ClusterId,
    /// A random incarnation for the disk.
    pub incarnation: Incarnation,
    /// The address of the surviving node: `host:port`.
    pub address: String,
    /// Its key, if it has got one by a token.
    pub key: Option<Fingerprint>,
    /// Its copy of the access list. `None` without TLS.
    pub copy: Option<AccessList>,
}

impl Decision {
    /// A decision with random ids.
    ///
    /// # Errors
    /// The system provides no random numbers.
    pub fn draw(by: &str, address: &str) -> std::io::Result<Self> {
        let cluster_id = ClusterId(format!("{:016x}{:016x}", system_random()?, system_random()?));
        Ok(Self {
            by: by.to_owned(),
            wall_ms: crate::settings::system_wall_ms(),
            cluster_id,
            incarnation: Incarnation(system_random()?),
            address: address.to_owned(),
            key: None,
            copy: None,
        })
    }
}

impl Survivor {
    /// Reads the store of a stopped node. Changes nothing.
    ///
    /// # Errors
    /// [`RecoverError`]: why the store can't be recovered.
    pub fn examine(store: &dyn Store, node: NodeId, cluster_name: &str) -> Result<Self, RecoverError> {
        let identity = Identity::read(store)?.ok_or(RecoverError::NotFormed)?;
        identity.check_owner(node, cluster_name)?;
        let (pointer, mut state) = load(store)?;
        let covered = pointer.as_ref().and_then(|pointer| pointer.meta.last_log_id);
        let mut membership = pointer.as_ref().map(|p| p.meta.last_membership.clone()).unwrap_or_default();
        let mut applied = Ok(());
        let (purged, last) = read_whole(store, &mut |entry| {
            if Some(entry.log_id) > covered && applied.is_ok() {
                applied = apply_entry(&mut state, &mut membership, entry).map(drop);
            }
        })?;
        applied?;
        check_snapshot_covers(covered, purged)?;
        let vote: Option<Vote> = read_meta(store, "vote")?;
        let committed: Option<Option<LogId>> = read_meta(store, "committed")?;
        let survivor = Self {
            last: last.max(covered).unwrap_or(log_id(0, 0, 0)),
            committed: committed.flatten().max(covered),
            vote: vote.unwrap_or(Vote::new(0, 0)),
            voters: membership.membership().voter_ids().map(NodeId).collect(),
            learners: membership.membership().non_write_voter_ids().map(NodeId).collect(),
            addresses: membership.nodes().map(|(id, node)| (NodeId(*id), node.addr.clone())).collect(),
            identity,
            state,
            pointer,
        };
        survivor.may_recover().map(|()| survivor)
    }

    fn may_recover(&self) -> Result<(), RecoverError> {
        let (node, identity) = (self.identity.node, &self.identity);
        let (Some(cluster), Some(_)) = (&self.state.cluster_id, &identity.cluster) else {
            return Err(RecoverError::NotFormed);
        };
        if let Some(new) = identity.succeeded_by.clone() {
            return Err(RecoverError::Superseded { old: cluster.clone(), new });
        }
        if self.state.was_removed(node) {
            return Err(RecoverError::Removed(node));
        }
        // What an earlier log says of this node is about its old disk.
        if !identity.is_admitted_in(Some(self.last)) {
            return Ok(());
        }
        if self.state.recorded_disk(node) != Some(identity.incarnation) {
            return Err(RecoverError::OtherDisk(node));
        }
        if self.voters == BTreeSet::from([node]) {
            return Err(RecoverError::Alone { node, cluster: cluster.clone() });
        }
        Ok(())
    }

    /// The other members of the old cluster.
    pub fn others(&self) -> BTreeSet<NodeId> {
        self.voters.iter().chain(&self.learners).copied().filter(|id| *id != self.identity.node).collect()
    }

    /// Turns the store into that of a new cluster with only this node. The result is durable when this returns. After
    /// an error the store belongs to either the old or the new cluster; it must be opened again before it is used.
    ///
    /// # Errors
    /// The disk failed.
    pub fn recover(self, store: &dyn Store, decision: &Decision) -> Result<ClusterState, StoreError> {
        let Self { mut identity, mut state, last, vote, pointer, addresses, .. } = self;
        let node = identity.node;
        // The position is that of an entry that this node could have committed as the only voter, after it won an
        // election in the next term.
        let term = last.leader_id.term.max(vote.leader_id.term).saturating_add(1);
        let at = log_id(term, node.0, state.recovered_index().0.max(last.index.saturating_add(1)));
        let recovery = Recovery {
            node,
            incarnation: decision.incarnation,
            cluster_id: decision.cluster_id.clone(),
            key: decision.key.clone(),
            copy: decision.copy.clone(),
            addresses,
            by: decision.by.clone(),
            wall_ms: decision.wall_ms,
        };
        state.recover(entry_id(&at), &recovery);

        let alone = BTreeMap::from([(node.0, BasicNode { addr: decision.address.clone() })]);
        let membership = Membership::from(alone);
        let meta = SnapshotMeta {
            last_log_id: Some(at),
            last_membership: StoredMembership::new(Some(at), membership),
        };
        let staged = stage(store, pointer.as_ref(), &meta, &encode_state(&state)?)?;
        let mut switch = staged.switch;
        identity.cluster = Some(decision.cluster_id.clone());
        identity.incarnation = decision.incarnation;
        identity.founders.clear();
        identity.admitted_at = at.index;
        identity.admitted_by = None;
        identity.put(&mut switch)?;
        switch.put(meta_key("vote"), record::encode("vote", &Vote::new_committed(term, node.0))?);
        switch.put(meta_key("purged"), record::encode("purged", &at)?);
        switch.put(meta_key("committed"), record::encode("committed", &Some(at))?);
        record::delete_records(store, &mut switch, LOG, 0, None)?;

        for batch in &staged.before {
            store.apply(batch)?;
        }
        // The data that the switch refers to must be on the disk first.
        store.sync()?;
        store.apply(&switch)?;
        store.sync()?;
        Ok(state)
    }
}

#[cfg(test)]
mod tests;
