//! What a gateway announces. It claims the subnets whose packets enter its tunnel, and stands by for all others.
//!
//! A gateway that forwards nothing withdraws the subnets. It keeps the VPC's networks as a last resort, because its node may be stopped
//! before that is repaired. So never do all gateways withdraw.

use crate::preference::{Generation, Role};
use crate::speaker::Session;
use crate::status::OtherSessions;
use arbiter_core::destination::Destination;
use arbiter_core::evidence::{Evidence, Verdict};
use arbiter_core::flow::Flows;
use arbiter_core::ids::{NodeId, PathId, ProbeId, RouteId};
use arbiter_core::policy::{Bgp, Probe, ProbeKind, Route, Subject};
use arbiter_core::report::Report;
use arbiter_core::select::Signals;
use arbiter_core::state::ClusterState;
use arbiter_core::verdict::bgp::{BgpState, BgpStatus};
use arbiter_core::verdict::{self, BLIP_MS, Caveat, Freshness, Grade, Judgement, Viability};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// What the node of a gateway knows.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AnnouncementInputs<'a> {
    /// Its address in the VPC.
    pub address: Option<Ipv4Addr>,
    pub state: &'a ClusterState,
    pub evidence: &'a Evidence,
    /// The verdicts on all paths.
    pub paths: &'a BTreeMap<PathId, Judgement>,
    /// They say where each route points.
    pub flows: &'a Flows,
    pub reports: &'a [(Report, Option<u64>)],
}

/// The decision for one session.
#[derive(Debug, Clone)]
pub(crate) struct Announcement {
    pub session: Session,
    /// The BFD session through the same tunnel.
    pub bfd: Option<ProbeId>,
    /// It asks for the answers of some subnet.
    pub claims: bool,
    pub others: OtherSessions,
    /// A load may keep the session down, and the router's static routes do its work. A move would only take the load to another line.
    pub can_wait: bool,
    /// Another gateway can't correct what it has announced, so this one must outweigh it.
    has_muted_rival: bool,
}

impl Announcement {
    /// Keeps each MED that has the same role as before. While all gateways can tell their routers, the roles alone decide. A router that
    /// damps flaps would punish each further update (RFC 2439).
    pub fn avoid_needless_updates(&mut self, last: &Self) {
        if self.has_muted_rival || last.has_muted_rival {
            return;
        }

        for (network, med) in &mut self.session.announced {
            match last.session.announced.get(network) {
                Some(last) if Role::of(*last) == Role::of(*med) => *med = *last,
                _ => {}
            }
        }
    }
}

/// The path into whose tunnel the packets of a route go.
#[derive(Debug, Clone, Copy)]
struct Exit<'a> {
    route: &'a Route,
    path: &'a PathId,
    generation: Generation,
}

impl<'a> AnnouncementInputs<'a> {
    /// `None` if the probe is no BGP session.
    pub fn announcement(&self, probe: &Probe) -> Option<Announcement> {
        let policy = &self.state.policy;
        let (Some(bgp), Subject::Path(own), ProbeKind::Bgp { peer_asn }) =
            (&policy.bgp, &probe.subject, &probe.kind)
        else {
            return None;
        };

        let mut announced = if self.paths.get(own).is_some_and(|judged| judged.viability == Viability::Dead) {
            bgp.networks.iter().map(|network| (network.clone(), Bgp::MED_OF_LAST_RESORT)).collect()
        } else {
            self.preferences(bgp, own)
        };
        let claims = announced.values().any(|med| Role::of(*med) == Role::Claim);

        // The gateway's own packets take no route table, so their answers always belong into its own tunnel.
        let address = self
            .address
            .filter(|address| bgp.networks.iter().any(|network| network.contains((*address).into())));
        announced.extend(address.map(|address| (Destination::of(address.into()), 0)));

        let expected = policy.networks_behind(own);
        let is_within_site =
            |network: &&Destination| expected.iter().any(|of_site| of_site.strictly_contains(network));
        let gateway = policy.path(own).and_then(|path| path.gateway.as_ref());
        let session = Session {
            router: probe.target,
            source: probe.source,
            asn: bgp.asn,
            peer_asn: peer_asn.unwrap_or(bgp.peer_asn),
            announced,
            is_drained: gateway.is_some_and(|gateway| self.state.is_drained(gateway)),
            own: bgp.networks.iter().filter(is_within_site).cloned().collect(),
            expected,
        };
        let bfd = policy
            .probes_of(&probe.subject)
            .find(|other| other.kind == ProbeKind::Bfd)
            .map(|bfd| bfd.id.clone());
        Some(Announcement {
            session,
            bfd,
            claims,
            others: self.other_sessions(own),
            can_wait: self.can_wait(own),
            has_muted_rival: self.muted_rivals(own) > 0,
        })
    }

