//! `[bgp]`. Two AS numbers are enough, because the other sections have the addresses and the networks.

use super::{networks, probes};
use crate::config::{TunnelBgp, TunnelConfig};
use crate::keys::{Holds::*, Key, keys};
use crate::profile::Profile;
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::policy::{Bgp, Path, Policy, Probe, ProbeKind, Subject};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;

keys! {
    /// Lets the gateways tell the site's routers by BGP through which tunnel to answer each subnet ([bgp.md](bgp.md)). Each probe of kind
    /// `bgp` is a session. If the file has none, each path with a `[[tunnel]]` or with BFD gets one.
    "[bgp]";
    /// The AS number of the gateways.
    ASN = Key::integer("asn", 64_512).required().within(1, u32::MAX as u64);
    /// The AS number of the site's routers.
    PEER_ASN = Key::integer("peer_asn", 65_000).required().within(1, u32::MAX as u64);
    /// The networks of the VPC. The gateways announce these, and the `subnets` of each route.
    NETWORKS = Key::new("networks", Texts, "[\"172.16.0.0/16\"]").or("the `networks` of the tunnels");
    /// The name of a file with the password of the sessions (TCP MD5). It ends with `.psk`, and is beside this file on each gateway.
    SECRET = Key::new("secret", Text, "bgp.psk").or("no password");
}

/// Adds the section and its sessions to the policy.
pub(super) fn read(root: &mut Table<'_, '_>, policy: &mut Policy, tunnels: &[TunnelConfig]) {
    let raw = root.table("bgp");
    if raw.table.is_none() {
        return;
    }
    let mut table = Table::open(root.context, raw, &section(), "bgp");
    let of_tunnels: BTreeSet<Ipv4Net> =
        tunnels.iter().flat_map(|tunnel| tunnel.networks.iter().copied()).collect();
    let networks = networks::read(&mut table, NETWORKS, Bgp::NETWORKS_MAX);
    policy.bgp = Some(Bgp {
        asn: table.integer(ASN).unwrap_or_default(),
        peer_asn: table.integer(PEER_ASN).unwrap_or_default(),
        networks: networks::destinations(networks.unwrap_or_else(|| Vec::from_iter(of_tunnels))),
        secret: table.text(SECRET).map(str::to_owned),
    });

    if !policy.probes.iter().any(|probe| probe.kind.is_bgp()) {
        let sessions: Vec<Probe> =
            policy.paths.iter().filter_map(|path| usual_session(path, policy, tunnels)).collect();
        for session in sessions {
            table.context.copy_table("bgp", &format!("probes[{}]", policy.probes.len()));
            policy.probes.push(session);
        }
    }
}

fn usual_session(path: &Path, policy: &Policy, tunnels: &[TunnelConfig]) -> Option<Probe> {
    let gateway = policy.gateway(path.gateway.as_ref()?).filter(|_| policy.address_of(&path.id).is_none())?;
    let subject = Subject::Path(path.id.clone());
    let (router, source) = match tunnels.iter().find(|tunnel| tunnel.path == path.id) {
        Some(tunnel) => (tunnel.peer_inside.into(), Some(tunnel.inside.addr().into())),
        None => bfd_session(policy, &subject).map(|bfd| (bfd.target, bfd.source))?,
    };

    let id = format!("bgp-{}", path.id).as_str().into();
    let ping = probes::ping(id, subject, gateway.node, &[router], Profile::Normal)?;
    Some(Probe { kind: ProbeKind::Bgp { peer_asn: None }, source, ..ping })
}

fn bfd_session<'a>(policy: &'a Policy, path: &'a Subject) -> Option<&'a Probe> {
    policy.probes_of(path).find(|probe| probe.kind == ProbeKind::Bfd)
}

/// What the router of a tunnel needs for its session. `folder` is that of the file.
pub(super) fn of_tunnel(
    tunnel: &TunnelConfig,
    policy: &Policy,
    folder: &std::path::Path,
) -> Option<TunnelBgp> {
    let (bgp, session) = policy.bgp.as_ref().zip(policy.bgp_session(&tunnel.path))?;
    let ProbeKind::Bgp { peer_asn } = session.kind else { return None };
    Some(TunnelBgp {
        asn: bgp.asn,
        peer_asn: peer_asn.unwrap_or(bgp.peer_asn),
        has_bfd: bfd_session(policy, &session.subject).is_some(),
        secret: bgp.secret.as_ref().map(|name| folder.join(name)),
    })
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    let Some(bgp) = &policy.bgp else { return };
    page.table("[bgp]");
    page.raw(ASN, bgp.asn);
    page.raw(PEER_ASN, bgp.peer_asn);
    page.texts(NETWORKS, &bgp.networks);
    page.some(SECRET, bgp.secret.as_ref());
}
