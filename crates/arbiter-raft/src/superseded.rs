//! Nodes that were left out when their cluster was recovered.
//!
//! A recovered cluster has a new id, so the old nodes can't send messages to it. But two of three nodes that come back
//! with their old disks are a majority of the *old* cluster. They would elect a leader and move the same routes. So a
//! node asks all nodes that it knows whether the cluster of its disk still exists: at each start, before it takes part
//! in anything, and again when a peer refuses its messages. Every node of the new cluster knows from which cluster it
//! was recovered ([`ClusterState::succeeds`](arbiter_core::state::ClusterState::succeeds)). A node that gets this
//! answer stores it on its disk and that disk never takes part again.
//!
//! A start waits for the answers only as long as one question may take, because an unreachable peer must not keep a
//! cluster from starting. So a majority of the old cluster that reaches *no* node of the new one continues as before:
//! see docs/internals/proof.md.

use crate::disk_query::query_disk;
use crate::intervals::MEMBER_CHECK_EVERY;
use crate::node::{Inner, RaftNode};
use crate::view::Standing;
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_proto::v1::FormationReply;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::watch;

impl RaftNode {
    /// Whether this node's cluster was recovered without it. If this node was the leader, it leads no cluster any more.
    pub fn is_left_behind(&self) -> bool {
        self.inner().admission.identity().succeeded_by.is_some()
    }

    /// Turns true when an operator has replaced this node in the recovered cluster. Its disk can never take part again, so the process
    /// should set it aside, and start with an empty one.
    pub fn called_back(&self) -> watch::Receiver<bool> {
        self.inner().is_called_back.subscribe()
    }
}

/// The replies of all known nodes. A removed node can't end a cluster.
pub(crate) async fn ask_known_nodes(node: &Inner) -> BTreeMap<NodeId, FormationReply> {
    let mut peers: BTreeSet<NodeId> = node.settings.members.iter().map(|member| member.id).collect();
    peers.extend(node.view().borrow().addresses.keys());
    peers.retain(|peer| *peer != node.settings.node && !node.state.borrow().was_removed(*peer));

    let answers = join_all(peers.iter().map(|peer| query_disk(node, *peer))).await;
    peers.into_iter().zip(answers).filter_map(|(peer, answer)| Some((peer, answer.ok()??))).collect()
}

/// The cluster that was recovered from this one, if a node of it has replied.
pub(crate) fn find_successor(replies: &BTreeMap<NodeId, FormationReply>) -> Option<ClusterId> {
    let headers = replies.values().filter(|reply| reply.succeeds).filter_map(|reply| reply.header.as_ref());
    headers.map(|header| header.cluster_id.clone()).find(|cluster| !cluster.is_empty()).map(ClusterId)
}

/// One step of a node that was left behind.
pub(crate) async fn wait_to_be_replaced(node: &Inner, successor: &ClusterId) -> Duration {
    refuse_superseded(node, successor);
    if ask_known_nodes(node).await.values().any(|reply| reply.succeeds && reply.awaits_disk) {
        node.is_called_back.send_replace(true);
    }
    MEMBER_CHECK_EVERY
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
fn refuse_superseded(node: &Inner, successor: &ClusterId) {
    let name = node.settings.name_of(node.settings.node);
    let old = node.admission.identity().cluster.unwrap_or_default();
    let reason = format!(
        "the cluster {old} was recovered without node {name}, as {successor}: `arbiterctl member replace {name}` brings it back"
    );
    node.set_standing(Standing::Refused { reason });
}
