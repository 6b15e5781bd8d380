//! Which route tables a selection by tags gets.
//!
//! Tags are easy to get wrong, and EC2's lists are eventually consistent. So a tag alone never makes the cluster change a route, and never
//! makes it forget one at once:
//!
//! * A table is taken only if its route points at one of the selection's paths, and no node needs that route for its own traffic.
//! * A table without the tags is kept for [`KEPT_MS`], and for as long as an operator has placed its route.
//! * A selection without a list, or with an empty one, keeps its tables.

mod follower;
mod own_traffic;
mod tables;
mod words;

pub use follower::{Follower, completed};
pub use own_traffic::takes_own_traffic;
pub use tables::{FoundTable, KEPT_MS, Listed};
pub use words::{alarms, cautions, fate};

#[cfg(test)]
mod tests;
