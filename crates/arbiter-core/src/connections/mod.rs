//! The users' TCP connection attempts, and their replies. A gateway follows a bounded sample of them.
//!
//! ```text
//!  kernel ─► tracker ─► report ─► assessment ─► trials, warnings
//!               ▲          │
//!               └──────────┘ the pairs of the other gateways
//! ```

mod sample;
#[cfg(test)]
mod tests;
mod tracker;

pub use sample::{LastSeen, Lost, PAIRS_MAX, Pair, RECENT_MS, RETRANSMITTED_MS, Record, Sample};
pub use tracker::{Segment, Step, Tracker};
