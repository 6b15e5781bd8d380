//! S8: an acknowledged revocation stays. Only the recovery of a log that lacks it loses it.

use crate::cluster::trace::{Revocation, Trace};
use arbiter_core::access::AccessList;
use arbiter_core::command::EntryId;
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;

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

/// A recovery loses what the survivor's log lacks. A log has a committed entry if its last one is at least as new, as in an election.
pub fn forget_missed(trace: &Trace, last: EntryId) {
    let position = |entry: EntryId| (entry.term, entry.node, entry.index);
    trace.with(|record| record.revoked.retain(|revoked| position(last) >= position(revoked.entry)));
}

fn has(list: &AccessList, revoked: &Revocation) -> bool {
    let of_people = list.people.values().map(|person| &person.certificate);
    of_people.chain(list.nodes.values()).any(|listed| *listed == revoked.certificate)
}
