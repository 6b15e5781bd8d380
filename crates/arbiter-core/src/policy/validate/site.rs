//! The parts that only a policy on premises has: kernel routes, next hops, hosts, and following another cluster.

use super::super::{FOLLOWING_ROUTES_MAX, Gateway, Path, Policy, Route, Target, kernel_table};
use super::findings::Findings;
use super::references::known_node;
use crate::ids::PathId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A router on premises is no EC2 instance.
pub(super) fn gateway(i: usize, gateway: &Gateway, findings: &mut Findings) {
    if gateway.remediate {
        findings.error(
            format!("gateways[{i}].remediate"),
            format!("gateway `{}` is not an EC2 instance, so it can't be restarted", gateway.id),
            "write `remediate = false`, or leave it out",
        );
    }
}

/// A path for kernel routes needs a next hop.
pub(super) fn path(place: &str, path: &Path, findings: &mut Findings) {
    match &path.target {
        Target::NextHop { via, .. } if via.is_ipv4() => {}
        Target::NextHop { via, .. } => findings.error(
            place,
            format!("the next hop `{via}` of path `{}` is not an IPv4 address", path.id),
            "kernel routes are IPv4 only",
        ),
        _ => findings.error(
            place,
            format!("path `{}` has no next hop", path.id),
            "add it, for example `next_hop = \"10.10.1.100\"`",
        ),
    }
}

/// A kernel route needs a routing table and a host with a node.
pub(super) fn route(policy: &Policy, i: usize, route: &Route, findings: &mut Findings) {
    let place = |field: &str| format!("routes[{i}].{field}");
    if kernel_table(route.table()).is_none() {
        let message = format!("`{}` is not a routing table of the kernel", route.table());
        findings.error(place("table"), message, "write `main`, or the number of the table");
    }
    if !is_ipv4_cidr(route.destination()) {
        let message = format!("`{}` is not an IPv4 network", route.destination());
        findings.error(place("destination"), message, "write an IPv4 network, for example `172.16.3.0/24`");
    }
    match route.host() {
        Some(host) => known_node(policy, findings, &place("host"), host),
        None => findings.error(
            place("host"),
            format!("route `{}` has no host", route.id),
            "add the node whose host has the kernel route, for example `host = \"core\"`",
        ),
    }
}

/// A route in EC2 has no host.
pub(super) fn not_on_ec2(i: usize, route: &Route, findings: &mut Findings) {
    if route.host().is_some() {
        let message = format!("route `{}` is an EC2 route, which has no host", route.id);
        let help = "leave `host` out or, for kernel routes, add the section `[linux]`";
        findings.error(format!("routes[{i}].host"), message, help);
    }
}

/// The paths of a route that follows must match different paths of the followed cluster.
pub(super) fn follows(policy: &Policy, i: usize, route: &Route, findings: &mut Findings) {
    let Some(theirs) = &route.follows else { return };
    let count = policy.routes.iter().take(i + 1).filter(|route| route.follows.is_some()).count();
    if count == FOLLOWING_ROUTES_MAX + 1 {
        let message = format!("more than {FOLLOWING_ROUTES_MAX} routes have `follows`");
        findings.error(format!("routes[{i}].follows"), message, "use fewer routes with larger destinations");
    }
    let paths: Vec<&Path> = route.paths.iter().filter_map(|id| policy.path(id)).collect();
    let mut stands: BTreeMap<&PathId, &PathId> = BTreeMap::new();
    for path in &paths {
        let Some(standing) = &path.follows else { continue };
        if let Some(first) = stands.insert(standing, &path.id) {
            findings.error(
                format!("routes[{i}].paths"),
                format!(
                    "paths `{first}` and `{}` both follow path `{standing}` of the other cluster",
                    path.id
                ),
                "let each path of a route follow a different path",
            );
        }
    }
    if stands.is_empty() && !paths.is_empty() {
        findings.error(
            format!("routes[{i}].follows"),
            format!("route `{}` follows `{theirs}`, but none of its paths has `follows`", route.id),
            "add to each path the name of its other end, for example `follows = \"tunnel-1\"`",
        );
        return;
    }
    for path in paths.iter().filter(|path| path.follows.is_none()) {
        findings.warning(
            format!("routes[{i}].paths"),
            format!(
                "path `{}` of route `{}` has no `follows`: the other cluster can't select it",
                path.id, route.id
            ),
            "add the name of its other end, if the followed cluster has that path",
        );
    }
}

/// Whether it is an IPv4 network in the usual form. Its host bits are checked elsewhere.
fn is_ipv4_cidr(text: &str) -> bool {
    text.split_once('/').is_some_and(|(address, length)| {
        address.parse::<Ipv4Addr>().is_ok() && length.parse::<u8>().is_ok_and(|length| length <= 32)
    })
}
