//! The configuration of a router with Cisco IOS XE: a tunnel interface (VTI), and routes that OSPF announces while the
//! gateway answers.

use crate::tunnels::announcement::{self, Announcement, When};
use crate::tunnels::bfd::{BFD_INTERVAL_MS, BFD_MULTIPLIER};
use crate::tunnels::file::{LEGACY_WARNING, MARK, RenderedFile};
use crate::tunnels::{Secret, Tunnel};
use arbiter_config::{IkeId, Returned};
use ipnet::Ipv4Net;
use std::collections::BTreeMap;

/// The tag of the preferred tunnel's routes. Each further tunnel has one more, and a cluster has at most 90. Only routes with such a tag
/// are announced, and the tag decides the metric.
const TAG: usize = 7_400;

/// The same for last resorts.
const TAG_OF_LAST_RESORT: usize = 7_500;

/// The distance of a route that those of OSPF precede, which have 110.
const FLOATING_DISTANCE: usize = 150;

/// The distance of a route that every other one precedes. Routes of distance 255 are never used.
const WORST_DISTANCE: u8 = 254;

pub(crate) fn file(tunnel: &Tunnel, secret: &Secret) -> RenderedFile {
    let keys = if tunnel.legacy { isakmp(tunnel, secret) } else { ikev2(tunnel, secret) };
    let text = format!(
        "\
! {MARK}. Keep this file secret.
! Before you paste it in configuration mode:
! - adapt the number of the OSPF process
! - check that Tunnel{id}, `ip sla {id}` and `track {id}` are unused; `if_id` in cluster.toml changes this number
!
{keys}!
{}!
{}",
        interface(tunnel),
        routes(tunnel),
        id = tunnel.if_id
    );
    RenderedFile::secret(format!("{}.ios", tunnel.name), text)
}

fn ikev2(tunnel: &Tunnel, secret: &Secret) -> String {
    let (name, gateway, key) = (&tunnel.name, tunnel.gateway.public, secret.expose());
    let identity = |id: &IkeId, mask: &str| match id.address() {
        Some(address) => format!("address {address}{mask}"),
        None => format!("fqdn {id}"),
    };
    let (remote, local) = (identity(&tunnel.gateway.id, " 255.255.255.255"), identity(&tunnel.peer.id, ""));
    format!(
        "\
crypto ikev2 proposal {name}
 encryption aes-gcm-256
 prf sha384
 group 20
! Only one policy counts for each local address, and any policy displaces the default one. So this one keeps the default proposal for
! other VPNs. If `show crypto ikev2 policy` has one of your own, leave out these three lines, and add `proposal {name}` there.
crypto ikev2 policy {name}
 proposal {name}
 proposal default
crypto ikev2 keyring {name}
 peer gateway
  address {gateway}
  pre-shared-key {key}
crypto ikev2 profile {name}
 match identity remote {remote}
 identity local {local}
 authentication remote pre-share
 authentication local pre-share
 keyring local {name}
 lifetime 86400
 dpd 10 3 on-demand
crypto ipsec transform-set {name} esp-gcm 256
 mode tunnel
crypto ipsec profile {name}
 set transform-set {name}
 set pfs group20
 set ikev2-profile {name}
{LIFETIME}"
    )
}

/// The gateway renews the keys each hour. The router would do it only after these limits.
const LIFETIME: &str = " set security-association lifetime seconds 28800
 set security-association lifetime kilobytes disable
";

fn isakmp(tunnel: &Tunnel, secret: &Secret) -> String {
    let (name, gateway, key) = (&tunnel.name, tunnel.gateway.public, secret.expose());
    let remote = match tunnel.gateway.id.address() {
        Some(address) => format!("address {address} 255.255.255.255"),
        None => format!("host {}", tunnel.gateway.id),
    };
    let local = if tunnel.peer.id.address().is_some() { "address" } else { "fqdn" };
    format!(
        "\
! WARNING: {LEGACY_WARNING}
! Any policy displaces the default ones. If other VPNs use these, first write them out, with other numbers than {priority}.
crypto isakmp policy {priority}
 encryption aes
 hash sha
 authentication pre-share
 group 2
 lifetime 86400
crypto isakmp keepalive 10 3 on-demand
crypto keyring {name}
 pre-shared-key address {gateway} key {key}
crypto isakmp profile {name}
 keyring {name}
 self-identity {local}
 match identity {remote}
crypto ipsec transform-set {name} esp-aes esp-sha-hmac
 mode tunnel
crypto ipsec profile {name}
 set transform-set {name}
 set pfs group2
 set isakmp-profile {name}
{LIFETIME}",
        priority = tunnel.if_id
    )
}

fn interface(tunnel: &Tunnel) -> String {
    let Tunnel { name, gateway, peer, if_id, mtu, .. } = tunnel;
    let (inside, mask) = (peer.inside.addr(), peer.inside.netmask());
    let (source, destination, mss) = (peer.private.unwrap_or(peer.public), gateway.public, tunnel.mss());
    format!(
        "\
interface Tunnel{if_id}
 description {name}
 ip address {inside} {mask}
 ip mtu {mtu}
 ip tcp adjust-mss {mss}
 tunnel source {source}
 tunnel destination {destination}
 tunnel mode ipsec ipv4
 tunnel protection ipsec profile {name}
"
    )
}

