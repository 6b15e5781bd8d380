//! The replies to reads. A node that is cut off answers too, with its own view.

use super::error::CallError;
use arbiter_proto::v1::{self, Answered};
use std::time::Duration;

/// A node waits 2 s for the leader's word, and then answers by itself. One that needs longer than this has probably stalled.
pub const STATUS_WITHIN: Duration = Duration::from_secs(4);

/// Whether a majority is to confirm what a command reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Confirmation {
    /// `--stale`: the first node that answers gives its own view.
    Waived,
    /// The command only shows the view, and says so if it is stale.
    Preferred,
    /// The command changes something. A stale view must decide neither what it sends, nor how it ends.
    Required,
}

#[derive(Debug)]
pub enum View<A> {
    /// It is confirmed, or need not be.
    Accepted(A),
    /// No endpoint had a confirmed view. This is the newest other one, and what each endpoint has said.
    Stale(A, CallError),
}

/// A reply that says whether a majority has confirmed it.
pub trait Reply {
    /// The time after which the next endpoint is asked, however long the command may wait.
    const EXPECTED_WITHIN: Option<Duration> = None;

    fn answered(&self) -> Option<&Answered>;

    /// Whether only a majority can change what it shows.
    fn needs_majority(&self) -> bool {
        true
    }
}

impl Reply for v1::StatusReply {
    const EXPECTED_WITHIN: Option<Duration> = Some(STATUS_WITHIN);

    fn answered(&self) -> Option<&Answered> {
        self.answered.as_ref()
    }
}

macro_rules! replies {
    ($($name:ident),*) => {$(
        impl Reply for v1::$name {
            fn answered(&self) -> Option<&Answered> {
                self.answered.as_ref()
            }
        }
    )*};
}

replies!(AvailabilityReply, DoctorReply, ExplainReply, GetPolicyReply, HistoryReply, PreviewReply);

/// The stale replies so far.
pub(super) struct Fallback<A> {
    /// With the index of its endpoint.
    pub newest: Option<(usize, A)>,
    pub with_reasons: Vec<Answered>,
}

impl<A: Reply> Fallback<A> {
    /// Returns a confirmed reply. The error says why this one is stale.
    pub fn sift(&mut self, endpoint: usize, reply: A) -> Result<A, String> {
        let answered = reply.answered().cloned().unwrap_or_default();
        if answered.linearizable {
            return Ok(reply);
        }

        let kept = self.newest.as_ref().and_then(|(_, kept)| kept.answered());
        if kept.is_none_or(|kept| kept.applied < answered.applied) {
            self.newest = Some((endpoint, reply));
        }
        if !answered.stale_because.is_empty() {
            self.with_reasons.push(answered.clone());
        }
        Err(answered.stale_because)
    }
}
