//! The availability of each route within a period.

use super::{Disruption, Ledger, Period};
use crate::forwarded::Targets;
use crate::ids::RouteId;
use crate::policy::Policy;
use crate::time::UnixMs;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// The part of the period for which the ledger has all outages. `None` if there is none.
    pub recorded: Option<Period>,
    /// Failovers up to this time had to make room, if it is within that part.
    pub failovers_forgotten_until: Option<UnixMs>,
    pub routes: Vec<RouteAvailability>,
    /// Cut to the period, the oldest first.
    pub outages: Vec<Outage>,
    pub failovers: Vec<Disruption>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    pub record: Disruption,
    /// It has not ended, and the period reaches to the present. So its length is not final.
    pub is_ongoing: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteAvailability {
    pub route: RouteId,
    /// For how long the cluster has watched it.
    pub watched_ms: u64,
    /// For how long it has not, because it had no leader, or its forwarded probes could not tell.
    pub unwatched_ms: u64,
    /// In outages and failovers.
    pub stopped_ms: u64,
    pub longest_ms: u64,
    pub outages: usize,
    pub failovers: usize,
    /// By the present policy, a probe follows its packets to a host.
    pub is_measured: bool,
}

impl RouteAvailability {
    /// In millionths, rounded down: only a route without any interruption has a million.
    pub fn available_ppm(&self) -> Option<u64> {
        let available_ms = u128::from(self.watched_ms.saturating_sub(self.stopped_ms));
        u64::try_from((available_ms * 1_000_000).checked_div(self.watched_ms.into())?).ok()
    }
}

impl Ledger {
    pub fn summary(&self, policy: &Policy, asked: Period, now: UnixMs) -> Summary {
        let records = &self.records;
        let from = self.written.from.max(records.outages.forgotten_until).max(records.gaps.forgotten_until);
        let Some(recorded) = asked.within(Period { from, to: now }) else { return Summary::default() };

        let outages = self.outages(recorded, now);
        let is_within = |at: UnixMs| recorded.from <= at && at < recorded.to;
        let failovers: Vec<_> =
            records.failovers.records.iter().filter(|it| is_within(it.period.from)).cloned().collect();

        let targets = Targets::of(policy);
        let stops = by_route(outages.iter().map(|outage| &outage.record));
        let moves = by_route(failovers.iter());
        let routes = policy.routes.iter().filter_map(|route| {
            let added = records.added.get(&route.id).copied().unwrap_or_default();
            let life = recorded.within(Period { from: added, to: now })?;
            let stops = stops.get(&route.id).map_or(&[][..], Vec::as_slice);
            let gaps = self.gaps_of(&route.id, now);
            let moves = moves.get(&route.id).map_or(&[][..], Vec::as_slice);
            let counted = availability(&route.id, life, stops, &gaps, moves);
            Some(RouteAvailability { is_measured: targets.covers(policy, &route.id), ..counted })
        });
        Summary {
            recorded: Some(recorded),
            failovers_forgotten_until: Some(records.failovers.forgotten_until)
                .filter(|at| *at > recorded.from),
            routes: routes.collect(),
            outages,
            failovers,
        }
    }

    fn gaps_of(&self, route: &RouteId, now: UnixMs) -> Vec<Period> {
        let recorded = self.records.gaps.records.iter();
        let own = recorded.filter(|gap| gap.routes.is_empty() || gap.routes.contains(route));
        let open = self.records.open_gaps.iter().filter(|gap| gap.routes.contains(route));

        let open = open.map(|gap| Period { to: now, ..gap.period });
        own.map(|gap| gap.period).chain(open).chain(self.gap_until(now)).collect()
    }

    /// The outages within a period. Those of the same routes that overlap are one: several nodes have seen it.
    fn outages(&self, period: Period, now: UnixMs) -> Vec<Outage> {
        let past = self.records.outages.records.iter().map(|it| (it.period, it, false));
        let open = self.records.open.iter().map(|it| (Period { to: now, ..it.period }, it, period.to == now));
        let mut all: Vec<_> = past
            .chain(open)
            .filter_map(|(whole, record, is_ongoing)| Some((whole.within(period)?, record, is_ongoing)))
            .collect();
        all.sort_by_key(|(part, ..)| *part);

        let mut joined: Vec<Outage> = Vec::new();
        let mut newest: BTreeMap<&BTreeSet<RouteId>, usize> = BTreeMap::new();
        for (part, record, is_ongoing) in all {
            let before = newest.get(&record.routes).and_then(|place| joined.get_mut(*place));
            if let Some(before) = before.filter(|before| part.from <= before.record.period.to) {
                before.record.period.to = before.record.period.to.max(part.to);
                before.is_ongoing |= is_ongoing;
            } else {
                newest.insert(&record.routes, joined.len());
                joined.push(Outage { record: Disruption { period: part, ..record.clone() }, is_ongoing });
            }
        }
        joined
    }
}

fn by_route<'a>(records: impl Iterator<Item = &'a Disruption>) -> BTreeMap<&'a RouteId, Vec<Period>> {
    let mut periods: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for record in records {
        for route in &record.routes {
            periods.entry(route).or_default().push(record.period);
        }
    }
    periods
}

/// An outage within a gap was seen by a node without a leader. So that time counts as watched.
fn availability(
    route: &RouteId,
    life: Period,
    stops: &[Period],
    gaps: &[Period],
    failovers: &[Period],
) -> RouteAvailability {
    let total_ms = |periods: &[Period]| periods.iter().map(|it| it.ms()).sum::<u64>();
    let outages = Period::union(stops.iter().filter_map(|it| it.within(life)));
    let stops = Period::union(outages.iter().chain(failovers).filter_map(|it| it.within(life)));
    let stops_and_gaps = Period::union(gaps.iter().chain(&stops).filter_map(|it| it.within(life)));

    let stopped_ms = total_ms(&stops);
    let unwatched_ms = total_ms(&stops_and_gaps) - stopped_ms;
    RouteAvailability {
        route: route.clone(),
        watched_ms: life.ms() - unwatched_ms,
        unwatched_ms,
        stopped_ms,
        longest_ms: stops.iter().map(|it| it.ms()).max().unwrap_or(0),
        outages: outages.len(),
        failovers: failovers.len(),
        is_measured: false,
    }
}
