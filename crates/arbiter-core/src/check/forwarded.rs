//! The conditions on forwarded probes.

use super::observed::Observed;
use crate::forwarded::{Measurement, Packets, ProbeKey, Reach, Role, sources};
use crate::ids::PathId;
use crate::policy::Route;
use crate::return_path;
use std::collections::BTreeSet;

impl<'a> Observed<'a> {
    fn measurements(&self, path: &PathId) -> impl Iterator<Item = &'a Measurement> {
        let node = self
            .policy
            .node_of_path(path)
            .filter(|node| self.hears(*node) && self.policy.forwarded_probes.is_some());
        let facts = node.and_then(|node| self.evidence.nodes.get(&node));
        facts
            .into_iter()
            .flat_map(|facts| &facts.forwarded_probes.measured)
            .filter(move |result| result.key.path == *path)
    }

    /// Those from the route's own subnets, and from all with which it shares its return traffic. An address has those of its routes.
    fn measurements_for(&self, route: &Route, path: &PathId) -> Vec<&'a Measurement> {
        let is_shared = route.address().is_some()
            || return_path::shares_way_back(self.policy, route)
                && return_path::can_tell(self.policy, path).is_ok();
        let is_own =
            |result: &Measurement| sources(self.policy, route).any(|source| source == result.key.source);
        self.measurements(path).filter(|result| is_shared || is_own(result)).collect()
    }

    /// Whether a packet is missing at a stage that one from the same source has reached on some path.
    fn misses(&self, route: &Route, result: &Measurement, stage: fn(Reach) -> Packets) -> bool {
        let is_alike = |key: &ProbeKey| key.source == result.key.source && route.paths.contains(&key.path);
        let reported = self.evidence.nodes.values().flat_map(|facts| &facts.forwarded_probes.measured);

        let alike = reported.filter(|other| is_alike(&other.key));
        let best = alike.fold(self.state.baseline.of_any(is_alike), |best, other| best | other.outcome.best);
        !stage(result.outcome.reach).covers(stage(best))
    }

    pub fn drops_requests(&self, route: &Route, path: &PathId) -> bool {
        let mut heard = self.evidence.nodes.iter().filter(|(node, _)| self.hears(**node));
        let loses_pings = heard.any(|(_, facts)| facts.link_pings.get(path) == Some(&false));

        loses_pings
            || self
                .measurements_for(route, path)
                .into_iter()
                .any(|result| self.misses(route, result, |reach| reach.forwarded))
    }

    pub fn loses_forwarded_probes(&self, route: &Route, path: &PathId) -> bool {
        let mut own = self.measurements_for(route, path).into_iter();
        self.drops_requests(route, path) || own.any(|result| self.misses_due_replies(route, result))
    }

    fn misses_due_replies(&self, route: &Route, result: &Measurement) -> bool {
        let outcome = result.outcome;
        let are_due = outcome.role == Role::InUse || !(outcome.expected | outcome.reach.returned).is_empty();
        are_due && self.misses(route, result, |reach| reach.delivered)
    }

    pub fn loses_probes_of_several_subnets(&self, route: &Route, path: &PathId) -> bool {
        let lost = self.measurements(path).filter(|result| {
            self.misses(route, result, |reach| reach.forwarded) || self.misses_due_replies(route, result)
        });
        lost.map(|result| result.key.source).collect::<BTreeSet<_>>().len() > 1
    }

    /// Whether some packet of the route's probes has had no reply through this path.
    pub fn lacks_replies(&self, route: &Route, path: &PathId) -> bool {
        self.measurements_for(route, path)
            .into_iter()
            .any(|result| result.outcome.reach.delivered != Packets::ALL)
    }

    pub fn delivers_replies(&self, path: &PathId) -> bool {
        self.measurements(path).any(|result| !result.outcome.reach.delivered.is_empty())
    }

    pub fn misses_all_replies(&self, path: &PathId) -> bool {
        self.measurements(path).any(|result| result.outcome.reach.delivered.is_empty())
    }

    /// Whether no packet of some probe has had one.
    pub fn lacks_all_replies(&self, route: &Route, path: &PathId) -> bool {
        self.measurements_for(route, path).into_iter().any(|result| result.outcome.reach.delivered.is_empty())
    }

    /// Whether a probe of the route has had no reply through this path within this time.
    pub fn lacks_proof(&self, route: &Route, path: &PathId, within_ms: u64) -> bool {
        self.measurements_for(route, path).into_iter().any(|result| {
            let outcome = result.outcome;
            outcome.role != Role::InUse || outcome.reach.delivered.is_empty() || result.age_ms >= within_ms
        })
    }

    /// Whether the gateway of `old` delivers the replies to probes that take `new`.
    pub fn relays_replies(&self, old: &PathId, new: &PathId) -> bool {
        let facts = self.policy.node_of_path(old).and_then(|node| self.evidence.nodes.get(&node));
        let mut relayed = facts.into_iter().flat_map(|facts| &facts.forwarded_probes.relayed);
        relayed.any(|reply| {
            let mut in_use = self.measurements(new).filter(|result| result.outcome.role == Role::InUse);
            in_use.any(|result| result.key == reply.key && reply.age_ms <= result.age_ms)
        })
    }
}