/// The tracked routes exist while the gateway answers pings through the tunnel. Without them, those of another router count, then the
/// last resorts, and then `Null0`.
fn routes(tunnel: &Tunnel) -> String {
    let dropped: String = tunnel.gateway.networks.iter().map(dropped).collect();
    let dropped = format!(
        "! Without a tunnel, packets are dropped. They would leave unencrypted by the default route.\n{dropped}"
    );
    if tunnel.bgp.is_some() {
        return dropped + "! bgp.ios has the other routes.\n";
    }

    let working = announcement::of(tunnel, When::TunnelWorks);
    let last_resorts = announcement::of(tunnel, When::Always);
    let tracked: String = working.iter().map(|route| tracked(tunnel, *route)).collect();
    let always: String = last_resorts.iter().map(|route| static_route(tunnel, *route, "")).collect();
    let metrics: BTreeMap<usize, usize> =
        working.iter().chain(&last_resorts).map(|route| (tag(*route), route.metric())).collect();
    let route_map: String = metrics.into_iter().map(|(tag, metric)| route_map_entry(tag, metric)).collect();

    format!(
        "\
{}{tracked}! While no tunnel of the site is known to work.
{always}{dropped}!
{route_map}router ospf 1
 redistribute static subnets route-map route-arbiter
",
        if is_tracked(tunnel) { pings(tunnel) } else { String::new() }
    )
}

/// A shared tunnel has no other beside it. Its routes would only return late after each move of the address.
pub(super) const fn is_tracked(tunnel: &Tunnel) -> bool {
    tunnel.shared.is_none() && tunnel.bgp.is_none()
}

/// These are the shortest times that lose no route to a single lost ping, as long as a round trip takes less than 400 ms. IOS XE sends at
/// most one ping a second, and reads the result at most every 500 ms. By default, it reads it every 5 s. A lost ping counts until the next
/// answer, which is less than the delay of a second. The order of the SLA's times matters: none may be longer than the next one at any
/// moment.
fn pings(tunnel: &Tunnel) -> String {
    let id = tunnel.if_id;
    let target = tunnel.gateway.inside.addr();
    let source = tunnel.peer.inside.addr();

    format!(
        "\
ip sla {id}
 icmp-echo {target} source-ip {source}
 threshold 900
 timeout 900
 frequency 1
ip sla schedule {id} life forever start-time now
! This holds for all pings that the router tracks.
track timer ip sla msec 500
track {id} ip sla {id} reachability
 delay down 1 up 30
! While the tunnel works. A subnet is two halves here, so that these routes win against each last resort.
"
    )
}

fn tracked(tunnel: &Tunnel, route: Announcement) -> String {
    let track = if is_tracked(tunnel) { format!(" track {}", tunnel.if_id) } else { String::new() };
    static_route(tunnel, route, &track)
}

/// BFD watches the routes that name the gateway, so a last resort names only the interface.
fn static_route(tunnel: &Tunnel, route: Announcement, track: &str) -> String {
    let Tunnel { name, if_id, .. } = tunnel;
    let address = route.network.addr();
    let mask = route.network.netmask();
    let gateway = match route.when {
        When::TunnelWorks => format!(" {}", tunnel.gateway.inside.addr()),
        When::Always => String::new(),
    };

    // The last resort of a subnet needs no distance, because the halves are more specific. So no route of OSPF displaces it.
    let is_floating = route.when == When::Always && route.kind == Returned::Rest;
    let distance = route.rank + if is_floating { FLOATING_DISTANCE } else { 1 };
    let tag = tag(route);
    format!("ip route {address} {mask} Tunnel{if_id}{gateway} {distance} name {name}{track} tag {tag}\n")
}

fn dropped(network: &Ipv4Net) -> String {
    format!("ip route {} {} Null0 {WORST_DISTANCE}\n", network.addr(), network.netmask())
}

pub(super) const fn tag(route: Announcement) -> usize {
    match route.when {
        When::TunnelWorks => TAG + route.rank,
        When::Always => TAG_OF_LAST_RESORT + route.rank,
    }
}

/// A tag always has the same entry, so the files of several tunnels can be pasted into one router.
fn route_map_entry(tag: usize, metric: usize) -> String {
    let number = 10 + tag - TAG;
    format!("route-map route-arbiter permit {number}\n match tag {tag}\n set metric {metric}\n")
}

/// The lines for BFD. They replace the pings.
pub(crate) fn bfd(tunnel: &Tunnel) -> RenderedFile {
    let name = &tunnel.name;
    let id = tunnel.if_id;
    let gateway = tunnel.gateway.inside.addr();
    let routes: String = announcement::of(tunnel, When::TunnelWorks)
        .into_iter()
        .map(|route| format!("no {}{}", tracked(tunnel, route), static_route(tunnel, route, "")))
        .collect();

    let text = format!(
        "\
! {MARK}. For BFD, paste this after {name}.ios.
! Check with `show bfd neighbors` that the session is up.
! If it is not, enter `no ip route static bfd Tunnel{id} {gateway}`, and paste {name}.ios again.
interface Tunnel{id}
 bfd interval {BFD_INTERVAL_MS} min_rx {BFD_INTERVAL_MS} multiplier {BFD_MULTIPLIER}
 no bfd echo
ip route static bfd Tunnel{id} {gateway}
{routes}"
    );
    RenderedFile::public(format!("{name}-bfd.ios"), text)
}
