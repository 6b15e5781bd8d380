//! Outages that wake nobody. A probe needs seconds to confirm a loss, so a short one is over before it has been seen for long enough.
//! `report` lists it all the same.

use crate::recorder::{LASTS_MS, LOOK_EVERY_MS};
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
            self.follow_failover(route, traffic, wall);
        }
    }

    fn follow(&mut self, route: &RouteId, traffic: &Traffic, wall: UnixMs) {
        let changed = wall.minus_ms(traffic.for_ms);
        if traffic.flow == Flow::Stopped {
            self.stops.entry(route.clone()).or_insert_with(|| (changed, traffic.evidence.clone()));
            return;
        }

        // The result of a move is due within seconds, and may show that the loss has gone on.
        let awaits_result = traffic.unmeasured_ms.is_some_and(|unmeasured_ms| unmeasured_ms < LASTS_MS);
        if !awaits_result && let Some((from, cause)) = self.stops.remove(route) {
            let period = Period { from, to: changed };

            // Whether a look meets a move is chance, and sees only a part of what that has ended.
            let has_moved = traffic.on_path_ms <= wall.since_ms(from) + LOOK_EVERY_MS;
            if !has_moved || period.ms() >= LASTS_MS {
                self.add(route, period, &cause);
            }
        }
    }

    fn follow_failover(&mut self, route: &RouteId, traffic: &Traffic, wall: UnixMs) {
        let recent = traffic.interruption.as_ref().filter(|interruption| interruption.ended_ms < KEPT_MS);
        if let Some(interruption) = recent.filter(|_| !self.stops.contains_key(route)) {
            let period = Period {
                from: wall.minus_ms(interruption.began_ms),
                to: wall.minus_ms(interruption.ended_ms),
            };
            self.add(route, period, &interruption.cause);
        }
    }

    /// A stop and a move can show parts of the same loss.
    fn add(&mut self, route: &RouteId, period: Period, cause: &str) {
        let mut own = self.over.iter_mut().filter(|(other, ..)| other == route).map(|(_, known, _)| known);
        match own.find(|known| known.within(period).is_some()) {
            Some(known) => *known = Period { from: known.from.min(period.from), to: known.to.max(period.to) },
            None if period.ms() > 0 => self.over.push((route.clone(), period, cause.to_owned())),
            None => {}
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
    use arbiter_core::flow::Interruption;
    use arbiter_core::state::LAST_RELEASED_RULES;

    fn flowing() -> Traffic {
        Traffic { flow: Flow::Flows, on_path_ms: 60_000, ..Traffic::default() }
    }

    fn after(looks: impl IntoIterator<Item = (Traffic, u64)>) -> Interruptions {
        let mut interruptions = Interruptions::default();
        for (traffic, at_ms) in looks {
            interruptions.look(
                &Flows::from([("private-1".into(), traffic)]),
                &BTreeSet::new(),
                UnixMs(at_ms),
            );
        }
        interruptions
    }

    /// A loss that has begun at 10 s, and was seen for one look.
    fn after_a_loss(lasted_ms: u64, has_moved: bool) -> Interruptions {
        let stopped = Traffic { flow: Flow::Stopped, for_ms: lasted_ms - 1_000, ..flowing() };
        let back = if has_moved { Traffic { on_path_ms: 0, ..flowing() } } else { flowing() };
        after([(stopped, 9_000 + lasted_ms), (back, 10_000 + lasted_ms)])
    }

    fn upgraded() -> ClusterState {
        ClusterState {
            rules_version: LAST_RELEASED_RULES + 1,
            availability: Some(Ledger::new(UnixMs(0))),
            ..ClusterState::default()
        }
    }

    fn periods(interruptions: &Interruptions) -> Vec<[u64; 2]> {
        let unrecorded = interruptions.unrecorded(&upgraded());
        unrecorded.iter().map(|outage| [outage.period.from.0, outage.period.to.0]).collect()
    }

    #[test]
    fn a_loss_is_recorded_once() {
        let (mut state, interruptions) = (upgraded(), after_a_loss(7_000, false));
        let [outage] = &interruptions.unrecorded(&state)[..] else { panic!("{interruptions:?}") };
        assert_eq!(outage.period, Period { from: UnixMs(10_000), to: UnixMs(17_000) });

        state.availability.as_mut().unwrap().add_outage(outage.period, &outage.routes, "");
        assert_eq!(interruptions.unrecorded(&state), []);
    }

    #[test]
    fn a_short_loss_is_an_outage_unless_a_failover_has_ended_it() {
        assert_eq!(periods(&after_a_loss(2_000, false)), [[10_000, 12_000]]);
        assert!(periods(&after_a_loss(2_000, true)).is_empty());
        assert_eq!(periods(&after_a_loss(7_000, true)), [[10_000, 17_000]]);
    }

    #[test]
    fn the_wait_for_a_slow_router_is_recorded_once() {
        let look = |at_ms: u64| {
            let late =
                Interruption { began_ms: at_ms - 10_000, ended_ms: at_ms - 13_500, cause: String::new() };
            (Traffic { interruption: Some(late), ..flowing() }, at_ms)
        };
        assert_eq!(periods(&after([15_000, 16_000, 17_000].map(look))), [[10_000, 13_500]]);
    }
}
