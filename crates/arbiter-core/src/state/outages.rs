//! Copies outages and failovers from the log into the ledger of availability.

use super::ClusterState;
use crate::availability::{Ledger, Period, Summary};
use crate::check;
use crate::command::{Cause, Incident, IncidentRecord, Intent};
use crate::evidence::Evidence;
use crate::forwarded::Targets;
use crate::health::Code;
use crate::ids::{PathId, RouteId};
use crate::problems::TRAFFIC;
use crate::time::UnixMs;
use std::collections::BTreeSet;

impl ClusterState {
    pub(super) fn advance_ledger(&mut self, wall_ms: UnixMs) {
        self.availability.get_or_insert_with(|| Ledger::new(wall_ms)).advance(wall_ms);
    }

    pub(super) fn count_outages(&mut self, wall_ms: UnixMs, record: &IncidentRecord) {
        let Some(ledger) = &mut self.availability else { return };
        let changed = |route: &RouteId| record.changed_wall_ms.get(route).copied();

        if record.ended.iter().any(|(key, _)| key == TRAFFIC) {
            let ended = record.ended_wall_ms.get(TRAFFIC).copied().unwrap_or(wall_ms);
            ledger.set_stopped(&BTreeSet::new(), |route| changed(route).unwrap_or(ended), "");
        }

        record.flowed.iter().for_each(|(period, routes)| ledger.take_out(*period, routes));

        for episode in record.past.iter().filter(|episode| episode.incident.key == TRAFFIC) {
            let from = episode.incident.since_wall_ms.unwrap_or(wall_ms);
            let period = Period { from, to: episode.ended_wall_ms.unwrap_or(wall_ms) };
            ledger.add_outage(period, &episode.incident.routes, &episode.incident.detail);
        }

        for incident in record.began.iter().filter(|incident| incident.key == TRAFFIC) {
            // A later record of the same outage has the time of its first route.
            let began = incident.since_wall_ms.filter(|_| !ledger.has_open_outage());
            ledger.set_stopped(
                &incident.routes,
                |route| changed(route).or(began).unwrap_or(wall_ms),
                &incident.detail,
            );
        }
    }

    pub fn availability_within(&self, period: Period, now: UnixMs) -> Summary {
        let Some(mut ledger) = self.availability.clone() else { return Summary::default() };
        for (gap, routes) in self.incidents.values().filter_map(|open| self.gap_of(&open.incident, now)) {
            ledger.add_gap(gap, routes);
        }
        ledger.summary(&self.policy, period, now)
    }

    pub(super) fn count_gap(&mut self, incident: &Incident, ended: UnixMs) {
        if let Some((gap, routes)) = self.gap_of(incident, ended)
            && let Some(ledger) = &mut self.availability
        {
            ledger.add_gap(gap, routes);
        }
    }

    /// The time and the routes that a silent host, or a gateway that sends no probes, has left unmeasured.
    fn gap_of(&self, incident: &Incident, to: UnixMs) -> Option<(Period, BTreeSet<RouteId>)> {
        let from = incident.since_wall_ms.filter(|_| incident.code == Code::Unmeasured.name())?;
        let gateway_of = |route: &RouteId| {
            let path = self.policy.path(&self.assignments.get(route)?.path)?;
            Some(path.gateway.as_ref()?.as_str())
        };

        let mut routes = BTreeSet::new();
        for (route, keys) in Targets::of(&self.policy).of_routes {
            let probes_host = keys.iter().any(|key| key.target.to_string() == incident.subject);
            if probes_host || gateway_of(&route) == Some(&incident.subject) {
                routes.insert(route);
            }
        }
        (!routes.is_empty()).then_some((Period { from, to }, routes))
    }

    /// Counts a move, if a fault of the path `from` has caused it.
    pub(super) fn count_failover(
        &mut self,
        wall_ms: UnixMs,
        route: &RouteId,
        from: &PathId,
        intent: &Intent,
        evidence: &Evidence,
    ) {
        let fault = match intent.cause {
            Cause::Failover if check::lost_probes(self, evidence, route, from).is_some() => {
                "was Up, and lost forwarded probes"
            }
            Cause::Failover => "was Down",
            Cause::UnknownGrace => "was Unknown for too long",
            Cause::BadLine => "had a degraded link",
            Cause::Rescue => "was Up, and carried no traffic",
            _ => return,
        };
        if let Some(ledger) = &mut self.availability {
            ledger.add_failover(route, wall_ms, &format!("{from} {fault}"));
        }
    }
}
