//! Nodes that were left out when their cluster was recovered.
//!
//! A recovered cluster has a new id, so the old nodes can't send messages to it. But two of three nodes that come back
//! with their old disks are a majority of the *old* cluster. They would elect a leader and move the same routes. So a
//! node asks all nodes that it knows whether the cluster of its disk still exists: at each start, before it takes part
//! in anything, and again when a peer refuses its messages. Every node of the new cluster knows from which cluster it
//! was recovered ([`ClusterState::succeeds`](arbiter_core::state::ClusterState::succeeds)). A node that gets this
//! answer stores it on its disk and never takes part again.
//!
//! A start waits for the answers only as long as one question may take, because an unreachable peer must not keep a
//! cluster from starting. So a majority of the old cluster that reaches *no* node of the new one continues as before:
//! see docs/safety.md.

use crate::disk_query::query_disk;
use crate::intervals::MEMBER_CHECK_EVERY;
use crate::node::{Inner, RaftNode};
use crate::view::Standing;
use arbiter_core::ids::{ClusterId, NodeId};
use futures::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;

impl RaftNode {
    /// Whether this node's cluster was recovered without it. If this node was the leader, it leads no cluster any more.
    pub fn is_left_behind(&self) -> bool {
        self.inner().admission.identity().succeeded_by.is_some()
    }
}

/// Asks all known nodes whether they belong to a cluster that was recovered from this one.
pub(crate) async fn find_successor(node: &Inner) -> Option<ClusterId> {
    let mut peers: BTreeSet<NodeId> = node.settings.members.iter().map(|member| member.id).collect();
    peers.extend(node.view().borrow().addresses.keys());
    peers.remove(&node.settings.node);
    let questions = peers.into_iter().map(|peer| async move {
        let reply = query_disk(node, peer).await.ok()??;
        let cluster = ClusterId(reply.header?.cluster_id);
        (reply.succeeds && !cluster.0.is_empty()).then_some(cluster)
    });
    join_all(questions).await.into_iter().flatten().next()
}

/// This node's cluster was recovered without it. All messages are blocked from now on, also after a restart.
pub(crate) async fn leave_superseded_cluster(node: &Inner, successor: ClusterId) -> Duration {
    node.admission.exclude();
    let _change = node.identity_change.lock().await;
    let mut identity = node.admission.identity();
    identity.succeeded_by = Some(successor.clone());
    let written = match node.disk() {
        Ok((disk, _)) => identity.write(&disk).await,
        Err(error) => Err(error),
    };
    if let Err(error) = written {
        tracing::error!(%error, "the note that the cluster was recovered without this node can't be stored");
    }
    node.admission.set_identity(identity);
    refuse_superseded(node, &successor);
    MEMBER_CHECK_EVERY
}

/// Reports that the cluster was recovered without this node, and what to do.
pub(crate) fn refuse_superseded(node: &Inner, successor: &ClusterId) {
    let name = node.settings.name_of(node.settings.node);
    let old = node.admission.identity().cluster.unwrap_or_default();
    let reason = format!(
        "the cluster {old} was recovered without node {name}, as {successor}: stop `arbiterd` here, move this data folder \
         away, start with an empty one, and run `arbiterctl member add {name}` on a node of the new cluster"
    );
    node.set_standing(Standing::Refused { reason });
}
