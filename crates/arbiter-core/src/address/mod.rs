//! An address that moves between two gateways, and what depends on it.
//!
//! Only the gateway with the address reaches the far end. So the probes of the other one are lost, and this proves nothing. [`judge`]
//! corrects the verdicts on both paths. The planner then works as for a route. The evidence stays as it was reported, and
//! [`crate::check`] draws its own conclusions from it. [`Keeper`] decides on each gateway whether its tunnel is opened or closed.

mod keeper;
#[cfg(test)]
mod tests;
mod verdicts;

pub use keeper::{Keeper, KeeperInputs, Order};
pub(crate) use verdicts::judge;
pub use verdicts::{SHOWN_LATE_MS, has_arrived, is_waiting};
