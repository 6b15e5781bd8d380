//! The output of `arbiterd recover`.

use super::others::Other;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Timing;
use arbiter_core::state::{ClusterState, RECOVERY_GAP};
use arbiter_core::time::HumanMs;
use arbiter_raft::recovery::Survivor;
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;

/// Writes what the directory has, what is known about the other nodes, and what the recovery does.
pub(super) fn found(
    out: &mut dyn Write,
    folder: &Path,
    survivor: &Survivor,
    others: &[Other],
) -> io::Result<()> {
    let Survivor { identity, state, last, committed, voters, learners, .. } = survivor;
    let policy = &state.policy;
    let names = |nodes: &BTreeSet<NodeId>| {
        let names: Vec<_> = nodes.iter().map(|id| policy.node_name(*id)).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(", ") }
    };
    let tenure = &state.tenure;
    let cluster = state.cluster_id.as_ref().map(ToString::to_string).unwrap_or_default();
    let last_committed = committed.map_or(0, |committed| committed.index.min(last.index));
    let leader = policy.node_name(tenure.node);
    writeln!(
        out,
        "RECOVERY  only if the majority of the nodes is lost for good; final once this node has started\n"
    )?;
    writeln!(
        out,
        "NODE      {} (node {}), {}",
        policy.node_name(identity.node),
        identity.node,
        folder.display()
    )?;
    writeln!(out, "CLUSTER   {}, id {cluster}", identity.cluster_name)?;
    writeln!(out, "LOG       last entry {}, term {}", last.index, last.leader_id.term)?;
    writeln!(out, "          {}", describe_log_end(last_committed, last.index))?;
    writeln!(out, "EPOCH     {}, leader {leader}; policy version {}", tenure.epoch, state.policy_version)?;
    writeln!(out, "VOTERS    {}; learners: {}", names(voters), names(learners))?;
    if !voters.contains(&identity.node) {
        writeln!(out, "          THIS NODE IS ONLY A LEARNER: it may lack many entries")?;
    }
    for (number, other) in others.iter().enumerate() {
        writeln!(out, "{}{}", if number == 0 { "OTHERS    " } else { "          " }, other.describe())?;
    }
    if state.unsettled.is_empty() {
        writeln!(out, "UNSETTLED no call that this node knows of")?;
    }
    for (number, (id, call)) in state.unsettled.iter().enumerate() {
        let head = if number == 0 { "UNSETTLED " } else { "          " };
        let (resource, entry) = (call.intent.action.subject(), call.entry.index);
        writeln!(out, "{head}{id} on {resource}, entry {entry}: its outcome is not known")?;
    }
    let wait = HumanMs(Timing::longest_takeover_wait_ms());
    writeln!(
        out,
        "\nWHAT THE RECOVERY DOES\n\
         - This node becomes the only voter of a NEW cluster with a new id. The cluster's name stays, and so do\n  \
         the certificates.\n\
         - EVERY entry in its log becomes valid, even if no majority ever had it.\n\
         - Changes that the other nodes agreed, and this node never received, ARE LOST. Their number is unknown.\n\
         - Routes, policy, pauses, drains and pins stay as this node knows them. Unsettled calls stay unsettled.\n\
         - After its start the node waits {wait} before its first change. By then every call of the lost nodes has\n  \
         taken effect.\n\
         - It may have missed revocations. So with TLS, all unused tokens end, and all people and other nodes are refused\n  \
         until root on this node has confirmed them.\n\
         - The old disks of the other nodes are refused for good. They have no say until they are replaced.\n\
         - The entry numbers skip {RECOVERY_GAP}, so that no number of the old cluster is used again."
    )
}

fn describe_log_end(committed: u64, last: u64) -> String {
    if committed >= last {
        return "a majority had all entries".to_owned();
    }
    let first = committed.saturating_add(1);
    format!("entries {first} to {last}: this node does not know whether a majority had them")
}

/// Writes the result, and what to do next.
pub(super) fn done(out: &mut dyn Write, state: &ClusterState) -> io::Result<()> {
    let cluster = state.cluster_id.as_ref().map(ToString::to_string).unwrap_or_default();
    writeln!(out, "RECOVERED as the cluster {cluster}, from entry {} on.\n", state.applied.index)?;

    let start = "Start this node: `systemctl start arbiterd`. Check `sudo arbiterctl status` and `sudo arbiterctl history`.";
    let bring_back = "Bring each other node back: `arbiterctl member replace NAME`. A new host without a key takes a token instead:\n   \
        `arbiterctl member invite NAME`. Until three nodes vote, the next failure will not fail over.";
    let steps = [Some(start.to_owned()), confirmation(state), Some(bring_back.to_owned())];
    for (index, step) in steps.iter().flatten().enumerate() {
        writeln!(out, "{}. {step}", index + 1)?;
    }
    Ok(())
}

/// The step that lets people and nodes in again. Without TLS there is none.
fn confirmation(state: &ClusterState) -> Option<String> {
    let unconfirmed = state.access.unconfirmed.as_ref()?;
    let nodes = unconfirmed.nodes.iter().map(|node| state.policy.node_name(*node));
    let names: Vec<String> = unconfirmed.people.keys().cloned().chain(nodes).collect();

    Some(format!(
        "On this node, confirm the people and the nodes that you still trust: `sudo arbiterctl access confirm NAME...`.\n   \
         Unconfirmed: {}, and any holder of a CA's certificate.",
        names.join(", ")
    ))
}
