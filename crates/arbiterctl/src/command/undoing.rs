//! A policy from a file, a backup or the past lacks what has come since. That is kept where this is safe, and named otherwise.

use super::history::{self, EVENTS_KEPT};
use super::policy_file::parsed;
use crate::cli::HistoryArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_core::policy::{Gateway, Policy, Target};
use arbiter_core::words::name_list;
use arbiter_proto::v1::{Change, ChangeKind, Event, GetPolicyReply, OperationKind, PolicyEdit};

/// So many changes are named; the rest is counted.
const NAMED: usize = 6;

const RECEIVER: &str = "[[notify]] ";

/// The changes that silence alerts, or that take another machine for a node.
pub(super) fn cautions(changes: &[Change]) -> Vec<String> {
    let mut cautions: Vec<String> = removed_receivers(changes)
        .map(|name| format!("this removes the receiver `{name}`, which then gets no alerts"))
        .collect();

    for Change { section, key, from, to, .. } in changes {
        let is_machine = section.starts_with("[[gateway]] ") || section.starts_with("[[node]] ");
        if let (true, Some(key @ ("instance" | "interface")), Some(from), Some(to)) =
            (is_machine, key.as_deref(), from, to)
        {
            cautions.push(format!(
                "this gives {section} the {key} {to}. The cluster uses {from}, which may have replaced it"
            ));
        }
    }
    cautions
}

fn removed_receivers(changes: &[Change]) -> impl Iterator<Item = &str> {
    let removed =
        changes.iter().filter(|change| change.change() == ChangeKind::Removed && change.key.is_none());
    removed.filter_map(|change| change.section.strip_prefix(RECEIVER))
}

/// The tables and keys of the active policy that the changes remove or replace. `None` if they only add.
pub(super) fn overwritten(changes: &[Change]) -> Option<String> {
    let lost = changes.iter().filter(|change| change.change() != ChangeKind::Added || change.key.is_some());
    let names: Vec<String> = lost
        .map(|change| match &change.key {
            Some(key) => format!("`{key}` of {}", change.section),
            None => change.section.clone(),
        })
        .collect();
    (!names.is_empty()).then(|| name_list(names.iter().map(String::as_str), NAMED))
}

/// The caution for a policy that may not know of the last edit.
pub(super) fn may_undo(edit: &PolicyEdit, changes: &[Change]) -> Option<String> {
    let PolicyEdit { version, by, .. } = edit;
    Some(format!(
        "this was not made from the active policy, which {by} has changed in version {version}. It overwrites {}",
        overwritten(changes)?
    ))
}

/// Refuses a file that would end all alerts, although its author may never have seen the receivers.
pub(super) fn require_receiver(file: &str, policy: &Policy, changes: &[Change]) -> Result<(), Failure> {
    let removed: Vec<&str> = removed_receivers(changes).collect();
    if removed.is_empty() || !policy.receivers.is_empty() {
        return Ok(());
    }

    let names = name_list(removed.into_iter(), NAMED);
    let what = format!(
        "{file} has no receiver, so it would remove {names}, and nobody would get alerts; nothing was changed"
    );
    Err(Failure::new(Exit::Failed, what)
        .hint("make your change with `arbiterctl policy edit`, or copy `[[notify]]` from `arbiterctl policy show` into the file")
        .hint("to end the alerts, run `arbiterctl notify remove NAME` first"))
}

/// The moment of an earlier policy.
#[derive(Debug, Clone, Copy)]
pub(super) enum Since<'a> {
    /// The last edit, which this person has made. The cluster applies policies too, for tables that it finds by their tags.
    EditBy(&'a str),
    WallMs(u64),
}

/// Gives an earlier policy the instances and interfaces that have replaced its own since. Returns them in words.
pub(super) async fn keep_replacements(
    command: &str,
    earlier: &mut Policy,
    since: Since<'_>,
    active: &GetPolicyReply,
    session: &mut Session<'_, '_>,
) -> Result<Vec<String>, Failure> {
    let active = parsed(active)?;
    let differing: Vec<&Gateway> =
        active.machines().filter(|machine| has_other_ids(earlier, machine)).collect();
    if differing.is_empty() {
        return Ok(Vec::new());
    }

    let all = HistoryArgs { limit: EVENTS_KEPT, ..HistoryArgs::default() };
    let events = history::ask(&all, command, session).await?.events;
    let mut kept = Vec::new();
    for machine in differing.into_iter().filter(|machine| was_replaced(machine, &events, since)) {
        take_ids(earlier, machine);
        kept.push(format!("the replacement of {} by {}", machine.id, machine.instance));
    }
    Ok(kept)
}

fn has_other_ids(earlier: &Policy, machine: &Gateway) -> bool {
    earlier.machine(&machine.id).is_some_and(|old| {
        old.interface != machine.interface || old.has_instance() && old.instance != machine.instance
    })
}

fn was_replaced(machine: &Gateway, events: &[Event], since: Since<'_>) -> bool {
    let mut later = events.iter().rev().take_while(|event| match since {
        Since::EditBy(by) => event.kind != "policy-applied" || event.actor != by,
        Since::WallMs(wall_ms) => event.wall_ms >= wall_ms,
    });
    later.any(|event| {
        event.operation() == OperationKind::ReplaceGateway && event.subject == machine.id.as_str()
    })
}

fn take_ids(policy: &mut Policy, machine: &Gateway) {
    let Some(old) = policy.machines_mut().find(|old| old.id == machine.id) else { return };
    old.instance = machine.instance.clone();
    let target = Target::Interface(std::mem::replace(&mut old.interface, machine.interface.clone()));

    for path in policy.paths.iter_mut().filter(|path| path.target == target) {
        path.target = Target::Interface(machine.interface.clone());
    }
}

/// Gives an earlier policy the receivers that only the active one has, unless they need what it lacks. Returns them in words.
pub(super) fn keep_receivers(earlier: &mut Policy, active: &Policy) -> Vec<String> {
    let mut kept = Vec::new();
    for receiver in &active.receivers {
        if earlier.receivers.iter().any(|old| old.name == receiver.name) {
            continue;
        }

        earlier.receivers.push(receiver.clone());
        if arbiter_core::state::refuse_errors(earlier).is_ok() {
            kept.push(format!(
                "the receiver `{0}`; `arbiterctl notify remove {0}` removes it",
                receiver.name
            ));
        } else {
            earlier.receivers.pop();
        }
    }
    kept
}
