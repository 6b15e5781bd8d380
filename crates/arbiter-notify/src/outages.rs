//! When the stopped traffic of one site is worth waking somebody, and when that is over. Every node keeps track, so that it can take over at any time.

use crate::interruptions::Interruptions;
use crate::recorder::LASTS_MS;
use arbiter_core::availability::Period;
use arbiter_core::command::Incident;
use arbiter_core::flow::{Flow, Flows, Traffic};
use arbiter_core::ids::RouteId;
use arbiter_core::time::{MonoMs, UnixMs};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// An outage begins when the traffic was stopped at so many looks within `WINDOW_MS`. In a row they take five seconds, and a failover is
/// over by then. A line that is down for a sixth of the time has as many, although each stop is noticed late.
const LOOKS: usize = 6;
const WINDOW_MS: u64 = 60_000;

/// It ends when the traffic has been back for this long for each stop within the window. So a line that fails again and again is one outage.
const CALM_MS: u64 = 5_000;
const CALM_MAX_MS: u64 = 20_000;

/// The most times between two stops that are kept, each counted once for each of its routes. One entry of the log must take them all.
const FLOWED_MAX: usize = 2_000;

#[derive(Debug, Default)]
pub(crate) struct Outages {
    /// The routes whose traffic has been stopped within the window.
    routes: BTreeMap<RouteId, Track>,
    /// The routes in the log's record.
    recorded: BTreeSet<RouteId>,
    /// When the traffic of the last outage came back.
    ended: UnixMs,
    /// The same for each route that is still in the record.
    came_back: BTreeMap<RouteId, UnixMs>,
    /// The newest times in which traffic has flowed between two stops.
    flowed: VecDeque<(Period, RouteId)>,
    pub interruptions: Interruptions,
}

#[derive(Debug, Default)]
struct Track {
    /// The looks at which it was stopped, each with the beginning of that stop. Those of an outage that is over don't count again.
    looks: VecDeque<(MonoMs, UnixMs)>,
    /// The first look of each stop.
    stops: VecDeque<MonoMs>,
    is_stopped: bool,
    /// What has last shown it to this process.
    evidence: Option<String>,
    /// Since when it is out.
    out_since: Option<UnixMs>,
    /// Since when its traffic is back.
    back_since: Option<(MonoMs, UnixMs)>,
    /// When its last stop has ended.
    flows_since: Option<UnixMs>,
}

/// The outage of one route.
pub(crate) struct Out<'a> {
    pub route: &'a RouteId,
    pub since: UnixMs,
    /// What has last shown it.
    pub evidence: &'a str,
    /// Its traffic comes and goes.
    pub flaps: bool,
}

impl Outages {
    pub fn look(&mut self, flows: &Flows, recorded: Option<&Incident>, now: MonoMs, wall: UnixMs) {
        self.adopt(recorded, wall);
        for (route, _) in flows.iter().filter(|(_, traffic)| traffic.flow == Flow::Stopped) {
            self.routes.entry(route.clone()).or_default();
        }
        self.routes.retain(|route, track| {
            let Some(traffic) = flows.get(route) else {
                self.ended = wall;
                return false;
            };
            self.flowed.extend(track.end_of_flow(traffic, wall).map(|period| (period, route.clone())));
            if let Some(back) = track.look(traffic, now, wall) {
                self.ended = back;
                self.came_back.insert(route.clone(), back);
            }
            track.out_since.is_some() || !track.looks.is_empty() || !track.stops.is_empty()
        });
        self.flowed.drain(..self.flowed.len().saturating_sub(FLOWED_MAX));

        let out = self.routes.iter().filter(|(_, track)| track.out_since.is_some()).map(|(route, _)| route);
        self.interruptions.look(flows, &out.collect(), wall);
    }

    /// For a new record with these routes: when those have stopped that it adds, and those have come back that it drops.
    pub fn changes(&self, routes: &BTreeSet<RouteId>) -> BTreeMap<RouteId, UnixMs> {
        let stopped = routes
            .difference(&self.recorded)
            .filter_map(|route| Some((route.clone(), self.routes.get(route)?.out_since?)));
        let back = self
            .recorded
            .difference(routes)
            .filter_map(|route| Some((route.clone(), *self.came_back.get(route)?)));
        stopped.chain(back).collect()
    }

    /// `since`: the beginning of an outage. A route that has joined it later can have had its first stop up to a window before.
    pub fn flowed_since(&self, since: UnixMs) -> Vec<(Period, BTreeSet<RouteId>)> {
        let mut routes: BTreeMap<Period, BTreeSet<RouteId>> = BTreeMap::new();
        for (period, route) in
            self.flowed.iter().filter(|(period, _)| period.from.plus_ms(WINDOW_MS) >= since)
        {
            routes.entry(*period).or_default().insert(route.clone());
        }
        routes.into_iter().collect()
    }

