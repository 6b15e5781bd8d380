//! Sends messages that take longer than openraft waits.
//!
//! openraft 0.9 gives each message one heartbeat interval. Then it cancels the message and sends the same entries again
//! from the start. On a slow network they would never arrive, and neither would anything behind them. So a long message
//! continues when openraft cancels it. When openraft sends the same entries again, the peer gets a heartbeat, so that
//! it still hears its leader, and openraft waits for the message that is already being sent.
//!
//! A short message is sent again, but without the entries that have come since. A peer with a slow disk answers at once if it has stored all
//! entries of a message. If each repetition had a new one, it would never answer in time, and nothing would be committed.

use super::Failure;
use crate::types::{LogId, TypeConfig, Vote};
use futures::future::BoxFuture;
use openraft::error::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use std::time::Duration;

/// A message up to this length is sent again each time. At 10 Mbit/s it takes about 50 ms.
pub(super) const SHORT_BYTES: usize = 64 * 1024;

/// The slowest supported network: 8 Mbit/s. The longest message (8 MiB) then has eight seconds, which is less than the
/// time limit of a call on the peer.
const SLOWEST_BYTES_PER_MS: usize = 1024;

pub(super) type AppendResult = Result<AppendEntriesResponse<u64>, Failure<RaftError<u64>>>;

/// Which entries a message has.
#[derive(Clone, Copy)]
pub(super) struct Span {
    vote: Vote,
    after: Option<LogId>,
    last: Option<LogId>,
}

/// A long message to one peer. Each peer has at most one. Dropping it cancels it; openraft does this with the whole
/// connection when the leadership or the membership changes.
pub(super) struct Transfer {
    pub(super) span: Span,
    /// The peer's answer. It must end by itself, after [`timeout_for`].
    pub(super) answer: BoxFuture<'static, AppendResult>,
}

impl Span {
    pub(super) fn of(request: &AppendEntriesRequest<TypeConfig>) -> Self {
        Self { vote: request.vote, after: request.prev_log_id, last: last_of(request) }
    }

    /// Whether the request starts with the same entries. A leader has only one log, so it is enough to compare the position.
    pub(super) fn has_same_start(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        (self.vote, self.after) == (request.vote, request.prev_log_id)
    }

    /// Removes the later entries from a request with the same start.
    pub(super) fn cut(&self, request: &mut AppendEntriesRequest<TypeConfig>) {
        request.entries.retain(|entry| Some(entry.log_id) <= self.last);
    }

    /// Converts the answer to this message into an answer to a request that may contain more entries.
    pub(super) fn as_answer_to(
        &self,
        last: Option<LogId>,
        answer: AppendEntriesResponse<u64>,
    ) -> AppendEntriesResponse<u64> {
        match answer {
            AppendEntriesResponse::Success if self.last < last => {
                AppendEntriesResponse::PartialSuccess(self.last)
            }
            answer => answer,
        }
    }
}

pub(super) fn last_of(request: &AppendEntriesRequest<TypeConfig>) -> Option<LogId> {
    request.entries.last().map(|entry| entry.log_id)
}

/// The timeout for a message of this length.
pub(super) fn timeout_for(bytes: usize, usual: Duration) -> Duration {
    usual + Duration::from_millis(u64::try_from(bytes / SLOWEST_BYTES_PER_MS).unwrap_or(u64::MAX))
}

/// The request without its entries: a heartbeat.
pub(super) fn heartbeat(request: &AppendEntriesRequest<TypeConfig>) -> AppendEntriesRequest<TypeConfig> {
    AppendEntriesRequest {
        vote: request.vote,
        prev_log_id: request.prev_log_id,
        entries: Vec::new(),
        leader_commit: request.leader_commit,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::replaced_log::tests::{self, at};

    fn request(after: u64, last: u64) -> AppendEntriesRequest<TypeConfig> {
        tests::request(after, after + 1..=last)
    }

    #[test]
    fn the_answer_covers_only_the_entries_in_the_message() {
        let sent = Span::of(&request(3, 5));
        let success = || AppendEntriesResponse::Success;
        assert!(sent.has_same_start(&request(3, 7)) && !sent.has_same_start(&request(4, 7)));
        assert_eq!(sent.as_answer_to(last_of(&request(3, 5)), success()), success());
        assert_eq!(sent.as_answer_to(last_of(&request(3, 4)), success()), success());
        let part = AppendEntriesResponse::PartialSuccess(Some(at(5)));
        assert_eq!(sent.as_answer_to(last_of(&request(3, 7)), success()), part);
        let conflict = || AppendEntriesResponse::Conflict;
        assert_eq!(sent.as_answer_to(last_of(&request(3, 7)), conflict()), conflict());
    }
}
