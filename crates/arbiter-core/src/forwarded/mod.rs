//! Forwarded probes: packets with the source of a route's subnet, which a gateway injects into its own uplink.
//!
//! ```text
//!  policy ─► targets ─► sender ─► report ─► assessment ─► planner, trials, BFD, detours, outputs
//!                        │  ▲
//!                        ▼  │ sightings
//!                       kernel
//! ```

mod assessment;
mod assessor;
mod attempt;
mod facts;
mod packets;
mod sender;
mod targets;

pub use assessment::{Assessment, Assessments, Fault, Gap, Place, Proof};
pub use assessor::assess;
pub use attempt::TICK_MS;
pub use facts::{Facts, Measured, Measurement, Outcome, ProbeKey, Relayed, Results, Role};
pub use packets::{Loss, Packet, Packets, Reach, Stage};
pub use sender::{Due, Sender, Sighting};
pub use targets::{PROBES_MAX, Targets, Uncovered, far_end_probe, sources};
