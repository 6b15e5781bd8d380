//! The direction from the subnet to the site.

use super::{Directions, NotForwarding};
use crate::assessment::{Assessment, Failure};
use crate::evidence::{Ending, Verdict};
use crate::ids::{GatewayId, PathId, ProbeId, RouteId};
use crate::policy::{Path, ProbeKind, ProbeRole, Route, Target};
use crate::verdict::{Caveat, Judgement, Viability};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outbound<'a> {
    /// The tunnel needs this address, and another gateway has it.
    LacksAddress(&'a RouteId),
    NotForwarded(&'a GatewayId, NotForwarding<'a>),
    Down {
        /// One of the other paths, if they are all `Down`, too.
        last_other: Option<&'a PathId>,
    },
    /// Its tunnel is known to be closed, and is about to open.
    Opening,
    /// The node of its gateway is silent.
    Unheard,
    /// Its probes can't tell.
    Undecided,
    Detour(Detour<'a>),
    AdvisoryProbeLost {
        probe: &'a ProbeId,
        /// A required probe sends packets, and these pass.
        others_pass: bool,
    },
    ConnectionsFail {
        failure: Failure,
        /// A probe of this route gets replies, or another one of its connections has had one since.
        others_pass: bool,
    },
    FullLine,
    BadLine(&'a str),
    Passes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Detour<'a> {
    pub from: &'a GatewayId,
    pub through: &'a GatewayId,
    /// Otherwise the path of that gateway is `Unknown`.
    pub is_up: bool,
    /// A third path that the site prefers. A stateful firewall would drop its replies.
    pub rival: Option<&'a PathId>,
}

impl<'a> Directions<'a> {
    /// `addresses`: the interface that has each address, as far as this is known.
    pub fn outbound(
        &self,
        route: &'a Route,
        path: &'a Path,
        judged: &'a Judgement,
        addresses: &BTreeMap<&RouteId, &Target>,
    ) -> Outbound<'a> {
        let address = self.policy.address_of(&path.id).filter(|address| address.id != route.id);
        let lacked =
            address.filter(|address| addresses.get(&address.id).is_some_and(|at| **at != path.target));
        let is_answered = judged.verdict == Verdict::Up && self.is_decided_by_packets(&path.id);

        match lacked {
            Some(address) if !is_answered => Outbound::LacksAddress(&address.id),
            _ if judged.viability == Viability::Works => self.of_working_path(route, path, judged),
            _ => self.detour(route, path, judged).unwrap_or_else(|| self.by_verdict(route, path, judged)),
        }
    }

    fn is_decided_by_packets(&self, path: &PathId) -> bool {
        self.said(path).any(|(probe, _)| probe.decides_by_packets())
    }

    fn not_forwarded(&self, path: &'a Path) -> Option<Outbound<'a>> {
        let gateway = path.gateway.as_ref()?;
        Some(Outbound::NotForwarded(gateway, *self.dropping.get(gateway)?))
    }

    /// The verdict `Up` only says that no other path is needed.
    fn of_working_path(&self, route: &Route, path: &'a Path, judged: &'a Judgement) -> Outbound<'a> {
        self.not_forwarded(path)
            .or_else(|| self.lost_advisory_probe(&path.id))
            .or_else(|| failing_connections(route, judged))
            .or((judged.caveat == Some(Caveat::Full)).then_some(Outbound::FullLine))
            .or_else(|| judged.why_bad().map(|why| Outbound::BadLine(why)))
            .unwrap_or(Outbound::Passes)
    }

    /// A required probe can be lost only for a minority of its observers, and then their majority counts.
    fn lost_advisory_probe(&self, path: &PathId) -> Option<Outbound<'a>> {
        let (lost, _) = self.said(path).find(|(_, fact)| fact.state == Verdict::Down && !fact.unproven)?;
        let others_pass = self.is_decided_by_packets(path);
        (lost.role == ProbeRole::Advisory)
            .then_some(Outbound::AdvisoryProbeLost { probe: &lost.id, others_pass })
    }

    /// For a path that is not `Up`.
    fn by_verdict(&self, route: &'a Route, path: &'a Path, judged: &Judgement) -> Outbound<'a> {
        match judged.viability {
            Viability::Dead | Viability::Failing | Viability::Standby => {
                let mut others = route.paths.iter().filter(|other| **other != path.id);
                let are_all_down = others.clone().all(|other| !self.may_work(other));
                Outbound::Down { last_other: others.next().filter(|_| are_all_down) }
            }
            Viability::Opening if self.is_known_to_be_closed(route, &path.id) => Outbound::Opening,
            _ => self.not_forwarded(path).unwrap_or_else(|| match self.report(path) {
                Some(_) => Outbound::Undecided,
                None => Outbound::Unheard,
            }),
        }
    }

    /// A target that has never answered may answer nobody. Then only strongSwan can tell.
    fn is_known_to_be_closed(&self, route: &Route, path: &PathId) -> bool {
        let mut of_all_paths = route.paths.iter().flat_map(|id| self.said(id));
        let had_answers = of_all_paths.any(|(probe, fact)| probe.decides_by_packets() && !fact.unproven);

        let mut required = self.said(path).filter(|(probe, _)| probe.role == ProbeRole::Required);
        had_answers
            || required.any(|(probe, fact)| {
                matches!(probe.kind, ProbeKind::Ipsec { .. }) && fact.state == Verdict::Down
            })
    }

    /// `None` unless the gateway sends the packets of this route through another one that may carry them.
    fn detour(&self, route: &'a Route, path: &'a Path, judged: &Judgement) -> Option<Outbound<'a>> {
        let (report, from) = (self.report(path)?, path.gateway.as_ref()?);
        let forwards = judged.viability != Viability::Dead || report.ending == Ending::Host;
        if !forwards || self.dropping.contains_key(from) {
            return None;
        }
        let through = report.detour.through.get(&route.network()?)?;

        let is_there =
            |id: &&PathId| self.policy.path(id).and_then(|path| path.gateway.as_ref()) == Some(through);
        let best = route.paths.iter().filter(is_there).filter_map(|id| self.verdict(id)).min()?;
        if best == Verdict::Down || self.dropping.contains_key(through) {
            return None;
        }

        let mut preferred = route.paths.iter().take_while(|id| !is_there(id));
        let rival = preferred.find(|id| **id != path.id && self.may_work(id) && !self.is_withdrawn(id));
        Some(Outbound::Detour(Detour { from, through, is_up: best == Verdict::Up, rival }))
    }
}

fn failing_connections<'a>(route: &Route, judged: &Judgement) -> Option<Outbound<'a>> {
    let connections = judged.assessed.connections.get(&route.id)?;
    let reaches_host = judged.assessed.routes.get(&route.id).is_some_and(Assessment::reaches_host);

    let others_pass = reaches_host || connections.has_newer_reply && connections.silence.is_none();
    Some(Outbound::ConnectionsFail { failure: connections.failure()?, others_pass })
}
