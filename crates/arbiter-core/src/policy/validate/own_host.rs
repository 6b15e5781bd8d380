//! Probes that send no packets, but ask strongSwan or the kernel on the observer's own host.

use super::super::{Path, Policy, Probe, ProbeKind, ProbeRole, Subject};
use super::findings::Findings;
use crate::ids::PathId;
use std::collections::BTreeMap;

/// Linux's `sun_path` has 108 bytes, and the last one is a zero.
const SOCKET_BYTES_MAX: usize = 107;
/// The vici protocol has one byte for the length of a name.
const CHILD_BYTES_MAX: usize = 255;

/// Checks a probe that asks strongSwan.
pub(super) fn ipsec(i: usize, probe: &Probe, child: &str, socket: &str, findings: &mut Findings) {
    let place = |field: &str| format!("probes[{i}].{field}");
    if let Subject::Gateway(_) = probe.subject {
        findings.error(
            place("subject"),
            format!("probe `{}` can't check a gateway: a probe of kind `ipsec` checks a path", probe.id),
            "write the tunnel's `path` instead of `gateway`",
        );
    }
    if child.is_empty() || child.len() > CHILD_BYTES_MAX || child.chars().any(char::is_control) {
        findings.error(
            place("kind.child"),
            format!("the `child` of probe `{}` is not a valid name of a child SA", probe.id),
            format!("write the name from `swanctl.conf`, at most {CHILD_BYTES_MAX} bytes"),
        );
    }
    self::socket(&place("kind.socket"), socket, findings);
    no_packet(i, probe, findings);
}

/// Checks the path of strongSwan's socket.
pub(super) fn socket(place: &str, socket: &str, findings: &mut Findings) {
    if !socket.starts_with('/') || socket.contains('\0') {
        findings.error(
            place,
            "the path of the socket is not absolute",
            "write the whole path, for example `/run/charon.vici`",
        );
    } else if socket.len() > SOCKET_BYTES_MAX {
        findings.error(
            place,
            format!("{} bytes are too long for the path of a socket", socket.len()),
            format!("at most {SOCKET_BYTES_MAX}"),
        );
    }
}

/// Checks a probe of the kernel's forwarding. A path without a gateway does not lead through any observer's host.
pub(super) fn forwarding(paths: &BTreeMap<&PathId, &Path>, i: usize, probe: &Probe, findings: &mut Findings) {
    let of_no_gateway = match &probe.subject {
        Subject::Gateway(_) | Subject::Route(_) => true,
        Subject::Path(id) => paths.get(id).is_some_and(|path| path.gateway.is_none()),
    };
    if of_no_gateway {
        findings.error(
            format!("probes[{i}].subject"),
            format!("probe `{}` can't check this: kind `forwarding` checks a path with a gateway", probe.id),
            "write the `path` of a gateway's tunnel",
        );
    }
    no_packet(i, probe, findings);
}

fn no_packet(i: usize, probe: &Probe, findings: &mut Findings) {
    for (field, given) in [("source", probe.source.is_some()), ("interface", probe.interface.is_some())] {
        if given {
            findings.error(
                format!("probes[{i}].{field}"),
                format!("probe `{}` has no `{field}`: it sends no packets", probe.id),
                "leave it out",
            );
        }
    }
}

/// Warns of paths without a required probe that sends packets. strongSwan can report a child SA as installed until its
/// dead peer detection ends it, and then the path is `Up` while no traffic passes. The kernel's forwarding says nothing
/// about the tunnel, so it alone never makes a path `Up`.
pub(super) fn without_packets(policy: &Policy, findings: &mut Findings) {
    for (i, path) in policy.paths.iter().enumerate() {
        let subject = Subject::Path(path.id.clone());
        let required = || policy.probes_of(&subject).filter(|probe| probe.role == ProbeRole::Required);
        if required().next().is_some() && !required().any(|probe| probe.kind.sends_packets()) {
            let effect = match required().all(|probe| probe.kind == ProbeKind::Forwarding) {
                true => "it is never `Up`",
                false => "it can be `Up` while no traffic passes",
            };
            findings.warning(
                format!("paths[{i}]"),
                format!("no required probe sends packets over path `{}`: {effect}", path.id),
                "add a required `icmp` probe to the far end of the tunnel",
            );
        }
    }
}
