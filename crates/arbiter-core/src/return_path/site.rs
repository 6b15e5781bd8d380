//! The kinds of site. A policy may offer BFD to a router that lacks it, and says nothing of NAT, so the kind is measured.

use super::{has_way_back, is_signalled, shares_way_back};
use crate::destination::Destination;
use crate::evidence::Evidence;
use crate::ids::PathId;
use crate::policy::{Policy, Route};
use std::collections::{BTreeMap, BTreeSet};

/// What becomes of the replies when a route moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Site {
    /// They follow when all routes have left the path: BFD, or BGP without `subnets`.
    FollowsGroup,
    /// They follow each route: BGP, a following cluster, or they have no other way.
    FollowsRoute,
    /// Nothing can tell the routers. They leave a tunnel only if they find it dead.
    Untold,
    /// They follow by themselves, but each move resets the connections.
    BehindNat,
}

/// What decides how sites follow.
pub(crate) struct Sites<'a> {
    policy: &'a Policy,
    /// The paths whose gateway can tell its router of a move.
    signalled: BTreeSet<&'a PathId>,
    /// For each path whose gateway masquerades: the most specific destination of a connection that shows it.
    masqueraded: BTreeMap<&'a PathId, Destination>,
    has_follower: bool,
}

impl<'a> Sites<'a> {
    pub fn of(policy: &'a Policy, evidence: &Evidence) -> Self {
        let paths = policy.paths.iter().map(|path| &path.id);
        Self {
            policy,
            signalled: paths.clone().filter(|path| is_signalled(policy, evidence, path)).collect(),
            masqueraded: paths
                .filter_map(|path| Some((path, masqueraded(policy, evidence, path)?)))
                .collect(),
            has_follower: evidence.nodes.values().any(|facts| facts.has_follower),
        }
    }

    /// A gateway that has just started has neither a session nor a connection. So any path of the route may show the kind of its site.
    pub fn of_route(&self, route: &Route) -> Site {
        let is_masqueraded =
            |path| self.masqueraded.get(path).is_some_and(|to| route.network().as_ref() == Some(to));

        if route.paths.iter().any(is_masqueraded) {
            Site::BehindNat
        } else if self.has_follower || !has_way_back(self.policy, route) {
            Site::FollowsRoute
        } else if !route.paths.iter().any(|path| self.signalled.contains(path)) {
            Site::Untold
        } else if shares_way_back(self.policy, route) {
            Site::FollowsGroup
        } else {
            Site::FollowsRoute
        }
    }
}

fn masqueraded(policy: &Policy, evidence: &Evidence, path: &PathId) -> Option<Destination> {
    let host = evidence.nodes.get(&policy.node_of_path(path)?)?.masquerades_to?;
    let containing = policy.destinations().iter().filter(|destination| destination.contains(host.into()));
    containing.max_by_key(|destination| destination.prefix_len()).cloned()
}