    /// Whether each session of the cluster is established and has its networks.
    pub fn all_sessions_work(&self) -> bool {
        let mut sessions = self.paths.keys().filter_map(|path| self.session(path));
        sessions.all(|session| session.state == BgpState::Established)
    }

    fn can_wait(&self, own: &PathId) -> bool {
        self.paths.get(own).is_some_and(|judged| judged.caveat == Some(Caveat::Full))
            && self
                .routes(own)
                .filter(|route| self.exits_at(route, own))
                .all(|route| route.paths.first() == Some(own))
    }

    fn other_sessions(&self, own: &PathId) -> OtherSessions {
        let paths = self.other_tunnels(own);
        OtherSessions {
            up_ms: paths.iter().filter_map(|path| self.session_ms(path)).max(),
            none_is_better: paths.iter().all(|path| self.may_have_lost_site(path)),
            gains_by_failover: self.gains_by_failover(own, &paths),
        }
    }

    /// Whether the routes should leave a router in graceful shutdown. `None` if that depends on a path that is not measured now.
    fn gains_by_failover(&self, own: &PathId, others: &BTreeSet<&PathId>) -> Option<bool> {
        let signals = Signals { state: self.state, paths: self.paths };
        let is_here =
            |route: &RouteId| self.state.policy.route(route).is_some_and(|route| self.exits_at(route, own));

        let mut answers = BTreeSet::new();
        for other in others.iter().filter(|other| !self.may_have_lost_site(other)) {
            let has_session = !self.session(other).is_some_and(BgpStatus::is_missing);
            answers.insert(signals.gains_by_failover(own, other, is_here).map(|gains| gains && has_session));
        }
        let gains = answers.contains(&Some(true));
        (gains || !answers.contains(&None)).then_some(gains)
    }

    fn exits_at(&self, route: &'a Route, path: &PathId) -> bool {
        self.exit(route, 0).is_some_and(|exit| exit.path == path)
    }

    /// Whether another gateway keeps its routes despite a graceful shutdown. Even a standby's announcement would attract their replies.
    fn gives_way(&self, own: &PathId, used: &PathId) -> bool {
        let is_kept = |session: BgpStatus| session.shuts_down() && session.verdict == Verdict::Unknown;
        used != own && self.session(used).is_some_and(is_kept)
    }

    fn may_have_lost_site(&self, path: &PathId) -> bool {
        let is_cut = self
            .paths
            .get(path)
            .is_some_and(|judged| judged.verdict == Verdict::Down && judged.for_ms >= BLIP_MS);
        is_cut || self.session(path).is_some_and(|session| session.state == BgpState::SiteWithdrawn)
    }

