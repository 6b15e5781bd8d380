//! The timers of the hold-down. Each doubles with each further failure.
//!
//! | after | first | longest | counted from |
//! |---|---|---|---|
//! | an outage | `failback_after` | `failback_max` | when the path is `Up` again |
//! | a degraded link | 4 × `failback_after` | 6 × `failback_max` | when the line is good again |
//! | a black hole | `failback_max`; for an address, `retry_after` | a day | the failure |
//! | a move that has not helped a route's probe | 3 × `failback_max` | a day | that move |
//! | a failover of an address that has not helped | `retry_after` | a day | the move back |

use super::{Address, Timing};

/// So an address whose probes never answer again is moved twice a day.
const HOLD_MAX_MS: u64 = 86_400_000;

fn doubled(first_ms: u64, failures: u32, longest_ms: u64) -> u64 {
    first_ms.saturating_mul(1 << failures.saturating_sub(1).min(32)).min(longest_ms)
}

impl Address {
    /// `tried_ms`: for how long all its tries have lasted so far.
    pub(crate) fn retry_wait_ms(&self, tried_ms: u64) -> u64 {
        tried_ms.min(HOLD_MAX_MS).max(self.retry_after_ms)
    }
}

impl Timing {
    pub fn failback_wait_ms(&self, outages: u32) -> u64 {
        doubled(self.failback_after_ms, outages.min(17), self.failback_max_ms.max(self.failback_after_ms))
    }

    /// A degraded link stays bad for longer than a cut one stays cut.
    pub fn probation_ms(&self, times_bad: u32) -> u64 {
        let first_ms = if times_bad == 0 { 0 } else { self.failback_after_ms.saturating_mul(4) };
        doubled(first_ms, times_bad.min(16), self.failback_max_ms.saturating_mul(6))
    }

    /// Only a trial shows the repair, and each failed one costs traffic.
    pub fn black_hole_wait_ms(&self, address: Option<&Address>, failures: u32) -> u64 {
        doubled(address.map_or(self.failback_max_ms, |address| address.retry_after_ms), failures, HOLD_MAX_MS)
    }

    /// `lost_ms`: for how long the probe had been lost at that move.
    pub(crate) fn dead_host_wait_ms(&self, lost_ms: u64) -> u64 {
        self.failback_max_ms.saturating_mul(3).max(lost_ms).min(HOLD_MAX_MS)
    }
}
