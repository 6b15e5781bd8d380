//! The BGP session of a path, as the node of its gateway has last reported it.

use crate::bgp_exchange::RouterSignal;
use crate::evidence::{Evidence, ProbeFact, Verdict};
use crate::ids::{NodeId, PathId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Route};

/// A session ends after so many seconds of silence. With fewer, a flood would often end it. With more, it would outlast longer cuts, after
/// which TCP holds its announcements back for as long again.
pub const HOLD_S: u64 = 15;

/// Within this time of a cut's end, TCP has repeated an announcement, or a new session has brought it.
pub const TCP_REPEATS_MS: u64 = (HOLD_S * 1_000 + RETURNS_MS) / 2;

/// Within this time of a blip or of a start, a session is back and has its announcements. Both ends wait a second, and TCP may repeat a packet.
pub const RETURNS_MS: u64 = 4_000;

/// A second later, the routes leave for a path that has a session.
pub const LEFT_AFTER_MS: u64 = RETURNS_MS + 1_000;

/// If they are still there another second later, no path has one.
pub const STAYS_LOST_MS: u64 = LEFT_AFTER_MS + 1_000;

/// A router sends its routes within this time of a session's start (MinRouteAdvertisementInterval, RFC 4271).
pub const ANNOUNCES_WITHIN_MS: u64 = 35_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BgpState {
    /// Its node has said nothing of it yet.
    Unreported,
    /// The router may speak no BGP.
    NeverEstablished,
    Established,
    /// The router has withdrawn the site's networks, in this session or in the last one. Or it announces their graceful shutdown.
    SiteWithdrawn,
    Lost,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BgpStatus {
    /// The node that reports it. Its report may be stale.
    pub node: NodeId,
    pub state: BgpState,
    pub signal: Option<RouterSignal>,
    /// That of its probe.
    pub verdict: Verdict,
    /// For how long its probe has had its verdict.
    pub for_ms: u64,
}

impl BgpStatus {
    /// `None` if the policy has no session through this path.
    pub fn of(policy: &Policy, evidence: &Evidence, path: &PathId) -> Option<Self> {
        let probe = policy.bgp_session(path)?;
        let node = *probe.observers.first()?;
        let fact = evidence.nodes.get(&node).and_then(|facts| facts.probes.get(&probe.id));

        let state = match fact {
            None => BgpState::Unreported,
            Some(ProbeFact { unproven: true, .. }) => BgpState::NeverEstablished,
            Some(ProbeFact { trouble_ms: Some(_), .. }) => BgpState::SiteWithdrawn,
            Some(ProbeFact { state: Verdict::Up, .. }) => BgpState::Established,
            Some(_) => BgpState::Lost,
        };
        let signal = fact.and_then(|fact| fact.router_signal);
        let (verdict, for_ms) = fact.map_or((Verdict::Unknown, 0), |fact| (fact.state, fact.for_ms));
        Some(Self { node, state, signal, verdict, for_ms })
    }

    pub fn established_ms(self) -> Option<u64> {
        (self.state == BgpState::Established).then_some(self.for_ms)
    }

    pub fn shuts_down(self) -> bool {
        self.signal == Some(RouterSignal::GracefulShutdown)
    }

    /// The signal, if it matters to a route on this session's path. A router that ignores BGP has static routes for those that are at home.
    pub fn signal_against(self, route: &Route, used: &PathId) -> Option<RouterSignal> {
        match self.signal? {
            RouterSignal::NoSiteRoutes if route.paths.first() == Some(used) => None,
            _ if planted(Bug::RouterSignalIgnored) => None,
            signal => Some(signal),
        }
    }

    /// Whether the router is known to have no route from this session, and may well have its site.
    pub const fn is_missing(self) -> bool {
        matches!(self.state, BgpState::NeverEstablished | BgpState::Lost)
    }
}
