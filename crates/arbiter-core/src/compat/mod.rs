//! What only nodes and logs of earlier releases need: their rules, and their sentences where this program has types.
//!
//! `apply` replays each entry by the rules of its time, so that all nodes compute the same state. What this directory does for a released
//! version is therefore a format, and must never change. No other code of the crate names a feature, or reads a sentence.

mod addresses;
pub mod counters;
pub mod denials;
pub mod detours;
mod evidence;
pub mod feature;
mod first_rules;
pub(crate) mod history;
mod hold_downs;
mod operations;
mod outcomes;
mod records;
mod recovered;
mod restarts;
mod routes;

use crate::state::ClusterState;
use feature::Feature;

impl ClusterState {
    /// Whether the log has this feature yet.
    pub const fn has(&self, feature: Feature) -> bool {
        feature.is_in(self.rules_version)
    }
}
