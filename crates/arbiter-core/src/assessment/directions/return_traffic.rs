//! The direction from the site to the subnet. The site's routers choose its path, so a route that is `Up` can still lose its replies.

use super::Directions;
use crate::assessment::{Assessment, FIRST_RESULTS_MS, Fault, Gap, Proof};
use crate::bgp_exchange::RouterSignal;
use crate::command::Cause;
use crate::connections::RECENT_MS;
use crate::evidence::Verdict;
use crate::forwarded::{ProbeKey, is_to_host_of, sources};
use crate::ids::{GatewayId, NodeId, PathId};
use crate::policy::{ProbeKind, ProbeRole, Route, Subject};
use crate::return_path;
use crate::verdict::bgp::{self, BgpState, BgpStatus};
use std::collections::BTreeSet;

/// A router that pings its gateway, as the rendered Cisco files do, leaves a dead tunnel within this time.
const ROUTER_NOTICES_MS: u64 = 3_500;

/// Why the return traffic of a route may be lost, the gravest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReturnRisk<'a> {
    /// The router may prefer a gateway that forwards nothing.
    DroppingGateway(&'a GatewayId),
    /// The same by the last report of a silent node.
    SilentDroppingGateway(&'a GatewayId),
    /// The path has just come up, or its node has restarted. The replies that the route used to get have yet to show.
    NotYetMeasured,
    /// Routers that choose by BFD have no session, and can't tell this dead path from a working one.
    NoBfdSession(&'a PathId),
    SiteWithdrawn,
    /// The router may not follow the announcement, and no probe has shown that it does.
    Router(RouterSignal),
    /// The announcement may not have arrived, and this other path is not `Up`.
    NotYetAnnounced(&'a PathId),
    BgpSessionLost,
    /// Another gateway with a fault relays the replies, and not all kinds of them are known to pass.
    FaultyPath(&'a Fault),
    /// The route has failed over from a path that is `Up`, and the site may not have noticed. Or to a path that has failed it before.
    NoReplySinceFailover,
    /// The users' connections have been answered through this path for a while.
    Asymmetric(&'a PathId),
    /// The router is not told of a degraded link.
    BadLine(&'a str),
    /// The same by the last report of a silent node.
    SilentBadLine(&'a PathId, &'a GatewayId),
    /// The site may prefer this path, and a stateful firewall would drop its replies.
    OtherPath(&'a PathId),
}

impl<'a> Directions<'a> {
    /// For a route on a path that is `Up`.
    pub fn return_risk(&self, route: &'a Route, used: &PathId) -> Option<ReturnRisk<'a>> {
        if self.has_current_proof(route, used) {
            return self.without_bgp(route, used).or_else(|| self.by_connections(route, used));
        }

        self.dropping_gateway(route)
            .or_else(|| self.awaits_first_reply(route, used).then_some(ReturnRisk::NotYetMeasured))
            .or_else(|| self.without_bfd(route, used))
            .or_else(|| self.without_bgp(route, used))
            .or_else(|| self.by_forwarded_probes(route, used))
            .or_else(|| self.by_connections(route, used))
            .or_else(|| route.paths.iter().find_map(|path| self.bad_line(path)))
            .or_else(|| self.preferred_path(route, used).map(ReturnRisk::OtherPath))
    }

    /// Whether a host has replied through the path in use since any verdict has changed. That outranks what other paths may do to replies.
    fn has_current_proof(&self, route: &Route, used: &PathId) -> bool {
        let Some(Assessment::Passes(Proof {
            reaches_host: true,
            in_use_age_ms: Some(age_ms),
            returns_through: None,
        })) = self.round_trip(route, used)
        else {
            return false;
        };
        route.paths.iter().filter_map(|path| self.paths.get(path)).all(|judged| judged.for_ms > *age_ms)
    }

    fn dropping_gateway(&self, route: &Route) -> Option<ReturnRisk<'a>> {
        let heard = route.paths.iter().find_map(|path| self.drops_unnoticed(path));
        let silent = || route.paths.iter().find_map(|path| self.last_heard(&self.last_dropping, path));
        heard.map(ReturnRisk::DroppingGateway).or_else(|| silent().map(ReturnRisk::SilentDroppingGateway))
    }

    /// The gateway of a path whose tunnel may work, although the gateway does not forward. The site's router can't see that, unless it is told.
    fn drops_unnoticed(&self, path: &PathId) -> Option<&'a GatewayId> {
        if self.dropping.is_empty() || self.policy.address_of(path).is_some() {
            return None;
        }
        let (gateway, _) = self.dropping.get_key_value(self.policy.path(path)?.gateway.as_ref()?)?;

        let mut of_tunnel =
            self.said(path).filter(|(probe, fact)| probe.kind != ProbeKind::Forwarding && !fact.unproven);
        let is_cut = of_tunnel.any(|(probe, fact)| {
            let router_knows = probe.kind == ProbeKind::Bfd || fact.for_ms >= ROUTER_NOTICES_MS;
            probe.role == ProbeRole::Required && fact.state == Verdict::Down && router_knows
        });
        (!is_cut && !self.is_withdrawn(path)).then_some(*gateway)
    }

    /// Nothing shows whether the router still avoids the path of a silent node. So its last word counts while the host lives.
    /// Returns the gateway, if the path is among those of `said`.
    fn last_heard(&self, said: &BTreeSet<(&PathId, NodeId)>, path: &PathId) -> Option<&'a GatewayId> {
        if said.is_empty() {
            return None;
        }

        let gateway = self.policy.gateway(self.policy.path(path)?.gateway.as_ref()?)?;
        let counts = said.contains(&(path, gateway.node))
            && self.verdict(path) == Some(Verdict::Unknown)
            && self.policy.address_of(path).is_none();
        counts.then_some(&gateway.id)
    }

    fn awaits_first_reply(&self, route: &Route, used: &PathId) -> bool {
        let is_new = self.paths.get(used).is_some_and(|judged| judged.for_ms < FIRST_RESULTS_MS);
        let is_own = |key: &ProbeKey| {
            is_to_host_of(self.policy, route, key)
                && sources(self.policy, route).any(|source| source == key.source)
        };

        is_new
            && self.round_trip(route, used).is_some_and(|assessment| !assessment.reaches_host())
            && !self.state.baseline.of_any(is_own).delivered.is_empty()
    }

    fn without_bfd(&self, route: &'a Route, used: &PathId) -> Option<ReturnRisk<'a>> {
        let sessions =
            |path| self.said(path).filter(|(probe, fact)| probe.kind == ProbeKind::Bfd && !fact.unproven);
        sessions(used).next()?;
        if route.paths.iter().flat_map(sessions).any(|(_, fact)| fact.state == Verdict::Up) {
            return None;
        }

        let dead = route.paths.iter().find(|path| self.verdict(path) == Some(Verdict::Down));
        dead.map(ReturnRisk::NoBfdSession)
    }

    /// Without its session, a path can't draw the return traffic away from a dead one. Nor does it learn whether its router still has the site.
    fn without_bgp(&self, route: &'a Route, used: &PathId) -> Option<ReturnRisk<'a>> {
        self.policy.bgp_session(used)?;
        let session = self.bgp_session(used);
        if let Some(signal) = session.and_then(|session| session.signal_against(route, used)) {
            let is_followed = self.round_trip(route, used).is_some_and(Assessment::proves_return_path);
            return (!is_followed).then_some(ReturnRisk::Router(signal));
        }
        if session.is_some_and(|session| session.state == BgpState::SiteWithdrawn) {
            return Some(ReturnRisk::SiteWithdrawn);
        }

        let up_ms = session.and_then(BgpStatus::established_ms).unwrap_or(0);
        let path_ms = self.paths.get(used)?.for_ms;
        let has_outlasted_a_cut = up_ms > path_ms.saturating_add(bgp::RETURNS_MS);
        if up_ms.min(path_ms) >= if has_outlasted_a_cut { bgp::TCP_REPEATS_MS } else { bgp::RETURNS_MS } {
            return None;
        }

        let may_be_dead = |path: &&PathId| self.verdict(path).is_some_and(|verdict| verdict != Verdict::Up);
        let is_lost =
            |session: BgpStatus| session.state == BgpState::Lost && session.for_ms >= bgp::RETURNS_MS;
        let unannounced = route.paths.iter().find(may_be_dead).map(ReturnRisk::NotYetAnnounced);
        unannounced.or(session.is_some_and(is_lost).then_some(ReturnRisk::BgpSessionLost))
    }

    fn by_forwarded_probes(&self, route: &Route, used: &PathId) -> Option<ReturnRisk<'a>> {
        match self.round_trip(route, used)? {
            Assessment::Passes(Proof { returns_through: Some(other), reaches_host: false, .. }) => {
                self.round_trip(route, other)?.fault().map(ReturnRisk::FaultyPath)
            }
            Assessment::Passes(Proof { reaches_host: false, in_use_age_ms: None, .. })
            | Assessment::Unmeasured(Gap::NoReply { is_in_use: false }) => {
                self.has_left_a_fault(route).then_some(ReturnRisk::NoReplySinceFailover)
            }
            _ => None,
        }
    }

    fn has_left_a_fault(&self, route: &Route) -> bool {
        let has_failed = |path: &PathId| {
            let judged = self.paths.get(path).filter(|judged| judged.verdict == Verdict::Up);
            judged.is_some_and(|judged| {
                judged.assessed.fault().is_some() || self.state.black_hole(path).is_some()
            })
        };
        self.state.assignments.get(&route.id).is_some_and(|last| last.cause == Some(Cause::Failover))
            && route.paths.iter().any(has_failed)
    }

    /// Replies may take another path for a moment, for example before a failback.
    fn by_connections(&self, route: &Route, used: &PathId) -> Option<ReturnRisk<'a>> {
        let asymmetry = self.paths.get(used)?.assessed.connections.get(&route.id)?.asymmetry.as_ref()?;
        (asymmetry.for_ms >= 2 * RECENT_MS).then_some(ReturnRisk::Asymmetric(&asymmetry.path))
    }

    fn bad_line(&self, path: &'a PathId) -> Option<ReturnRisk<'a>> {
        let heard = self.paths.get(path)?.why_bad().filter(|_| !self.is_withdrawn(path));
        let silent = || Some(ReturnRisk::SilentBadLine(path, self.last_heard(&self.last_bad, path)?));
        heard.map(|why| ReturnRisk::BadLine(why)).or_else(silent)
    }

    /// The only path with a BGP session, or one that the site prefers for this route, and that it may not have been told to leave.
    fn preferred_path(&self, route: &'a Route, used: &PathId) -> Option<&'a PathId> {
        let policy = self.policy;
        let mut preferred = return_path::preferred_to(route, used).iter();
        if self.speaks_bgp(used) || self.bgp_session(used).is_some_and(BgpStatus::shuts_down) {
            return preferred.find(|path| {
                return_path::shares_way_back(policy, route)
                    && self.speaks_bgp(path)
                    && !self.is_withdrawn(path)
            });
        }

        let by_bgp =
            route.paths.iter().find(|path| policy.bgp_session(used).is_some() && self.speaks_bgp(path));
        let is_unannounced = return_path::is_unannounced(policy, self.evidence, route, used);
        let by_static_route = route.paths.first().filter(|_| is_unannounced);
        let by_bfd =
            || preferred.find(|path| return_path::has_way_back(policy, route) && self.has_bfd_session(path));
        by_bgp.or(by_static_route).or_else(by_bfd)
    }

    /// `None` also if its node is unreachable.
    fn bgp_session(&self, path: &PathId) -> Option<BgpStatus> {
        BgpStatus::of(self.policy, self.evidence, path).filter(|session| self.is_heard(session.node))
    }

    fn speaks_bgp(&self, path: &PathId) -> bool {
        self.bgp_session(path).is_some_and(|session| session.state == BgpState::Established)
    }

    /// Whether it may be up. Nothing confirms the withdrawal of a node that has fallen silent.
    fn has_bfd_session(&self, path: &PathId) -> bool {
        let subject = Subject::Path(path.clone());
        let mut sessions = self.policy.probes_of(&subject).filter(|probe| probe.kind == ProbeKind::Bfd);

        self.may_work(path)
            && sessions.any(|session| {
                self.reports.iter().any(|(report, _)| {
                    let said = report.probes.get(&session.id);
                    said.is_some_and(|said| {
                        said.state == Verdict::Up || said.withdrawn && !self.is_heard(report.node)
                    })
                })
            })
    }
}
