//! The detours of this node's gateway: while its own tunnel fails, its packets for the site go through another gateway.
//!
//! ```text
//!  probes of the own tunnel ──┐
//!  probes of the link ────────┼─► decision (`arbiter_core::detour`) ─► a route in this host's kernel
//!  control loop: other paths ─┘                                     └─► control loop: reports to all nodes
//! ```

mod guard;
mod host;
mod kernel;
mod parts;
mod pings;
mod readiness;
mod routes;
mod task;

pub use guard::guard_detours;
pub use host::{DetourHost, ThisHost};
pub use parts::routed_within;
pub use pings::Link;
pub use readiness::{check_link, check_own_tunnels};
pub use routes::{DETOURS_TABLE, DetourRoutes, masquerades, present_detours, set_detours};
pub use task::DetourTask;
