//! Lists the enum variants that a log can contain, and those that a given log contains.

use arbiter_core::command::{
    Action, Cause, Command, MemberStep, Mode, Note, Operation, Outcome, Record, RestartEnding,
};
use arbiter_raft::types::Entry;
use openraft::EntryPayload;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

/// The kind of the enum and the name of the variant.
pub type Variant = (&'static str, String);

/// All variants. The names come from the types themselves, so none can be forgotten.
pub fn all() -> BTreeSet<Variant> {
    let kinds = [
        ("command", variants_of::<Command>()),
        ("step", variants_of::<MemberStep>()),
        ("operation", variants_of::<Operation>()),
        ("mode", variants_of::<Mode>()),
        ("action", variants_of::<Action>()),
        ("cause", variants_of::<Cause>()),
        ("outcome", variants_of::<Outcome>()),
        ("ending", variants_of::<RestartEnding>()),
        ("note", variants_of::<Note>()),
        ("record", variants_of::<Record>()),
    ];
    let named = |(kind, names): (&'static str, Vec<String>)| names.into_iter().map(move |name| (kind, name));
    kinds.into_iter().flat_map(named).collect()
}

/// The variants of an enum. The error message for an unknown variant lists them.
fn variants_of<T: DeserializeOwned>() -> Vec<String> {
    let error = serde_json::from_str::<T>(r#"{"no-such-word": null}"#).err().unwrap().to_string();
    let (unknown, variants) = error.split_once(", expected ").unwrap();
    assert_eq!(unknown, "unknown variant `no-such-word`");
    variants.split('`').skip(1).step_by(2).map(ToOwned::to_owned).collect()
}

/// The variants in a log.
pub fn in_log(entries: &[Entry]) -> BTreeSet<Variant> {
    let mut found = BTreeSet::new();
    for entry in entries {
        if let EntryPayload::Normal(proposal) = &entry.payload {
            found.insert(variant("command", &proposal.command));
            collect(&proposal.command, &mut found);
        }
    }
    found
}

/// Collects the variants in a command. For a new kind of command, add its variants here and an entry in `script.rs`.
fn collect(command: &Command, found: &mut BTreeSet<Variant>) {
    match command {
        Command::Form { mode, .. } | Command::FormByRules { mode, .. } => {
            found.extend([variant("mode", mode)])
        }
        Command::Member { step, .. } => found.extend([variant("step", step)]),
        Command::Intents(batch) => {
            for intent in &batch.intents {
                found.extend([variant("action", &intent.action), variant("cause", &intent.cause)]);
            }
        }
        Command::Outcomes { outcomes, .. } => {
            found.extend(outcomes.iter().map(|(_, outcome)| variant("outcome", outcome)));
        }
        Command::CloseSlot { ending, .. } => found.extend([variant("ending", ending)]),
        Command::Note { note, .. } => found.extend([variant("note", note)]),
        Command::Records { records, .. } => {
            found.extend(records.iter().map(|record| variant("record", record)))
        }
        Command::Operator { operation, .. } => {
            found.extend([variant("operation", operation)]);
            if let Operation::SetMode(mode) = operation {
                found.extend([variant("mode", mode)]);
            }
        }
        Command::Readmit { .. }
        | Command::InstanceReplaced { .. }
        | Command::HandOver { .. }
        | Command::Access { .. }
        | Command::Admit { .. }
        | Command::BeginEpoch { .. }
        | Command::Settle { .. }
        | Command::Adopt { .. }
        | Command::Follow { .. }
        | Command::Incidents { .. }
        | Command::Tick { .. }
        | Command::RaiseRules { .. } => {}
    }
}

fn variant<T: Serialize>(kind: &'static str, value: &T) -> Variant {
    let value = serde_json::to_value(value).unwrap();
    let named = value.as_object().and_then(|fields| fields.keys().next().cloned());
    (kind, named.unwrap_or_else(|| value.as_str().unwrap().to_owned()))
}

#[test]
fn the_list_of_variants_is_complete() {
    let all = all();
    for variant in
        [("command", "form"), ("command", "raise-rules"), ("operation", "set-mode"), ("mode", "observe")]
    {
        assert!(all.contains(&(variant.0, variant.1.to_owned())), "{variant:?}");
    }
    assert_eq!(all.iter().filter(|(kind, _)| *kind == "cause").count(), crate::world::CAUSES.len());
}