    /// Takes over the changes of a record. The leader may have seen more, or this process has only just started.
    pub fn adopt(&mut self, recorded: Option<&Incident>, wall: UnixMs) {
        let routes = recorded.map(|it| it.routes.clone()).unwrap_or_default();
        for route in routes.difference(&self.recorded) {
            let since = recorded.and_then(|it| it.since_wall_ms).unwrap_or(wall);
            self.routes.entry(route.clone()).or_default().out_since.get_or_insert(since);
        }

        // The leader has seen these stay back. This process may lose sight of them before its own wait is over.
        for route in self.recorded.difference(&routes) {
            let ended = self.routes.get_mut(route).and_then(Track::end);
            self.ended = ended.unwrap_or(self.ended);
        }
        self.came_back.retain(|route, _| routes.contains(route));
        self.recorded = routes;
    }

    /// Whether this process has seen a route stop that is out. Otherwise it only has a record, which may be outdated.
    pub fn is_seen(&self) -> bool {
        self.routes.values().any(|track| track.out_since.is_some() && track.evidence.is_some())
    }

    /// When the traffic of an outage came back. `wall` if this process has not seen that.
    pub fn end_of(&self, outage: &Incident, wall: UnixMs) -> UnixMs {
        if Some(self.ended) > outage.since_wall_ms { self.ended } else { wall }
    }

    pub fn all(&self) -> impl Iterator<Item = Out<'_>> {
        self.routes.iter().filter_map(|(route, track)| {
            let flaps = track.stops.len() > 1
                && track.looks.front().map(|it| it.1) != track.looks.back().map(|it| it.1);
            let evidence = track.evidence.as_deref().unwrap_or("it was seen to stop, and not to return");
            Some(Out { route, since: track.out_since?, evidence, flaps })
        })
    }
}

/// Also if nothing proves yet that the packets arrive, as in the trial of a move. But who can't see the traffic goes by what was seen last.
/// And a loss that has only become doubtful goes on until it has been so for a while.
fn ends_a_stop(traffic: &Traffic) -> bool {
    let is_still_lost =
        traffic.flow == Flow::Unknown && traffic.measured_ms.is_some() && traffic.for_ms < LASTS_MS;
    traffic.flow != Flow::Stopped && !traffic.is_blind && !is_still_lost
}

impl Track {
    /// If the traffic has just stopped again, returns the time in which it has flowed.
    fn end_of_flow(&mut self, traffic: &Traffic, wall: UnixMs) -> Option<Period> {
        let changed = wall.minus_ms(traffic.for_ms);
        if ends_a_stop(traffic) {
            self.flows_since.get_or_insert(changed);
        }
        let from = self.flows_since.take_if(|_| traffic.flow == Flow::Stopped)?;
        (from < changed).then_some(Period { from, to: changed })
    }

    /// If the outage ends now, returns when the traffic came back.
    fn look(&mut self, traffic: &Traffic, now: MonoMs, wall: UnixMs) -> Option<UnixMs> {
        self.looks.retain(|(at, _)| now.since_ms(*at) < WINDOW_MS);
        self.stops.retain(|at| now.since_ms(*at) < WINDOW_MS);
        let changed = wall.minus_ms(traffic.for_ms);
        let was_stopped = std::mem::replace(&mut self.is_stopped, traffic.flow == Flow::Stopped);
        if self.is_stopped {
            self.stops.extend((!was_stopped).then_some(now));
            let began = self.looks.back().filter(|_| was_stopped).map_or(changed, |(_, began)| *began);
            self.looks.push_back((now, began));
            self.evidence = Some(traffic.evidence.clone());

            // Probes confirm a loss late, and then know its age. A single look may meet a process that has just started.
            let has_lasted = was_stopped && traffic.measured_ms.is_some() && traffic.for_ms >= LASTS_MS;
            let first = self.looks.front().filter(|_| self.looks.len() >= LOOKS || has_lasted);
            self.out_since = self.out_since.or(first.map(|(_, began)| *began));
        }

        let may_be_stopped = self.is_stopped || self.back_since.is_none() && !ends_a_stop(traffic);
        if may_be_stopped || self.out_since.is_none() {
            self.back_since = None;
            return None;
        }
        let (back, _) = *self.back_since.get_or_insert((now, changed));
        let stops = u64::try_from(self.stops.len().max(1)).unwrap_or(u64::MAX);
        if now.since_ms(back) < CALM_MS.saturating_mul(stops).min(CALM_MAX_MS) {
            return None;
        }
        self.end()
    }

