//! The control loop. It makes a plan from the nodes' reports, commits the planned changes, and only then makes the calls.
//!
//! | step | modules |
//! |---|---|
//! | observe: the reports of all nodes, the provider, and this node's permissions | [`observe`], [`provider_view`], [`permissions`] |
//! | lead: which node leads, and under which epoch | [`lead`] |
//! | decide: a plan from the evidence | [`arbiter_core::plan`] |
//! | act: planned actions become committed intents, calls and outcomes | [`calls`], [`dispatch`], [`proposals`] |
//! | answer: operators, status pages and examinations | [`control`], [`snapshot`], [`examinations`] |
//!
//! [`arbiter`] is the loop that takes these steps in this order. Each module owns its data and does not depend on the loop. What takes time
//! runs in [`tasks`]. Everything outside the process is behind a trait in [`ports`].

mod arbiter;
mod calls;
mod claims;
mod control;
mod counters;
mod digest;
mod dispatch;
mod lead;
mod log_clock;
pub mod next_failure;
mod observe;
mod permissions;
pub mod planted;
mod ports;
mod preflight;
mod proposals;
mod provider_view;
#[cfg(feature = "raft")]
mod raft;
mod snapshot;
mod stages;
mod tasks;
mod validity;
pub mod watchdog;

pub use arbiter::{prepare, start};
pub use control::{Control, OtherProbes};
pub use counters::{BOUNDS_MS, Counters, Histogram, Stage};
pub use observe::Settings;
pub use ports::{Ports, clock, consensus, examiner, prober, provider, transport, upstream};
pub use preflight::PreflightResult;
#[cfg(feature = "raft")]
pub use raft::RaftConsensus;
pub use snapshot::{PlanInputs, Snapshot, alarms_about_nodes};
pub use stages::Stages;
pub use tasks::{Answer, AskError};
pub use validity::Validity;
