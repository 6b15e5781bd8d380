//! What a packet meets on a path, there and back.

use super::{Flow, FlowInputs, Traffic, WayBack};
use crate::assessment::{Assessment, Gap, Proof, Source};
use crate::command::Cause;
use crate::connections::RECENT_MS;
use crate::evidence::{Ending, ProbeFact, Verdict};
use crate::ids::{GatewayId, NodeId, PathId, RouteId};
use crate::line::LineQuality;
use crate::policy::{Path, Probe, ProbeKind, ProbeRole, Route, Subject, Target};
use crate::report::Report;
use crate::return_path;
use crate::verdict::bgp::{self, BgpState, BgpStatus};
use crate::verdict::{self, Caveat, Freshness, Judgement, Viability};
use std::collections::{BTreeMap, BTreeSet};

/// A router that pings its gateway, as the rendered Cisco files do, leaves a dead tunnel within this time.
const ROUTER_NOTICES_MS: u64 = 3_500;

pub(super) fn decides_by_packets(probe: &Probe) -> bool {
    probe.role == ProbeRole::Required && probe.kind.sends_packets()
}

pub(super) struct Ways<'a> {
    inputs: &'a FlowInputs<'a>,
    /// What the nodes that are heard say about each path.
    said: BTreeMap<&'a PathId, Vec<(&'a Probe, &'a ProbeFact)>>,
    /// The gateways that don't forward packets, each with what shows it.
    dropping: BTreeMap<&'a GatewayId, String>,
    /// The paths whose `forwarding` probe was `Down` in the last report of a node that is not heard, each with this node.
    last_dropping: BTreeSet<(&'a PathId, NodeId)>,
    /// The same for the paths whose line was bad.
    last_bad: BTreeSet<(&'a PathId, NodeId)>,
}

impl<'a> Ways<'a> {
    pub fn new(inputs: &'a FlowInputs<'a>) -> Self {
        let (policy, evidence) = (&*inputs.state.policy, inputs.evidence);
        let (said, dropping, last_dropping, last_bad) = Default::default();
        let mut ways = Self { inputs, said, dropping, last_dropping, last_bad };
        for probe in &policy.probes {
            let Subject::Path(path) = &probe.subject else { continue };
            for node in &probe.observers {
                let fact = evidence.nodes.get(node).and_then(|facts| facts.probes.get(&probe.id));
                let Some(fact) = fact else { continue };
                let drops = probe.kind == ProbeKind::Forwarding && fact.state == Verdict::Down;
                if !ways.is_heard(*node) {
                    ways.last_dropping.extend(drops.then_some((path, *node)));
                    let is_bad =
                        fact.state == Verdict::Up && fact.line.as_ref().is_some_and(LineQuality::is_bad);
                    ways.last_bad.extend(is_bad.then_some((path, *node)));
                    continue;
                }
                ways.said.entry(path).or_default().push((probe, fact));
                if drops {
                    let gateway = policy.gateway_of_node(*node).map(|gateway| &gateway.id);
                    ways.dropping.extend(gateway.map(|id| (id, format!("probe {} is Down", probe.id))));
                }
            }
        }
        for gateway in &policy.gateways {
            if verdict::fresh_instance(policy, evidence, gateway).is_some_and(|it| it.source_dest_check) {
                ways.dropping.insert(&gateway.id, "its source/destination check is on".to_owned());
            }
        }
        ways
    }

    /// `addresses`: the interface that has each address, as far as this is known.
    pub fn of(&self, route: &Route, path: &Path, addresses: &BTreeMap<&RouteId, &Target>) -> Traffic {
        let id = &path.id;
        let Some(judged) = self.inputs.paths.get(id) else {
            return Traffic::blind(format!("{id} has no verdict"));
        };
        let address = self.inputs.state.policy.address_of(id).filter(|address| address.id != route.id);
        let lacks =
            address.filter(|address| addresses.get(&address.id).is_some_and(|it| **it != path.target));
        let is_answered =
            judged.verdict == Verdict::Up && self.said(id).any(|(it, _)| decides_by_packets(it));
        let traffic = match (judged.viability, lacks) {
            (_, Some(address)) if !is_answered => {
                let evidence = format!("{id} carries nothing without the address {}", address.id);
                return Traffic { path: Some(id.clone()), ..Traffic::new(Flow::Stopped, evidence) };
            }
            (Viability::Works, _) => return self.of_working(route, path, judged),
            _ => {
                self.over_detour(route, path, judged).unwrap_or_else(|| self.by_verdict(route, path, judged))
            }
        };
        Traffic { path: Some(id.clone()), for_ms: judged.for_ms, ..traffic }
    }

    fn said(&self, path: &PathId) -> impl Iterator<Item = (&'a Probe, &'a ProbeFact)> {
        self.said.get(path).into_iter().flatten().copied()
    }

    fn is_heard(&self, node: NodeId) -> bool {
        verdict::freshness(&self.inputs.state.policy, self.inputs.evidence, node) == Freshness::Fresh
    }

    /// The report of the path's gateway, if it is fresh.
    fn report(&self, path: &Path) -> Option<&'a Report> {
        let node = self.inputs.state.policy.gateway(path.gateway.as_ref()?)?.node;
        let mut reports = self.inputs.reports.iter().map(|(report, _)| report);
        reports.find(|report| report.node == node).filter(|_| self.is_heard(node))
    }

    /// A path that is not `Up`.
    fn by_verdict(&self, route: &Route, path: &Path, judged: &Judgement) -> Traffic {
        let evidence = judged.say(&path.id);
        // A target that has never answered may answer nobody.
        let had_answers = || {
            let mut said = route.paths.iter().flat_map(|id| self.said(id));
            said.any(|(probe, fact)| decides_by_packets(probe) && !fact.unproven)
        };
        let is_closed = || {
            let mut required = self.said(&path.id).filter(|(probe, _)| probe.role == ProbeRole::Required);
            required.any(|(probe, fact)| {
                matches!(probe.kind, ProbeKind::Ipsec { .. }) && fact.state == Verdict::Down
            })
        };
        let drops = path.gateway.as_ref().and_then(|gateway| Some((gateway, self.dropping.get(gateway)?)));
        match (judged.viability, drops) {
            (Viability::Dead | Viability::Failing | Viability::Standby, _) => {
                Traffic::new(Flow::Stopped, self.no_path_works(route, path).unwrap_or(evidence))
            }
            (Viability::Opening, _) if had_answers() || is_closed() => Traffic::new(Flow::Stopped, evidence),
            (_, Some((gateway, why))) => does_not_forward(gateway, why),
            _ if self.report(path).is_none() => Traffic::blind(evidence),
            _ => Traffic::new(Flow::Unknown, evidence),
        }
    }

    /// Why this path and one more fail, if all other paths of the route are `Down`. Routes with the same two paths get the same words, so
    /// a message has them once.
    fn no_path_works(&self, route: &Route, path: &Path) -> Option<String> {
        let judged = |id| self.inputs.paths.get_key_value(id);
        let others: Vec<_> = route.paths.iter().filter(|id| **id != path.id).filter_map(judged).collect();
        if others.iter().any(|(_, other)| other.verdict != Verdict::Down) {
            return None;
        }

        let mut both = [judged(&path.id)?, *others.first()?];
        both.sort_by_key(|(id, _)| *id);
        let [first, second] = both.map(|(id, judgement)| judgement.say(id));
        Some(format!("no path works. {first}. And {second}"))
    }

    fn assessment(&self, route: &Route, path: &PathId) -> Option<&'a Assessment> {
        self.inputs.paths.get(path)?.assessed.routes.get(&route.id)
    }

    /// A path that is `Up`: the worse of what forwarded probes and all other signs show.
    fn of_working(&self, route: &Route, path: &Path, judged: &Judgement) -> Traffic {
        let measured = self.by_forwarded_probes(route, &path.id);
        let inferred = Traffic { for_ms: judged.for_ms, ..self.beside_the_verdict(route, path) };

        let worse = measured.filter(|measured| measured.flow < inferred.flow).unwrap_or(inferred);
        let is_checked = self.assessment(route, &path.id).is_some_and(Assessment::reaches_host);
        let way_back = if is_checked { WayBack::Checked } else { WayBack::Unchecked };
        Traffic { path: Some(path.id.clone()), way_back, ..worse }
    }

    /// `None` if they raise no doubt.
    fn by_forwarded_probes(&self, route: &Route, path: &PathId) -> Option<Traffic> {
        match self.assessment(route, path)? {
            Assessment::Fails(fault) if fault.source == Source::LinkPings => {
                Some(Traffic::new(Flow::Unknown, fault.to_string()))
            }
            Assessment::Fails(fault) => {
                Some(Traffic { for_ms: fault.for_ms, ..Traffic::new(Flow::Stopped, fault.to_string()) })
            }
            Assessment::Unmeasured(Gap::HostSilent { host, for_ms: Some(_) }) => {
                Some(Traffic::new(Flow::Unknown, format!("{host} no longer answers its forwarded probes")))
            }
            Assessment::Unmeasured(Gap::NoReply { is_in_use: true }) => {
                let evidence =
                    "its forwarded probes get no reply, unless through a gateway that can't report it";
                Some(Traffic::new(Flow::Unknown, evidence.to_owned()))
            }
            // One relayed reply does not show that all kinds pass.
            Assessment::Passes(Proof { returns_through: Some(other), .. }) => {
                let fault = self.assessment(route, other)?.fault()?;
                Some(Traffic::new(Flow::Unknown, format!("its return traffic takes {other}, and {fault}")))
            }
            Assessment::Passes(Proof { reaches_host: false, in_use_age_ms: None, .. })
                if self.has_left_a_fault(route) =>
            {
                Some(Traffic::new(
                    Flow::Unknown,
                    "its forwarded probes have had no reply since the failover".to_owned(),
                ))
            }
            Assessment::Passes(_) | Assessment::Unmeasured(_) => None,
        }
    }

    /// Whether the route has failed over from a path that is `Up`. The site may not have noticed that.
    fn has_left_a_fault(&self, route: &Route) -> bool {
        let state = self.inputs.state;
        let has_failed = |id: &PathId| {
            let judged = self.inputs.paths.get(id).filter(|judged| judged.verdict == Verdict::Up);
            judged.is_some_and(|judged| judged.assessed.fault().is_some() || state.black_hole(id).is_some())
        };
        state.assignments.get(&route.id).is_some_and(|last| last.cause == Some(Cause::Failover))
            && route.paths.iter().any(has_failed)
    }

    /// A path that is `Up`. Its verdict only says that no other path is needed.
    fn beside_the_verdict(&self, route: &Route, path: &Path) -> Traffic {
        let id = &path.id;
        if let Some((gateway, why)) = path.gateway.as_ref().and_then(|it| self.dropping.get_key_value(it)) {
            return does_not_forward(gateway, why);
        }
        if let Some(gateway) = route.paths.iter().find_map(|other| self.takes_answers_in_vain(other)) {
            let evidence = format!("answers may return through {gateway}, which does not forward packets");
            return Traffic::new(Flow::Unknown, evidence);
        }
        if let Some(doubt) = route
            .paths
            .iter()
            .find_map(|other| self.last_heard(&self.last_dropping, other))
            .map(|it| {
                format!(
                    "answers may return through {it}, which did not forward packets when it was last heard"
                )
            })
            .or_else(|| self.site_is_blind(route, id))
            .or_else(|| self.lacks_bgp(route, id))
        {
            return Traffic::new(Flow::Unknown, doubt);
        }
        if let Some((lost, _)) = self.said(id).find(|(_, it)| it.state == Verdict::Down && !it.unproven) {
            let others_pass = self.said(id).any(|(probe, _)| decides_by_packets(probe));
            let flow = if others_pass { Flow::Impaired } else { Flow::Unknown };
            // The observers of a path without a gateway may disagree. Then their majority counts.
            if lost.role == ProbeRole::Advisory {
                return Traffic::new(flow, format!("{id} is Up, but probe {} is Down", lost.id));
            }
        }
        if let Some(traffic) = self.by_connections(route, id) {
            return traffic;
        }

        let is_full = self.inputs.paths.get(id).is_some_and(|judged| judged.caveat == Some(Caveat::Full));
        let full = is_full.then(|| Caveat::Full.say(id));
        match full.or_else(|| self.bad_line(route, id)).or_else(|| self.other_way_back(route, id)) {
            Some(why) => Traffic::new(Flow::Impaired, why),
            None => Traffic::new(Flow::Flows, format!("{id} is Up")),
        }
    }

    /// Another path through which the site would rather answer: the only one with a BGP session, or one that it prefers for this route, and
    /// that it may not have been told to leave.
    fn other_way_back(&self, route: &Route, used: &PathId) -> Option<String> {
        let policy = &self.inputs.state.policy;
        let mut preferred = return_path::preferred_to(route, used).iter();
        let taken = if self.speaks_bgp(used) {
            preferred.find(|id| {
                return_path::shares_way_back(policy, route) && self.speaks_bgp(id) && !self.is_withdrawn(id)
            })
        } else {
            let by_bgp =
                route.paths.iter().find(|id| policy.bgp_session(used).is_some() && self.speaks_bgp(id));
            let is_unannounced = return_path::is_unannounced(policy, self.inputs.evidence, route, used);
            let by_static_route = route.paths.first().filter(|_| is_unannounced);
            by_bgp.or(by_static_route).or_else(|| {
                preferred.find(|id| return_path::has_way_back(policy, route) && self.has_session(id))
            })
        }?;
        Some(format!("answers may return through {taken}, and a stateful firewall would drop them"))
    }

    /// `None` also if its node is not heard.
    fn bgp_session(&self, id: &PathId) -> Option<BgpStatus> {
        BgpStatus::of(&self.inputs.state.policy, self.inputs.evidence, id)
            .filter(|session| self.is_heard(session.node))
    }

    fn speaks_bgp(&self, id: &PathId) -> bool {
        self.bgp_session(id).is_some_and(|session| session.state == BgpState::Established)
    }

    /// Whether a path's session may be up. Nothing confirms the withdrawal of a node that has fallen silent.
    fn has_session(&self, id: &PathId) -> bool {
        let subject = Subject::Path(id.clone());
        let mut sessions =
            self.inputs.state.policy.probes_of(&subject).filter(|probe| probe.kind == ProbeKind::Bfd);
        let may_work = self.inputs.paths.get(id).is_some_and(|judged| judged.verdict != Verdict::Down);

        may_work
            && sessions.any(|session| {
                self.inputs.reports.iter().any(|(report, _)| {
                    let said = report.probes.get(&session.id);
                    said.is_some_and(|said| {
                        said.state == Verdict::Up || said.withdrawn && !self.is_heard(report.node)
                    })
                })
            })
    }

    /// `None` if the users' attempts raise no doubt. Their replies may take another path for a while, for example before a failback.
    fn by_connections(&self, route: &Route, used: &PathId) -> Option<Traffic> {
        let connections = self.inputs.paths.get(used)?.assessed.connections.get(&route.id)?;
        if let Some(failure) = connections.failure() {
            return Some(Traffic::new(Flow::Impaired, format!("{used} is Up, but {failure}")));
        }

        let other =
            &connections.asymmetry.as_ref().filter(|asymmetry| asymmetry.for_ms >= 2 * RECENT_MS)?.path;
        let evidence = format!("{used} is Up, but the return traffic takes {other}");
        Some(Traffic { returns_through: Some(other.clone()), ..Traffic::new(Flow::Impaired, evidence) })
    }

    /// The bad line that the packets take, or that their answers may take because the site's router is not told of it.
    fn bad_line(&self, route: &Route, used: &PathId) -> Option<String> {
        let why_bad = |id: &PathId| self.inputs.paths.get(id)?.why_bad();
        why_bad(used).cloned().or_else(|| {
            let why = route.paths.iter().find_map(|id| {
                let last_said = self
                    .last_heard(&self.last_bad, id)
                    .map(|it| format!("{id} was bad when {it} was last heard"));
                why_bad(id).filter(|_| !self.is_withdrawn(id)).cloned().or(last_said)
            })?;
            Some(format!("answers may return on a bad line: {why}"))
        })
    }

    fn is_withdrawn(&self, id: &PathId) -> bool {
        let report = self.inputs.state.policy.path(id).and_then(|path| self.report(path));
        self.said(id)
            .any(|(probe, _)| report.and_then(|it| it.probes.get(&probe.id)).is_some_and(|it| it.withdrawn))
    }

    /// The gateway of a path whose tunnel may work, although the gateway does not forward. The site's router can't see that, unless it is told.
    fn takes_answers_in_vain(&self, id: &PathId) -> Option<&'a GatewayId> {
        let policy = &self.inputs.state.policy;
        if self.dropping.is_empty() || policy.address_of(id).is_some() {
            return None;
        }
        let (gateway, _) = self.dropping.get_key_value(policy.path(id)?.gateway.as_ref()?)?;
        let mut of_tunnel =
            self.said(id).filter(|(it, fact)| it.kind != ProbeKind::Forwarding && !fact.unproven);
        let is_cut = of_tunnel.any(|(it, fact)| {
            let router_knows = it.kind == ProbeKind::Bfd || fact.for_ms >= ROUTER_NOTICES_MS;
            it.role == ProbeRole::Required && fact.state == Verdict::Down && router_knows
        });
        (!is_cut && !self.is_withdrawn(id)).then_some(*gateway)
    }

    /// Nothing shows whether the router still avoids the path of a silent node. So its last word counts while the host lives.
    /// Returns the gateway, if the path is among those of `said`.
    fn last_heard(&self, said: &BTreeSet<(&PathId, NodeId)>, id: &PathId) -> Option<&'a GatewayId> {
        if said.is_empty() {
            return None;
        }
        let (policy, judged) = (&self.inputs.state.policy, self.inputs.paths.get(id)?);
        let gateway = policy.gateway(policy.path(id)?.gateway.as_ref()?)?;
        let counts = said.contains(&(id, gateway.node))
            && judged.verdict == Verdict::Unknown
            && policy.address_of(id).is_none();
        counts.then_some(&gateway.id)
    }

    /// Routers that choose by BFD can't tell a working tunnel from a dead one if they have no session through either.
    fn site_is_blind<'p>(&self, route: &'p Route, used: &'p PathId) -> Option<String> {
        let sessions =
            |id| self.said(id).filter(|(probe, fact)| probe.kind == ProbeKind::Bfd && !fact.unproven);
        sessions(used).next()?;
        if route.paths.iter().flat_map(sessions).any(|(_, fact)| fact.state == Verdict::Up) {
            return None;
        }
        let is_down = |id: &&PathId| self.inputs.paths.get(*id).is_some_and(|it| it.verdict == Verdict::Down);
        let dead = route.paths.iter().find(is_down)?;
        Some(format!(
            "no BFD session with the site is up, so answers may return through {dead}, which is Down"
        ))
    }

    /// Without its session, a path can't draw the answers away from a dead one. Nor does it learn whether its router still has the site.
    fn lacks_bgp(&self, route: &Route, used: &PathId) -> Option<String> {
        self.inputs.state.policy.bgp_session(used)?;
        let session = self.bgp_session(used);
        if session.is_some_and(|session| session.state == BgpState::SiteWithdrawn) {
            return Some(format!("{used} is Up, but its router has withdrawn the site's networks"));
        }
        let up_ms = session.and_then(BgpStatus::established_ms).unwrap_or(0);
        let path_ms = self.inputs.paths.get(used)?.for_ms;
        let has_outlasted_a_cut = up_ms > path_ms.saturating_add(bgp::RETURNS_MS);
        if up_ms.min(path_ms) >= if has_outlasted_a_cut { bgp::TCP_REPEATS_MS } else { bgp::RETURNS_MS } {
            return None;
        }

        let may_be_dead =
            |id: &&PathId| self.inputs.paths.get(*id).is_some_and(|judged| judged.verdict != Verdict::Up);
        match route.paths.iter().find(may_be_dead) {
            Some(other) => Some(format!(
                "the site may not have heard of {used} by BGP, and may answer through {other}, which is not Up"
            )),
            None => session
                .filter(|session| session.state == BgpState::Lost && session.for_ms >= bgp::RETURNS_MS)
                .map(|_| format!("{used} is Up, but has lost its BGP session")),
        }
    }

    /// `None` if the gateway does not send the packets of this route through another one.
    fn over_detour(&self, route: &Route, path: &Path, judged: &Judgement) -> Option<Traffic> {
        let (policy, report, own) = (&self.inputs.state.policy, self.report(path)?, path.gateway.as_ref()?);
        let forwards = judged.viability != Viability::Dead || report.ending == Ending::Host;
        if !forwards || self.dropping.contains_key(own) {
            return None;
        }
        let Some(through) = report.detour.through.get(&route.network()?) else {
            let detours = report.detour.say().filter(|_| report.detour.unnamed > 0)?;
            return Some(Traffic::new(Flow::Unknown, format!("{own} sends {detours}")));
        };

        let is_there = |id: &&PathId| policy.path(id).and_then(|it| it.gateway.as_ref()) == Some(through);
        let verdicts = route.paths.iter().filter(is_there).filter_map(|id| self.inputs.paths.get(id));
        let evidence =
            format!("{} is {}, and {own} sends the packets through {through}", path.id, judged.verdict);
        match verdicts.map(|it| it.verdict).min()? {
            _ if self.dropping.contains_key(through) => None,
            Verdict::Up => Some(match self.preferred_to_detour(route, path, through) {
                Some(other) => Traffic::blind(format!("{evidence}, but answers may return through {other}")),
                None => Traffic { is_detour: true, ..Traffic::new(Flow::Impaired, evidence) },
            }),
            Verdict::Unknown => Some(Traffic::blind(evidence)),
            Verdict::Down => None,
        }
    }

    /// A third path that the site prefers to that of a detour. A stateful firewall would drop its answers.
    fn preferred_to_detour<'r>(
        &self,
        route: &'r Route,
        left: &Path,
        through: &GatewayId,
    ) -> Option<&'r PathId> {
        let policy = &self.inputs.state.policy;
        let is_elsewhere = |id: &&PathId| policy.path(id).and_then(|it| it.gateway.as_ref()) != Some(through);
        let may_work = |id: &PathId| self.inputs.paths.get(id).is_some_and(|it| it.verdict != Verdict::Down);
        let mut preferred = route.paths.iter().take_while(is_elsewhere);
        preferred.find(|id| **id != left.id && may_work(id) && !self.is_withdrawn(id))
    }
}

fn does_not_forward(gateway: &GatewayId, why: &str) -> Traffic {
    Traffic::new(Flow::Stopped, format!("{gateway} does not forward packets: {why}"))
}
