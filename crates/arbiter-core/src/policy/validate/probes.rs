//! Probes: their observers and targets, and whether every verdict is possible.
//!
//! A gateway's own node must send a required probe over each of the gateway's paths, or the path is never `Up`. One observer alone
//! can't decide that a gateway is `Down`: a majority of the other nodes must probe it, or the gateway is never `Down`.

use super::super::{Gateway, Path, Policy, Probe, ProbeKind, ProbeRole, Subject};
use super::findings::Findings;
use super::own_host;
use super::references::{known_node, repeated, unknown};
use crate::ids::{GatewayId, NodeId, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The largest ICMP payload of an IPv4 packet: 65,535 bytes without the 20 of the IP header and the 8 of the ICMP
/// header.
pub const PING_BYTES_MAX: u16 = 65_507;
/// Linux's IFNAMSIZ without the final zero.
const INTERFACE_CHARS_MAX: usize = 15;

/// Each target gets all packets of the probe. That eight independent hosts fail together is far rarer than a fault of the path.
const TARGETS_MAX: usize = 8;

/// The nodes that send a required probe of each subject.
type Watchers<'a> = BTreeMap<&'a Subject, BTreeSet<NodeId>>;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let gateways: BTreeMap<&GatewayId, &Gateway> =
        policy.machines().map(|machine| (&machine.id, machine)).collect();
    let paths: BTreeMap<&PathId, &Path> = policy.paths.iter().map(|it| (&it.id, it)).collect();
    // While the node of a gateway is unknown, problems that follow from this are not reported.
    let mut hosted = gateways.clone();
    hosted.retain(|_, gateway| policy.node(gateway.node).is_some());
    let mut watchers = Watchers::new();
    for (i, probe) in policy.probes.iter().enumerate() {
        match &probe.subject {
            Subject::Gateway(id) if !gateways.contains_key(id) && names_witness(policy, id) => findings
                .error(
                    format!("probes[{i}].subject"),
                    format!("witness `{id}` is never restarted, so nothing uses this probe"),
                    "remove the probe, or write `remediate = true` in its `[[node]]`",
                ),
            Subject::Gateway(id) if !gateways.contains_key(id) => {
                unknown(
                    findings,
                    &format!("probes[{i}].subject"),
                    "gateway",
                    id.as_str(),
                    gateways.keys().map(|id| id.as_str()),
                );
            }
            Subject::Path(id) if !paths.contains_key(id) => {
                unknown(
                    findings,
                    &format!("probes[{i}].subject"),
                    "path",
                    id.as_str(),
                    paths.keys().map(|id| id.as_str()),
                );
            }
            Subject::Route(id) => super::route_probes::check(policy, i, probe, id, findings),
            _ => {}
        }
        observers(policy, &hosted, &paths, i, probe, findings);
        addresses(i, probe, findings);
        payload(&paths, i, probe, findings);
        if probe.role == ProbeRole::Required {
            watchers.entry(&probe.subject).or_default().extend(&probe.observers);
        }
    }
    watched_gateways(policy, &watchers, findings);
    watched_paths(policy, &hosted, &watchers, findings);
    own_host::without_packets(policy, findings);
}

fn observers(
    policy: &Policy,
    hosted: &BTreeMap<&GatewayId, &Gateway>,
    paths: &BTreeMap<&PathId, &Path>,
    i: usize,
    probe: &Probe,
    findings: &mut Findings,
) {
    let place = format!("probes[{i}].observers");
    if probe.observers.is_empty() {
        findings.error(&place, format!("no node sends probe `{}`", probe.id), "add its observers");
    }
    for (k, node) in probe.observers.iter().enumerate() {
        known_node(policy, findings, &format!("{place}[{k}]"), *node);
    }
    repeated(policy, findings, &place, &probe.observers);
    if probe.role == ProbeRole::Advisory {
        return;
    }
    for (k, node) in probe.observers.iter().enumerate().filter(|(_, node)| policy.node(**node).is_some()) {
        let heard = match &probe.subject {
            Subject::Gateway(id) => hosted.get(id).is_none_or(|gateway| gateway.node != *node),
            Subject::Path(id) => paths.get(id).is_none_or(|path| match &path.gateway {
                Some(id) => hosted.get(id).is_none_or(|gateway| gateway.node == *node),
                None => path.observers.contains(node),
            }),
            Subject::Route(_) => true,
        };
        if !heard {
            findings.warning(
                format!("{place}[{k}]"),
                format!(
                    "the result of probe `{}` on node `{}` is ignored",
                    probe.id,
                    policy.node_name(*node)
                ),
                match &probe.subject {
                    Subject::Gateway(_) => {
                        "leave this observer out: only probes from other nodes count for a gateway"
                    }
                    Subject::Path(_) | Subject::Route(_) => {
                        "leave this observer out: only probes from the path's gateway or its observers count"
                    }
                },
            );
        }
    }
}

