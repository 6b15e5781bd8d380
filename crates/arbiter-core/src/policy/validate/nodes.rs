//! Nodes: at least three, an odd number, and no zone with a majority.

use super::super::{Gateway, Policy};
use super::findings::Findings;
use super::names::provider_id;
use crate::ids::NodeId;
use crate::majority::majority_of;
use std::collections::{BTreeMap, BTreeSet};

/// One of two nodes can't tell a failure of the other from a failure of the connection.
const NODES_MIN: usize = 3;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    ids(policy, findings);
    count(policy.nodes.len(), findings);
    zones(policy, findings);
    interfaces(policy, findings);
    for (i, node) in policy.nodes.iter().enumerate() {
        if let Some(witness) = policy.restartable_witness(node.id) {
            restartable(policy, i, witness, findings);
        }
    }
}

fn restartable(policy: &Policy, i: usize, witness: &Gateway, findings: &mut Findings) {
    let key = if witness.has_instance() { "instance" } else { "remediate" };
    let place = format!("nodes[{i}].{key}");
    let owner = policy.machine_of_instance(&witness.instance);

    if policy.linux.is_some() {
        findings.error(place, format!("`{key}` is for EC2 only"), "leave it out");
    } else if let Some(gateway) = policy.gateway_of_node(witness.node) {
        let message = format!("this node is restarted with its gateway `{}`", gateway.id);
        findings.error(place, message, format!("write `{key}` in its `[[gateway]]`"));
    } else if policy.gateway(&witness.id).is_some() {
        let message = format!("a gateway has the name of this witness, `{}`", witness.id);
        findings.error(place, message, "rename the gateway");
    } else if let Some(other) = owner.filter(|owner| owner.node != witness.node) {
        let message = format!("`{}` already has instance `{}`", other.id, witness.instance);
        findings.error(place, message, "each node needs its own instance");
    } else if witness.has_instance() {
        provider_id(findings, &place, "an instance", witness.instance.as_str(), &["i-"]);
    }
}

fn interfaces(policy: &Policy, findings: &mut Findings) {
    for (i, node) in policy.nodes.iter().enumerate() {
        let Some(interface) = policy.replacements.interfaces.get(&node.id) else { continue };
        let place = format!("nodes[{i}].interface");
        let mut others = policy.nodes.iter().filter(|other| other.id != node.id);
        if policy.linux.is_some() {
            findings.error(place, "`interface` is for EC2 only", "leave it out");
        } else if let Some(gateway) = policy.gateway_of_node(node.id) {
            let message = format!("this node has the interface of its gateway `{}`", gateway.id);
            findings.error(place, message, "leave it out");
        } else if let Some(other) = others.find(|other| policy.interface_of(other.id) == Some(interface)) {
            let message = format!("node `{}` has interface `{interface}`, too", other.name);
            findings.error(place, message, "each node needs its own interface");
        } else {
            provider_id(findings, &place, "a network interface", interface, &["eni-"]);
        }
    }
}

fn ids(policy: &Policy, findings: &mut Findings) {
    let taken: BTreeSet<NodeId> = policy.nodes.iter().map(|node| node.id).collect();
    let free = (1..).map(NodeId).find(|id| !taken.contains(id)).unwrap_or_default();
    let mut seen = BTreeSet::new();
    for (i, node) in policy.nodes.iter().enumerate() {
        let place = format!("nodes[{i}].id");
        if node.id == NodeId(0) {
            findings.error(place, "0 is not a valid node id", format!("ids start at 1; {free} is free"));
        } else if !seen.insert(node.id) {
            findings.error(place, format!("two nodes have the id {}", node.id), format!("{free} is free"));
        }
    }
}

fn count(nodes: usize, findings: &mut Findings) {
    if nodes < NODES_MIN {
        findings.error(
            "nodes",
            format!("{nodes} nodes are too few: when one fails, no majority is left"),
            format!("use at least {NODES_MIN}: both gateways, and a witness in a third zone"),
        );
    } else if nodes.is_multiple_of(2) {
        findings.warning(
            "nodes",
            format!("{nodes} nodes survive no more failures than {}", nodes - 1),
            "use an odd number of nodes: add a witness, or remove a node",
        );
    }
}

/// Warns if the loss of one zone would stop all failover.
fn zones(policy: &Policy, findings: &mut Findings) {
    let mut members: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (i, node) in policy.nodes.iter().enumerate() {
        members.entry(&node.zone).or_default().push(i);
    }
    let majority = majority_of(policy.nodes.len());
    for (zone, members) in members {
        if members.len() < majority || policy.nodes.len() < NODES_MIN {
            continue;
        }
        // The warning is for the last node, because the first ones usually run on gateways and can't be moved.
        let last = members.last().copied().unwrap_or_default();
        findings.warning(
            format!("nodes[{last}].zone"),
            format!(
                "zone `{zone}` has {} of {} nodes: if it fails, no majority is left and failover stops",
                members.len(),
                policy.nodes.len()
            ),
            format!("spread the nodes: at most {} in each zone", majority - 1),
        );
    }
}
