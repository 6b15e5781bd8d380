//! Keeps a former leader from sending entries of a log that has changed since it led.
//!
//! openraft 0.9 does not end the tasks that send entries when a leader steps down. Such a task can read the log after the next leader has
//! replaced its end, or after a snapshot has replaced its beginning. A follower that still has the old vote would append what the task has
//! read: entries after a gap, or after an entry that they never followed.

use crate::types::{TypeConfig, Vote};
use openraft::raft::AppendEntriesRequest;

/// For the sender, after the entries were read. A newer vote is saved before any entry is replaced.
pub(super) fn check_still_leads(
    request: &AppendEntriesRequest<TypeConfig>,
    newest: Option<Vote>,
) -> Result<(), String> {
    match newest {
        Some(newest) if newest > request.vote => Err(format!("this node has voted for {newest} since")),
        _ => Ok(()),
    }
}

/// For the receiver. The sender can be of an older version, and a leader can purge entries that a task of its own still reads.
pub(super) fn check_no_gap(request: &AppendEntriesRequest<TypeConfig>) -> Result<(), String> {
    let mut expected = request.prev_log_id.map_or(Some(0), |prev| prev.index.checked_add(1));
    for entry in &request.entries {
        if Some(entry.log_id.index) != expected {
            return Err(format!("entry {} does not follow the one before it", entry.log_id.index));
        }
        expected = entry.log_id.index.checked_add(1);
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::admission::tests::{admission, identity};
    use crate::network::{GrpcWire, LastContact, Network, plain};
    use crate::types::{Entry, LogId};
    use arbiter_core::state::ClusterState;
    use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
    use openraft::{BasicNode, CommittedLeaderId, EntryPayload};
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::time::Duration;
    use tokio::sync::watch;

    pub fn at(index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(2, 1), index)
    }

    /// A message of node 1 in term 2.
    pub fn request(after: u64, entries: impl IntoIterator<Item = u64>) -> AppendEntriesRequest<TypeConfig> {
        let entry = |index| Entry { log_id: at(index), payload: EntryPayload::Blank };
        AppendEntriesRequest {
            vote: Vote::new_committed(2, 1),
            prev_log_id: Some(at(after)),
            entries: entries.into_iter().map(entry).collect(),
            leader_commit: None,
        }
    }

    #[test]
    fn only_a_newer_vote_ends_the_right_to_send() {
        for own in [None, Some(Vote::new(2, 1)), Some(Vote::new_committed(2, 1))] {
            assert_eq!(check_still_leads(&request(3, [4]), own), Ok(()));
        }
        for newer in [Vote::new(3, 1), Vote::new(3, 2), Vote::new_committed(2, 3)] {
            assert!(check_still_leads(&request(3, [4]), Some(newer)).is_err(), "{newer}");
        }
    }

    #[tokio::test]
    async fn a_former_leader_sends_no_entries() {
        let wire = Arc::new(GrpcWire::new(BTreeMap::new(), plain()));
        let admission = admission(identity(Some("c")), ClusterState::default());
        let (_, vote) = watch::channel(Some(Vote::new(3, 2)));
        let mut network = Network::new(wire, admission, LastContact::default(), vote);
        let mut peer = network.new_client(3, &BasicNode::default()).await;
        let sent = peer.append_entries(request(3, [4]), RPCOption::new(Duration::from_secs(1))).await;
        assert!(sent.as_ref().is_err_and(|error| error.to_string().contains("has voted for")), "{sent:?}");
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
