//! The input of the planner.

use crate::evidence::Evidence;
use crate::ids::{IntentId, ResourceId, RouteId};
use crate::policy::Gateway;
use crate::state::ClusterState;
use crate::time::LogMs;
use std::collections::{BTreeMap, BTreeSet};

/// Everything that a plan depends on.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The newest replicated state that this node has applied.
    pub state: &'a ClusterState,
    pub evidence: &'a Evidence,
    /// Log time. Only the leader knows it exactly.
    pub now: LogMs,
    /// Resources for which this process has a proposal or a call under way.
    pub in_flight: &'a BTreeSet<ResourceId>,
    /// How long this process has known of each unsettled intent.
    pub known_for_ms: &'a BTreeMap<IntentId, u64>,
    /// Routes that must be read before they are changed, because a call of an earlier leader was settled without its outcome.
    pub must_read: &'a BTreeSet<RouteId>,
    /// What keeps the cluster from carrying out the plan. Only texts depend on it, and whether a planned move of an address begins.
    pub lack: Lack,
    /// The route tables that [`Lack::Moves`] is about. `None` if it may be about all.
    pub denied_tables: Option<&'a BTreeSet<String>>,
}

/// What the cluster lacks to carry out a plan, as far as a node knows. A leader tries all the same, unless the try would stop traffic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Lack {
    #[default]
    Nothing,
    /// A leader that a majority follows.
    Majority {
        /// The voters that are heard and store log entries.
        working: usize,
        voters: usize,
    },
    /// A node that reaches the provider.
    Provider,
    /// A node that may make every call that moves a route.
    Moves,
    /// A node that may stop and start every gateway.
    Restarts,
}

pub(super) fn busy(situation: &Situation<'_>, gateway: &Gateway) -> bool {
    situation.in_flight.contains(&ResourceId::Instance(gateway.instance.clone()))
}
