//! Probes of a path whose target is the gateway itself. The two ends of a tunnel are easily confused.

use super::nodes::NodeEntry;
use crate::config::TunnelConfig;
use crate::context::Context;
use arbiter_core::policy::{Policy, Subject};
use std::net::{IpAddr, SocketAddr};

pub(super) fn check(context: &mut Context, policy: &Policy, nodes: &[NodeEntry], tunnels: &[TunnelConfig]) {
    for (i, probe) in policy.probes.iter().enumerate().filter(|(_, probe)| probe.kind.sends_packets()) {
        let Subject::Path(path) = &probe.subject else { continue };
        let senders = nodes.iter().filter(|node| probe.observers.contains(&node.policy.id));
        let of_nodes = senders.filter_map(|node| Some(node.address.parse::<SocketAddr>().ok()?.ip()));
        let in_tunnel = tunnels.iter().filter(|it| it.path == *path).map(|it| IpAddr::V4(it.inside.addr()));
        // A service on loopback may test the tunnel itself.
        let mut own = of_nodes.chain(in_tunnel).chain(probe.source).filter(|it| !it.is_loopback());
        if let Some(own) = own.find(|own| probe.targets().any(|target| target == *own)) {
            context.warning_at(
                &format!("probes[{i}].target"),
                format!("`{own}` is an address of the node that sends the probe: it answers while `{path}` is down"),
                "probe the far end of the tunnel".to_owned(),
            );
        }
    }
}
