//! S8: an acknowledged revocation stays. Only the recovery of a log that lacks it loses it.

use crate::cluster::trace::{Revocation, Trace};
use arbiter_core::access::AccessList;
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;

/// Checks what a node has applied. `in_use` is the list by which it lets clients in, if it has caught up with its leader.
pub fn check(trace: &Trace, node: NodeId, state: &ClusterState, in_use: Option<&AccessList>) {
    let is_undone = |revoked: &mut Revocation| {
        let mut lists = std::iter::once(&*state.access).chain(in_use);
        state.applied.index >= revoked.index && lists.any(|list| has(list, revoked))
    };
    let undone: Vec<Revocation> = trace.with(|record| record.revoked.extract_if(.., is_undone).collect());

    for Revocation { certificate, index } in undone {
        trace.violation(
            "S8",
            format!("node {node} accepts {certificate}, which was revoked by entry {index}"),
        );
    }
}

/// A recovery loses what is beyond the survivor's log, or beyond the point where that differs from the committed one.
pub fn forget_missed(trace: &Trace, survivor: &ClusterState) {
    trace.with(|record| record.revoked.retain(|revoked| !has(&survivor.access, revoked)));
}

fn has(list: &AccessList, revoked: &Revocation) -> bool {
    let of_people = list.people.values().map(|person| &person.certificate);
    of_people.chain(list.nodes.values()).any(|listed| *listed == revoked.certificate)
}
