//! What the probes of routes say. Only they take a route table, and the way from the site back to a subnet.

use super::{Flow, Sight, Traffic, WayBack};
use crate::evidence::{ProbeFact, Verdict};
use crate::ids::RouteId;
use crate::planted::{Bug, planted};
use crate::policy::{Probe, Route, Subject};
use crate::verdict::{self, Freshness};
use std::collections::BTreeMap;

/// A site has changed its routes within this time after a failover, if it changes them at all.
const SITE_FOLLOWS_MS: u64 = 5_000;

pub(super) struct WholeWays<'a> {
    /// For each route with a probe, the observer that is heard and has the best result.
    of_routes: BTreeMap<&'a RouteId, (&'a Probe, &'a ProbeFact)>,
    /// For each destination, the best of these. If it is lost, the site may answer nobody. If not, that proves nothing for other routes:
    /// the site has a return route for each subnet.
    of_destinations: BTreeMap<&'a str, (&'a Probe, &'a ProbeFact)>,
}

/// The worst first.
fn rank(fact: &ProbeFact) -> u8 {
    match fact.state {
        Verdict::Down => 0,
        Verdict::Unknown => 1,
        Verdict::Up => 2,
    }
}

impl<'a> WholeWays<'a> {
    pub fn new(sight: &Sight<'a>) -> Self {
        let (policy, evidence) = (&*sight.state.policy, sight.evidence);
        let mut ways = Self { of_routes: BTreeMap::new(), of_destinations: BTreeMap::new() };
        for probe in policy.probes.iter().filter(|_| !planted(Bug::WayBackIgnored)) {
            let Subject::Route(route) = &probe.subject else { continue };
            let heard = probe
                .observers
                .iter()
                .filter(|it| verdict::freshness(policy, evidence, **it) == Freshness::Fresh);
            for fact in heard.filter_map(|node| evidence.nodes.get(node)?.probes.get(&probe.id)) {
                let best = ways.of_routes.entry(route).or_insert((probe, fact));
                *best = std::cmp::max_by_key(*best, (probe, fact), |(_, fact)| rank(fact));
            }
        }
        for (route, said) in ways.of_routes.iter().filter_map(|(id, said)| Some((policy.route(id)?, *said))) {
            let known = ways.of_destinations.entry(route.destination()).or_insert(said);
            *known = std::cmp::max_by_key(*known, said, |(_, fact)| rank(fact));
        }
        ways
    }

    /// `traffic`: what the route's place and its path show.
    pub fn correct(&self, route: &Route, traffic: Traffic) -> Traffic {
        let own = self.of_routes.get(&route.id);
        let Some((Probe { id, .. }, fact)) = own.or_else(|| self.of_destinations.get(route.destination()))
        else {
            return traffic;
        };
        let checked = if own.is_some() { WayBack::Checked } else { WayBack::Unchecked };
        let (flow, says) = match (fact.state, own.is_some()) {
            _ if traffic.flow == Flow::Stopped => return Traffic { way_back: checked, ..traffic },
            (Verdict::Unknown, _) if !fact.unproven => return traffic,
            (Verdict::Unknown, _) => (Flow::Unknown, "has never had an answer from the site"),
            (Verdict::Down, true) => (Flow::Stopped, "gets no answer through this route"),
            (Verdict::Down, false) => (Flow::Unknown, "gets no answer from the site"),
            (Verdict::Up, true) if traffic.flow == Flow::Unknown => {
                (Flow::Flows, "is answered through this route")
            }
            (Verdict::Up, true) => (traffic.flow, "is answered through this route"),
            (Verdict::Up, false) => return traffic,
        };
        let is_broken = flow == Flow::Stopped
            && traffic.flow.passes()
            && traffic.for_ms.min(fact.for_ms) >= SITE_FOLLOWS_MS;
        Traffic {
            flow,
            for_ms: if flow == traffic.flow { traffic.for_ms } else { fact.for_ms },
            evidence: format!("{}; probe {id} {says}", traffic.evidence),
            is_blind: traffic.is_blind && flow == Flow::Unknown,
            way_back: if is_broken { WayBack::Broken } else { checked },
            ..traffic
        }
    }
}
