//! The protocols of a peer with BIRD.

use super::{PREFERENCE_OF_GIVING_WAY, PREFERENCE_OF_SHUTDOWN, ROUTES_MAX, Router, last_resorts};
use crate::tunnels::announcement::METRIC;
use crate::tunnels::bfd;
use crate::tunnels::tunnel::{Peering, Tunnel};
use arbiter_core::policy::Bgp;
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The metrics of OSPF while the router's own gateway stands by, and while the router passes the packets to a neighbour.
const METRIC_OF_STANDBY: usize = 30;
const METRIC_OF_NEIGHBOR: usize = 20_000;

/// A static route that BFD watches ranks between the routes of BGP and the last resorts.
const PREFERENCE_BY_BFD: usize = 90;
const METRIC_BY_BFD: usize = 5_000;

pub(in crate::tunnels) fn protocols(router: &Router<'_>) -> String {
    let (vpc, site) = (list(&router.vpc(), "+"), list(&router.site(), ""));
    let bfd = bfd::bird_protocol();
    let tunnels: String = router
        .sessions
        .iter()
        .map(|(tunnel, peering)| last_resort(tunnel) + &by_bfd(tunnel, peering) + &session(tunnel, peering))
        .collect();
    let neighbors: String = router.neighbors().into_iter().map(|address| neighbor(router, address)).collect();

    format!(
        "\
define VPC = [ {vpc} ];
# The gateways hear of each of these networks while this router is connected to it, or learns exactly it by OSPF or from a neighbour.
define SITE = [ {site} ];
protocol direct {{
    check link;
    ipv4 {{ import where net ~ SITE; }};
}}
{bfd}{tunnels}{neighbors}{}",
        ospf(&site)
    )
}

fn list(networks: &BTreeSet<Ipv4Net>, suffix: &str) -> String {
    networks.iter().map(|network| format!("{network}{suffix}")).collect::<Vec<_>>().join(", ")
}

fn last_resort(tunnel: &Tunnel) -> String {
    let target = if tunnel.policy_based {
        "blackhole".to_owned()
    } else {
        format!("via {}", tunnel.gateway.inside.addr())
    };
    let mut text = format!(
        "# While no session of the site is up.\nprotocol static last_resort_{} {{\n    ipv4;\n",
        tunnel.if_id
    );
    for (route, preference) in last_resorts(tunnel) {
        let (network, metric) = (route.network, route.metric());
        text += &format!(
            "    route {network} {target} {{ preference = {preference}; ospf_metric2 = {metric}; }};\n"
        );
    }
    text + "}\n"
}

/// With these routes, a site without any session of BGP is as well off as with BFD alone.
fn by_bfd(tunnel: &Tunnel, peering: &Peering) -> String {
    if !peering.session.has_bfd {
        return String::new();
    }

    let gateway = tunnel.gateway.inside.addr();
    let mut text =
        format!("# While only BFD is up.\nprotocol static by_bfd_{} {{\n    ipv4;\n", tunnel.if_id);
    for (route, _) in last_resorts(tunnel) {
        let (network, preference, metric) =
            (route.network, PREFERENCE_BY_BFD.saturating_sub(route.rank), METRIC_BY_BFD + route.rank);
        text += &format!(
            "    route {network} via {gateway} bfd {{ preference = {preference}; ospf_metric2 = {metric}; }};\n"
        );
    }
    text + "}\n"
}

fn session(tunnel: &Tunnel, peering: &Peering) -> String {
    let (name, own, gateway) = (&tunnel.name, tunnel.peer.inside.addr(), tunnel.gateway.inside.addr());
    let (asn, peer_asn) = (peering.session.asn, peering.session.peer_asn);
    let (standby, gives_way) = (Bgp::MED_OF_STANDBY, Bgp::MED_OF_LAST_RESORT);
    let bfd = if peering.session.has_bfd { "    bfd;\n" } else { "" };
    let password = peering
        .password
        .as_ref()
        .map_or_else(String::new, |password| format!("    password \"{}\";\n", password.expose()));

    format!(
        "\
protocol bgp '{name}' {{
    local {own} as {peer_asn};
    neighbor {gateway} as {asn};
{password}{bfd}    # The gateway opens the session, and may do so again at once.
    passive;
    error wait time 0, 0;
    ipv4 {{
        import filter {{
            if net !~ VPC then reject;
            if bgp_med < {standby} then ospf_metric2 = {METRIC}; else ospf_metric2 = {METRIC_OF_STANDBY};
            if bgp_med = {gives_way} then {{
                preference = {PREFERENCE_OF_GIVING_WAY};
                bgp_local_pref = {PREFERENCE_OF_GIVING_WAY};
                ospf_metric2 = {METRIC_OF_NEIGHBOR};
            }}
            accept;
        }};
        import limit {ROUTES_MAX} action block;
        export where net ~ SITE;
        next hop self;
    }};
}}
"
    )
}

/// With policy-based tunnels only OSPF moves the answers, and it holds a second change back for 5 s. So a router must know the other one's
/// standby before its own gateway gives way. Otherwise both announce a standby for a moment, and OSPF keeps that tie.
///
/// Other routers pass packets on, so a tie does no harm. With all paths, each would point at the other one for a moment.
fn all_paths(router: &Router<'_>) -> &'static str {
    if router.sessions.iter().any(|(tunnel, _)| tunnel.policy_based) {
        "        # The neighbour needs the standby's route before a move, because OSPF holds a correction back.\n        add paths;\n"
    } else {
        ""
    }
}

fn neighbor(router: &Router<'_>, address: IpAddr) -> String {
    let asn = router.asn;
    let name = address.to_string().replace('.', "_");
    let all_paths = all_paths(router);

    format!(
        "\
protocol bgp neighbor_{name} {{
    local as {asn};
    neighbor {address} as {asn};
    direct;
    bfd;
    connect delay time 1;
    connect retry time 5;
    error wait time 1, 5;
    ipv4 {{
        import filter {{
            if net !~ VPC && net !~ SITE then reject;
            if bgp_local_pref = 0 && bgp_path.len > 0 then bgp_local_pref = {PREFERENCE_OF_SHUTDOWN};
            if bgp_local_pref < 100 then preference = bgp_local_pref;
            ospf_metric2 = {METRIC_OF_NEIGHBOR};
            accept;
        }};
        export filter {{
            if net !~ VPC then reject;
            if source = RTS_STATIC then bgp_local_pref = preference;
            accept;
        }};
        next hop self;
{all_paths}    }};
}}
"
    )
}

fn ospf(site: &str) -> String {
    format!(
        "\
# For the routers of the site that speak no BGP. Adapt the area, the times and the authentication.
protocol ospf v2 site {{
    ipv4 {{
        # Not the router's own networks: OSPF would keep them for a second or two after their link is lost.
        import where net ~ SITE && gw.is_v4;
        export where net ~ VPC;
    }};
    area 0 {{
        interface {site} {{ retransmit 2; }};
    }};
}}
"
    )
}
