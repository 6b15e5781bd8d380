//! The gateway's `bird.conf`. It has no protocol `kernel`, so nothing that a router announces can change a route of the gateway.

use crate::speaker::{Configuration, Session};
use arbiter_core::verdict::bgp::HOLD_S;
use std::net::IpAddr;

/// BIRD must listen somewhere, although the gateway opens each session. Port 179 stays free for another routing daemon.
pub(super) const PORT: u16 = 1_179;

/// The filter accepts each expected network, and those that contain it.
const ROUTES_PER_NETWORK: usize = 32;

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
    let routes = session.announced.iter();
    let routes: String = routes
        .map(|(network, med)| format!("    route {network} blackhole {{ bgp_med = {med}; }};\n"))
        .collect();
    let (import, limit) = (import_filter(session), ROUTES_PER_NETWORK * session.expected.len().max(1));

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
        import {import};
        import limit {limit} action block;
        # BIRD sends another AS only a MED that this filter has set.
        export filter {{ if source != RTS_STATIC then reject; bgp_med = bgp_med; accept; }};
    }};
}}
"
    )
}

/// A default route says nothing about the site.
fn import_filter(session: &Session) -> String {
    let patterns: Vec<String> =
        session.expected.iter().map(|network| format!("{network}{{1,{}}}", network.prefix_len())).collect();
    if patterns.is_empty() { "none".to_owned() } else { format!("where net ~ [ {} ]", patterns.join(", ")) }
}
