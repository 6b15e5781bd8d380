//! Gateways, paths and routes: whether their references exist and fit together.

use super::super::{Gateway, Path, Policy, Resource, Route, Target};
use super::findings::Findings;
use super::names::provider_id;
use super::references::{known_node, repeated, unknown};
use super::{cidr, site};
use crate::ids::{GatewayId, PathId};
use std::collections::{BTreeMap, BTreeSet};

/// The planner evaluates all paths of a route for each decision.
const PATHS_PER_ROUTE_MAX: usize = 16;

/// How the ids of the targets begin that a path without a gateway can have.
const TARGETS: [&str; 7] = ["eni-", "vgw-", "igw-", "tgw-", "nat-", "pcx-", "vpce-"];

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    gateways(policy, findings);
    let gateways: BTreeMap<&GatewayId, &Gateway> = policy.gateways.iter().map(|it| (&it.id, it)).collect();
    for (i, path) in policy.paths.iter().enumerate() {
        check_path(policy, &gateways, i, path, findings);
    }
    let paths: BTreeMap<&PathId, &Path> = policy.paths.iter().map(|path| (&path.id, path)).collect();
    let mut destinations = BTreeMap::new();
    for (i, route) in policy.routes.iter().enumerate() {
        check_route(policy, &paths, i, route, findings);
        check_paths_of_route(&paths, i, route, findings);
        if let Some(first) =
            destinations.insert((route.host(), route.table(), route.destination()), &route.id)
        {
            findings.error(
                format!("routes[{i}].destination"),
                format!("route `{first}` already manages `{}` in `{}`", route.destination(), route.table()),
                "leave out one of the two routes",
            );
        }
    }
    unused(policy, findings);
}

fn gateways(policy: &Policy, findings: &mut Findings) {
    let (mut nodes, mut instances, mut interfaces) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for (i, gateway) in policy.gateways.iter().enumerate() {
        let place = |field: &str| format!("gateways[{i}].{field}");
        if policy.linux.is_none() {
            if gateway.has_instance() {
                provider_id(findings, &place("instance"), "an instance", gateway.instance.as_str(), &["i-"]);
            }
            provider_id(findings, &place("interface"), "a network interface", &gateway.interface, &["eni-"]);
        } else {
            site::gateway(i, gateway, findings);
        }
        known_node(policy, findings, &place("node"), gateway.node);
        if let Some(first) = nodes.insert(gateway.node, &gateway.id) {
            let message = format!("gateway `{first}` already has node `{}`", policy.node_name(gateway.node));
            findings.error(place("node"), message, "each gateway needs its own node");
        }
        if gateway.has_instance()
            && let Some(first) = instances.insert(&gateway.instance, &gateway.id)
        {
            let message = format!("gateway `{first}` already has instance `{}`", gateway.instance);
            findings.error(place("instance"), message, "each gateway needs its own instance");
        }
        if policy.linux.is_none()
            && let Some(first) = interfaces.insert(&gateway.interface, &gateway.id)
        {
            let message = format!("gateway `{first}` already has interface `{}`", gateway.interface);
            findings.error(place("interface"), message, "each gateway needs its own interface");
        }
        if let Some(node) = policy.node(gateway.node).filter(|node| node.zone != gateway.zone) {
            findings.error(
                place("zone"),
                format!(
                    "gateway `{}` is in zone `{}`, but its node is in zone `{}`",
                    gateway.id, gateway.zone, node.zone
                ),
                format!("both are on one host: write `{}` for both", node.zone),
            );
        }
    }
}

fn check_path(
    policy: &Policy,
    gateways: &BTreeMap<&GatewayId, &Gateway>,
    i: usize,
    path: &Path,
    findings: &mut Findings,
) {
    let place = |field: &str| format!("paths[{i}].{field}");
    if policy.linux.is_some() {
        site::path(&place("target"), path, findings);
    } else {
        target_of_ec2(&place("target"), path, findings);
    }
    deciders(policy, gateways, i, path, findings);
}

fn target_of_ec2(place: &str, path: &Path, findings: &mut Findings) {
    let (what, prefixes): (_, &[&str]) = match &path.target {
        Target::Interface(_) => ("a network interface", &["eni-"]),
        Target::Gateway(_) => ("a virtual private or internet gateway", &["vgw-", "igw-"]),
        Target::TransitGateway(_) => ("a transit gateway", &["tgw-"]),
        Target::NextHop { .. } | Target::Other(_) => ("a route target", &TARGETS),
    };
    if path.gateway.is_none() {
        provider_id(findings, place, what, &path.target.to_string(), prefixes);
    }
}

/// Checks which nodes decide about a path: that of its gateway, or its observers.
fn deciders(
    policy: &Policy,
    gateways: &BTreeMap<&GatewayId, &Gateway>,
    i: usize,
    path: &Path,
    findings: &mut Findings,
) {
    let place = |field: &str| format!("paths[{i}].{field}");
    for (k, node) in path.observers.iter().enumerate() {
        known_node(policy, findings, &format!("paths[{i}].observers[{k}]"), *node);
    }
    repeated(policy, findings, &place("observers"), &path.observers);
    let Some(id) = &path.gateway else {
        if path.observers.is_empty() {
            findings.error(
                place("observers"),
                format!("path `{}` has neither a gateway nor observers", path.id),
                "add its gateway, or observers: nodes whose majority decides whether it is `Up`",
            );
        }
        return;
    };
    if !path.observers.is_empty() {
        findings.error(
            place("observers"),
            format!("path `{}` has a gateway, so it can't have observers", path.id),
            "leave `observers` out: the gateway's own node observes the path",
        );
    }
    match gateways.get(id) {
        None => unknown(
            findings,
            &place("gateway"),
            "gateway",
            id.as_str(),
            gateways.keys().map(|id| id.as_str()),
        ),
        Some(_) if policy.linux.is_some() => {}
        // An instance can have a further interface, in another VPC.
        Some(_) if is_free_interface(policy, &path.target) => {
            provider_id(
                findings,
                &place("target"),
                "a network interface",
                &path.target.to_string(),
                &["eni-"],
            );
        }
        Some(gateway) if path.target != Target::Interface(gateway.interface.clone()) => findings.error(
            place("target"),
            format!("path `{}` points at `{}`, not at its gateway's interface", path.id, path.target),
            format!("`{}` is the interface of gateway `{id}`", gateway.interface),
        ),
        Some(_) => {}
    }
}