    fn routes(&self, own: &PathId) -> impl Iterator<Item = &'a Route> {
        self.state.policy.routes.iter().filter(move |route| route.paths.contains(own))
    }

    fn other_tunnels(&self, own: &PathId) -> BTreeSet<&'a PathId> {
        let mut paths: BTreeSet<&PathId> = self.routes(own).flat_map(|route| &route.paths).collect();
        paths.retain(|path| *path != own && self.state.policy.bgp_session(path).is_some());
        paths
    }

    /// The MED of each subnet, and of the VPC's networks. These follow the routes without subnets, or else all routes.
    fn preferences(&self, bgp: &Bgp, own: &PathId) -> BTreeMap<Destination, u32> {
        let muted = self.muted_rivals(own);
        let exits: Vec<Exit<'_>> = self.routes(own).filter_map(|route| self.exit(route, muted)).collect();

        let mut by_subnet: BTreeMap<&Destination, Vec<Exit<'_>>> = BTreeMap::new();
        let mut without_subnets = Vec::new();
        for exit in &exits {
            let subnets = self.state.policy.announced_subnets(exit.route);
            subnets.iter().for_each(|subnet| by_subnet.entry(subnet).or_default().push(*exit));
            without_subnets.extend(subnets.is_empty().then_some(*exit));
        }

        by_subnet.retain(|_, exits| !exits.iter().all(|exit| self.gives_way(own, exit.path)));

        let of_rest = self.med(own, if without_subnets.is_empty() { &exits } else { &without_subnets });
        let networks = bgp.networks.iter().map(|network| (network.clone(), of_rest));
        networks
            .chain(by_subnet.into_iter().map(|(subnet, exits)| (subnet.clone(), self.med(own, &exits))))
            .collect()
    }

    /// Routes that share a network share their answers. These take the first tunnel that works and that one of them uses, as with BFD.
    fn med(&self, own: &PathId, exits: &[Exit<'_>]) -> u32 {
        let order = exits.first().map_or(&[][..], |first| &first.route.paths);
        let rank = |path: &PathId| order.iter().position(|other| other == path).unwrap_or(order.len());
        let used = exits.iter().map(|exit| exit.path).min_by_key(|path| (self.is_down(path), rank(path)));
        let generation = exits.iter().map(|exit| exit.generation).max().unwrap_or_default();

        match used {
            Some(used) if used == own => generation.claim(),
            Some(used) if self.gives_way(own, used) => Bgp::MED_OF_LAST_RESORT,
            Some(used) if rank(used) == 0 && self.needs_static_route(used, own) => Bgp::MED_OF_LAST_RESORT,
            _ => generation.standby(rank(own)),
        }
    }

    /// Whether a home path may work without a session. The router's static route then leads there, and a standby must not beat it.
    fn needs_static_route(&self, home: &PathId, own: &PathId) -> bool {
        let session = self.heard_node(home).and(self.session(home));
        let is_lost = session.is_some_and(BgpStatus::is_missing);
        // After a blip of both lines, either session may be back first.
        is_lost && (!self.is_down(home) || self.is_down(own))
    }

    /// The answers leave a working path only when EC2 has moved the packets. So a call that is slow or fails does not part them.
    fn exit(&self, route: &'a Route, muted: usize) -> Option<Exit<'a>> {
        let assignment = self.state.assignments.get(&route.id);
        let index = assignment.map(|assignment| assignment.index).unwrap_or_default();
        let (known, provisional) = (Generation::known(index, muted), Generation::provisional(index));
        let moving = assignment.filter(|assignment| assignment.is_under_way(self.state.tenure.epoch));
        let place = self.flows.get(&route.id).and_then(|traffic| traffic.path.as_ref());

        let (path, generation) = match (place, moving) {
            (Some(place), Some(moving)) if self.is_down(place) => (&moving.path, known),
            (Some(place), Some(_)) => (place, provisional),
            (Some(place), None) => (place, known),
            (None, _) => {
                (assignment.map(|assignment| &assignment.path).or(route.paths.first())?, provisional)
            }
        };
        Some(match self.detour(route, path) {
            Some(path) => Exit { route, path, generation: generation.of_detour() },
            None => Exit { route, path, generation },
        })
    }

    /// The path to which the gateway of this one passes the packets of a route.
    fn detour(&self, route: &'a Route, path: &PathId) -> Option<&'a PathId> {
        let node = self.heard_node(path)?;
        let (report, _) = self.reports.iter().find(|(report, _)| report.node == node)?;
        let through = report.detour.through.get(&route.network()?)?;

        let leads_there = |id: &&PathId| {
            self.state.policy.path(id).is_some_and(|other| other.gateway.as_ref() == Some(through))
        };
        route.paths.iter().find(leads_there)
    }

    fn muted_rivals(&self, own: &PathId) -> usize {
        self.other_tunnels(own).into_iter().filter(|path| !self.reaches_its_router(path)).count()
    }

    /// Whether the gateway of a path could tell its router of a change at once.
    fn reaches_its_router(&self, path: &PathId) -> bool {
        self.session_ms(path).is_some()
            && self.paths.get(path).is_some_and(|judged| judged.grade != Grade::Bad)
    }

    /// For how long a path and its session have been `Up`.
    fn session_ms(&self, path: &PathId) -> Option<u64> {
        let judged = self.paths.get(path).filter(|judged| judged.verdict == Verdict::Up)?;
        let session = self.heard_node(path).and(self.session(path))?;
        Some(session.established_ms()?.min(judged.for_ms))
    }

    fn session(&self, path: &PathId) -> Option<BgpStatus> {
        BgpStatus::of(&self.state.policy, self.evidence, path)
    }

    fn is_down(&self, path: &PathId) -> bool {
        self.paths.get(path).is_some_and(|judged| judged.verdict == Verdict::Down)
    }

    /// The node on the gateway of a path, if its report is fresh.
    fn heard_node(&self, path: &PathId) -> Option<NodeId> {
        let policy = &self.state.policy;
        let node = policy.node_of_path(path)?;
        (verdict::freshness(policy, self.evidence, node) == Freshness::Fresh).then_some(node)
    }
}

#[cfg(test)]
mod tests;
