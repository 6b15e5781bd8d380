//! `[bgp]`, and the probes that are its sessions.

use super::super::{Bgp, Policy, Probe, ProbeKind, Route, Subject};
use super::findings::Findings;
use crate::ids::PathId;
use std::collections::BTreeSet;

/// As for BFD. A gateway has a few tunnels.
const SESSIONS_MAX: usize = 64;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let sessions = || policy.probes.iter().enumerate().filter(|(_, probe)| probe.kind.is_bgp());
    let Some(bgp) = &policy.bgp else {
        for (i, probe) in sessions() {
            let message = format!("probe `{}` is a BGP session, and there is no `[bgp]`", probe.id);
            findings.error(
                format!("probes[{i}].kind"),
                message,
                "add `[bgp]` with `asn` and `peer_asn`, or remove the probe",
            );
        }
        return;
    };

    section(bgp, findings);
    if policy.linux.is_some() {
        findings.error("bgp", "`[bgp]` is for gateways in EC2", "leave out `[bgp]` or `[linux]`");
    }
    if !(1..=SESSIONS_MAX).contains(&sessions().count()) {
        let message = format!("there are {} BGP sessions", sessions().count());
        let help = format!(
            "write a probe of kind `bgp` for each tunnel, at most {SESSIONS_MAX}. A shared tunnel needs no BGP"
        );
        return findings.error("bgp", message, help);
    }

    let (mut paths, mut routers) = (BTreeSet::new(), BTreeSet::new());
    for (i, probe) in sessions() {
        if let ProbeKind::Bgp { peer_asn: Some(number) } = probe.kind {
            peer_asn(bgp, number, &format!("probes[{i}].kind.peer_asn"), findings);
        }
        let is_first = paths.insert(&probe.subject) && routers.insert((&probe.observers, probe.target));
        let repeated = ("target", "has the path or the router of another one", "write one for each tunnel");
        if let Some((field, message, help)) = mistake(policy, probe).or((!is_first).then_some(repeated)) {
            findings.error(
                format!("probes[{i}].{field}"),
                format!("the BGP session `{}` {message}", probe.id),
                help,
            );
        }
    }
    routes(policy, bgp, findings);
}

fn section(bgp: &Bgp, findings: &mut Findings) {
    asn(bgp.asn, "bgp.asn", findings);
    peer_asn(bgp, bgp.peer_asn, "bgp.peer_asn", findings);

    let are_ipv4 = bgp.networks.iter().all(|network| network.ipv4().is_some() && !network.is_everything());
    if !are_ipv4 || !(1..=Bgp::NETWORKS_MAX).contains(&bgp.networks.len()) {
        let message = format!(
            "`[bgp]` needs 1 to {} IPv4 networks to announce, and no default route",
            Bgp::NETWORKS_MAX
        );
        findings.error(
            "bgp.networks",
            message,
            "write those of the VPC, such as `networks = [\"172.16.0.0/16\"]`",
        );
    }

    // So a policy can't make a node use any other file.
    let is_plain = |name: &String| {
        name.ends_with(".psk")
            && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
    };
    if !bgp.secret.iter().all(is_plain) {
        let message = "`secret` must be the name of a file that ends with `.psk`, without a directory";
        findings.error(
            "bgp.secret",
            message,
            "write `secret = \"bgp.psk\"`, and put the password into that file",
        );
    }
}

fn asn(number: u32, place: &str, findings: &mut Findings) {
    if !Bgp::is_asn(number) {
        findings.error(
            place,
            format!("the AS number {number} is reserved"),
            "private ones go from 64512 to 65534",
        );
    }
}

fn peer_asn(bgp: &Bgp, number: u32, place: &str, findings: &mut Findings) {
    asn(number, place, findings);
    if number == bgp.asn && Bgp::is_asn(number) {
        let help = "give the gateways a private one that the site does not use, from 64512 to 65534";
        findings.error(place, format!("gateways and routers have the same AS number {number}"), help);
    }
}

