//! A node that has founded a cluster, which no other node has joined. The tests of `arbiterd` compile this file too.

use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_raft::disk::Disk;
use arbiter_raft::identity::Identity;
use arbiter_raft::store::SledStore;
use std::path::Path;
use std::sync::Arc;

/// Makes the data directory of such a node.
pub async fn found_alone(folder: &Path, node: NodeId) {
    let store = SledStore::open(folder).unwrap();
    let disk = Disk::start(Arc::new(store)).unwrap();
    let mut identity = Identity::open(&disk, node, "test", || node.0).await.unwrap();
    identity.cluster = Some(ClusterId(format!("of-{node}")));
    identity.founders = (1..=3).map(|node| (NodeId(node), Incarnation(node))).collect();
    identity.write(&disk).await.unwrap();
    let mut released = disk.released();
    drop(disk);
    while released.changed().await.is_ok() {}
}
