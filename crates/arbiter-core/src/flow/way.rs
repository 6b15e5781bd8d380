//! Turns the assessment of a path into the state of a route's traffic, and into words.

use super::dates::Stay;
use super::round_trip::RoundTrip;
use super::{Flow, FlowInputs, Traffic, WayBack};
use crate::assessment::directions::{Detour, Directions, NotForwarding, Outbound, ReturnRisk};
use crate::bgp_exchange::RouterSignal;
use crate::ids::{PathId, RouteId};
use crate::policy::{Path, Route, Target};
use crate::verdict::{Caveat, Judgement, Viability};
use std::collections::BTreeMap;

pub(super) struct Ways<'a> {
    paths: &'a BTreeMap<PathId, Judgement>,
    directions: Directions<'a>,
    stays: BTreeMap<RouteId, Stay>,
}

impl<'a> Ways<'a> {
    pub fn new(inputs: &FlowInputs<'a>, stays: BTreeMap<RouteId, Stay>) -> Self {
        let FlowInputs { state, evidence, paths, reports, .. } = *inputs;
        Self { paths, directions: Directions::new(state, evidence, paths, reports), stays }
    }

    /// `addresses`: the interface that has each address, as far as this is known.
    pub fn of(&self, route: &'a Route, path: &'a Path, addresses: &BTreeMap<&RouteId, &Target>) -> Traffic {
        let id = &path.id;
        let Some(judged) = self.paths.get(id) else {
            return Traffic::blind(format!("{id} has no verdict"));
        };

        let outbound = self.directions.outbound(route, path, judged, addresses);
        let traffic = Traffic { for_ms: judged.for_ms, ..self.of_outbound(outbound, id, judged) };
        let traffic = match outbound {
            Outbound::LacksAddress(_) => Traffic { for_ms: 0, ..traffic },
            _ if judged.viability == Viability::Works => self.with_return_traffic(traffic, route, id, judged),
            _ => traffic,
        };
        Traffic { path: Some(id.clone()), ..traffic }
    }

    /// The worst finding counts.
    fn with_return_traffic(
        &self,
        outbound: Traffic,
        route: &'a Route,
        path: &PathId,
        judged: &Judgement,
    ) -> Traffic {
        let stay = self.stays.get(&route.id).filter(|stay| stay.path == *path);
        let round_trip = RoundTrip::of(&judged.assessed, &route.id, stay);
        let is_refuted =
            |risk: &ReturnRisk<'_>| *risk == ReturnRisk::NoReplySinceFailover && round_trip.reaches_host();
        let risk = self.directions.return_risk(route, path).filter(|risk| !is_refuted(risk));

        let returning = risk.map(|risk| Traffic { for_ms: outbound.for_ms, ..of_return_risk(risk, path) });
        let findings = round_trip.finding().into_iter().chain(returning);
        let worst = findings.fold(outbound, |worst, next| if next.flow < worst.flow { next } else { worst });
        let worst = round_trip.dated(worst);

        let way_back = if round_trip.reaches_host() { WayBack::Checked } else { WayBack::Unchecked };
        let returns_through = match risk {
            Some(ReturnRisk::Asymmetric(other)) if worst.flow.passes() => Some(other.clone()),
            _ => None,
        };
        Traffic { way_back, returns_through, ..worst }
    }

    fn of_outbound(&self, outbound: Outbound<'_>, id: &PathId, judged: &Judgement) -> Traffic {
        let (flow, evidence) = match outbound {
            Outbound::LacksAddress(address) => {
                (Flow::Stopped, format!("{id} carries nothing without the address {address}"))
            }
            Outbound::NotForwarded(gateway, NotForwarding::Probe(probe)) => {
                (Flow::Stopped, format!("{gateway} does not forward packets: probe {probe} is Down"))
            }
            Outbound::NotForwarded(gateway, NotForwarding::SourceDestCheck) => (
                Flow::Stopped,
                format!("{gateway} does not forward packets: its source/destination check is on"),
            ),
            Outbound::Down { last_other: Some(other) } => {
                (Flow::Stopped, self.say_no_path_works([id, other]))
            }
            Outbound::Down { last_other: None } | Outbound::Opening => (Flow::Stopped, judged.say(id)),
            Outbound::Unheard => return Traffic::blind(judged.say(id)),
            Outbound::Undecided => (Flow::Unknown, judged.say(id)),
            Outbound::Detour(detour) => return of_detour(detour, id, judged),
            Outbound::AdvisoryProbeLost { probe, others_pass } => {
                let flow = if others_pass { Flow::Impaired } else { Flow::Unknown };
                (flow, format!("{id} is Up, but probe {probe} is Down"))
            }
            Outbound::ConnectionsFail { failure, others_pass } => {
                let flow = if others_pass { Flow::Impaired } else { Flow::Unknown };
                (flow, format!("{id} is Up, but {failure}"))
            }
            Outbound::FullLine => (Flow::Impaired, Caveat::Full.say(id)),
            Outbound::BadLine(why) => (Flow::Impaired, why.to_owned()),
            Outbound::Passes => (Flow::Flows, format!("{id} is Up")),
        };
        Traffic::new(flow, evidence)
    }

