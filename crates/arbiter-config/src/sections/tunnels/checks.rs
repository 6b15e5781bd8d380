//! What the two ends of a tunnel must have in common, what must differ, and how tunnels can disturb each other.

use crate::config::{TunnelConfig, TunnelName};
use crate::sections::networks::overlap;
use arbiter_core::ids::GatewayId;
use arbiter_core::policy::{Level, Policy, Problem, Route, suggestion};
use ipnet::Ipv4Net;
use std::net::{IpAddr, Ipv4Addr};

/// A tunnel with its place, for example `tunnels[0]`.
type Placed = (String, TunnelConfig);

/// EC2 instances reach the instance metadata, DNS and the time here.
const SERVICES_OF_EC2: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(169, 254, 169, 0), 24);

pub(super) fn problems(tunnels: &[Placed], policy: &Policy) -> Vec<Problem> {
    let mut found = Found(Vec::new());
    for (i, (place, tunnel)) in tunnels.iter().enumerate() {
        path(&mut found, place, tunnel, policy);
        if !is_only_one_of_address(&mut found, place, &tunnels[..i], tunnel, policy) {
            continue;
        }
        ends(&mut found, place, tunnel);
        inside(&mut found, place, tunnel);
        networks(&mut found, place, tunnel);
        routes(&mut found, place, tunnel, policy);
        for (_, earlier) in &tunnels[..i] {
            names(&mut found, place, earlier, tunnel);
            way_back(&mut found, place, earlier, tunnel, policy);
            if shares_an_end(earlier, tunnel, policy) {
                interfaces(&mut found, place, tunnels, earlier, tunnel);
            }
            if gateway(earlier, policy).is_some_and(|of| Some(of) == gateway(tunnel, policy)) {
                same_networks(&mut found, place, earlier, tunnel);
            }
        }
    }
    found.0
}

struct Found(Vec<Problem>);

impl Found {
    fn error(&mut self, place: &str, field: &str, message: String, help: String) {
        self.add(Level::Error, place, field, message, help);
    }

    fn add(&mut self, level: Level, place: &str, field: &str, message: String, help: String) {
        let (place, help) = (format!("{place}.{field}"), Some(help));
        self.0.push(Problem { level, place, message, help });
    }
}

fn gateway<'p>(tunnel: &TunnelConfig, policy: &'p Policy) -> Option<&'p GatewayId> {
    policy.paths.iter().find(|path| path.id == tunnel.path)?.gateway.as_ref()
}

fn path(found: &mut Found, place: &str, tunnel: &TunnelConfig, policy: &Policy) {
    let id = &tunnel.path;
    let with_gateway = policy.paths.iter().filter(|path| path.gateway.is_some()).map(|path| path.id.as_str());
    if !policy.paths.iter().any(|path| path.id == *id) {
        found.error(place, "path", format!("unknown path `{id}`"), suggestion(id.as_str(), with_gateway));
    } else if gateway(tunnel, policy).is_none() {
        let message = format!("the path `{id}` has no gateway, so it has no tunnel");
        let names: Vec<_> = with_gateway.map(|name| format!("`{name}`")).collect();
        found.error(place, "path", message, format!("paths with a gateway: {}", names.join(", ")));
    }
}

/// The two paths of an address have one tunnel, which the nodes must know by its name.
fn is_only_one_of_address(
    found: &mut Found,
    place: &str,
    earlier: &[Placed],
    tunnel: &TunnelConfig,
    policy: &Policy,
) -> bool {
    let Some(address) = policy.address_of(&tunnel.path) else { return true };
    let name = &address.id;
    if earlier.iter().any(|(_, other)| address.paths.contains(&other.path)) {
        let message =
            format!("the gateways of the address `{name}` share one tunnel, and this is a second one");
        found.error(place, "path", message, "leave it out: the first one is rendered for both".to_owned());
        return false;
    }
    if tunnel.shared.is_none() {
        let message = format!("nothing opens this tunnel when the address `{name}` has moved");
        found.error(place, "path", message, "add `connection = \"site\"` to the `[[address]]`".to_owned());
    }
    true
}

