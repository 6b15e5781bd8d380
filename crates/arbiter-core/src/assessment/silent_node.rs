//! A gateway whose node is silent still forwards, and nobody can tell its router of a move. So the site may go on replying through it.

use super::forwarded_probes::Assessor;
use super::result::{Assessment, Assessments, ByPath};
use crate::evidence::Evidence;
use crate::forwarded::{Measurement, ProbeKey, Role};
use crate::ids::{PathId, RouteId};
use crate::policy::{Policy, Route};
use crate::verdict::route::{SITE_FOLLOWS_MS, is_forwarded};
use crate::verdict::{Freshness, STARTS_WITHIN_MS, freshness};
use std::collections::BTreeSet;

pub(super) fn add(all: &mut ByPath, policy: &Policy, evidence: &Evidence, probes: Option<&Assessor<'_>>) {
    let mut kept = Vec::new();
    if let Some(probes) = probes {
        for (route, keys) in probes.probed_routes() {
            let home = silent_home(policy, evidence, route);
            let by_probes = home.filter(|home| Case::of(probes, route, home).keeps_return_traffic(keys));
            kept.extend(by_probes.map(|home| (home, route)));
        }
    }

    for (path, assessed) in all.iter() {
        for route in without_any_reply(assessed).filter_map(|id| policy.route(id)) {
            let may_forward =
                |home: &&PathId| *home != path && is_forwarded(policy, evidence, home) != Some(false);
            kept.extend(silent_home(policy, evidence, route).filter(may_forward).map(|home| (home, route)));
        }
    }

    for (home, route) in kept {
        all.entry(home.clone()).or_default().keeps_return_traffic.insert(route.id.clone());
    }
}

/// A node that has just returned can't tell its router yet, and will in a moment.
fn silent_home<'a>(policy: &Policy, evidence: &Evidence, route: &'a Route) -> Option<&'a PathId> {
    let home = route.paths.first()?;
    let node = policy.node_of_path(home)?;

    let has_started = freshness(policy, evidence, node) == Freshness::Fresh
        && evidence.nodes.get(&node).is_some_and(|facts| facts.heard_for_ms >= STARTS_WITHIN_MS);
    (!has_started).then_some(home)
}

/// The routes on a path that show no reply, if the connections of one of them lack their return traffic. A silent node signals for none of
/// its routes, so the idle ones fare alike.
fn without_any_reply(assessed: &Assessments) -> impl Iterator<Item = &RouteId> {
    let is_probed = |id: &RouteId| {
        assessed.carries == Some(true) || assessed.routes.get(id).is_some_and(Assessment::reaches_host)
    };
    let unproved = assessed.connections.iter().filter(move |(id, _)| !is_probed(id));

    let is_missed = unproved.clone().any(|(_, users)| users.lack_return_traffic);
    unproved
        .filter(move |(_, users)| is_missed && (users.lack_return_traffic || !users.has_replies))
        .map(|(id, _)| id)
}

/// The forwarded probes of a route whose home path has a silent node.
struct Case<'a> {
    probes: &'a Assessor<'a>,
    route: &'a Route,
    home: &'a PathId,
    is_away: bool,
}

impl<'a> Case<'a> {
    fn of(probes: &'a Assessor<'a>, route: &'a Route, home: &'a PathId) -> Self {
        let is_away =
            probes.state.assignments.get(&route.id).is_some_and(|assignment| assignment.path != *home);
        Self { probes, route, home, is_away }
    }

    /// Whether the site answers the route's subnets through no other path. By BGP, a move would tell it.
    fn keeps_return_traffic(&self, keys: &BTreeSet<ProbeKey>) -> bool {
        let Assessor { policy, measured, .. } = self.probes;
        if policy.bgp_session(self.home).is_some() && !self.is_away {
            return false;
        }

        let mut others =
            keys.iter().filter(|key| key.path != *self.home && policy.is_probed_host(key.target)).peekable();
        others.peek().is_some()
            && others.all(|key| measured.get(key).is_some_and(|result| self.returns_at_home(result)))
    }

    /// Whether a probe lacks its replies, and a dead host does not explain that.
    fn returns_at_home(&self, result: &Measurement) -> bool {
        let Self { probes, route, home, .. } = *self;
        let lacks_replies = result.outcome.reach.delivered.is_empty() || self.is_worse_than_at_home(result);
        if !lacks_replies || probes.relaying_path(route, result).is_some() {
            return false;
        }

        match (is_forwarded(probes.policy, probes.evidence, home), self.is_away) {
            (Some(true), _) => true,
            (Some(false), true) => false,
            (None, true) => probes.is_answered_elsewhere(result),
            (_, false) => self.has_lately_answered_elsewhere(result),
        }
    }

    /// Whether the route is on the path of this probe, and lacks replies that it has had at home.
    fn is_worse_than_at_home(&self, result: &Measurement) -> bool {
        let at_home = self.probes.baseline.of(&ProbeKey { path: self.home.clone(), ..result.key });
        result.outcome.role == Role::InUse && result.outcome.reach.delivered.loss(at_home.delivered).is_some()
    }

    /// Whether its host has answered others while this probe was lost, within `unknown_grace`. So a reboot of the host moves nothing.
    fn has_lately_answered_elsewhere(&self, lost: &Measurement) -> bool {
        let host = lost.key.target;
        let is_recent = |silent_ms: u64| {
            silent_ms < self.probes.policy.timing.unknown_grace_ms
                && silent_ms + SITE_FOLLOWS_MS < lost.for_ms
        };
        self.probes.probes_to(host).any(|other| !other.outcome.reach.delivered.is_empty())
            || self.probes.silent_ms(host).is_some_and(is_recent)
    }
}
