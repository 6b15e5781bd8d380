//! The outages and failovers of the last years, for `arbiterctl report` and the status page. No decision reads them.
//!
//! `apply` copies them from entries that the log has anyway. The history has the same, but forgets it within days of trouble.

mod ledger;
mod period;
mod summary;
#[cfg(test)]
mod tests;

pub use ledger::{Disruption, Ledger};
pub use period::Period;
pub use summary::{Outage, RouteAvailability, Summary};