    /// Routes with the same two paths get the same words, so a message has them once.
    fn say_no_path_works(&self, mut both: [&PathId; 2]) -> String {
        both.sort();
        let said: Vec<String> = both.iter().filter_map(|id| Some(self.paths.get(*id)?.say(id))).collect();
        format!("no path works. {}", said.join(". And "))
    }
}

fn of_detour(detour: Detour<'_>, id: &PathId, judged: &Judgement) -> Traffic {
    let Detour { from, through, is_up, rival } = detour;
    let evidence = format!("{id} is {}, and {from} sends the packets through {through}", judged.verdict);
    match rival {
        _ if !is_up => Traffic::blind(evidence),
        Some(other) => Traffic::blind(format!("{evidence}, but replies may return through {other}")),
        None => Traffic { is_detour: true, ..Traffic::new(Flow::Impaired, evidence) },
    }
}

fn of_return_risk(risk: ReturnRisk<'_>, used: &PathId) -> Traffic {
    let unknown = |evidence| Traffic::new(Flow::Unknown, evidence);
    let impaired = |evidence| Traffic::new(Flow::Impaired, evidence);
    match risk {
        ReturnRisk::DroppingGateway(gateway) => {
            unknown(format!("replies may return through {gateway}, which does not forward packets"))
        }
        ReturnRisk::SilentDroppingGateway(gateway) => unknown(format!(
            "replies may return through {gateway}, which did not forward packets when it was last heard"
        )),
        ReturnRisk::NotYetMeasured => {
            let evidence = format!("{used} has just come up, and its forwarded probes have had no reply yet");
            Traffic::blind(evidence)
        }
        ReturnRisk::NoBfdSession(dead) => unknown(format!(
            "no BFD session with the site is up, so replies may return through {dead}, which is Down"
        )),
        ReturnRisk::SiteWithdrawn => {
            unknown(format!("{used} is Up, but its router has withdrawn the site's networks"))
        }
        ReturnRisk::Router(RouterSignal::NoSiteRoutes) => unknown(format!(
            "the router of {used} announces no network of the site, so it may accept no route either, and reply through another path"
        )),
        ReturnRisk::Router(RouterSignal::GracefulShutdown) => unknown(format!(
            "the router of {used} announces a graceful shutdown, so the site may reply through another path"
        )),
        ReturnRisk::NotYetAnnounced(other) => unknown(format!(
            "the site may not have heard of {used} by BGP, and may answer through {other}, which is not Up"
        )),
        ReturnRisk::BgpSessionLost => unknown(format!("{used} is Up, but has lost its BGP session")),
        ReturnRisk::FaultyPath(fault) => {
            unknown(format!("its return traffic takes {}, and {fault}", fault.path))
        }
        ReturnRisk::NoReplySinceFailover => {
            unknown("its forwarded probes have had no reply since the failover".to_owned())
        }
        ReturnRisk::Asymmetric(other) => {
            impaired(format!("{used} is Up, but the return traffic takes {other}"))
        }
        ReturnRisk::BadLine(why) => impaired(format!("replies may return on a degraded link: {why}")),
        ReturnRisk::SilentBadLine(path, gateway) => impaired(format!(
            "replies may return on a degraded link: {path} was bad when {gateway} was last heard"
        )),
        ReturnRisk::OtherPath(other) => {
            impaired(format!("replies may return through {other}, and a stateful firewall would drop them"))
        }
    }
}
