//! Checks the entries of a leader before openraft gets them. It would store them as they are.

use crate::types::TypeConfig;
use openraft::raft::AppendEntriesRequest;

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
mod tests {
    use super::*;
    use crate::types::{Entry, Vote, log_id};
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
