//! Where earlier rules change members and the access list otherwise.

use super::versions::{Answer, MEMBER_RECORDS};
use crate::access::{AccessChange, AccessEvent, AccessList};
use crate::command::{Applied, Command, EntryId, Proposal, Refusal};
use crate::state::{ClusterState, Event, Membership};
use crate::time::UnixMs;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn apply(state: &mut ClusterState, at: EntryId, proposal: &Proposal) -> Answer {
    if state.rules_version < MEMBER_RECORDS {
        apply_without_records(state, at, proposal)
    } else {
        apply_without_distrust(state, at, proposal)
    }
}

/// The members and the access list don't concern each other, and no record says who gets a vote.
fn apply_without_records(state: &mut ClusterState, at: EntryId, proposal: &Proposal) -> Answer {
    if let Command::Access { change, by } = &proposal.command {
        return change_only_list(state, at, proposal.wall_ms, change, by);
    }

    let before = state.clone();
    let applied = state.dispatch(at, proposal)?;

    state.access = before.access;
    for (node, member) in &mut state.members {
        member.gets_vote &= before.members.get(node).is_some_and(|before| before.gets_vote);
    }
    Ok(applied)
}

fn change_only_list(
    state: &mut ClusterState,
    at: EntryId,
    wall_ms: UnixMs,
    change: &AccessChange,
    by: &str,
) -> Answer {
    let mut list = AccessList::clone(&state.access);
    let changed = list.change(change, wall_ms).map_err(|refusal| Refusal::Other(refusal.to_string()))?;
    let Some(event) = changed else { return Ok(Applied::Repeated) };

    state.access = Arc::new(list);
    state.remember(at, wall_ms, Event::AccessChanged { by: by.to_owned(), change: event });
    Ok(Applied::Accepted)
}

/// A revoked gateway keeps its traffic, and a new host inherits what is known of the old one. A replaced disk loses its key if a token waits.
fn apply_without_distrust(state: &mut ClusterState, at: EntryId, proposal: &Proposal) -> Answer {
    let before = state.clone();
    let applied = state.dispatch(at, proposal)?;

    match &proposal.command {
        Command::Access { change, .. } if matches!(**change, AccessChange::RevokeNode { .. }) => {
            state.members.values_mut().for_each(|member| member.is_revoked = false);
        }
        Command::Access { .. } => {
            state.overrides = before.overrides;
            state.notices = before.notices;
            state.proved = before.proved;
            state.hold_downs = before.hold_downs;
        }
        Command::Readmit { node, .. } if before.access.expects_host(*node, proposal.wall_ms) => {
            state.access = before.access;
            Arc::make_mut(&mut state.access).end_key(*node, proposal.wall_ms);
        }
        _ => {}
    }
    Ok(applied)
}

/// A recovery leaves places vacant too. Then only a missing key shows a revocation.
pub(super) fn mark_revoked(state: &mut ClusterState) {
    for (node, member) in &mut state.members {
        let was_revoked = state.recovered_at.is_none() || state.access.needs_token(*node);
        member.is_revoked = member.place == Membership::Vacant && was_revoked;
    }
}

/// After a recovery, the file of a returning node could replace the log's access list.
pub(super) fn repeat_undone_revocations(state: &mut ClusterState, at: EntryId) {
    state.skip_serials();
    for (name, (by, wall_ms)) in undone_revocations(state) {
        // Only a full list refuses, and only for a person whom it does not have. The rules are raised all the same.
        drop(state.change_access(at, wall_ms, &AccessChange::Revoke { name }, &by));
    }
}

/// The revocations in the history that a file has undone, by whom and when. A person who has used a token since then may stay.
fn undone_revocations(state: &ClusterState) -> BTreeMap<String, (String, UnixMs)> {
    let mut missing = BTreeMap::new();
    let mut undone = BTreeMap::new();
    for entry in &state.history {
        let Event::AccessChanged { by, change } = &entry.event else { continue };
        match change {
            AccessEvent::Revoked { name }
                if state.access.revoked.get(name).is_none_or(|at| *at < entry.wall_ms) =>
            {
                missing.insert(name.clone(), (by.clone(), entry.wall_ms));
            }
            AccessEvent::Restored => undone.clone_from(&missing),
            AccessEvent::Joined(grantee) => undone.retain(|name, _| grantee.person() != Some(name)),
            _ => {}
        }
    }
    undone
}
