//! Who is expected at the other end of a connection.

use arbiter_core::ids::NodeId;

/// The other side of a connection.
#[derive(Debug, Clone)]
pub(crate) enum Peer {
    /// A client that has connected to this node.
    Client,
    /// The node that this side has connected to.
    Server(Meant),
}

/// The node that must answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Meant {
    pub cluster: String,
    /// `None`: any node of the cluster.
    pub node: Option<NodeId>,
}
