//! Why a message is refused.
//!
//! `NotAdmitted` and `Asking` keep their texts forever: see
//! [`AdmissionControl::log_refusal`](super::AdmissionControl::log_refusal).

use super::protocol::PROTOCOL;
use arbiter_core::ids::{ClusterId, NodeId};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    #[error("the message has no header")]
    NoHeader,
    #[error(
        "node {sender} speaks protocol version {found}, this program speaks version {PROTOCOL}: install the same version \
         of the program on both; the message was ignored"
    )]
    Version { sender: NodeId, found: u32 },
    /// The sender's configuration has another cluster name.
    #[error(
        "node {sender} belongs to the cluster `{theirs}`, this node to `{ours}`: \
         check the nodes' addresses and `cluster.name` in both configurations"
    )]
    OtherName { sender: NodeId, theirs: String, ours: String },
    #[error("the message is for node {meant}, this is node {me}: check the addresses in the configuration")]
    OtherTarget { meant: NodeId, me: NodeId },
    #[error(
        "node {sender} belongs to the cluster {theirs}, this node to {ours}: check its address. To bring that node into this \
         cluster, stop `arbiterd` there, move its data directory away, and start it with an empty one"
    )]
    OtherCluster { sender: NodeId, theirs: String, ours: String },
    /// The sender belongs to the cluster from which this one was recovered.
    #[error(
        "node {sender} still belongs to the cluster {theirs}, which was recovered without it as {ours}: \
         `arbiterctl member replace` brings it back"
    )]
    LeftBehind { sender: NodeId, theirs: String, ours: String },
    /// This node's cluster was recovered without this node.
    #[error("this node's cluster was recovered without it, as {new}")]
    Superseded { new: ClusterId },
    /// This node has just started and has not asked its peers yet.
    #[error("this node has just started, and asks first whether its cluster was recovered without it")]
    Asking,
    #[error(
        "the disk of node {sender} is not the one recorded for it: \
         run `arbiterctl member replace` for it if its old disk was lost"
    )]
    OtherDisk { sender: NodeId },
    #[error("node {node} was removed from the cluster")]
    Removed { node: NodeId },
    /// The sender's disk has less data than it had before.
    #[error(
        "the disk of node {sender} had newer data before: this is a delayed message, or that node's data directory was restored \
         from a copy"
    )]
    Behind { sender: NodeId },
    /// This node's own disk has less data than it had before.
    #[error(
        "the data directory of node {node} is an older copy: it lacks data that the node acknowledged later, as node {peer} \
         reports"
    )]
    Restored {
        node: NodeId,
        /// The node that remembers newer data.
        peer: NodeId,
    },
    /// A leader's log contradicts entries that this node knows to be committed.
    #[error(
        "node {node} has entry {index} as committed, but the log of node {leader} has a different entry there: this node \
         accepts nothing from that log"
    )]
    Diverged { node: NodeId, leader: NodeId, index: u64 },
    /// This node's disk is not admitted yet.
    #[error("this node's disk is not admitted to the cluster yet")]
    NotAdmitted,
}