/// The field of a session that is wrong, why, and how to correct it.
fn mistake(policy: &Policy, session: &Probe) -> Option<(&'static str, &'static str, &'static str)> {
    let without_gateway = ("subject", "needs a path with a gateway", "write the tunnel's `path`");
    let Subject::Path(id) = &session.subject else { return Some(without_gateway) };
    let Some(gateway) = &policy.path(id)?.gateway else { return Some(without_gateway) };

    if policy.address_of(id).is_some() {
        Some(("subject", "is in a shared tunnel, which is the router's only way", "remove it"))
    } else if session.observers != [policy.gateway(gateway)?.node] {
        Some(("observers", "can only be on the gateway of its path", "leave out `observers`"))
    } else if !session.target.is_ipv4() {
        Some(("target", "needs an IPv4 address", "write the router's address in the tunnel"))
    } else if session.interface.is_some() {
        Some(("interface", "can't be bound to an interface", "write `source` instead"))
    } else if !policy.probes_of(&session.subject).any(Probe::decides_by_packets) {
        Some(("subject", "would notice a cut only after 30 s", "add a required ping of the same path"))
    } else {
        None
    }
}

fn routes(policy: &Policy, bgp: &Bgp, findings: &mut Findings) {
    let listed = policy.routes.iter().enumerate().filter(|(_, route)| route.selected_by.is_none());
    let listed = listed.map(|(i, route)| (format!("routes[{i}]"), route));
    let selections = policy.selections.iter().enumerate();
    let all: Vec<_> = listed
        .chain(selections.map(|(i, selection)| (format!("selections[{i}]"), &selection.route)))
        .collect();

    if all.iter().map(|(_, route)| route.subnets.len()).sum::<usize>() > Bgp::SUBNETS_MAX {
        let message = format!("all routes together have more than {} subnets", Bgp::SUBNETS_MAX);
        return findings.error(
            "bgp",
            message,
            "write one network for several subnets that are next to each other",
        );
    }

    let mut first_without_subnets: Option<&Route> = None;
    for (place, route) in all {
        if route.paths.iter().all(|path| policy.bgp_session(path).is_none()) {
            continue;
        }
        tunnels_and_subnets(policy, bgp, route, &place, findings);
        if policy.announced_subnets(route).is_empty() {
            same_home(first_without_subnets.get_or_insert(route), route, &place, findings);
        }
    }
}

fn tunnels_and_subnets(policy: &Policy, bgp: &Bgp, route: &Route, place: &str, findings: &mut Findings) {
    let lacks_session = |id: &&PathId| {
        policy.path(id).is_some_and(|path| path.gateway.is_some()) && policy.bgp_session(id).is_none()
    };
    if let Some(path) = route.paths.iter().find(lacks_session) {
        let message =
            format!("`{path}` has no BGP session, so the site would never answer `{}` through it", route.id);
        findings.error(
            format!("{place}.paths"),
            message,
            "write a probe of kind `bgp` for each tunnel of the site",
        );
    }

    let is_in_vpc =
        |subnet| bgp.networks.iter().any(|network| network == subnet || network.strictly_contains(subnet));
    if let Some(subnet) = route.subnets.iter().find(|subnet| !is_in_vpc(subnet)) {
        let message = format!("the subnet `{subnet}` is in none of the networks that BGP announces");
        findings.error(
            format!("{place}.subnets"),
            message,
            "correct it, or add its network to `networks` in `[bgp]`",
        );
    }
}

/// Routes without subnets share one announcement.
fn same_home(first: &Route, route: &Route, place: &str, findings: &mut Findings) {
    if first.paths.first().is_some_and(|home| route.paths.iter().skip(1).any(|path| path == home)) {
        let message = format!(
            "without `subnets`, BGP sends the return traffic of `{}` along the path of `{}`",
            route.id, first.id
        );
        findings.warning(
            format!("{place}.paths"),
            message,
            "add the `subnets` of both, or a stateful firewall drops them",
        );
    }
}
