//! The payload of Raft messages, as JSON.

use super::messages::{AppendReply, Chunk, ChunkReply};
use crate::record;
use crate::types::TypeConfig;
use openraft::raft::{AppendEntriesRequest, VoteRequest, VoteResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Decodes a message.
///
/// # Errors
/// The message has another type. The text does not depend on the rest of the message, because a leader sends the same
/// entries many times a second and the error is logged once.
pub(super) fn decode<M: DeserializeOwned>(payload: &[u8]) -> Result<M, String> {
    serde_json::from_slice(payload).map_err(|error| match record::unknown_value(&error) {
        Some(found) => format!(
            "the message contains data that this program does not know ({found}): install the version of the program that \
             sent it, or a later one; the message was ignored"
        ),
        None => format!("the message can't be read: {error}"),
    })
}

/// Encodes a message.
///
/// # Errors
/// The type can't be written as JSON, which is a programming error.
pub(super) fn encode<M: Serialize>(message: &M) -> Result<Vec<u8>, serde_json::Error> {
    serde_json::to_vec(message)
}

/// The kinds of payload that a peer can send. Only tests use this type, to feed any bytes to the decoders. In normal
/// operation the call determines the kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Payload {
    AppendEntries,
    AppendEntriesReply,
    /// A vote request.
    Vote,
    VoteReply,
    /// A chunk of a snapshot, without its data.
    InstallSnapshot,
    InstallSnapshotReply,
}

impl Payload {
    pub const ALL: [Self; 6] = [
        Self::AppendEntries,
        Self::AppendEntriesReply,
        Self::Vote,
        Self::VoteReply,
        Self::InstallSnapshot,
        Self::InstallSnapshotReply,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::AppendEntries => "append-entries",
            Self::AppendEntriesReply => "append-entries-reply",
            Self::Vote => "vote",
            Self::VoteReply => "vote-reply",
            Self::InstallSnapshot => "install-snapshot",
            Self::InstallSnapshotReply => "install-snapshot-reply",
        }
    }

    /// Decodes a message of this kind as if it came from a peer, and encodes it again.
    ///
    /// # Errors
    /// Why it can't be decoded.
    pub fn read_and_write(self, payload: &[u8]) -> Result<Vec<u8>, String> {
        fn again<M: DeserializeOwned + Serialize>(payload: &[u8]) -> Result<Vec<u8>, String> {
            decode::<M>(payload).and_then(|message| encode(&message).map_err(|error| error.to_string()))
        }
        match self {
            Self::AppendEntries => again::<AppendEntriesRequest<TypeConfig>>(payload),
            Self::AppendEntriesReply => again::<AppendReply>(payload),
            Self::Vote => again::<VoteRequest<TypeConfig>>(payload),
            Self::VoteReply => again::<VoteResponse<TypeConfig>>(payload),
            Self::InstallSnapshot => again::<Chunk>(payload),
            Self::InstallSnapshotReply => again::<ChunkReply>(payload),
        }
    }
}
