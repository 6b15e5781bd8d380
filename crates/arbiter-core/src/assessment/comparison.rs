//! Only a difference between paths is a fault of a path. What fails alike everywhere is a filter at the site, or a fault of the site.

use super::forwarded_probes::{Assessor, Comparison};
use crate::forwarded::{Measurement, far_end_probe};
use crate::policy::Route;

impl Assessor<'_> {
    pub fn compare_paths(&self, route: &Route, lost: &Measurement) -> Comparison {
        let delivered = lost.outcome.reach.delivered;
        if delivered.is_empty() {
            return Comparison::Differs;
        }
        if self.policy.address_of(&lost.key.path).is_some() {
            // Both of its paths have the same tunnel.
            return Comparison::Alike;
        }

        let others: Vec<&Measurement> = self.on_other_paths(route, lost).collect();
        let mut answered = others.iter().filter(|other| !other.outcome.reach.delivered.is_empty());
        if answered.clone().any(|other| delivered.loss(other.outcome.reach.delivered).is_none()) {
            return Comparison::Alike;
        }

        // The first attempt that shows a loss has lost packets from its beginning.
        let is_newer = |other: &Measurement| other.age_ms < lost.for_ms.max(lost.age_ms);
        if answered.clone().any(|other| is_newer(other) && lost.age_ms < other.for_ms) {
            return Comparison::Differs;
        }

        // A path without routes may get no replies any more, and its first new result shows that.
        let is_used =
            |other: &Measurement| self.state.assignments.values().any(|at| at.path == other.key.path);
        let has_news = others.iter().any(|other| is_newer(other));
        if answered.any(|other| is_used(other) || !has_news) { Comparison::Due } else { Comparison::Differs }
    }

    /// The probes to the same host, or to the far ends.
    fn on_other_paths(&self, route: &Route, lost: &Measurement) -> impl Iterator<Item = &Measurement> {
        let is_to_host = self.policy.is_probed_host(lost.key.target);
        let has_same_target = move |other: &&Measurement| match is_to_host {
            true => other.key.target == lost.key.target,
            false => !self.policy.is_probed_host(other.key.target) && route.paths.contains(&other.key.path),
        };
        self.measured
            .values()
            .copied()
            .filter(|other| other.key.path != lost.key.path)
            .filter(has_same_target)
    }

    /// Whether the far end is the first of several targets of the tunnel's ping, and nothing shows that it has lived during the loss.
    pub fn may_be_dead_target(&self, lost: &Measurement) -> bool {
        let ping = far_end_probe(self.policy, &lost.key.path);
        if self.policy.is_probed_host(lost.key.target)
            || ping.is_none_or(|ping| ping.other_targets.is_empty())
        {
            return false;
        }

        // Probes take turns, so one that has replies before and after may have missed the whole outage.
        let is_within_loss = |other: &Measurement| (lost.age_ms + 1..lost.for_ms).contains(&other.age_ms);
        !self.probes_to(lost.key.target).any(|other| {
            is_within_loss(other)
                && lost.outcome.reach.delivered.loss(other.outcome.reach.delivered).is_some()
        })
    }
}
