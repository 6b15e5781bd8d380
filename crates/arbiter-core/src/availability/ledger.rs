//! What the replicated state keeps, and how each kind of entry changes it.

use super::Period;
use crate::ids::{RouteId, RouteKey};
use crate::policy::Policy;
use crate::time::UnixMs;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The most records of each kind: five a day for a year.
pub(super) const RECORDS_MAX: usize = 2_000;

/// The most names of routes in them. That is about a megabyte, which each snapshot contains.
const NAMES_MAX: usize = 40_000;

/// A longer cause is cut. That of two failed paths has about 250 characters.
const CAUSE_CHARS_MAX: usize = 400;

/// A leader writes an entry each minute. After twice this time without one, there was no leader, also if no node has seen that.
const GAP_MS: u64 = 120_000;

/// Routes that change within this time share a record. A node looks at the traffic once a second.
const TOGETHER_MS: u64 = 1_000;

/// A failover that takes longer has an outage of its own, unless a detour has carried the traffic meanwhile.
const FAILOVER_MS_MAX: u64 = 5_000;

/// An outage, or a failover. A failover lasts from the failure of a `Down` path until the route has moved. Any other one is a moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disruption {
    pub period: Period,
    pub routes: BTreeSet<RouteId>,
    pub cause: String,
}

impl Disruption {
    fn new(period: Period, routes: BTreeSet<RouteId>, cause: &str) -> Self {
        Self { period, routes, cause: cause.chars().take(CAUSE_CHARS_MAX).collect() }
    }
}

/// Records of one kind, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Series {
    pub records: VecDeque<Disruption>,
    /// The end of the newest record that had to make room.
    pub forgotten_until: UnixMs,
}

impl Series {
    /// Makes `open` have exactly these routes, and takes the records of those that it no longer has.
    fn set_open(
        &mut self,
        open: &mut Vec<Disruption>,
        routes: &BTreeSet<RouteId>,
        changed: impl Fn(&RouteId) -> UnixMs,
        cause: &str,
    ) {
        let mut new = routes.clone();

        for record in open.iter_mut() {
            for (at, back) in by_time(&record.routes - routes, &changed) {
                self.push(Disruption::new(Period { to: at, ..record.period }, back, &record.cause));
            }
            record.routes.retain(|route| new.remove(route));
        }
        open.retain(|record| !record.routes.is_empty());

        for (at, began) in by_time(new, &changed) {
            open.push(Disruption::new(Period { from: at, to: at }, began, cause));
        }
    }

