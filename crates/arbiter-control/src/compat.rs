//! What differs while the log follows the rules of an earlier release.

use arbiter_core::compat::feature::Feature;
use arbiter_core::state::{BATCH_LIMIT, ClusterState};

/// Older nodes could not read a detour in the history.
pub(crate) const fn records_detours(state: &ClusterState) -> bool {
    state.has(Feature::DetourEvents)
}

/// Older nodes read only one record in an entry.
pub(crate) const fn records_per_entry(state: &ClusterState) -> usize {
    if state.has(Feature::BatchedBookkeeping) { BATCH_LIMIT } else { 1 }
}

/// Older nodes could not read the record of a claim.
pub(crate) const fn records_claims(state: &ClusterState) -> bool {
    state.has(Feature::Claims)
}
