//! Sends the [forwarded probes](arbiter_core::forwarded) of this node's gateway, and follows them through its kernel.

mod course;
mod frames;
mod host;
mod obstacle;
mod ports;
mod size;
mod tap;
mod task;

pub(crate) use frames::PORT;
pub use host::{HostWire, Tally};
pub use task::{ForwardedTask, Wire};
