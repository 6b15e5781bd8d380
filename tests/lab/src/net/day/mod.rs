//! An ordinary day: lines that are full or blink, firewalls, and the traffic of both subnets. One lab measures one [`Row`] with one [`Column`].
//!
//! The traffic is measured at its ends, and the moves in EC2's call log. `scripts/bench day` runs all labs, and judges the results.

mod call;
mod measured;
mod policy;
mod row;
mod run;
mod setup;
mod timeline;

pub use measured::{Column, Connections, Measured, Notice, OfSubnet, Severity};
pub use row::Row;
pub(super) use run::measure;
pub(super) use timeline::LOOK_EVERY;

use std::path::PathBuf;

/// What a lab needs to know to play a row.
#[derive(Debug, Clone)]
pub(super) struct Day {
    pub row: Row,
    pub column: Column,
    /// It renders the files of the routers.
    pub arbiterctl: PathBuf,
    /// Whether the routes of the policy name their subnets.
    pub subnets: bool,
    pub firewalls: bool,
}