    /// Ends the outage if the traffic is back, and returns since when it is.
    fn end(&mut self) -> Option<UnixMs> {
        let (_, back) = self.back_since.take()?;
        self.looks.clear();
        self.out_since = None;
        Some(back)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which an outage begins or ends, if the traffic does this at each second.
    fn changes(seconds: u64, at: impl Fn(u64) -> Traffic) -> Vec<u64> {
        let (mut outages, mut changes) = (Outages::default(), Vec::new());
        for second in 0..seconds {
            let flows = Flows::from([("private-1".into(), at(second))]);
            outages.look(&flows, None, MonoMs(second * 1_000), UnixMs(second * 1_000));
            if outages.all().count() != changes.len() % 2 {
                changes.push(second);
            }
        }
        changes
    }

    fn stopped_if(is_stopped: bool) -> Traffic {
        Traffic { flow: if is_stopped { Flow::Stopped } else { Flow::Flows }, ..Traffic::default() }
    }

    #[test]
    fn a_failover_is_no_outage_and_the_second_outage_is_one_too() {
        assert_eq!(changes(100, |second| stopped_if((10..15).contains(&second))), [0_u64; 0]);
        assert_eq!(
            changes(200, |second| stopped_if(second < 45 || (80..120).contains(&second))),
            [5, 50, 85, 125]
        );
    }

    #[test]
    fn a_loss_that_probes_confirm_late_is_an_outage_by_its_age() {
        let confirmed_at = |first: u64| {
            move |second: u64| match second {
                _ if !(first..19).contains(&second) => stopped_if(false),
                _ => Traffic { for_ms: (second - 10) * 1_000, measured_ms: Some(0), ..stopped_if(true) },
            }
        };
        assert_eq!(changes(100, confirmed_at(16)), [17, 24]);
        assert_eq!(changes(100, confirmed_at(13)), [15, 24]);
    }

    #[test]
    fn an_outage_goes_on_while_its_loss_is_briefly_in_doubt() {
        let at = |second: u64| match second {
            10..13 => Traffic { for_ms: (second - 10) * 1_000, measured_ms: Some(0), ..Traffic::default() },
            _ => stopped_if(second < 10),
        };
        assert_eq!(changes(100, at), [5, 18]);
    }

    #[test]
    fn a_line_that_comes_and_goes_is_one_outage() {
        assert_eq!(changes(200, |second| stopped_if(second < 90 && second % 6 < 3)), [8, 107]);
        assert_eq!(changes(300, |second| stopped_if(second < 200 && second % 10 == 0)), [50, 211]);
    }

    #[test]
    fn an_outage_ends_with_its_record_if_the_traffic_is_back() {
        let record = serde_json::json!({
            "key": "traffic", "urgency": "critical", "code": "", "subject": "", "what": "", "detail": "", "effect": "", "advice": "",
            "routes": ["private-1"],
        });
        let record: Incident = serde_json::from_value(record).unwrap();
        for is_stopped in [true, false] {
            let mut outages = Outages::default();
            outages.adopt(Some(&record), UnixMs(0));
            let track = outages.routes.values_mut().next().unwrap();
            track.look(&stopped_if(is_stopped), MonoMs(1_000), UnixMs(1_000));

            outages.adopt(None, UnixMs(2_000));
            assert_eq!(outages.all().count(), usize::from(is_stopped));
        }
    }

    #[test]
    fn an_outage_lasts_while_this_node_is_blind() {
        let blind = Traffic { is_blind: true, ..Traffic::default() };
        let at = |second| if (10..100).contains(&second) { blind.clone() } else { stopped_if(second < 10) };
        assert_eq!(changes(200, at), [5, 105]);
    }

    #[test]
    fn a_route_that_was_seen_to_return_is_not_called_stopped_while_this_node_is_blind() {
        let blind = Traffic { is_blind: true, ..Traffic::default() };
        let at = |second| if second >= 12 { blind.clone() } else { stopped_if(second < 10) };
        assert_eq!(changes(200, at), [5, 15]);
    }

    #[test]
    fn the_time_between_two_stops_is_known_unless_this_node_is_blind() {
        let unknown = Traffic::default();
        let blind = Traffic { is_blind: true, ..Traffic::default() };

        for (between, is_known) in [(stopped_if(false), true), (unknown, true), (blind, false)] {
            let mut outages = Outages::default();
            for second in 0..80 {
                let traffic = if second % 43 < 3 { stopped_if(true) } else { between.clone() };
                let flows = Flows::from([("private-1".into(), traffic)]);
                outages.look(&flows, None, MonoMs(second * 1_000), UnixMs(second * 1_000));
            }

            let period = Period { from: UnixMs(3_000), to: UnixMs(43_000) };
            let expected = is_known.then(|| (period, ["private-1".into()].into()));
            assert_eq!(outages.flowed_since(UnixMs(0)), Vec::from_iter(expected), "{between:?}");
        }
    }
}