fn addresses(i: usize, probe: &Probe, findings: &mut Findings) {
    let unusable = |address: IpAddr| address.is_unspecified() || address.is_multicast();
    other_targets(i, probe, findings);
    for target in probe.targets().filter(|it| unusable(*it) || *it == IpAddr::from([255, 255, 255, 255])) {
        let message = format!("`{target}` is not the address of one host");
        let help = "write the address of a host, for example `169.254.100.1`";
        findings.error(format!("probes[{i}].target"), message, help);
    }
    let Some(source) = probe.source else {
        return interface(i, probe, findings);
    };
    if unusable(source) {
        let message = format!("`{source}` can't be a source address");
        findings.error(
            format!("probes[{i}].source"),
            message,
            "write one of the host's own addresses, or leave it out",
        );
    } else if source.is_ipv4() != probe.target.is_ipv4() {
        findings.error(
            format!("probes[{i}].source"),
            format!("`{source}` can't send to `{}`", probe.target),
            "source and target must both be IPv4 or both be IPv6",
        );
    }
    interface(i, probe, findings);
}

fn names_witness(policy: &Policy, name: &GatewayId) -> bool {
    policy.nodes.iter().any(|node| node.name == name.as_str() && policy.is_witness(node.id))
}

fn other_targets(i: usize, probe: &Probe, findings: &mut Findings) {
    let (place, count) = (format!("probes[{i}].target"), probe.targets().count());
    if count == 1 {
        return;
    }
    if !matches!(probe.kind, ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. }) {
        findings.error(
            place,
            "only probes of kind `icmp` and `tcp` can have several targets",
            "write one `target`",
        );
    } else if count > TARGETS_MAX {
        findings.error(place, format!("{count} targets are too many"), format!("at most {TARGETS_MAX}"));
    } else if probe.targets().collect::<BTreeSet<_>>().len() < count {
        findings.error(place, "a target is named twice", "name each one once");
    } else if probe.targets().any(|target| target.is_ipv4() != probe.target.is_ipv4()) {
        findings.error(
            place,
            "the targets must all be IPv4 or all be IPv6",
            "write a probe for each IP version",
        );
    }
}

fn interface(i: usize, probe: &Probe, findings: &mut Findings) {
    let fits = |name: &str| {
        (1..=INTERFACE_CHARS_MAX).contains(&name.len())
            && name.chars().all(|c| c.is_ascii_graphic() && c != '/' && c != ':')
    };
    if let Some(name) = probe.interface.as_deref().filter(|name| !fits(name)) {
        let shown: String = name.chars().take(INTERFACE_CHARS_MAX + 1).collect();
        findings.error(
            format!("probes[{i}].interface"),
            format!("`{shown}` is not the name of a network interface"),
            format!("write at most {INTERFACE_CHARS_MAX} characters, for example `eth0`, or leave it out"),
        );
    }
}

fn payload(paths: &BTreeMap<&PathId, &Path>, i: usize, probe: &Probe, findings: &mut Findings) {
    match &probe.kind {
        ProbeKind::Icmp { size_bytes, .. } if *size_bytes > PING_BYTES_MAX => findings.error(
            format!("probes[{i}].kind.size_bytes"),
            format!("{size_bytes} bytes do not fit into a packet"),
            format!("at most {PING_BYTES_MAX}"),
        ),
        ProbeKind::Tcp { port: 0 } => {
            findings.error(format!("probes[{i}].kind.port"), "0 is not a valid port", "from 1 to 65535");
        }
        ProbeKind::Ipsec { child, socket } => own_host::ipsec(i, probe, child, socket, findings),
        ProbeKind::Forwarding => own_host::forwarding(paths, i, probe, findings),
        ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. } | ProbeKind::Bfd | ProbeKind::Bgp { .. } => {}
    }
}

