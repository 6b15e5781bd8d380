//! Nodes that the others reach over a route of the policy. Such a node can't vote when its vote is needed.

use super::nodes::NodeEntry;
use crate::context::Context;
use arbiter_core::policy::Policy;
use std::net::SocketAddr;

pub(super) fn check(context: &mut Context, policy: &Policy, nodes: &[NodeEntry]) {
    let addresses: Vec<_> = nodes
        .iter()
        .enumerate()
        .filter_map(|(i, node)| Some((i, node.address.parse::<SocketAddr>().ok()?.ip())))
        .collect();

    for destination in policy.destinations().iter().filter(|destination| !destination.is_everything()) {
        let behind: Vec<_> = addresses.iter().filter(|(_, address)| destination.contains(*address)).collect();
        // A destination that has all nodes also has their own network, whose more specific route they take.
        if behind.len() == addresses.len() {
            continue;
        }

        for (i, address) in behind {
            context.warning_at(
                &format!("nodes[{i}].address"),
                format!("`{address}` is in {destination}: if that route fails, the other nodes may not reach this one"),
                "give the node an address that the others reach without the routes of the policy".to_owned(),
            );
        }
    }
}
