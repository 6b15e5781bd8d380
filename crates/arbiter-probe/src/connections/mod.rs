//! Watches the users' [connection attempts](arbiter_core::connections) in the kernel of this node's gateway.

mod host;
mod task;

pub use host::{HostTap, watch_host};
pub use task::{Capture, Tap, watch};
