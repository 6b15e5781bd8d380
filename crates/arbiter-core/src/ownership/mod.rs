//! One owner for each route, also if two clusters name it. They share nothing but the route table, so a tag there holds their claims.
//!
//! ```text
//!                      reads a newer claim                 its challenge has no reply
//!  claims ─► OWNER ───────────────────────► YIELDS ───────────────────────────────────► claims again
//!            replies to challenges          challenges the owner from time to time
//! ```
//!
//! The log records the generation of the cluster's claim on each table. All else follows from the tag, which every node reads.

mod claim;
mod contest;
mod owners;
#[cfg(test)]
mod tests;

pub use claim::Claimant;
pub use contest::WriteResult;
pub use owners::{Duties, OwnerTags, Owners, TagWrite};

/// The key of the tag on a route table.
pub const OWNER_TAG: &str = "route-arbiter-owner";