fn ends(found: &mut Found, place: &str, tunnel: &TunnelConfig) {
    let TunnelConfig { public, peer, id, peer_id, .. } = tunnel;
    if public == peer {
        let message = format!("both ends have the public address `{peer}`");
        found.error(place, "peer", message, "write the address of the router at the other end".to_owned());
    } else if public.is_ipv4() != peer.is_ipv4() {
        let message = format!("`{peer}` and the gateway's `{public}` are of different IP versions");
        found.error(place, "peer", message, "use IPv4 or IPv6 for both ends".to_owned());
    } else if id == peer_id {
        let message = format!("both ends identify themselves as `{id}`");
        found.error(place, "peer_id", message, "give each end its own identity".to_owned());
    }
    let own = [("private", &tunnel.private, public), ("peer_private", &tunnel.peer_private, peer)];
    for (field, private, public) in own {
        if let Some(private) = private.filter(|private| private.is_ipv4() != public.is_ipv4()) {
            let message =
                format!("`{private}` and the public address `{public}` are of different IP versions");
            found.error(place, field, message, "write the address that the tunnel's packets have".to_owned());
        }
    }
}

fn inside(found: &mut Found, place: &str, tunnel: &TunnelConfig) {
    let TunnelConfig { inside, peer_inside, .. } = tunnel;
    let others = || inside.hosts().filter(|host| *host != inside.addr());
    if others().next().is_none() || !is_host(*inside, inside.addr()) {
        let message = format!("`{inside}` has no room for both ends, or is not the address of a host");
        found.error(place, "inside", message, "for example `inside = \"169.254.100.2/30\"`".to_owned());
    } else if *peer_inside == inside.addr() || !is_host(*inside, *peer_inside) {
        let message = format!("`{peer_inside}` can't be the other end of `{inside}`");
        let free = others().next().map_or_else(String::new, |free| format!("write `{free}`: "));
        found.error(
            place,
            "peer_inside",
            message,
            format!("{free}both ends need their own address in one subnet"),
        );
    }
    if overlap(SERVICES_OF_EC2, *inside) {
        let message =
            format!("`{inside}` has addresses of EC2's own services, such as the instance metadata");
        found.error(
            place,
            "inside",
            message,
            "use another subnet, for example `169.254.100.0/30`".to_owned(),
        );
    }
}

/// Whether an interface in this network can have the address. `hosts` is not searched, because it can be long.
fn is_host(network: Ipv4Net, address: Ipv4Addr) -> bool {
    let is_outermost = address == network.network() || address == network.broadcast();
    network.contains(&address) && (network.prefix_len() >= 31 || !is_outermost)
}

fn networks(found: &mut Found, place: &str, tunnel: &TunnelConfig) {
    let TunnelConfig { networks, peer_networks, .. } = tunnel;
    for (i, far) in peer_networks.iter().enumerate() {
        if let Some(near) = networks.iter().find(|near| overlap(**near, *far)) {
            let message = format!("`{far}` overlaps `{near}`, which is on the gateway's side");
            let help = "each address belongs to one side: list smaller networks".to_owned();
            found.error(place, &format!("peer_networks[{i}]"), message, help);
        }
    }
    let sides = [("networks", networks, tunnel.public), ("peer_networks", peer_networks, tunnel.peer)];
    for (field, networks, public) in sides {
        let IpAddr::V4(public) = public else { continue };
        for (i, network) in networks.iter().enumerate().filter(|(_, network)| network.contains(&public)) {
            let message = format!(
                "`{network}` contains `{public}`, the public address of the same end: the tunnel would carry its own packets"
            );
            let help = "list only the networks behind this end".to_owned();
            found.error(place, &format!("{field}[{i}]"), message, help);
        }
    }
}

