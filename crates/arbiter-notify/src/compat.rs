//! What differs while the log follows the rules of an earlier release. Its nodes would ignore what is newer, and their states would differ.

use arbiter_core::command::IncidentRecord;
use arbiter_core::compat::feature::Feature;
use arbiter_core::state::ClusterState;

pub(crate) fn records_problems(state: &ClusterState) -> bool {
    state.has(Feature::Problems)
}

/// Whether a problem that is open can be recorded again, with another cause or other routes.
pub(crate) fn records_changes(state: &ClusterState) -> bool {
    state.has(Feature::Outages)
}

/// Whether a leader can record what a node has told without one.
pub(crate) fn records_episodes(state: &ClusterState) -> bool {
    state.has(Feature::Outages)
}

/// Takes out of a record what the log can't hold.
pub(crate) fn fit(record: &mut IncidentRecord, state: &ClusterState) {
    if !state.has(Feature::Availability) {
        record.flowed.clear();
        record.changed_wall_ms.clear();
    }
    if state.has(Feature::Outages) {
        return;
    }

    record.ended_wall_ms.clear();
    for incident in &mut record.began {
        incident.since_wall_ms = None;
        incident.routes.clear();
    }

    // A receiver counts as told only when it has heard everything.
    for receiver in std::mem::take(&mut record.owed).keys() {
        record.told.remove(receiver);
    }
}