/// A gateway can't be `Down` if too few other nodes probe it.
///
/// If a probe names an unknown gateway or observer, that may be the one that is missing here. So the unknown name is
/// reported first.
fn watched_gateways(policy: &Policy, watchers: &Watchers<'_>, findings: &mut Findings) {
    let known: BTreeSet<&GatewayId> = policy.machines().map(|machine| &machine.id).collect();
    if watchers.keys().any(|subject| matches!(subject, Subject::Gateway(id) if !known.contains(id))) {
        return;
    }
    let others = policy.nodes.len().saturating_sub(1);
    let needed = others / 2 + 1;
    for (i, gateway) in policy.machines().enumerate() {
        let watching = watchers
            .get(&Subject::Gateway(gateway.id.clone()))
            .map_or(0, |nodes| nodes.iter().filter(|node| **node != gateway.node).count());
        if watching >= needed {
            continue;
        }

        if i < policy.gateways.len() {
            findings.error(
                format!("gateways[{i}]"),
                format!(
                    "only {watching} of {others} other nodes send a required probe to gateway `{}`: with fewer than \
                     {needed} it is never `Down`",
                    gateway.id
                ),
                "add a required probe to it from all other nodes",
            );
        } else if let Some(place) = policy.nodes.iter().position(|node| node.id == gateway.node) {
            findings.error(
                format!("nodes[{place}]"),
                format!(
                    "too few nodes probe witness `{}`: it is never `Down`, and never restarted",
                    gateway.id
                ),
                format!("add a `[[probe]]` with `gateway = \"{}\"`, and its address as `target`", gateway.id),
            );
        }
    }
}

/// A path can't be `Up` without a required probe from a node whose results count. Unknown names are reported first, as
/// above.
fn watched_paths(
    policy: &Policy,
    hosted: &BTreeMap<&GatewayId, &Gateway>,
    watchers: &Watchers<'_>,
    findings: &mut Findings,
) {
    let known: BTreeSet<&PathId> = policy.paths.iter().map(|path| &path.id).collect();
    if watchers.keys().any(|subject| matches!(subject, Subject::Path(id) if !known.contains(id))) {
        return;
    }
    let nobody = BTreeSet::new();
    for (i, path) in policy.paths.iter().enumerate() {
        let watching = watchers.get(&Subject::Path(path.id.clone())).unwrap_or(&nobody);
        if watching.iter().any(|node| policy.node(*node).is_none()) {
            continue;
        }
        match &path.gateway {
            Some(id) => {
                if let Some(gateway) = hosted.get(id).filter(|gateway| !watching.contains(&gateway.node)) {
                    unprobed_by_gateway(policy, gateway.node, path, i, findings);
                }
            }
            None => too_few_observers(path, watching, i, findings),
        }
    }
}

fn unprobed_by_gateway(policy: &Policy, node: NodeId, path: &Path, i: usize, findings: &mut Findings) {
    let node = policy.node_name(node);
    findings.error(
        format!("paths[{i}]"),
        format!("node `{node}` sends no required probe over its path `{}`: the path is never `Up`", path.id),
        format!("add a required probe from `{node}` to the far end of the tunnel"),
    );
}

fn too_few_observers(path: &Path, watching: &BTreeSet<NodeId>, i: usize, findings: &mut Findings) {
    let deciders: BTreeSet<NodeId> = path.observers.iter().copied().collect();
    let (seeing, needed) = (deciders.intersection(watching).count(), deciders.len() / 2 + 1);
    if !deciders.is_empty() && seeing < needed {
        findings.error(
            format!("paths[{i}]"),
            format!(
                "only {seeing} of {} observers of path `{}` send a required probe over it: with fewer than {needed} \
                 it is never `Up`",
                deciders.len(),
                path.id
            ),
            "add a required probe over it from all its observers",
        );
    }
}
