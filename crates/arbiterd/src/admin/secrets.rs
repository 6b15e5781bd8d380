//! Keeps the policy and the secrets of its receivers together: no receiver comes without its secret, and a secret stays as long as a
//! rollback may need it.

use arbiter_core::command::{Operation, Refusal};
use arbiter_core::policy::{Choice, Policy, Receiver};
use arbiter_core::state::ClusterState;
use arbiter_notify::channel::Channels;
use std::collections::BTreeSet;

/// Refuses a policy that brings a receiver whose secret the leader lacks. One that is in force already has its alarm, and must not hold up
/// an urgent change.
pub(super) fn require(operation: &Operation, active: &Policy, channels: &Channels) -> Result<(), Refusal> {
    let Operation::ApplyPolicy { policy, .. } = operation else { return Ok(()) };

    for receiver in policy.receivers.iter().filter(|receiver| !is_in_force(receiver, active)) {
        channels.check_secret(receiver).map_err(|why| refusal(receiver, &why))?;
    }
    Ok(())
}

fn is_in_force(receiver: &Receiver, active: &Policy) -> bool {
    active.receivers.iter().any(|known| known.name == receiver.name && known.secret == receiver.secret)
}

fn refusal(receiver: &Receiver, why: &str) -> Refusal {
    let name = &receiver.name;
    let mut text = format!("the leader could send nothing to the receiver `{name}`: {why}");

    // That command gives the secret the name of the receiver.
    if receiver.secret.as_ref() == Some(name) {
        text += &format!(". Or run `arbiterctl notify add {} --name {name}` first", receiver.kind.word());
    }
    Refusal::Other(text)
}

/// The secrets of the policy in force, and of those to which a rollback can lead.
fn needed(state: &ClusterState) -> BTreeSet<&String> {
    let previous = state.policy_edit.as_ref().map(|edit| &edit.previous);
    let fallback = state.policy_trial().map(|trial| &trial.fallback);

    let policies = [Some(&state.policy), previous, fallback].into_iter().flatten();
    policies.flat_map(|policy| &policy.receivers).filter_map(|receiver| receiver.secret.as_ref()).collect()
}

/// The stored secrets that a change has made needless.
pub(super) fn needless<'a>(before: &'a ClusterState, after: &'a ClusterState) -> Vec<&'a String> {
    let unneeded = &needed(before) - &needed(after);
    unneeded.into_iter().filter(|name| after.access.secrets.contains_key(*name)).collect()
}
