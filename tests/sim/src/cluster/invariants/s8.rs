//! S8: an acknowledged revocation stays, also through the recovery of a log that lacks it. A revoked gateway gets no route.

use crate::cluster::trace::{Record, Revocation, RevokedHost, Trace};
use arbiter_core::access::AccessList;
use arbiter_core::command::Action;
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use arbiter_guarantees::Violation;

/// Checks what a node has applied. `in_use` is the list by which it lets clients in, if it has caught up with its leader.
pub fn check(trace: &Trace, node: NodeId, state: &ClusterState, in_use: Option<&AccessList>) {
    let is_undone = |revoked: &mut Revocation| {
        let mut lists = std::iter::once(&*state.access).chain(in_use);
        state.applied.index >= revoked.entry.index && lists.any(|list| has(list, revoked))
    };
    let undone: Vec<Revocation> = trace.with(|record| record.revoked.extract_if(.., is_undone).collect());

    for Revocation { certificate, entry } in undone {
        trace.violation(
            "S8",
            format!("node {node} accepts {certificate}, which was revoked by entry {}", entry.index),
        );
    }
}

/// No call that was proposed after the acknowledgement moves a route onto a revoked host.
pub fn moves_onto_revoked_hosts(record: &Record) -> Vec<Violation> {
    let mut found = Vec::new();
    for (id, accepted) in record.accepted.iter().filter(|(_, accepted)| accepted.from.is_some()) {
        let Action::SetRoute { route, path, .. } = &accepted.action else { continue };
        let Some(proposed) = record.proposed.get(id) else { continue };

        let is_target = |host: &RevokedHost| {
            proposed.policy.node_of_path(path) == Some(host.node)
                && host.acknowledged_ms.is_some_and(|since_ms| since_ms < proposed.at_ms)
                && host.until_ms.is_none_or(|until_ms| accepted.at_ms < until_ms)
        };
        if record.revoked_hosts.iter().any(is_target) {
            found
                .push(Violation::new("S8", format!("{id} moves {route} onto {path}, whose host is revoked")));
        }
    }
    found
}

/// Whether the holder of the certificate has a say by this list.
fn has(list: &AccessList, revoked: &Revocation) -> bool {
    let of_people = list.people.values().map(|person| &person.certificate);
    let confirmed = list.nodes.iter().filter(|(node, _)| !list.has_unconfirmed_node(**node));
    of_people.chain(confirmed.map(|(_, key)| key)).any(|listed| *listed == revoked.certificate)
}
