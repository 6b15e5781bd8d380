//! Which probes of a new policy are old ones under another name. They keep what they know: a new probe needs an answer before it counts,
//! so a tunnel that had failed would be `Unknown` again.

use super::ProbeTiming;
use crate::ids::ProbeId;
use crate::policy::Probe;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Whether two probes send the same packets at the same times.
pub fn sends_the_same(one: &Probe, other: &Probe) -> bool {
    (one.target, &one.kind, one.source, &one.interface)
        == (other.target, &other.kind, other.source, &other.interface)
        && ProbeTiming::from(one) == ProbeTiming::from(other)
}

/// Stores what belongs to a renamed probe under its new name. `running` gives the probe that a value belongs to.
pub fn follow_renames<T>(
    by_name: &mut BTreeMap<ProbeId, T>,
    running: impl Fn(&T) -> Option<Probe>,
    wanted: &[Probe],
) {
    let names: BTreeSet<&ProbeId> = wanted.iter().map(|probe| &probe.id).collect();
    let mut gone: BTreeMap<IpAddr, Vec<Probe>> = BTreeMap::new();
    for old in by_name.iter().filter(|(id, _)| !names.contains(id)).filter_map(|(_, value)| running(value)) {
        gone.entry(old.target).or_default().push(old);
    }

    for new in wanted {
        if !by_name.contains_key(&new.id)
            && let Some(candidates) = gone.get_mut(&new.target)
            && let Some(place) = candidates.iter().position(|old| sends_the_same(old, new))
            && let Some(value) = by_name.remove(&candidates.swap_remove(place).id)
        {
            by_name.insert(new.id.clone(), value);
        }
    }
}
