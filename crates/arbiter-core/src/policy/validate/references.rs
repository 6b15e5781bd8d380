//! References to a name or node that is unknown, or is listed twice.

use super::super::Policy;
use super::findings::{Findings, SUGGESTIONS_MAX};
use crate::ids::NodeId;
use std::collections::BTreeSet;

/// Reports an unknown name, with the one that was probably meant.
pub(super) fn unknown<'a>(
    findings: &mut Findings,
    place: &str,
    kind: &str,
    name: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) {
    let mut help = String::new();
    if findings.suggestions < SUGGESTIONS_MAX {
        findings.suggestions += 1;
        help = super::nearest::suggestion(name, known);
    }
    findings.error(place, format!("unknown {kind} `{name}`"), help);
}

/// Reports a node that the policy does not have.
pub(super) fn known_node(policy: &Policy, findings: &mut Findings, place: &str, id: NodeId) {
    if policy.node(id).is_none() {
        let known: Vec<String> =
            policy.nodes.iter().map(|node| format!("{} (`{}`)", node.id, node.name)).collect();
        findings.error(place, format!("unknown node {id}"), format!("known: {}", known.join(", ")));
    }
}

/// Reports a node that a list contains twice.
pub(super) fn repeated(policy: &Policy, findings: &mut Findings, place: &str, nodes: &[NodeId]) {
    let mut seen = BTreeSet::new();
    for (k, node) in nodes.iter().enumerate() {
        if !seen.insert(node) {
            let name = policy.node_name(*node);
            findings.error(
                format!("{place}[{k}]"),
                format!("node `{name}` is listed twice"),
                "leave the second out",
            );
        }
    }
}
