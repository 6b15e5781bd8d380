//! `[[tunnel]]`: the IPsec tunnels of the paths. Nodes only check them: `arbiterctl tunnels render` uses them.

mod checks;

use super::nodes::NodeEntry;
use super::{networks, probes};
use crate::config::{SharedTunnel, TunnelConfig};
use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Policy;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// Ten for each gateway of the largest cluster. All tunnels are compared with each other.
const TUNNELS_MAX: usize = 90;

/// IKE can name 255 networks of one end. The address in the tunnel is also one.
const NETWORKS_MAX: usize = 100;

/// The other routers of the largest cluster.
const NEIGHBORS_MAX: usize = 8;

keys! {
    /// An IPsec tunnel for IPv4 traffic between a gateway and another router, the peer. `arbiterctl tunnels render` makes the
    /// configuration of both ends from it. The nodes only check this section, and the policy does not contain it.
    "[[tunnel]]";
    /// The path whose tunnel this is. The path's gateway is one end. For the two paths of an `[[address]]`, write one tunnel.
    PATH = Key::new("path", NameOf("path"), "tunnel-1").required();
    /// The public address of the gateway: its Elastic IP.
    PUBLIC = Key::new("public", Form("an IP address"), "54.223.192.238").required();
    /// The address of the gateway's own network interface. What the gateway itself sends into the tunnel comes from this address.
    PRIVATE = Key::new("private", Form("an IP address"), "172.16.1.157")
        .or("the IP address in the `address` of the gateway's node");
    /// How the gateway identifies itself to the peer.
    ID = Key::new("id", Form("an IP address or a host name"), "54.223.192.238").or("`public`");
    /// The gateway's address in the tunnel, for example `169.254.100.2/30`.
    INSIDE = Key::new("inside", Form("an IPv4 address with a prefix length"), "169.254.100.2/30").required();
    /// The networks on the gateway's side, for example those of the VPC.
    NETWORKS = Key::new("networks", Texts, "[\"172.16.0.0/16\"]").required();
    /// The public address of the peer.
    PEER = Key::new("peer", Form("an IP address"), "52.50.130.77").required();
    /// The address of the peer's own network interface, if the peer is behind NAT.
    PEER_PRIVATE = Key::new("peer_private", Form("an IP address"), "10.10.1.100").or("`peer`");
    /// How the peer identifies itself to the gateway.
    PEER_ID = Key::new("peer_id", Form("an IP address or a host name"), "52.50.130.77")
        .or("`peer`, or `peer_private` with `legacy`");
    /// The peer's address in the tunnel, in the same subnet as `inside`. It is the best target for a probe.
    PEER_INSIDE = Key::new("peer_inside", Form("an IPv4 address"), "169.254.100.1").required();
    /// The networks on the peer's side. The gateway sends their traffic into the tunnel.
    PEER_NETWORKS = Key::new("peer_networks", Texts, "[\"10.10.0.0/16\"]").required();
    /// With `[bgp]`: the peer's BGP neighbours within the site, each on a common network with it. Name the router of the other tunnel,
    /// or the core routers ([bgp.md](bgp.md#a-site-with-two-routers)).
    PEER_NEIGHBORS = Key::new("peer_neighbors", Texts, "[\"10.10.1.2\"]");
    // On a Cisco router, the same number also names the object that tracks the tunnel, and 1000 is the largest.
    /// The number of the tunnel's network interface: `ipsec1` on Linux, `Tunnel1` on Cisco IOS XE. Tunnels that share a gateway or a
    /// peer need different numbers.
    IF_ID = Key::integer("if_id", 1).or_this().within(1, 1_000);
    // With every algorithm that the tunnels use, the encrypted packet has at most 1488 bytes, also over IPv6. Every IPv4 host accepts
    // packets of 576 bytes, and the largest ones of EC2 have 9001.
    /// The size of the largest packet in the tunnel, in bytes. The default fits if the lines between both ends carry packets of 1500
    /// bytes.
    MTU = Key::integer("mtu", 1_400).or_this().within(576, 9_001);
    /// The file with the pre-shared key. `arbiterctl tunnels secret` creates one. A relative path starts at the directory of this file.
    SECRET = Key::new("secret", Text, "/etc/arbiter/tunnel-1.psk").required();
    /// Uses IKEv1 with AES-128, SHA-1 and Diffie-Hellman group 2, which attackers with large resources can break. Use it only if the
    /// peer supports nothing better.
    LEGACY = Key::flag("legacy", false);
    /// Selects the tunnel's packets by IPsec policies instead of routes to an xfrm interface. Use it if the gateway's kernel has no
    /// xfrm interfaces. The peer then can't be a Cisco router.
    POLICY_BASED = Key::flag("policy_based", false);
}

/// A tunnel that two gateways share, as the one has it that the file does not name.
pub(super) fn for_other_gateway(
    tunnel: &TunnelConfig,
    policy: &Policy,
    nodes: &[NodeEntry],
) -> Option<TunnelConfig> {
    let path = policy.address_of(&tunnel.path)?.paths.iter().find(|path| **path != tunnel.path)?;
    Some(TunnelConfig {
        path: path.clone(),
        private: own_address(path, policy, nodes, tunnel.public),
        shared: Some(SharedTunnel { is_copy: true, ..shared(path, policy)? }),
        ..tunnel.clone()
    })
}

