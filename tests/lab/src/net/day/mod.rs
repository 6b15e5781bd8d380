//! An ordinary day: lines that are full or blink, firewalls, and the traffic of both subnets. One lab measures one [`Row`] with one [`Column`].
//!
//! The traffic is measured at its ends, and the moves in EC2's call log. `scripts/bench day` runs all labs, and judges the results.

mod call;
mod measured;
mod policy;
mod row;
mod run;
mod settings;
mod setup;
mod timeline;

pub(super) use call::millis;
pub use measured::{Column, Connections, Measured, Notice, OfSubnet, Severity};
pub use row::Row;
pub(super) use run::measure;
pub(super) use settings::{Day, Extra};
pub(super) use setup::{TIMEOUT, prepare};
pub(super) use timeline::{LOOK_EVERY, Timeline};
