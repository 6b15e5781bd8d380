//! What is in the way of a cluster that forms, in words for the operator: who is missing, and what to do.

use super::new_disks::NewDisks;
use crate::disk_query::Answers;
use crate::identity::Identity;
use crate::settings::Settings;
use crate::view::Standing;
use arbiter_core::ids::NodeId;
use arbiter_proto::v1::{FormationReply, FormationState};
use std::collections::{BTreeMap, BTreeSet};

const LOOK: &str = "Start `arbiterd` there, or read in its log why it does not answer";

/// What a node with a new disk waits for.
pub(crate) fn wait_for(settings: &Settings, answers: &Answers, disks: &NewDisks) -> String {
    let (present, needed) = (disks.count(), settings.majority());
    let missing: Vec<NodeId> = answers.iter().filter(|(_, it)| it.is_err()).map(|(peer, _)| *peer).collect();
    let mut said = format!("{} of {needed} required nodes are present", present.min(needed));
    if present < needed {
        said += &match missing.as_slice() {
            [] => ". The others have data directories that are not new: their logs say what they wait for"
                .to_owned(),
            some => format!(". Missing: {}. {LOOK}", named(settings, some, answers)),
        };
        return said;
    }
    match disks.founder(needed) {
        Some(founder) if missing.contains(&founder) => {
            said += &format!(
                ", but not the one that forms the cluster: {}. {LOOK}",
                named(settings, &[founder], answers)
            );
        }
        Some(founder) => {
            let founder = settings.name_of(founder);
            said += &format!(". {founder} forms the cluster: if this takes longer, read its log");
        }
        None => {
            said += ", but their files differ, so that no node may form the cluster. Install the same `cluster.toml` on all nodes";
        }
    }
    said
}

/// What a new disk waits for if a cluster exists, but nobody can admit the disk.
pub(crate) fn wait_for_leader(settings: &Settings, members: &BTreeSet<NodeId>) -> String {
    let members = names(settings, members);
    format!(
        "a cluster exists, but has no leader now that could admit this node. Its nodes say in their logs what they wait for: {members}"
    )
}

/// Why a new disk can't choose between the clusters of these nodes.
pub(crate) fn several_clusters(settings: &Settings, of_nodes: &BTreeMap<NodeId, String>) -> String {
    let each = of_nodes.iter().map(|(node, cluster)| format!("{} to {cluster}", settings.name_of(*node)));
    let each = each.collect::<Vec<_>>().join(", ");
    format!(
        "the configured nodes belong to different clusters: {each}. Keep the cluster that has a leader. On each node that is not in it, \
         stop `arbiterd`, move the data directory away, and start with an empty one"
    )
}

/// Whether the node's cluster has had a leader. Without one it is only an attempt to form a cluster.
pub(crate) fn has_been_led(reply: &FormationReply) -> bool {
    reply.leader != 0 || reply.last.is_some_and(|last| last.term > 0)
}

/// How far a founding disk has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Progress {
    /// It has stored the founding record. Only the founder can go on.
    Recorded,
    /// It has the first membership, so a majority can elect a leader.
    Initialized,
    /// It has an entry of a leader. There may be a cluster that this node has not heard since its start.
    Led,
}

/// The status of a founding disk whose cluster is not formed after some seconds.
pub(super) fn of_founding(
    settings: &Settings,
    identity: &Identity,
    founder: Option<NodeId>,
    progress: Progress,
    answers: &Answers,
) -> Standing {
    let own = identity.cluster.as_ref().map(|cluster| cluster.0.as_str());
    let (mut elsewhere, mut unwilling, mut formed) = (BTreeSet::new(), BTreeSet::new(), None);
    for (peer, reply) in answers.iter().filter_map(|(peer, answer)| Some((*peer, answer.as_ref().ok()?))) {
        let Some(header) = &reply.header else { continue };
        if reply.state() == FormationState::Formed {
            if own != Some(&header.cluster_id) {
                elsewhere.insert(peer);
                formed = formed.or_else(|| has_been_led(reply).then_some(&header.cluster_id));
            }
            continue;
        }
        // A new disk accepts the record only if it is in it, and of the node that it names.
        let is_recorded = identity.founders.get(&peer).is_none_or(|disk| disk.0 == header.incarnation);
        let accepts = founder.is_none_or(|founder| founder.0 == reply.founder);
        if !(is_recorded && accepts) {
            unwilling.insert(peer);
        }
    }
    let is_lost =
        |node: &NodeId| progress < Progress::Led && (elsewhere.contains(node) || unwilling.contains(node));
    let left: BTreeSet<NodeId> = identity.founders.keys().filter(|node| !is_lost(node)).copied().collect();
    let begins = |nodes: &BTreeSet<NodeId>| {
        progress > Progress::Recorded || founder.is_none_or(|founder| nodes.contains(&founder))
    };
    if left.len() >= settings.majority() && begins(&left) {
        let is_present =
            |node: &&NodeId| **node == settings.node || answers.get(node).is_some_and(Result::is_ok);
        let present: BTreeSet<NodeId> = left.iter().filter(is_present).copied().collect();
        let missing: Vec<NodeId> = left.difference(&present).copied().collect();
        let missing = match present.len() >= settings.majority() && begins(&present) {
            true => String::new(),
            false => format!("{}. {LOOK}", named(settings, &missing, answers)),
        };
        return Standing::Founding { missing };
    }
    let reason = match formed {
        Some(cluster) => format!(
            "{} belong to the cluster {cluster}, and this node has only tried to form another one: stop `arbiterd` here, move the \
             data directory away, and start with an empty one",
            names(settings, &elsewhere)
        ),
        None => {
            let others = [
                (&elsewhere, "founded another cluster"),
                (&unwilling, "began again with another data directory or another file"),
            ];
            let why = others.into_iter().filter(|(nodes, _)| !nodes.is_empty());
            let why: Vec<String> =
                why.map(|(nodes, what)| format!("{} {what}", names(settings, nodes))).collect();
            format!(
                "this node has founded a cluster that can't be formed: {}. Stop `arbiterd` on all nodes, move their data directories away, \
                 and start them again. Nothing is lost, because there is no cluster yet",
                why.join(", and ")
            )
        }
    };
    Standing::Refused { reason }
}

fn names(settings: &Settings, nodes: &BTreeSet<NodeId>) -> String {
    let names: Vec<String> = nodes.iter().map(|node| settings.name_of(*node)).collect();
    names.join(", ")
}

/// Each node with its address, and why it refused.
fn named(settings: &Settings, nodes: &[NodeId], answers: &Answers) -> String {
    let one = |node: &NodeId| {
        let address = settings.member(*node).map_or("", |member| &member.address);
        match answers.get(node) {
            Some(Err(reason)) if !reason.is_empty() => {
                format!("{} ({address}: {reason})", settings.name_of(*node))
            }
            _ => format!("{} ({address})", settings.name_of(*node)),
        }
    };
    nodes.iter().map(one).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
