//! `[detour]`.

use crate::config::{DetourConfig, LinkConfig, TunnelConfig};
use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use arbiter_core::destination::Destination;
use arbiter_core::policy::Policy;
use ipnet::Ipv4Net;
use std::net::IpAddr;

keys! {
    /// Lets a gateway whose own tunnel fails send its packets through another gateway, until the routes have moved. Without this section it
    /// does not. Each gateway needs a link to the others: [detour.md](detour.md) describes it. Not with `[linux]`.
    "[detour]";
    /// The network of the link. The address of each gateway in it ends with the `id` of its node.
    NETWORK = Key::new("network", Form("an IPv4 network"), "169.254.74.0/24").or_this();
}

pub(super) fn read(root: &mut Table<'_, '_>, policy: &Policy) -> Option<DetourConfig> {
    let raw = root.table("detour");
    raw.table?;
    let mut table = Table::open(root.context, raw, &section(), "detour");
    let network: Ipv4Net = table.parsed(NETWORK)?;
    let detour = DetourConfig { network: network.trunc() };
    if let Some(gateway) = policy.gateways.iter().find(|gateway| detour.address(gateway.node).is_none()) {
        let message =
            format!("`{network}` has no address for node {}, which runs on `{}`", gateway.node, gateway.id);
        table.error(NETWORK.field, message, "write a larger network");
    }
    if policy.linux.is_some() {
        let message = "kernel routes on premises need no detour";
        table.error("", message, "leave out `[detour]` or `[linux]`");
    }
    if let Some(what) = used_by_another(detour.network, policy) {
        let message = format!("`{network}` is also used by {what}: the link would take its packets");
        root.context.warning_at(
            "detour.network",
            message,
            "write a network that is used nowhere else".to_owned(),
        );
    }
    Some(detour)
}

/// The targets of probes are the gateways themselves, and the far ends of their tunnels.
fn used_by_another(network: Ipv4Net, policy: &Policy) -> Option<String> {
    let link = Destination::from(network);
    let overlaps = |it: Destination| !it.is_everything() && it.overlaps(&link);
    let route = policy.routes.iter().find(|route| route.network().is_some_and(overlaps));
    let probe = policy.probes.iter().find(|probe| probe.targets().any(|target| link.contains(target)));
    route
        .map(|it| format!("the route `{}`", it.id))
        .or(probe.map(|it| format!("the target of probe `{}`", it.id)))
}

/// One link for each gateway that has a tunnel of its own.
pub(super) fn links(detour: &DetourConfig, policy: &Policy, tunnels: Vec<TunnelConfig>) -> Vec<LinkConfig> {
    let mut links: Vec<LinkConfig> = Vec::new();
    for tunnel in tunnels.into_iter().filter(|tunnel| tunnel.shared.is_none()) {
        let gateway = policy.path(&tunnel.path).and_then(|path| policy.gateway(path.gateway.as_ref()?));
        let Some((gateway, Some(IpAddr::V4(address)))) = gateway.map(|it| (it, tunnel.private)) else {
            continue;
        };
        if let Some(link) = links.iter_mut().find(|link| link.gateway == gateway.id) {
            link.tunnels.push(tunnel);
            continue;
        }
        let inside = detour.address(gateway.node);
        let inside = inside.and_then(|inside| Ipv4Net::new(inside, detour.network.prefix_len()).ok());
        links.extend(inside.map(|inside| LinkConfig {
            gateway: gateway.id.clone(),
            address,
            inside,
            next: policy.next_gateway(gateway.node).and_then(|next| detour.address(next.node)),
            tunnels: vec![tunnel],
        }));
    }
    links
}
