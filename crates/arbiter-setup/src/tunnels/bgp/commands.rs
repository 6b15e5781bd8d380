//! The commands for FRR and for Cisco IOS XE. Most are the same.

use super::{PREFERENCE_OF_GIVING_WAY, PREFERENCE_OF_SHUTDOWN, ROUTES_MAX, Router, last_resorts};
use crate::tunnels::announcement::{METRIC, METRIC_OF_LAST_RESORT};
use crate::tunnels::bfd::{BFD_INTERVAL_MS, BFD_MULTIPLIER};
use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::tunnel::Tunnel;
use arbiter_config::Ipv4Net;
use arbiter_core::policy::Bgp;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The distance of the first tunnel's last resort, and the worst one. Routes from a neighbour have 200.
const DISTANCES: (usize, usize) = (210, 249);

/// FRR would rank the routes of a drained gateway behind the last resorts, also if it is the only one left. Here the MED is enough, so the
/// route map removes the community: its list, and the line that uses it.
const KEEP_LOCAL_PREFERENCE: (&str, &str) = (
    "bgp community-list standard arbiter-drained permit graceful-shutdown\n",
    " set comm-list arbiter-drained delete\n",
);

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
            format!(" peer {}\n  profile route-arbiter\n exit\n", tunnel.gateway.inside.address)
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
        "! {MARK}. Paste this after the files of all tunnels of this router. Adapt the number of the OSPF process.\n"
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
 redistribute static metric {METRIC_OF_LAST_RESORT} subnets route-map arbiter-vpc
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
        let (definition, untag) = if self == Self::Frr { KEEP_LOCAL_PREFERENCE } else { ("", "") };
        lines.push(format!(
        "{definition}route-map arbiter-gateway permit 10\n match metric {}\n set local-preference {PREFERENCE_OF_GIVING_WAY}\n{untag}exit",
        Bgp::MED_OF_LAST_RESORT
    ));
        lines.push(format!("route-map arbiter-gateway permit 20\n{untag}exit"));
        lines.extend((self == Self::Frr).then(filter_of_neighbors));
        for preference in BTreeSet::from_iter(preferences(router).into_values()) {
            lines.push(format!(
            "route-map arbiter-last-resort-{preference} permit 10\n set local-preference {preference}\n set weight 0\nexit"
        ));
        }
        lines
    }

    fn static_routes(self, tunnel: &Tunnel) -> impl Iterator<Item = String> {
        last_resorts(tunnel).map(move |(route, _)| {
            let (network, distance) = (route.network, (DISTANCES.0 + route.rank).min(DISTANCES.1));
            match self {
                Self::Frr => format!("ip route {network} {} {distance}", tunnel.gateway.inside.address),
                Self::Cisco => format!(
                    "ip route {} {} Tunnel{} {distance}",
                    network.address,
                    network.mask(),
                    tunnel.if_id
                ),
            }
        })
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
                    .map(|setting| format!(" neighbor {} {setting}", tunnel.gateway.inside.address)),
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
        let network = |network: Ipv4Net| match self {
            Self::Frr => format!("  network {network}"),
            Self::Cisco => format!("  network {} mask {}", network.address, network.mask()),
        };

        let last_resorts = preferences(router).into_iter();
        let mut lines: Vec<String> = last_resorts
            .map(|(to, preference)| format!("{} route-map arbiter-last-resort-{preference}", network(to)))
            .collect();
        match self {
            Self::Frr => lines.extend(
                ["connected", "ospf"].map(|source| format!("  redistribute {source} route-map arbiter-site")),
            ),
            Self::Cisco => lines.extend(router.site().into_iter().map(network)),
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
        of_gateway.extend((self == Self::Cisco).then_some("advertisement-interval 0"));
        let mut within_site = vec!["activate", "next-hop-self", "prefix-list arbiter-vpc out"];
        within_site.extend((self == Self::Frr).then_some("route-map arbiter-neighbor in"));

        let gateways = router
            .sessions
            .iter()
            .map(|(tunnel, _)| (IpAddr::V4(tunnel.gateway.inside.address), &of_gateway));
        let all = gateways.chain(router.neighbors().into_iter().map(|address| (address, &within_site)));
        all.flat_map(|(address, settings)| {
            settings.iter().map(move |setting| format!("  neighbor {address} {setting}"))
        })
        .collect()
    }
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
