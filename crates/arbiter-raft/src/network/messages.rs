//! The Raft messages for which openraft has no type. Nodes of all versions exchange them as JSON, so their names can't change.

use crate::types::{LogId, StoredMembership, TypeConfig, Vote};
use openraft::raft::{AppendError, AppendResult};
use serde::{Deserialize, Serialize};

/// The answer to entries or a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendReply {
    Success,
    /// The entries are stored up to this one.
    PartialSuccess(Option<LogId>),
    /// The log lacks the entry that they follow.
    Conflict,
    HigherVote(Vote),
}

impl AppendReply {
    /// The reply to a request that ends with `last`.
    pub(super) fn new(result: AppendResult<TypeConfig>, last: Option<LogId>) -> Self {
        match result {
            Ok(stored) if stored < last => Self::PartialSuccess(stored),
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// What this reply says about a request with the entries from after `previous` up to `last`. `None` if it can't answer that request.
    pub(super) fn result(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<AppendResult<TypeConfig>> {
        match self {
            Self::Success => Some(Ok(last)),
            Self::PartialSuccess(stored) => (previous..=last).contains(&stored).then_some(Ok(stored)),
            Self::Conflict => Some(Err(AppendError::Conflict { log_id: previous?, hint: None })),
            Self::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote))),
        }
    }
}

/// A part of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    pub vote: Vote,
    pub meta: ChunkMeta,
    pub offset: u64,
    /// Empty in the JSON, where it would be a list of numbers, four times as long. The bytes are sent beside it.
    pub data: Vec<u8>,
    /// It is the last chunk.
    pub done: bool,
}

/// The snapshot that a chunk belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkMeta {
    pub last_log_id: Option<LogId>,
    pub last_membership: StoredMembership,
    pub snapshot_id: String,
}

pub type ChunkReply = Result<ChunkTaken, ChunkRefused>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkTaken {
    /// The vote of the receiver. If it is greater than the sender's, the chunk was ignored.
    pub vote: Vote,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChunkRefused {
    /// The receiver lacks the chunks before this one, for example after a restart.
    SnapshotMismatch { expect: ChunkPlace, got: ChunkPlace },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkPlace {
    pub id: String,
    pub offset: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;

    #[test]
    fn a_reply_counts_only_for_the_entries_of_its_request() {
        let at = |index| Some(log_id(2, 1, index));
        let result = |reply: AppendReply| reply.result(at(3), at(5));
        assert_eq!(result(AppendReply::Success), Some(Ok(at(5))));
        assert_eq!(result(AppendReply::PartialSuccess(at(4))), Some(Ok(at(4))));
        assert_eq!(result(AppendReply::PartialSuccess(at(6))), None);
        assert_eq!(result(AppendReply::PartialSuccess(None)), None);
        assert_eq!(AppendReply::Conflict.result(None, at(5)), None);
    }
}
