//! Reads the logs of earlier releases. No other code of this crate knows that the rules have had versions.
//!
//! A node computes its state from a snapshot and the log after it, and both can be as old as the cluster. Each entry of such a log is applied
//! by today's rules, and this module corrects the result where the rules of its time differed. What it does is therefore a format.
//! `docs/internals/formats.md` lists the versions.

mod gaps;
mod hold_downs;
mod intents;
mod later_facts;
mod members;
mod operators;
mod outcomes;
#[cfg(test)]
mod tests;
mod versions;

pub(crate) use hold_downs::apply_forwarding;
pub use versions::LAST_RELEASED_RULES;

use crate::command::{Command, EntryId, Proposal};
use crate::state::ClusterState;
use versions::{Answer, DISTRUST, HOLD_DOWNS, MEMBER_RECORDS};

/// Applies an entry to a state that follows earlier rules.
pub(crate) fn apply(state: &mut ClusterState, at: EntryId, proposal: &Proposal) -> Answer {
    if state.cluster_id.is_none() {
        return state.dispatch(at, proposal);
    }

    let rules = state.rules_version;
    let gaps = gaps::ended_by(state, proposal);
    let answer = match proposal.command {
        Command::Access { .. } | Command::Readmit { .. } | Command::Member { .. } => {
            members::apply(state, at, proposal)
        }
        _ if rules < LAST_RELEASED_RULES => replay(state, at, proposal),
        Command::Intents(ref batch) => intents::apply_of_last_release(state, at, proposal.wall_ms, batch),
        _ => state.dispatch(at, proposal),
    };

    if let (Ok(_), Some(ledger)) = (&answer, &mut state.availability) {
        gaps.into_iter().for_each(|(period, routes)| ledger.add_gap(period, routes));
    }
    if state.rules_version != rules {
        convert(state, at);
    }
    answer
}

fn replay(state: &mut ClusterState, at: EntryId, proposal: &Proposal) -> Answer {
    hold_downs::take_from_addresses(state);
    intents::identify_unsettled(state);

    let before = state.clone();
    let answer = dispatch(state, at, proposal);
    later_facts::forget(state, &before);
    answer
}

fn dispatch(state: &mut ClusterState, at: EntryId, proposal: &Proposal) -> Answer {
    let wall_ms = proposal.wall_ms;
    match &proposal.command {
        Command::Intents(batch) => {
            state.advance(at, wall_ms, batch.stamp)?;
            intents::apply(state, at, wall_ms, batch)
        }
        Command::Operator { stamp, request, by, operation } => {
            state.advance(at, wall_ms, *stamp)?;
            operators::apply(state, operation, |copy| {
                copy.apply_operator(at, wall_ms, request, by, operation)
            })
        }
        _ => state.dispatch(at, proposal),
    }
}

/// Gives the state the form of the rules that it has just been raised to.
fn convert(state: &mut ClusterState, at: EntryId) {
    if state.rules_version == HOLD_DOWNS {
        hold_downs::take_from_routes(state);
    }
    if state.rules_version == MEMBER_RECORDS && state.recovered_at.is_some() {
        members::repeat_undone_revocations(state, at);
    }
    if state.rules_version == DISTRUST {
        members::mark_revoked(state);
    }
}