/// Whether this is an interface that no gateway names.
fn is_free_interface(policy: &Policy, target: &Target) -> bool {
    matches!(target, Target::Interface(id) if policy.gateways.iter().all(|gateway| gateway.interface != *id))
}

fn check_resource(policy: &Policy, i: usize, route: &Route, findings: &mut Findings) {
    let (table, destination) = match &route.resource {
        Resource::VpcRoute { table, destination } | Resource::KernelRoute { table, destination, .. } => {
            (table, destination)
        }
        // It has checks of its own.
        Resource::Address { .. } => return,
    };
    if let Err(bad) = cidr::check(destination) {
        findings.error(format!("routes[{i}].destination"), bad.message, bad.help);
    }
    if policy.linux.is_some() {
        site::route(policy, i, route, findings);
    } else if table.starts_with("tgw-rtb-") {
        findings.error(
            format!("routes[{i}].table"),
            format!("`{table}` is a route table of a transit gateway, whose routes can't point at a gateway's interface"),
            "name the tables (`rtb-…`) of the subnets in which the gateways' VPC is attached to the transit gateway: docs/sites.md",
        );
    } else {
        provider_id(findings, &format!("routes[{i}].table"), "a route table", table, &["rtb-"]);
        site::not_on_ec2(i, route, findings);
    }
}

fn check_route(
    policy: &Policy,
    paths: &BTreeMap<&PathId, &Path>,
    i: usize,
    route: &Route,
    findings: &mut Findings,
) {
    check_resource(policy, i, route, findings);
    site::follows(policy, i, route, findings);
    let place = format!("routes[{i}].paths");
    match route.paths.len() {
        0 => {
            let known: Vec<_> = paths.keys().take(2).map(|id| format!("\"{id}\"")).collect();
            let help = format!("list its paths, best first, as in `paths = [{}]`", known.join(", "));
            findings.error(place, format!("route `{}` has no paths", route.id), help);
        }
        1 => findings.warning(
            place,
            format!("route `{}` has only one path: it can't fail over", route.id),
            "add a second path",
        ),
        count if count > PATHS_PER_ROUTE_MAX => {
            findings.error(
                place,
                format!("{count} paths are too many"),
                format!("at most {PATHS_PER_ROUTE_MAX}"),
            );
        }
        _ => {}
    }
}

fn check_paths_of_route(paths: &BTreeMap<&PathId, &Path>, i: usize, route: &Route, findings: &mut Findings) {
    let mut targets: BTreeMap<&Target, &PathId> = BTreeMap::new();
    for (k, id) in route.paths.iter().enumerate().take(PATHS_PER_ROUTE_MAX) {
        let place = format!("routes[{i}].paths[{k}]");
        let Some(path) = paths.get(id) else {
            unknown(findings, &place, "path", id.as_str(), paths.keys().map(|id| id.as_str()));
            continue;
        };
        if route.destination().starts_with("pl-") && path.target.to_string().starts_with("vpce-") {
            findings.error_if_new(
                place.clone(),
                format!("EC2 can't point the route of a prefix list at the endpoint `{}`", path.target),
                "write a route for each network of the list, or leave this path out",
            );
        }
        match targets.insert(&path.target, id) {
            Some(first) if first == id => {
                findings.error(place, format!("path `{id}` is listed twice"), "leave the second out");
            }
            Some(first) => findings.error(
                place,
                format!(
                    "paths `{first}` and `{id}` of route `{}` point at the same `{}`",
                    route.id, path.target
                ),
                "leave one out: a change between them would have no effect",
            ),
            None => {}
        }
    }
}

/// Warns of paths and gateways that nothing uses.
fn unused(policy: &Policy, findings: &mut Findings) {
    if policy.routes.is_empty() {
        findings.warning("routes", "there are no routes to manage", "add at least one route");
        return;
    }
    // An unknown name may be a misspelling of the one that seems to be unused.
    let known: BTreeSet<&PathId> = policy.paths.iter().map(|path| &path.id).collect();
    let used: BTreeSet<&PathId> = policy.routes.iter().flat_map(|route| &route.paths).collect();
    let all_known = used.is_subset(&known) && policy.routes.iter().all(|route| !route.paths.is_empty());
    for (i, path) in policy.paths.iter().enumerate() {
        if all_known && !used.contains(&path.id) {
            let message = format!("no route uses path `{}`", path.id);
            findings.warning(format!("paths[{i}]"), message, "leave it out, or use it");
        }
    }
    let known: BTreeSet<&GatewayId> = policy.gateways.iter().map(|gateway| &gateway.id).collect();
    let used: BTreeSet<&GatewayId> = policy.paths.iter().filter_map(|path| path.gateway.as_ref()).collect();
    let all_known = used.is_subset(&known);
    for (i, gateway) in policy.gateways.iter().enumerate() {
        if all_known && !used.contains(&gateway.id) {
            let message = format!("no path uses gateway `{}`", gateway.id);
            findings.warning(format!("gateways[{i}]"), message, "leave it out, or use it");
        }
    }
}
