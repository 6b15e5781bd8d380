//! Checks the guarantees S1, S2, S3 and S5 of docs/safety.md over a history of calls to EC2.
//!
//! The checks know nothing about the cluster: not how the nodes agree, and not whether they are simulated. Whoever records a cluster
//! describes its calls as [`Call`]s, in the order in which they were sent or arrived. The simulation, the partition tests, the demo, the
//! lab, and the tests of the planner, the control loop and `arbiterd` do so. What only one of them can see, such as the evidence of an
//! intent, it checks itself.
//!
//! The model checker is the exception. It has no histories, because it explores states, and each state can have many of them.

mod call;
mod s1;
mod s2;
mod s3;
mod s5;
#[cfg(test)]
mod tests;

pub use call::{After, Call, Change};
pub use s1::{older_calls, one_writer_at_a_time};
pub use s2::{Intent, Intents, calls_without_intent};
pub use s3::{Quiet, calls_in_quiet_pauses};
pub use s5::{Restart, two_stopped_at_once, unrequested_stops};

/// A violated guarantee.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Violation {
    /// As docs/internals/proof.md names it: `S1` … `S7`, `L1` … `L3`, `T1`, `T2` or `D1`.
    pub invariant: &'static str,
    /// What happened.
    pub says: String,
}

impl Violation {
    pub const fn new(invariant: &'static str, says: String) -> Self {
        Self { invariant, says }
    }
}
