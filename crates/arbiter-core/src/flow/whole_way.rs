//! How the probes of routes correct what places and paths show.

use super::{Flow, FlowInputs, Traffic, WayBack};
use crate::assessment::Replies;
use crate::evidence::Verdict;
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Probe, Route};
use crate::verdict::Judgement;
use crate::verdict::route::{SITE_FOLLOWS_MS, Said, better, probed};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct WholeWays<'a> {
    /// For each route with a probe, the observer that is reachable and has the best result.
    of_routes: BTreeMap<&'a RouteId, Said<'a>>,
    /// For each destination, the best of these. If it is lost, the site may answer nobody, so it casts doubt on a route without a proof of
    /// its own. If not, that proves nothing for other routes: the site has a return route for each subnet.
    of_destinations: BTreeMap<&'a str, Said<'a>>,
    /// The routes whose probes may have lost only their host.
    unconfirmed: BTreeSet<&'a RouteId>,
    paths: &'a BTreeMap<PathId, Judgement>,
}

impl<'a> WholeWays<'a> {
    pub fn new(inputs: &FlowInputs<'a>) -> Self {
        let policy = &*inputs.state.policy;
        let mut of_routes = probed(policy, inputs.evidence);
        of_routes.retain(|_, _| !planted(Bug::WayBackIgnored));
        let unconfirmed = inputs.paths.values().flat_map(|path| &path.assessed.host_may_be_dead).collect();

        let mut of_destinations = BTreeMap::new();
        for (route, said) in of_routes.iter().filter_map(|(id, said)| Some((policy.route(id)?, *said))) {
            let known = of_destinations.entry(route.destination()).or_insert(said);
            *known = better(*known, said);
        }
        Self { of_routes, of_destinations, unconfirmed, paths: inputs.paths }
    }

    /// A route's own probe has one kind of packet, so its replies refute no loss of the others.
    fn loses_some_kinds(&self, route: &Route, traffic: &Traffic) -> bool {
        let judged = traffic.path.as_ref().and_then(|path| self.paths.get(path));
        judged.is_some_and(|judged| judged.assessed.replies(&route.id) == Some(Replies::Partial))
    }

    /// `traffic`: what the route's place and its path show.
    pub fn correct(&self, route: &Route, traffic: Traffic) -> Traffic {
        let own = self.of_routes.get(&route.id);
        let of_other = match traffic.way_back {
            WayBack::Unchecked => self.of_destinations.get(route.destination()),
            WayBack::Checked | WayBack::Broken => None,
        };
        let Some((Probe { id, .. }, fact)) = own.or(of_other) else { return traffic };

        let decides = own.is_some() && !self.unconfirmed.contains(&route.id);
        let checked = if decides { WayBack::Checked } else { traffic.way_back };
        let has_newer_proof = traffic.way_back == WayBack::Checked
            && traffic.measured_ms.is_some_and(|age_ms| age_ms < fact.for_ms);

        let (flow, says) = match (fact.state, decides) {
            _ if traffic.flow == Flow::Stopped => return Traffic { way_back: checked, ..traffic },
            (Verdict::Unknown, _) if !fact.unproven => return traffic,
            (Verdict::Unknown, _) => (Flow::Unknown, "has never had an answer from the site"),
            (Verdict::Down, true) => (Flow::Stopped, "gets no answer through this route"),
            (Verdict::Down, false) if has_newer_proof => return traffic,
            (Verdict::Down, false) => (Flow::Unknown, "gets no answer from the site"),
            (Verdict::Up, true) if self.loses_some_kinds(route, &traffic) => return traffic,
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
            is_partial: false,
            is_blind: traffic.is_blind && flow == Flow::Unknown,
            measured_ms: if flow == traffic.flow { traffic.measured_ms } else { Some(0) },
            way_back: if is_broken { WayBack::Broken } else { checked },
            ..traffic
        }
    }
}
