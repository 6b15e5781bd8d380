//! The gateway's `bird.conf`. It has no protocol `kernel`, so nothing that a router announces can change a route of the gateway.

use crate::speaker::{Configuration, Session};
use arbiter_core::destination::Destination;
use arbiter_core::verdict::bgp::HOLD_S;
use std::net::IpAddr;

/// BIRD must listen somewhere, although the gateway opens each session. Port 179 stays free for another routing daemon.
pub(super) const PORT: u16 = 1_179;

/// One route is enough to show that the router has its site. With so many, 64 sessions still fit into the memory of BIRD's unit.
const ROUTES_MAX: usize = 4_000;

/// The community of RFC 8326.
const GRACEFUL_SHUTDOWN: &str = "(65535, 0)";

/// `password` has no character that would end its string.
pub(super) fn render(configuration: &Configuration, password: Option<&str>) -> String {
    let router_id = configuration.router_id;
    let sessions: String =
        configuration.sessions.iter().map(|session| protocols(session, password)).collect();
    format!(
        "\
# arbiterd writes this file after each change of the routes.
log stderr {{ remote, warning, error, auth, fatal, bug }};
router id {router_id};
protocol device {{}}
{sessions}"
    )
}

pub(super) fn has_sessions(text: &str) -> bool {
    text.contains("\nprotocol bgp ")
}

pub(super) fn password(text: &str) -> Option<&str> {
    text.lines().find_map(|line| line.strip_prefix("    password \"")?.strip_suffix("\";"))
}

/// The end of the names of a router's protocols.
pub(super) fn name(router: IpAddr) -> String {
    router.to_string().replace('.', "_")
}

/// A move changes only the static routes. That resets no session.
fn protocols(session: &Session, password: Option<&str>) -> String {
    let Session { router, asn, peer_asn, .. } = session;
    let name = name(*router);
    let source = session.source.map_or_else(String::new, |address| format!("{address} "));
    let password = password.map_or_else(String::new, |password| format!("    password \"{password}\";\n"));
    let routes: String =
        session.announced.iter().map(|(network, med)| route(session, network, *med)).collect();
    let is_of_site = is_of_site(session);

    format!(
        "
ipv4 table table_{name};
protocol static vpc_{name} {{
    ipv4 {{ table table_{name}; }};
{routes}}}
protocol bgp router_{name} {{
    local {source}port {PORT} as {asn};
    neighbor {router} as {peer_asn};
{password}    # A tunnel need not have an interface.
    multihop 1;
    hold time {HOLD_S};
    startup hold time 10;
    connect delay time 1;
    connect retry time 4;
    error wait time 1, 1;
    graceful restart off;
    ipv4 {{
        table table_{name};
        next hop self;
        import where {is_of_site} || (net.len = 0 && {GRACEFUL_SHUTDOWN} ~ bgp_community);
        import limit {ROUTES_MAX} action block;
        # BIRD sends another AS only a MED that this filter has set.
        export filter {{ if source != RTS_STATIC then reject; bgp_med = bgp_med; accept; }};
    }};
}}
# These two only count routes.
ipv4 table all_{name};
protocol pipe site_{name} {{
    table all_{name};
    peer table table_{name};
    import where source = RTS_BGP && net.len > 0;
    export none;
}}
ipv4 table untagged_{name};
protocol pipe lasting_{name} {{
    table untagged_{name};
    peer table all_{name};
    import where {GRACEFUL_SHUTDOWN} !~ bgp_community;
    export none;
}}
"
    )
}

fn route(session: &Session, network: &Destination, med: u32) -> String {
    let community = if session.shuts_down(med) {
        format!(" bgp_community.add({GRACEFUL_SHUTDOWN});")
    } else {
        String::new()
    };
    format!("    route {network} blackhole {{ bgp_med = {med};{community} }};\n")
}

/// The condition for a route to a summary or a part of an expected network. A default route says nothing about the site.
fn is_of_site(session: &Session) -> String {
    format!("({} && !{})", matches_any(&session.expected, "{1,32}"), matches_any(&session.own, "+"))
}

/// `lengths`: the end of BIRD's pattern for a prefix.
fn matches_any(networks: &[Destination], lengths: &str) -> String {
    let patterns: Vec<String> = networks.iter().map(|network| format!("{network}{lengths}")).collect();
    if patterns.is_empty() { "false".to_owned() } else { format!("(net ~ [ {} ])", patterns.join(", ")) }
}
