//! The commands for FRR and for Cisco IOS XE. Most are the same.

use super::ios_last_resorts::{self, INTO_BGP, INTO_OSPF};
use super::{PREFERENCE_OF_GIVING_WAY, PREFERENCE_OF_SHUTDOWN, ROUTES_MAX, Router, last_resorts};
use crate::tunnels::announcement::{Announcement, METRIC};
use crate::tunnels::bfd::{BFD_INTERVAL_MS, BFD_MULTIPLIER};
use crate::tunnels::cisco::tag;
use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::tunnel::Tunnel;
use arbiter_core::policy::Bgp;
use ipnet::Ipv4Net;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The distance of the first tunnel's last resort, and the worst one. Routes from a neighbour have 200.
const DISTANCES: (usize, usize) = (210, 249);

const NEEDS_ROUTE: &str =
    "  ! IOS announces each of these only while it has a route to exactly that network, and not from BGP.";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dialect {
    Frr,
    Cisco,
}

pub(in crate::tunnels) fn frr(router: &Router<'_>) -> RenderedFile {
    // FRR ends BFD when BGP first comes up. With a peer of its own, the session is back at once, and not after a second.
    let with_bfd = router.sessions.iter().filter(|(_, peering)| peering.session.has_bfd);
    let peers: String = with_bfd
        .map(|(tunnel, _)| {
            format!(" peer {}\n  profile route-arbiter\n exit\n", tunnel.gateway.inside.addr())
        })
        .collect();

    let text = format!(
        "\
! {MARK}. For a router with FRR instead of BIRD: turn on bgpd and bfdd in /etc/frr/daemons, and run
! `vtysh -f frr.conf` and `vtysh -w`. If BGP redistributes routes already, leave out the lines with `redistribute`.
bfd
 profile route-arbiter
  detect-multiplier {BFD_MULTIPLIER}
  receive-interval {BFD_INTERVAL_MS}
  transmit-interval {BFD_INTERVAL_MS}
 exit
{peers}exit
{}",
        Dialect::Frr.commands(router)
    );
    router.file("frr.conf".to_owned(), text)
}

pub(in crate::tunnels) fn cisco(router: &Router<'_>) -> RenderedFile {
    let mut text = format!(
        "! {MARK}. Paste this after the files of all tunnels of this router. Adapt the number of the OSPF process.\n\
         ! If BGP or OSPF redistributes static routes already, add the entries of our route map to yours, and leave out that line.\n"
    );
    for (tunnel, _) in router.sessions.iter().filter(|(_, peering)| peering.session.has_bfd) {
        text += &format!(
            "interface Tunnel{}\n bfd interval {BFD_INTERVAL_MS} min_rx {BFD_INTERVAL_MS} multiplier {BFD_MULTIPLIER}\n no bfd echo\n",
            tunnel.if_id
        );
    }

    text += &Dialect::Cisco.commands(router);
    text += &format!(
        "\
! For the routers of the site that speak no BGP.
route-map arbiter-vpc permit 10
 match ip address prefix-list arbiter-vpc
router ospf 1
 redistribute bgp {} metric {METRIC} subnets route-map arbiter-vpc
 redistribute static subnets route-map {INTO_OSPF}
",
        router.asn
    );
    router.file("bgp.ios".to_owned(), text)
}

impl Dialect {
    fn commands(self, router: &Router<'_>) -> String {
        let mut lines = self.filters(router);
        lines.push("! While no session of the site is up.".to_owned());
        lines.extend(router.sessions.iter().flat_map(|(tunnel, _)| self.static_routes(tunnel)));

        lines.extend([format!("router bgp {}", router.asn), " bgp deterministic-med".to_owned()]);
        lines.extend(self.sessions(router));
        lines.push(" address-family ipv4 unicast".to_owned());
        lines.extend(self.own_routes(router));
        lines.extend(self.exchanges(router));
        lines.join("\n") + "\n exit-address-family\nexit\n"
    }

    fn filters(self, router: &Router<'_>) -> Vec<String> {
        let mut lines = Vec::new();
        for (number, network) in (1..).zip(router.vpc()) {
            lines.push(format!("ip prefix-list arbiter-vpc seq {number} permit {network} le 32"));
        }
        for (number, network) in (1..).zip(router.site()) {
            lines.push(format!("ip prefix-list arbiter-site seq {number} permit {network}"));
        }

        lines.push(
            "route-map arbiter-site permit 10\n match ip address prefix-list arbiter-site\nexit".to_owned(),
        );
        match self {
            Self::Frr => lines.extend(route_maps_of_frr(router)),
            Self::Cisco => lines.extend(route_maps_of_ios(router)),
        }
        lines
    }

    fn static_routes(self, tunnel: &Tunnel) -> Vec<String> {
        match self {
            Self::Frr => last_resorts(tunnel).map(|(route, _)| static_route_of_frr(tunnel, route)).collect(),
            Self::Cisco => {
                ios_last_resorts::of(tunnel).map(|(route, _)| static_route_of_ios(tunnel, route)).collect()
            }
        }
    }

