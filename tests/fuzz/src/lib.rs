//! Fuzz targets: one for each decoder of data from files, peers, clients, EC2 and the command line.
//!
//! A target accepts any bytes. It panics if the decoder panics, refuses data without a reason, or if accepted data changes when it is
//! written and read again. Time, memory and stack are limited from outside, by `driver` or by libFuzzer.
//!
//! There are two ways to run the targets. `scripts/fuzz` and `scripts/test` use the driver of this crate, with the stable toolchain. Its
//! inputs are mutated seeds, and depend only on the seed number and the round. `cargo fuzz` looks for inputs that reach new code, and needs
//! the nightly toolchain.

pub mod driver;
pub mod mutator;
pub mod targets;

use mutator::Shape;
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decoded {
    /// The input was accepted, at least in part.
    Accepted,
    Refused,
}

#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// Also the name of its directory of seeds.
    pub name: &'static str,
    pub run: fn(&[u8]) -> Decoded,
    pub shape: Shape,
    /// Typical parts of its input, which the mutator inserts.
    pub words: &'static [&'static str],
    /// How many times slower it is than the others. It gets that many times fewer inputs.
    pub cost: u64,
}

/// Panics if the error has no message.
pub fn says_why(error: impl std::fmt::Display) -> Decoded {
    let words = error.to_string();
    assert!(words.chars().any(char::is_alphabetic), "an error without a message: `{words}`");
    Decoded::Refused
}

/// The directory with the seeds of a target.
pub fn seeds_of(target: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("seeds").join(target)
}
