//! What forwarded probes can say about a route on one of its paths.

use super::facts::ProbeKey;
use super::packets::Loss;
use crate::ids::{PathId, RouteId};
use crate::policy::{Policy, Route};
use crate::return_path;
use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Assessment {
    Passes(Proof),
    Unmeasured(Gap),
    Fails(Fault),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    /// A host of the site answers, and not only the far end.
    pub reaches_host: bool,
    /// The age of the oldest result, if all were measured with the route on this path.
    pub in_use_age_ms: Option<u64>,
    /// The other path through which the replies return.
    pub returns_through: Option<PathId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    /// The path has just come up, and its first results are due.
    Pending,
    /// Its gateway reports none.
    NoResult,
    /// No reply comes, and none was expected.
    NoReply { is_in_use: bool },
    /// No host answers, and no other probe shows that one lives.
    HostSilent {
        host: Ipv4Addr,
        /// Since its last probe has lost it. `None` if it has never answered.
        for_ms: Option<u64>,
    },
}

/// Where packets are lost, the least certain first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// In the tunnel or at the site, in either direction.
    Beyond,
    /// In the gateway, towards the VPC.
    Inbound,
    /// In the gateway, towards the site. Only this always shows on a standby.
    Outbound,
}

/// The greater one is worse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fault {
    pub loss: Loss,
    pub place: Place,
    pub key: ProbeKey,
    pub for_ms: u64,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ProbeKey { path, source, target } = &self.key;
        let probes = match self.loss {
            Loss::LargePackets => "full-size probes",
            Loss::NewConnections => "TCP SYN probes",
            Loss::Everything => "all probes",
        };

        match self.place {
            Place::Outbound => write!(f, "the gateway of {path} drops {probes} from {source} to {target}"),
            Place::Inbound => {
                write!(f, "the gateway of {path} drops the replies to {probes} from {source} to {target}")
            }
            Place::Beyond => write!(f, "{probes} from {source} to {target} enter {path}, and get no reply"),
        }
    }
}

impl Assessment {
    pub const fn fault(&self) -> Option<&Fault> {
        match self {
            Self::Fails(fault) => Some(fault),
            Self::Passes(_) | Self::Unmeasured(_) => None,
        }
    }

    pub const fn reaches_host(&self) -> bool {
        matches!(self, Self::Passes(Proof { reaches_host: true, .. }))
    }

    /// A route is as good as the worst of its subnets.
    pub(super) fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Fails(one), Self::Fails(other)) => Self::Fails(one.max(other)),
            (Self::Fails(fault), _) | (_, Self::Fails(fault)) => Self::Fails(fault),
            (Self::Unmeasured(gap), _) | (_, Self::Unmeasured(gap)) => Self::Unmeasured(gap),
            (Self::Passes(one), Self::Passes(other)) => Self::Passes(Proof {
                reaches_host: one.reaches_host && other.reaches_host,
                in_use_age_ms: one.in_use_age_ms.zip(other.in_use_age_ms).map(|(one, other)| one.max(other)),
                returns_through: one.returns_through.or(other.returns_through),
            }),
        }
    }
}

/// The assessments of one path that is `Up`. A route without forwarded probes has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Assessments {
    pub routes: BTreeMap<RouteId, Assessment>,
    /// The worst fault of a route whose return traffic leaves this path only when all routes have.
    shared_fault: Option<Fault>,
}

impl Assessments {
    pub const NONE: Self = Self { routes: BTreeMap::new(), shared_fault: None };

    pub(super) fn insert(&mut self, policy: &Policy, route: &Route, assessment: Assessment) {
        let needs_withdrawal = |fault: &&Fault| {
            route.paths.first() == Some(&fault.key.path)
                && return_path::shares_way_back(policy, route)
                && return_path::can_tell(policy, &fault.key.path).is_ok()
        };
        self.shared_fault =
            self.shared_fault.take().max(assessment.fault().filter(needs_withdrawal).cloned());
        self.routes.insert(route.id.clone(), assessment);
    }

    /// Why this route should not use the path: its own fault, or that of a route whose return traffic it would keep here.
    pub fn against(&self, policy: &Policy, route: &Route) -> Option<&Fault> {
        let shared = self.shared_fault.as_ref().filter(|_| return_path::shares_way_back(policy, route));
        self.routes.get(&route.id).and_then(Assessment::fault).max(shared)
    }

    /// The worst fault of any route.
    pub fn fault(&self) -> Option<&Fault> {
        self.routes.values().filter_map(Assessment::fault).max()
    }

    pub fn is_pending(&self) -> bool {
        self.routes.values().any(|assessment| *assessment == Assessment::Unmeasured(Gap::Pending))
    }
}
