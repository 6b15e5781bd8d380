//! Compares the probes of two policies.

use arbiter_core::policy::{Path, Policy, Probe, ProbeKind, ProbeRole, Subject};
use arbiter_core::probe::sends_the_same;
use std::collections::BTreeMap;

/// The required probes of each subject.
pub(super) struct RequiredProbes<'a>(BTreeMap<&'a Subject, Vec<&'a Probe>>);

impl<'a> RequiredProbes<'a> {
    pub fn of(policy: &'a Policy) -> Self {
        let mut by_subject: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for probe in policy.probes.iter().filter(|probe| probe.role == ProbeRole::Required) {
            by_subject.entry(&probe.subject).or_default().push(probe);
        }
        Self(by_subject)
    }

    pub fn all(&self, subject: &Subject) -> &[&'a Probe] {
        self.0.get(subject).map_or(&[], Vec::as_slice)
    }

    /// Those that would notice a cut.
    pub fn watching(&self, subject: &Subject) -> impl Iterator<Item = &'a Probe> {
        self.all(subject).iter().copied().filter(|probe| watches(probe))
    }
}

fn watches(probe: &Probe) -> bool {
    probe.kind != ProbeKind::Forwarding && !probe.kind.is_bgp()
}

/// The paths and gateways that both policies have, each with its old and its new name.
pub(super) fn renamed_subjects(old: &Policy, new: &Policy) -> Vec<(Subject, Subject)> {
    let paths = new.paths.iter().filter_map(|path| {
        let is_renamed = |it: &&Path| it.target == path.target && new.path(&it.id).is_none();
        let before = old.path(&path.id).or_else(|| old.paths.iter().find(is_renamed))?;
        Some((Subject::Path(before.id.clone()), Subject::Path(path.id.clone())))
    });
    let gateways = new.machines().filter_map(|gateway| {
        let before = old.machine_of_node(gateway.node)?;
        Some((Subject::Gateway(before.id.clone()), Subject::Gateway(gateway.id.clone())))
    });
    paths.chain(gateways).collect()
}

/// Whether no probe comes, goes or changes. A new name or a further observer is no change.
pub(super) fn are_alike(old: &[&Probe], new: &[&Probe]) -> bool {
    let is_kept = |before: &&Probe| new.iter().any(|after| continues(before, after));
    old.iter().all(is_kept) && !new.iter().any(|after| is_new(old, after))
}

/// The probes of one subject that must still become `Up`: all that are new, and at least one that would notice a cut.
///
/// A session is added before its router is configured, so it counts only if nothing else watches.
pub(super) fn awaited<'a>(
    old: &[&Probe],
    new: &[&'a Probe],
    is_up: impl Fn(&Probe) -> bool,
) -> Vec<&'a Probe> {
    let is_watched = new.iter().any(|probe| watches(probe) && is_up(probe));
    let is_needed = |probe: &Probe| !is_watched || !probe.kind.is_session() && is_new(old, probe);
    new.iter().copied().filter(|probe| is_needed(probe) && !is_up(probe)).collect()
}

fn is_new(old: &[&Probe], probe: &Probe) -> bool {
    !old.iter().any(|before| continues(before, probe))
}

fn continues(before: &Probe, after: &Probe) -> bool {
    sends_the_same(before, after)
        && before.other_targets == after.other_targets
        && before.observers.iter().all(|node| after.observers.contains(node))
}
