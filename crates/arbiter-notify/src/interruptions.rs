//! Outages that wake nobody. A probe needs seconds to confirm a loss, so a short one is over before it has been seen for long enough.
//! `report` lists it all the same.

use crate::recorder::LASTS_MS;
use arbiter_core::availability::{Disruption, Period};
use arbiter_core::flow::{Flow, Flows, Traffic};
use arbiter_core::ids::RouteId;
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use std::collections::{BTreeMap, BTreeSet};

/// A leader has recorded one within this time, also after an election.
const KEPT_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(crate) struct Interruptions {
    /// For each route whose traffic has not been seen to flow again: since when, and why.
    stops: BTreeMap<RouteId, (UnixMs, String)>,
    over: Vec<(RouteId, Period, String)>,
}

impl Interruptions {
    /// `out`: the routes whose outage is told to the receivers.
    pub fn look(&mut self, flows: &Flows, out: &BTreeSet<&RouteId>, wall: UnixMs) {
        self.stops.retain(|route, _| flows.contains_key(route) && !out.contains(route));
        self.over.retain(|(_, period, _)| wall.since_ms(period.to) < KEPT_MS);

        for (route, traffic) in flows.iter().filter(|(route, _)| !out.contains(route)) {
            self.follow(route, traffic, wall);
        }
    }

    fn follow(&mut self, route: &RouteId, traffic: &Traffic, wall: UnixMs) {
        let changed = UnixMs(wall.0.saturating_sub(traffic.for_ms));
        if traffic.flow == Flow::Stopped {
            self.stops.entry(route.clone()).or_insert_with(|| (changed, traffic.evidence.clone()));
            return;
        }

        // The result of a move is due within seconds, and may show that the loss has gone on.
        let awaits_result = traffic.unmeasured_ms.is_some_and(|unmeasured_ms| unmeasured_ms < LASTS_MS);
        if !awaits_result && let Some((from, cause)) = self.stops.remove(route) {
            let period = Period { from, to: changed };
            self.over.extend((period.ms() >= LASTS_MS).then(|| (route.clone(), period, cause)));
        }
    }

    /// Those that the log lacks. Routes that begin and end in the same seconds share a record.
    pub fn unrecorded(&self, state: &ClusterState) -> Vec<Disruption> {
        let Some(ledger) = state.availability.as_ref().filter(|_| state.takes_new_entries()) else {
            return Vec::new();
        };

        let mut together = BTreeMap::new();
        for (route, period, cause) in
            self.over.iter().filter(|(route, period, _)| !ledger.has_outage(route, *period))
        {
            let seconds = [period.from, period.to].map(|at| at.0 / 1_000);
            let new = Disruption { period: *period, routes: BTreeSet::new(), cause: cause.clone() };
            together.entry(seconds).or_insert(new).routes.insert(route.clone());
        }
        together.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::availability::Ledger;
    use arbiter_core::state::LAST_RELEASED_RULES;

    /// A loss that has begun at 10 s, and was seen for one look.
    fn after_a_loss(lasted_ms: u64) -> Interruptions {
        let mut interruptions = Interruptions::default();
        let stopped = Traffic { flow: Flow::Stopped, for_ms: lasted_ms - 1_000, ..Traffic::default() };
        let flowing = Traffic { flow: Flow::Flows, ..Traffic::default() };

        for (traffic, at_ms) in [(stopped, 9_000 + lasted_ms), (flowing, 10_000 + lasted_ms)] {
            interruptions.look(
                &Flows::from([("private-1".into(), traffic)]),
                &BTreeSet::new(),
                UnixMs(at_ms),
            );
        }
        interruptions
    }

    #[test]
    fn a_loss_that_has_lasted_is_recorded_once() {
        let mut state = ClusterState {
            rules_version: LAST_RELEASED_RULES + 1,
            availability: Some(Ledger::new(UnixMs(0))),
            ..ClusterState::default()
        };
        assert_eq!(after_a_loss(LASTS_MS - 1).unrecorded(&state), []);

        let interruptions = after_a_loss(7_000);
        let [outage] = &interruptions.unrecorded(&state)[..] else { panic!("{interruptions:?}") };
        assert_eq!(outage.period, Period { from: UnixMs(10_000), to: UnixMs(17_000) });

        state.availability.as_mut().unwrap().add_outage(outage.period, &outage.routes, "");
        assert_eq!(interruptions.unrecorded(&state), []);
    }
}
