//! Rules version 1 knows routes and gateways only by their names, and validates a policy on each node.

use super::feature::Feature;
use crate::ids::{ResourceId, RouteId, RouteKey};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Problem, Route};
use crate::state::ClusterState;
use std::sync::Arc;

impl ClusterState {
    /// Whether the log knows which table, destination or instance a name stands for.
    pub(crate) const fn knows_resources(&self) -> bool {
        self.has(Feature::ResourceIdentity)
    }

    /// Whether calls, assignments and slots belong to a table, destination or instance, and not to a name.
    pub(crate) fn by_identity(&self) -> bool {
        self.knows_resources() && !planted(Bug::KnownByName)
    }

    /// The key for an intent on this route, which identifies the route whatever name a later policy gives it.
    pub fn key_for(&self, route: &Route) -> Option<RouteKey> {
        self.knows_resources().then(|| route.key())
    }

    /// The resource that a call on this route changes.
    pub fn resource_of(&self, route: &Route) -> ResourceId {
        if self.by_identity() {
            ResourceId::Route(route.key())
        } else {
            ResourceId::NamedRoute(route.id.clone())
        }
    }

    /// Assignments belong to the name of a route, unless the name now means another route.
    pub(crate) fn keep_by_name(&mut self, old: &Policy) {
        let policy = Arc::clone(&self.policy);
        let doubted: Vec<ResourceId> =
            self.unsettled.values().map(|doubt| doubt.intent.action.resource()).collect();
        let same = |id: &RouteId| {
            old.route(id).zip(policy.route(id)).is_some_and(|(old, new)| {
                (old.table(), old.destination(), old.host()) == (new.table(), new.destination(), new.host())
            })
        };
        self.assignments
            .retain(|route, _| same(route) || doubted.contains(&ResourceId::NamedRoute(route.clone())));
    }

    /// What each node finds in a new policy. Under later rules, only the node that proposes it validates it.
    pub(crate) fn problems_at_apply(&self, policy: &Policy) -> Vec<Problem> {
        if self.has(Feature::ValidatedOnce) { Vec::new() } else { policy.problems_by_first_rules() }
    }
}
