//! Describes calls and intents as `tests/guarantees` needs them.

use arbiter_control::provider::{Call, Mutation};
use arbiter_core::command::Action;
use arbiter_core::ids::{NodeId, ResourceId};
use arbiter_core::policy::{Address, Policy, Target};
use arbiter_guarantees::{After, Change, Intent};

/// A call that a process sends now. Times are in milliseconds.
pub fn described_call(
    by: NodeId,
    process: u64,
    call: &Call,
    sent_ms: u64,
    timeout_ms: u64,
) -> arbiter_guarantees::Call {
    arbiter_guarantees::Call {
        by: format!("node {by}"),
        intent: call.intent.to_string(),
        epoch: call.intent.epoch.0,
        within_epoch: (process, call.intent.number),
        change: change(&call.mutation),
        sent_ms,
        landed_ms: Vec::new(),
        answers_for_until_ms: sent_ms + timeout_ms,
    }
}

/// What a call changes does not depend on the names in a policy.
fn change(mutation: &Mutation) -> Change {
    match mutation {
        Mutation::SetRoute { table, destination, target, .. } => {
            Change { resource: format!("{table} {destination}"), after: points_at(target) }
        }
        Mutation::SetAddress { address, target, .. } => {
            Change { resource: format!("{} {address}", Address::TABLE), after: points_at(target) }
        }
        Mutation::Stop { instance, force, .. } => {
            Change { resource: instance.to_string(), after: stopped(*force) }
        }
        Mutation::Start { instance } => Change { resource: instance.to_string(), after: After::Started },
    }
}

fn points_at(target: &Target) -> After {
    After::Target(target.to_string())
}

const fn stopped(force: bool) -> After {
    if force { After::StoppedByForce } else { After::Stopped }
}

/// A committed intent of this node, and the policy whose names it uses.
pub fn described_intent(action: &Action, by: NodeId, policy: &Policy, committed_ms: Option<u64>) -> Intent {
    let after = match action {
        Action::SetRoute { after, .. } => points_at(after),
        Action::Stop { force, .. } => stopped(*force),
        Action::Start { .. } => After::Started,
    };
    let resource = match action.resource() {
        ResourceId::Route(key) => Some(format!("{} {}", key.table, key.destination)),
        ResourceId::Instance(instance) => Some(instance.to_string()),
        // Under version 1 of the rules, an intent has the name of its route only.
        ResourceId::NamedRoute(name) => {
            policy.route(&name).map(|route| format!("{} {}", route.table(), route.destination()))
        }
    };
    Intent { by: Some(format!("node {by}")), resource, after, committed_ms }
}
