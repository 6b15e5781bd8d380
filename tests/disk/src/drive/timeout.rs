//! How long both kinds of recordings wait for a step.

use std::time::Duration;

/// The timeout of every wait, long enough for a busy machine and `strace`.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
