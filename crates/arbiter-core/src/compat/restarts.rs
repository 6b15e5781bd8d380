//! Where earlier rules stop and start an instance otherwise.

use super::feature::Feature;
use crate::evidence::InstanceFacts;
use crate::planted::{Bug, planted};
use crate::state::ClusterState;

impl ClusterState {
    /// The first rules assume that each stop has happened.
    pub(crate) const fn knows_stop_outcomes(&self) -> bool {
        self.has(Feature::StopOutcomes)
    }

    /// The first rules forget the starts once EC2 has acknowledged one.
    pub(crate) const fn counts_starts(&self) -> bool {
        self.has(Feature::CountedStarts)
    }

    /// The first rules start only what the cluster has stopped.
    pub(crate) const fn starts_without_own_stop(&self) -> bool {
        self.has(Feature::CountedStarts)
    }

    /// Earlier rules stop a gateway although no majority remains.
    pub(crate) const fn spares_majority(&self) -> bool {
        self.has(Feature::CarefulStops)
    }

    /// Earlier rules stop a gateway at which somebody else points routes.
    pub(crate) fn spares_contested(&self) -> bool {
        self.has(Feature::ContestedGateways) && !planted(Bug::ContestedStopped)
    }

    /// Earlier rules take any other silent node of a zone for a failure of that zone.
    pub(crate) const fn compares_silences(&self) -> bool {
        self.has(Feature::CarefulStops)
    }

    /// Earlier rules give a gateway that boots no more time than another one.
    pub(crate) const fn waits_for_boot(&self, facts: &InstanceFacts) -> bool {
        facts.initializing && self.has(Feature::CarefulStops)
    }

    /// Why EC2 would refuse a restart. The first rules don't ask.
    pub(crate) fn restart_refusal<'a>(&self, facts: &'a InstanceFacts) -> Option<&'a str> {
        facts.restart_refused.as_deref().filter(|_| self.knows_stop_outcomes())
    }

    /// The first rules hold the restart lock until EC2 has acknowledged a start, even if no stop has happened.
    pub(crate) fn only_a_start_unlocks(&self) -> bool {
        planted(Bug::RefusedStopHolds) || !self.knows_stop_outcomes()
    }
}
