//! How good a line is that works: its loss and its round trip.
//!
//! A [`Meter`] gets the answers to one probe, and tests them against the limits of the path. Its result is a [`Line`], which goes into
//! reports and evidence. [`crate::verdict::line`] compares the lines of two paths.

mod facts;
mod meter;
mod sequential;

#[cfg(test)]
mod tests;

pub use facts::{LOSSES_KEPT, Line, Losses, Spell};
pub use meter::Meter;