/// The gateway drops or returns traffic that a route sends to it, if it has no network for it.
fn routes(found: &mut Found, place: &str, tunnel: &TunnelConfig, policy: &Policy) {
    let on_path =
        policy.routes.iter().filter(|route| route.is_in_table() && route.paths.contains(&tunnel.path));
    // Nobody but EC2 knows what a prefix list contains.
    for route in on_path.filter(|route| !route.destination().starts_with("pl-")) {
        if !route.destination().parse().is_ok_and(|destination| covers(&tunnel.peer_networks, destination)) {
            let message = format!(
                "no network contains `{}`, which the route `{}` sends through this tunnel",
                route.destination(),
                route.id
            );
            let help = "add it, if it is an IPv4 network: a tunnel carries nothing else".to_owned();
            found.add(Level::Warning, place, "peer_networks", message, help);
        }
    }
}

/// Whether one of the networks has all addresses of another one.
fn covers(networks: &[Ipv4Net], other: Ipv4Net) -> bool {
    networks.iter().any(|network| network.contains(&other))
}

/// After a failover, the answers need the other tunnel, too.
fn way_back(found: &mut Found, place: &str, earlier: &TunnelConfig, tunnel: &TunnelConfig, policy: &Policy) {
    let lacks = |one: &TunnelConfig, other: &TunnelConfig| {
        one.networks.iter().copied().find(|network| !covers(&other.networks, *network))
    };
    let one_way = lacks(earlier, tunnel).map(|network| (network, &tunnel.path));
    let Some((network, path)) = one_way.or_else(|| Some((lacks(tunnel, earlier)?, &earlier.path))) else {
        return;
    };
    let has_both = |route: &&Route| [earlier, tunnel].iter().all(|it| route.paths.contains(&it.path));
    if let Some(route) = policy.routes.iter().find(has_both) {
        let message = format!(
            "after a failover of the route `{}`, there is no return path to `{network}` through the tunnel of `{path}`",
            route.id
        );
        let help = "list the same networks for both tunnels".to_owned();
        found.add(Level::Warning, place, "networks", message, help);
    }
}

fn names(found: &mut Found, place: &str, earlier: &TunnelConfig, tunnel: &TunnelConfig) {
    let (path, name) = (&tunnel.path, TunnelName::of(tunnel.path.as_str()));
    if earlier.path == *path {
        let message = format!("the path `{path}` has two tunnels");
        found.error(place, "path", message, "add a `[[path]]` for each tunnel".to_owned());
    } else if TunnelName::of(earlier.path.as_str()) == name {
        let message = format!("the tunnels of `{}` and `{path}` would both be named `{name}`", earlier.path);
        let help = "rename one of the paths: a tunnel's name has only letters, digits, `-` and `_`";
        found.error(place, "path", message, help.to_owned());
    }
}

fn shares_an_end(one: &TunnelConfig, other: &TunnelConfig, policy: &Policy) -> bool {
    let gateways = (gateway(one, policy), gateway(other, policy));
    one.peer == other.peer || (gateways.0.is_some() && gateways.0 == gateways.1)
}

/// Two interfaces of one host.
fn interfaces(found: &mut Found, place: &str, all: &[Placed], earlier: &TunnelConfig, tunnel: &TunnelConfig) {
    if earlier.if_id == tunnel.if_id {
        let message =
            format!("this tunnel and that of `{}` share an end, and have the same `if_id`", earlier.path);
        let free = (1_u32..).find(|id| all.iter().all(|(_, other)| other.if_id != *id));
        let help = free.map_or_else(String::new, |free| format!("write `if_id = {free}`"));
        found.error(place, "if_id", message, help);
    }
    if overlap(earlier.inside, tunnel.inside) {
        let message =
            format!("this tunnel and that of `{}` share an end, and have the same subnet", earlier.path);
        found.error(place, "inside", message, "use another subnet, such as the next `/30`".to_owned());
    }
}

/// Two tunnels of one gateway to the same network.
fn same_networks(found: &mut Found, place: &str, earlier: &TunnelConfig, tunnel: &TunnelConfig) {
    for (i, network) in tunnel.peer_networks.iter().enumerate() {
        if earlier.peer_networks.contains(network) {
            let message =
                format!("the same gateway reaches `{network}` through the tunnel of `{}`", earlier.path);
            let help = "a gateway can use only one of them: leave the network out of the other".to_owned();
            found.error(place, &format!("peer_networks[{i}]"), message, help);
        }
    }
}
