//! Why a call was not sent.

use serde::{Deserialize, Serialize};

/// A call that was not sent, and never will be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NotSent {
    pub cause: NotSentCause,
    /// For people.
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotSentCause {
    /// Its commit took too long, or its host stood still.
    Late,
    /// The client's own rate limit has held it back.
    RateLimited,
    /// The provider's client had no credentials or no connection, or can't make such a call.
    Provider,
}
