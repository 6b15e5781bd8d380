//! Planned work on a cluster. No failover waits for anything here.
//!
//! | module | question |
//! |---|---|
//! | [`replacement`] | has a new instance taken the place of a terminated one? |
//! | [`readiness`] | can the cluster do without a node now? Is it whole again? |
//! | [`policy_trial`] | do the probes of a new policy still watch what worked? |
//! | [`drill`] | does each path of a route carry traffic, and how long does a move take? |
//!
//! The guards, and everything that is replicated, are in [`arbiter_core::state`].

pub mod drill;
pub mod policy_trial;
pub mod readiness;
pub mod replacement;

use arbiter_control::Snapshot;
use arbiter_core::command::{Operation, Refusal};

/// Whether [`objection`] has anything to check.
pub const fn is_judged(operation: &Operation) -> bool {
    matches!(operation, Operation::MayGo { .. } | Operation::Drill { .. })
}

/// Why the leader does not propose a command. `apply` can't know this, because the command has no evidence.
pub fn objection(snapshot: &Snapshot, operation: &Operation) -> Option<Refusal> {
    match operation {
        Operation::MayGo { node, .. } => {
            let turn = snapshot.state.no_other_has_leave(*node).err();
            turn.or_else(|| readiness::why_needed(snapshot, *node).map(Refusal::Other))
        }
        Operation::Drill { route } => drill::objection(snapshot, route).map(Refusal::Other),
        _ => None,
    }
}
