//! An office's traffic meets planned moves, and faults that no ping through a tunnel shows. One lab measures one [`Case`].
//!
//! The lab is that of an ordinary [`day`](super::day) with stateful firewalls, and a real `arbiterctl` gives the commands.
//! `scripts/bench office` runs all cases, and judges the results.

mod case;
mod maintenance;
mod moves;
mod nat;
mod observed;
mod outage;
mod run;
mod throughput;
pub(super) mod users;

pub use case::Case;
pub use observed::{BadDrain, Ending, Observed, Outage, Tally};
pub(super) use run::measure;