    fn sessions(self, router: &Router<'_>) -> Vec<String> {
        let (bfd, passive, password_is) = match self {
            Self::Frr => ("bfd profile route-arbiter", "passive", "password"),
            Self::Cisco => ("fall-over bfd", "transport connection-mode passive", "password 0"),
        };

        let mut lines = Vec::new();
        for (tunnel, peering) in &router.sessions {
            let mut settings = vec![format!("remote-as {}", peering.session.asn), passive.to_owned()];
            settings.extend(
                peering.password.iter().map(|password| format!("{password_is} {}", password.expose())),
            );
            settings.extend(peering.session.has_bfd.then(|| bfd.to_owned()));
            lines.extend(
                settings
                    .iter()
                    .map(|setting| format!(" neighbor {} {setting}", tunnel.gateway.inside.addr())),
            );
        }
        for address in router.neighbors() {
            lines.extend([
                format!(" neighbor {address} remote-as {}", router.asn),
                format!(" neighbor {address} {bfd}"),
            ]);
        }
        lines
    }

    /// The last resorts, and the networks of the site.
    fn own_routes(self, router: &Router<'_>) -> Vec<String> {
        let mut lines = Vec::new();
        match self {
            Self::Frr => {
                for (network, preference) in preferences(router) {
                    lines.push(format!("  network {network} route-map arbiter-last-resort-{preference}"));
                }
                for source in ["connected", "ospf"] {
                    lines.push(format!("  redistribute {source} route-map arbiter-site"));
                }
            }
            Self::Cisco => {
                lines.push(format!("  redistribute static route-map {INTO_BGP}"));
                lines.push(NEEDS_ROUTE.to_owned());
                for network in router.site() {
                    lines.push(format!("  network {} mask {}", network.addr(), network.netmask()));
                }
            }
        }
        lines
    }

    /// What each neighbour gets, and what is taken from it.
    fn exchanges(self, router: &Router<'_>) -> Vec<String> {
        let limit = format!("maximum-prefix {ROUTES_MAX}");
        let mut of_gateway = vec![
            "activate",
            "prefix-list arbiter-vpc in",
            "route-map arbiter-gateway in",
            "prefix-list arbiter-site out",
            &limit,
        ];
        let mut within_site = vec!["activate", "next-hop-self", "prefix-list arbiter-vpc out"];
        match self {
            Self::Frr => within_site.push("route-map arbiter-neighbor in"),
            // Unless it is told to, IOS sends no community, and so no graceful shutdown.
            Self::Cisco => {
                of_gateway.extend(["advertisement-interval 0", "send-community"]);
                within_site.push("send-community");
            }
        }

        let gateways =
            router.sessions.iter().map(|(tunnel, _)| (IpAddr::V4(tunnel.gateway.inside.addr()), &of_gateway));
        let all = gateways.chain(router.neighbors().into_iter().map(|address| (address, &within_site)));
        all.flat_map(|(address, settings)| {
            settings.iter().map(move |setting| format!("  neighbor {address} {setting}"))
        })
        .collect()
    }
}

fn distance(route: Announcement) -> usize {
    (DISTANCES.0 + route.rank).min(DISTANCES.1)
}

fn static_route_of_frr(tunnel: &Tunnel, route: Announcement) -> String {
    format!("ip route {} {} {}", route.network, tunnel.gateway.inside.addr(), distance(route))
}

fn static_route_of_ios(tunnel: &Tunnel, route: Announcement) -> String {
    let network = format!("{} {}", route.network.addr(), route.network.netmask());
    format!("ip route {network} Tunnel{} {} tag {}", tunnel.if_id, distance(route), tag(route))
}

/// FRR would rank the routes of a drained gateway behind the last resorts, also if it is the only one left. Here the MED is enough, so the
/// route map removes the community.
fn route_maps_of_frr(router: &Router<'_>) -> Vec<String> {
    let of_gateway = format!(
        "\
bgp community-list standard arbiter-drained permit graceful-shutdown
route-map arbiter-gateway permit 10
 match metric {}
 set local-preference {PREFERENCE_OF_GIVING_WAY}
 set comm-list arbiter-drained delete
exit
route-map arbiter-gateway permit 20
 set comm-list arbiter-drained delete
exit",
        Bgp::MED_OF_LAST_RESORT
    );

    let mut lines = vec![of_gateway, filter_of_neighbors()];
    for preference in BTreeSet::from_iter(preferences(router).into_values()) {
        lines.push(format!(
            "route-map arbiter-last-resort-{preference} permit 10\n set local-preference {preference}\n set weight 0\nexit"
        ));
    }
    lines
}

/// A route with which a gateway gives way is rejected. With any local preference, it would displace the last resort to which it gives way.
fn route_maps_of_ios(router: &Router<'_>) -> Vec<String> {
    let of_gateway = format!(
        "route-map arbiter-gateway deny 10\n match metric {}\nexit\nroute-map arbiter-gateway permit 20\nexit",
        Bgp::MED_OF_LAST_RESORT
    );
    [vec![of_gateway], ios_last_resorts::route_maps(router)].concat()
}

fn filter_of_neighbors() -> String {
    format!(
        "\
bgp as-path access-list arbiter-external permit .+
route-map arbiter-neighbor permit 10
 match ip address prefix-list arbiter-vpc
 match as-path arbiter-external
 match local-preference 0
 set local-preference {PREFERENCE_OF_SHUTDOWN}
exit
route-map arbiter-neighbor permit 20
exit"
    )
}

/// The local preference of the router's best last resort to each network.
fn preferences(router: &Router<'_>) -> BTreeMap<Ipv4Net, usize> {
    let mut best = BTreeMap::new();
    for (route, preference) in router.sessions.iter().flat_map(|(tunnel, _)| last_resorts(tunnel)) {
        let known = best.entry(route.network).or_insert(preference);
        *known = preference.max(*known);
    }
    best
}
