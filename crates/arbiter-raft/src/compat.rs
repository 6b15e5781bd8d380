//! What nodes of released versions need. They use openraft 0.9.

use crate::node::Inner;
use crate::types::{TypeConfig, Vote};
use arbiter_core::command::Command;
use arbiter_core::compat::feature::Feature;
use arbiter_core::ids::NodeId;
use openraft::raft::{AppendEntriesRequest, VoteRequest};

/// A released node does not say that the leader has asked it to call its election. The leader would refuse it like any other rival.
pub(crate) fn mark_request_of_successor(node: &Inner, request: &mut VoteRequest<TypeConfig>) {
    let candidate = NodeId(request.vote.leader_id.node_id);
    if *node.successor.borrow() == Some(candidate) {
        let ours = Vote::new_committed(node.raft.status().current_term, node.settings.node.0);
        request.leadership_transfer_from.get_or_insert(ours);
    }
}

/// A released node can go on sending entries after it has lost the leadership, from a log whose beginning a snapshot has replaced.
pub(crate) fn check_no_gap(request: &AppendEntriesRequest<TypeConfig>) -> Result<(), String> {
    let mut expected = request.prev_log_id.map_or(Some(0), |prev| prev.index.checked_add(1));
    for entry in &request.entries {
        if Some(entry.log_id.index) != expected {
            return Err(format!("entry {} does not follow the one before it", entry.log_id.index));
        }
        expected = entry.log_id.index.checked_add(1);
    }
    Ok(())
}

/// The first command of a cluster, as all its founders can read it. With an older one among them, the log begins with the first rules.
pub(crate) fn for_rules(mut command: Command) -> Command {
    if let Command::FormByRules { rules_version, access, .. } = &mut command
        && !Feature::MemberRecords.is_in(*rules_version)
    {
        *access = None;
    }

    match command {
        Command::FormByRules { rules_version, cluster_id, policy, members, mode, .. }
            if !Feature::FormedByRules.is_in(rules_version) =>
        {
            Command::Form { cluster_id, policy, members, mode }
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Entry, log_id};
    use openraft::EntryPayload;

    fn request(after: u64, entries: impl IntoIterator<Item = u64>) -> AppendEntriesRequest<TypeConfig> {
        let entry = |index| Entry { log_id: log_id(2, 1, index), payload: EntryPayload::Blank };
        AppendEntriesRequest {
            vote: Vote::new_committed(2, 1),
            prev_log_id: Some(log_id(2, 1, after)),
            entries: entries.into_iter().map(entry).collect(),
            leader_commit: None,
        }
    }

    #[test]
    fn entries_must_follow_each_other_and_the_one_before_them() {
        for whole in [request(3, []), request(3, [4, 5]), request(u64::MAX, [])] {
            assert_eq!(check_no_gap(&whole), Ok(()));
        }
        for broken in [request(3, [5]), request(3, [3]), request(3, [4, 6]), request(u64::MAX, [0])] {
            assert!(check_no_gap(&broken).is_err(), "{broken:?}");
        }
    }
}
