//! Copies outages and failovers from the log into the ledger of availability.

use super::{ClusterState, OpenIncident};
use crate::availability::{Disruption, Ledger, Period, Summary};
use crate::check;
use crate::command::{Action, Cause, IncidentRecord, Intent, is_traffic};
use crate::evidence::{Evidence, Verdict};
use crate::ids::{PathId, RouteId};
use crate::policy::{Policy, ProbeRole, Subject};
use crate::time::UnixMs;
use std::collections::{BTreeMap, BTreeSet};

impl ClusterState {
    pub(super) fn advance_ledger(&mut self, wall_ms: UnixMs) {
        self.availability.get_or_insert_with(|| Ledger::new(wall_ms)).advance(wall_ms);
    }

    pub(super) fn count_outages(&mut self, wall_ms: UnixMs, record: &IncidentRecord) {
        let Some(ledger) = &mut self.availability else { return };
        let changed = |route: &RouteId| record.changed_wall_ms.get(route).copied();

        if let Some(unmeasured) = &record.unmeasured {
            let routes = unmeasured.keys().cloned().collect();
            ledger.set_unmeasured(&routes, |route| unmeasured.get(route).copied().unwrap_or(wall_ms));
        }

        for period in &record.leaderless {
            ledger.add_gap(*period, BTreeSet::new());
        }

        for (key, _) in record.ended.iter().filter(|(key, _)| is_traffic(key)) {
            let ended = record.ended_wall_ms.get(key).copied().unwrap_or(wall_ms);
            let others = &ledger.stopped() & &stopped_beside(&self.incidents, key);
            ledger.set_stopped(&others, |route| changed(route).unwrap_or(ended), "");
        }

        for Disruption { period, routes, cause } in &record.interruptions {
            ledger.add_outage(*period, routes, cause);
        }
        record.flowed.iter().for_each(|(period, routes)| ledger.take_out(*period, routes));

        for episode in record.past.iter().filter(|episode| is_traffic(&episode.incident.key)) {
            let from = episode.incident.since_wall_ms.unwrap_or(wall_ms);
            let period = Period { from, to: episode.ended_wall_ms.unwrap_or(wall_ms) };
            ledger.add_outage(period, &episode.incident.routes, &episode.incident.detail);
        }

        for incident in record.began.iter().filter(|incident| is_traffic(&incident.key)) {
            let stopped = ledger.stopped();
            let others = &stopped & &stopped_beside(&self.incidents, &incident.key);

            // A later record of the same outage has the time of its first route.
            let began = incident.since_wall_ms.filter(|_| stopped == others);
            ledger.set_stopped(
                &(&others | &incident.routes),
                |route| changed(route).or(began).unwrap_or(wall_ms),
                &incident.detail,
            );
        }
    }

    pub fn availability_within(&self, period: Period, now: UnixMs) -> Summary {
        self.availability.as_ref().map(|ledger| ledger.summary(&self.policy, period, now)).unwrap_or_default()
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
        // The last release records only a moment.
        let down_ms = down_ms(&self.policy, evidence, from).filter(|_| self.takes_new_entries());
        if let Some(ledger) = &mut self.availability {
            ledger.add_failover(route, wall_ms, down_ms.unwrap_or(0), &format!("{from} {fault}"));
        }
    }

    /// The provider has confirmed a call.
    pub(super) fn count_arrival(&mut self, wall_ms: UnixMs, action: &Action) {
        let Action::SetRoute { route, .. } = action else { return };
        let has_failed_over =
            self.assignments.get(route).is_some_and(|last| last.cause == Some(Cause::Failover));
        if let Some(ledger) = self.availability.as_mut().filter(|_| has_failed_over) {
            ledger.end_failover(route, wall_ms);
        }
    }
}

/// For how long the probes of a path or of its gateway have been lost, with the time that they need to notice it. `None` if none is `Down`.
fn down_ms(policy: &Policy, evidence: &Evidence, path: &PathId) -> Option<u64> {
    let lost_ms = |subject: Subject| {
        let required =
            policy.probes.iter().filter(|it| it.subject == subject && it.role == ProbeRole::Required);
        let observed = required.flat_map(|probe| evidence.nodes.values().map(move |node| (probe, node)));
        let lost = observed.filter_map(|(probe, node)| {
            let fact =
                node.probes.get(&probe.id).filter(|fact| fact.state == Verdict::Down && !fact.unproven)?;
            let notices_ms = probe.interval_ms.saturating_mul(probe.fall.into());
            Some(fact.for_ms.saturating_add(node.age_ms?).saturating_add(notices_ms))
        });
        lost.min()
    };

    let gateway = policy.path(path)?.gateway.clone();
    lost_ms(Subject::Path(path.clone())).or_else(|| lost_ms(Subject::Gateway(gateway?)))
}

/// The routes in the outages of the other sites.
fn stopped_beside(open: &BTreeMap<String, OpenIncident>, key: &str) -> BTreeSet<RouteId> {
    let others = open.values().filter(|other| other.incident.key != key);
    others.flat_map(|other| &other.incident.routes).cloned().collect()
}
