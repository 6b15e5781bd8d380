//! Takes out of the state what today's rules have recorded, and earlier ones did not.

use super::versions::{ADDRESS_TRIES, HOLD_DOWNS, RESOURCE_IDENTITY, TRIALS};
use crate::state::{ClusterState, InstanceRecord, Reason, Tries};

/// `before`: the state before the entry.
pub(super) fn forget(state: &mut ClusterState, before: &ClusterState) {
    let rules = before.rules_version;
    if rules < HOLD_DOWNS {
        forget_those_of_version_9(state);
    }
    if rules < TRIALS {
        forget_those_of_version_8(state);
    }
    if rules < ADDRESS_TRIES {
        forget_those_of_version_7(state, before);
    }
    if rules < RESOURCE_IDENTITY {
        forget_those_of_version_2(state, before);
    }

    // Only a forgotten fact has made such a record.
    state
        .instances
        .retain(|id, record| before.instances.contains_key(id) || *record != InstanceRecord::default());
}

fn forget_those_of_version_9(state: &mut ClusterState) {
    state.hold_downs.retain(|_, hold| hold.reason != Reason::Outage);
    state.instances.values_mut().for_each(|record| record.contested = None);
}

fn forget_those_of_version_8(state: &mut ClusterState) {
    state.availability = None;
    state.assignments.values_mut().for_each(|assignment| assignment.trial = None);
    state.instances.values_mut().for_each(|record| record.returned = None);
    state.overrides.overruled.clear();
    state.overrides.leave.iter_mut().for_each(|leave| leave.owner = None);
}

fn forget_those_of_version_7(state: &mut ClusterState, before: &ClusterState) {
    for assignment in state.assignments.values_mut() {
        assignment.tries = Tries::default();
        assignment.own.iter_mut().for_each(|own| own.by = None);
    }

    // A new policy does not greet its receivers.
    if state.policy_version != before.policy_version {
        state.told.clone_from(&before.told);
        state.owed.clear();
        state.incidents.clone_from(&before.incidents);
    }
}

fn forget_those_of_version_2(state: &mut ClusterState, before: &ClusterState) {
    state.overrides.drain_times.clear();
    state.slot.iter_mut().for_each(|slot| slot.before = None);

    for (id, record) in &mut state.instances {
        record.installed = None;
        record.missed = None;
        record.start_refused = None;

        // A start that EC2 has acknowledged ends the series.
        if record.started != before.instances.get(id).and_then(|record| record.started) {
            record.start_tries = 0;
        }
    }
}
