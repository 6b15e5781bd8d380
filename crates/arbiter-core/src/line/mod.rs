//! How good a line is that works: its loss and its round trip.
//!
//! A [`Meter`] gets the answers to one probe, and tests them against the limits of the path. Its result is a [`LineQuality`], which goes into
//! reports and evidence. [`crate::verdict::line`] compares the lines of two paths.
//!
//! The meter also gets the [`Counters`] of the tunnel. Loss and delay that the line's own load explains make it full, and not bad.

mod carried;
mod facts;
mod load;
mod meter;
mod pace;
mod sequential;
mod strain;

#[cfg(test)]
mod load_tests;
#[cfg(test)]
mod pace_tests;
#[cfg(test)]
mod tests;

pub use carried::{Carried, Count};
pub use facts::{LOSSES_KEPT, LineQuality, Losses, Spell};
pub use load::{Counters, Silence};
pub use meter::Meter;