    fn push(&mut self, record: Disruption) {
        self.records.push_back(record);

        let mut names: usize = self.records.iter().map(|it| it.routes.len()).sum();
        while (self.records.len() > RECORDS_MAX || names > NAMES_MAX)
            && let Some(oldest) = self.records.pop_front()
        {
            names -= oldest.routes.len();
            self.forgotten_until = self.forgotten_until.max(oldest.period.to);
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Records {
    pub outages: Series,
    /// The outages that go on. Their periods have no end yet.
    pub open: Vec<Disruption>,
    pub failovers: Series,
    /// The times in which some routes were not measured. Those without routes had no leader, and count for all.
    pub gaps: Series,
    /// Those that go on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub open_gaps: Vec<Disruption>,
    /// When each route came that is newer than the ledger.
    pub added: BTreeMap<RouteId, UnixMs>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// From the first entry that it has seen to the newest one.
    pub(super) written: Period,
    #[serde(with = "crate::shared::one")]
    pub(super) records: Arc<Records>,
}

impl Ledger {
    pub fn new(now: UnixMs) -> Self {
        Self { written: Period { from: now, to: now }, records: Arc::default() }
    }

    fn records(&mut self) -> &mut Records {
        Arc::make_mut(&mut self.records)
    }

    /// The time since the newest entry, if it shows that there was no leader.
    pub(super) fn gap_until(&self, now: UnixMs) -> Option<Period> {
        Some(Period { from: self.written.to, to: now }).filter(|gap| gap.ms() > GAP_MS)
    }

    /// A leader has written an entry.
    pub fn advance(&mut self, now: UnixMs) {
        // A leader whose clock was far ahead has made a gap that reaches into the future.
        let is_undone = |gap: &Disruption| gap.period.from <= now && now.plus_ms(GAP_MS) < gap.period.to;
        if self.records.gaps.records.back().is_some_and(is_undone)
            && let Some(gap) = self.records().gaps.records.pop_back()
        {
            self.written.to = gap.period.from;
        }

        if let Some(gap) = self.gap_until(now) {
            self.records().gaps.push(Disruption::new(gap, BTreeSet::new(), ""));
        }
        self.written.to = self.written.to.max(now);
    }

    /// The traffic of exactly these routes is stopped now. `changed`: when a route has stopped, or has come back.
    pub fn set_stopped(
        &mut self,
        routes: &BTreeSet<RouteId>,
        changed: impl Fn(&RouteId) -> UnixMs,
        cause: &str,
    ) {
        let Records { open, outages, .. } = self.records();
        outages.set_open(open, routes, changed, cause);
    }

    /// The same for the routes that are unmeasured now.
    pub fn set_unmeasured(&mut self, routes: &BTreeSet<RouteId>, changed: impl Fn(&RouteId) -> UnixMs) {
        let Records { open_gaps, gaps, .. } = self.records();
        gaps.set_open(open_gaps, routes, changed, "");
    }

    pub fn unmeasured(&self) -> BTreeSet<&RouteId> {
        self.records.open_gaps.iter().flat_map(|gap| &gap.routes).collect()
    }

    /// A line that comes and goes is told as one outage. This takes a time in which it has worked out of the outages that are over.
    pub fn take_out(&mut self, flowed: Period, routes: &BTreeSet<RouteId>) {
        let outages = &mut self.records().outages;
        let is_hit = |it: &Disruption| it.period.within(flowed).is_some() && !it.routes.is_disjoint(routes);
        let hit: VecDeque<Disruption>;
        (hit, outages.records) = std::mem::take(&mut outages.records).into_iter().partition(is_hit);

        for Disruption { period, routes: stopped, cause } in hit {
            let parts = [
                (Period { to: flowed.from, ..period }, &stopped & routes),
                (period, &stopped - routes),
                (Period { from: flowed.to, ..period }, &stopped & routes),
            ];
            for (period, routes) in
                parts.into_iter().filter(|(part, routes)| part.ms() > 0 && !routes.is_empty())
            {
                outages.push(Disruption::new(period, routes, &cause));
            }
        }
    }

    /// Whether a recorded outage of this route overlaps a period.
    pub fn has_outage(&self, route: &RouteId, period: Period) -> bool {
        let mut open = self.records.open.iter().filter(|outage| outage.period.from < period.to);
        let mut past =
            self.records.outages.records.iter().filter(|outage| outage.period.within(period).is_some());
        open.any(|outage| outage.routes.contains(route)) || past.any(|outage| outage.routes.contains(route))
    }

    /// The routes whose outage goes on.
    pub fn stopped(&self) -> BTreeSet<RouteId> {
        self.records.open.iter().flat_map(|outage| &outage.routes).cloned().collect()
    }

    /// The last time at which the cluster is known to have had a leader.
    pub const fn newest_entry(&self) -> UnixMs {
        self.written.to
    }

    pub fn has_gap(&self, period: Period) -> bool {
        self.records.gaps.records.iter().any(|gap| gap.period == period)
    }

    /// An outage that a node has seen without a leader. Others may have seen the same one.
    pub fn add_outage(&mut self, period: Period, routes: &BTreeSet<RouteId>, cause: &str) {
        self.records().outages.push(Disruption::new(period, routes.clone(), cause));
    }

    pub fn add_gap(&mut self, period: Period, routes: BTreeSet<RouteId>) {
        self.records().gaps.push(Disruption::new(period, routes, ""));
    }

    /// The routes of one entry with one cause share a record. `down_ms`: for how long their path has lost all packets.
    pub fn add_failover(&mut self, route: &RouteId, at: UnixMs, down_ms: u64, cause: &str) {
        let from = if down_ms < FAILOVER_MS_MAX { at.minus_ms(down_ms) } else { at };
        let new = Disruption::new(Period { from, to: at }, BTreeSet::from([route.clone()]), cause);
        let failovers = &mut self.records().failovers;

        let mut of_entry = failovers.records.iter_mut().rev().take_while(|it| it.period.to == at);
        match of_entry.find(|it| it.period == new.period && it.cause == new.cause) {
            Some(same) => same.routes.extend(new.routes),
            None => failovers.push(new),
        }
    }

    /// The provider has confirmed the newest failover of this route.
    pub fn end_failover(&mut self, route: &RouteId, at: UnixMs) {
        let newest_first = self.records().failovers.records.iter_mut().rev();
        let mut recent = newest_first.take_while(|it| at.since_ms(it.period.to) < FAILOVER_MS_MAX);
        if let Some(failover) = recent.find(|it| it.routes.contains(route)).filter(|it| it.period.ms() > 0) {
            failover.period.to = failover.period.to.max(at);
        }
    }

    /// A route that gets another name, or another table or destination, keeps its past.
    pub fn follow_policy(&mut self, old: &Policy, new: &Policy, now: UnixMs) {
        if old.routes == new.routes {
            return;
        }
        let old_names: BTreeMap<RouteKey, &RouteId> =
            old.routes.iter().map(|it| (it.key(), &it.id)).collect();
        let known: BTreeSet<&RouteId> = old.routes.iter().map(|it| &it.id).collect();
        let records = self.records();
        let was_added = std::mem::take(&mut records.added);

        let mut new_names = BTreeMap::new();
        for route in &new.routes {
            let old_name = old_names.get(&route.key()).copied();
            let same_name = known.get(&route.id).copied();
            let added = old_name.or(same_name).map_or(Some(now), |name| was_added.get(name).copied());
            records.added.extend(added.map(|at| (route.id.clone(), at)));
            new_names.extend(old_name.map(|name| (name, &route.id)));
        }

        let past = records.outages.records.iter_mut().chain(&mut records.failovers.records);
        for record in
            past.chain(&mut records.gaps.records).chain(&mut records.open).chain(&mut records.open_gaps)
        {
            let renamed = record.routes.iter().map(|name| new_names.get(name).copied().unwrap_or(name));
            record.routes = renamed.cloned().collect();
        }
    }
}

/// The routes that have changed together, each group with its first time.
fn by_time(
    routes: BTreeSet<RouteId>,
    changed: impl Fn(&RouteId) -> UnixMs,
) -> Vec<(UnixMs, BTreeSet<RouteId>)> {
    let in_order: BTreeSet<(UnixMs, RouteId)> =
        routes.into_iter().map(|route| (changed(&route), route)).collect();

    let mut groups: Vec<(UnixMs, BTreeSet<RouteId>)> = Vec::new();
    for (at, route) in in_order {
        match groups.last_mut() {
            Some((first, group)) if at <= first.plus_ms(TOGETHER_MS) => group.extend([route]),
            _ => groups.push((at, BTreeSet::from([route]))),
        }
    }
    groups
}
