//! What can be said about the traffic of a route, and the knowledge that it rests on.

use crate::evidence::Evidence;
use crate::ids::{PathId, RouteId};
use crate::policy::Route;
use crate::report::Report;
use crate::state::ClusterState;
use crate::verdict::Judgement;
use std::collections::BTreeMap;

/// What happens to the packets of a route, the worst first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Flow {
    /// Probes or the provider show that they are lost.
    Stopped,
    /// Nothing shows whether they arrive.
    #[default]
    Unknown,
    /// They arrive, but over a detour, or not all of them.
    Impaired,
    Flows,
}

impl Flow {
    /// All, the worst first.
    pub const ALL: [Self; 4] = [Self::Stopped, Self::Unknown, Self::Impaired, Self::Flows];

    /// The stable name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Stopped => "stopped",
            Self::Unknown => "unknown",
            Self::Impaired => "impaired",
            Self::Flows => "flows",
        }
    }

    /// Whether an output may say that traffic flows.
    pub fn passes(self) -> bool {
        self >= Self::Impaired
    }
}

/// The traffic of one route.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Traffic {
    pub flow: Flow,
    /// The minimum time for which this has been so.
    pub for_ms: u64,
    /// What shows it, for people.
    pub evidence: String,
    /// The path to which the route sends it.
    pub path: Option<PathId>,
    /// The minimum time for which it has done so.
    pub on_path_ms: u64,
    /// The gateway of that path sends it through another gateway.
    pub is_detour: bool,
    /// It is stopped only for new connections, or for large packets.
    pub is_partial: bool,
    /// It is not known, because this node lacks a report or a read. So it may be as it was when it was last known.
    pub is_blind: bool,
    /// If probes or users of this very route show its flow: the age of their newest result. They also show when the flow has begun.
    pub measured_ms: Option<u64>,
    /// For how long the probes that the policy has for it have shown neither that it flows, nor that it has stopped.
    pub unmeasured_ms: Option<u64>,
    pub way_back: WayBack,
    /// The other path through which its connections are answered.
    pub returns_through: Option<PathId>,
    /// What its last move has ended, if that was more than the moment of a failover.
    pub interruption: Option<Interruption>,
}

/// A loss that is over. Its times are ages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interruption {
    pub began_ms: u64,
    pub ended_ms: u64,
    pub cause: String,
}

impl Traffic {
    /// Whether replies from a host at the site show its state. An address has no traffic of its own, so nothing is lacking.
    pub fn is_measured(&self, route: &Route) -> bool {
        self.way_back != WayBack::Unchecked || route.address().is_some()
    }

    pub(super) fn new(flow: Flow, evidence: String) -> Self {
        Self { flow, evidence, ..Self::default() }
    }

    pub(super) fn blind(evidence: String) -> Self {
        Self { is_blind: true, ..Self::new(Flow::Unknown, evidence) }
    }
}

/// The traffic of all routes.
pub type Flows = BTreeMap<RouteId, Traffic>;

/// What is known of the way from the site back to a subnet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WayBack {
    /// No probe of this route says anything.
    #[default]
    Unchecked,
    Checked,
    /// A probe gets no answer, although the path has worked for a while.
    Broken,
}

/// Everything that a node knows about traffic at one moment.
#[derive(Debug, Clone, Copy)]
pub struct FlowInputs<'a> {
    pub state: &'a ClusterState,
    pub evidence: &'a Evidence,
    /// The verdicts on all paths.
    pub paths: &'a BTreeMap<PathId, Judgement>,
    /// The newest report of each node, with its age.
    pub reports: &'a [(Report, Option<u64>)],
    /// The node leads, and a majority follows it. So no other node moves routes.
    pub leads: bool,
}