fn shared(path: &PathId, policy: &Policy) -> Option<SharedTunnel> {
    let route = policy.address_of(path)?;
    let connection = route.address()?.connection.as_ref()?.name.clone();
    Some(SharedTunnel { connection, secondary: route.arrives_at(path), is_copy: false })
}

pub(super) fn read(root: &mut Table<'_, '_>, policy: &Policy, nodes: &[NodeEntry]) -> Vec<TunnelConfig> {
    let (section, tables) = (section(), root.tables("tunnel"));
    if tables.len() > TUNNELS_MAX {
        let message = format!("{} tunnels are too many", tables.len());
        root.error("tunnels", message, format!("at most {TUNNELS_MAX}"));
    }
    let mut tunnels = Vec::new();
    for (i, raw) in tables.into_iter().take(TUNNELS_MAX).enumerate() {
        let place = format!("tunnels[{i}]");
        let mut table = Table::open(root.context, raw, &section, &place);
        // What is missing has been reported.
        tunnels.extend(tunnel(&mut table, policy, nodes).map(|tunnel| (place, tunnel)));
    }
    for problem in checks::problems(&tunnels, policy) {
        root.context.add_policy_problem(problem);
    }
    tunnels.into_iter().map(|(_, tunnel)| tunnel).collect()
}

fn tunnel(table: &mut Table<'_, '_>, policy: &Policy, nodes: &[NodeEntry]) -> Option<TunnelConfig> {
    let path = table.name(PATH);
    let public: Option<IpAddr> = table.parsed(PUBLIC);
    let private = table.parsed(PRIVATE);
    let id = table.parsed(ID);
    let inside = table.parsed(INSIDE);
    let networks = networks::read(table, NETWORKS, NETWORKS_MAX);
    let peer: Option<IpAddr> = table.parsed(PEER);
    let peer_private = table.parsed(PEER_PRIVATE);
    let peer_id = table.parsed(PEER_ID);
    let peer_inside = table.parsed(PEER_INSIDE);
    let peer_networks = networks::read(table, PEER_NETWORKS, NETWORKS_MAX);
    let peer_neighbors = neighbors(table);
    let (if_id, mtu) = (table.integer(IF_ID), table.integer(MTU));
    let secret = table.exact_text(SECRET).unwrap_or_default();
    if secret.is_empty() {
        let help = format!("for example `secret = {}`", SECRET.example());
        table.error(SECRET.field, "the path of the file is empty", help);
    }
    let (legacy, policy_based) = (table.flag(LEGACY), table.flag(POLICY_BASED));
    let (public, peer) = (public?, peer?);
    // With IKEv1, Cisco routers can only name the address of their interface.
    let peer_address = peer_private.filter(|_| legacy).unwrap_or(peer);
    if let Some(address) = policy.address_of(&path).filter(|_| private.is_some()) {
        let message = format!(
            "both gateways of the address `{}` have this tunnel, each with its own private address",
            address.id
        );
        table.error(
            PRIVATE.field,
            message,
            "leave it out, and write both in `associate_with` of the address",
        );
    }
    Some(TunnelConfig {
        shared: shared(&path, policy),
        private: private.or_else(|| own_address(&path, policy, nodes, public)),
        path,
        public,
        id: id.unwrap_or(public.into()),
        inside: inside?,
        networks: networks?,
        peer,
        peer_private,
        peer_id: peer_id.unwrap_or(peer_address.into()),
        peer_inside: peer_inside?,
        peer_networks: peer_networks?,
        if_id: if_id?,
        mtu: mtu?,
        secret: PathBuf::from(secret),
        legacy,
        policy_based,
        returns: Vec::new(),
        peer_neighbors,
        bgp: None,
    })
}

fn neighbors(table: &mut Table<'_, '_>) -> BTreeSet<IpAddr> {
    let addresses = BTreeSet::from_iter(probes::addresses(table, PEER_NEIGHBORS));
    if addresses.len() > NEIGHBORS_MAX || addresses.iter().any(IpAddr::is_ipv6) {
        let message = format!("this must be at most {NEIGHBORS_MAX} IPv4 addresses");
        table.error(PEER_NEIGHBORS.field, message, format!("for example {}", PEER_NEIGHBORS.example));
    }
    addresses
}

/// The IP address at which the other nodes reach the gateway's node. It belongs to the gateway itself, unless it is a
/// loopback address or of another IP version than the tunnel. The private address of an `[[address]]` comes first.
fn own_address(path: &PathId, policy: &Policy, nodes: &[NodeEntry], public: IpAddr) -> Option<IpAddr> {
    if let Some(secondary) = policy.address_of(path).and_then(|address| address.arrives_at(path)) {
        return Some(secondary.into());
    }
    let gateway = policy.paths.iter().find(|it| it.id == *path)?.gateway.as_ref()?;
    let node = policy.gateways.iter().find(|it| it.id == *gateway)?.node;
    let entry = nodes.iter().find(|entry| entry.policy.id == node)?;
    let address = entry.address.parse::<SocketAddr>().ok()?.ip();
    (!address.is_loopback() && address.is_ipv4() == public.is_ipv4()).then_some(address)
}
