//! What only nodes and logs of earlier releases need. Those have sentences where this program has types.
//!
//! The words in this folder are a format, and must never change. No other code reads a sentence.

mod addresses;
pub mod denials;
pub mod detours;
mod evidence;
mod outcomes;
