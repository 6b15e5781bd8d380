//! The routing of a peer with strongSwan: BIRD has a route to the VPC through each tunnel whose BFD session is up, and OSPF tells the site.
//!
//! BIRD accepts two protocols `bfd`, but only one gets the packets. So there is one file for all tunnels of a router.

use crate::tunnels::Tunnel;
use crate::tunnels::bfd::{BFD_INTERVAL_MS, BFD_MULTIPLIER};
use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::install::BEGINNING;
use crate::tunnels::tunnel::Host;
use arbiter_config::Ipv4Net;
use std::collections::BTreeSet;

/// The metric with which the first tunnel is announced, as a Cisco router does it. Each further one has one more, so all answers take one way.
const METRIC: usize = 20;

/// The same for a router without a session. So the site keeps a route if BFD ends on all gateways.
const METRIC_WITHOUT_SESSION: usize = 10_000;

/// BIRD's preference of the first tunnel's routes. That of OSPF is 150, and a router has fewer than fifty tunnels.
const PREFERENCE: usize = 200;

/// The files for the router at the far end of `tunnel`, which is one of `all`.
pub fn render_routing(tunnel: &Tunnel, all: &[Tunnel]) -> Vec<RenderedFile> {
    let is_own = |(_, it): &(usize, &Tunnel)| {
        (it.peer.public, it.peer.private) == (tunnel.peer.public, tunnel.peer.private) && it.ends().len() > 1
    };
    let own: Vec<_> = all.iter().enumerate().filter(is_own).collect();
    vec![
        RenderedFile::public("bird.conf".to_owned(), configuration(&own)),
        RenderedFile::public("install-routing.sh".to_owned(), install()),
    ]
}

fn list<'a>(networks: impl Iterator<Item = &'a Ipv4Net>) -> Vec<String> {
    networks.map(ToString::to_string).collect::<BTreeSet<_>>().into_iter().collect()
}

/// `tunnels`: each with its place among those of all routers.
fn configuration(tunnels: &[(usize, &Tunnel)]) -> String {
    let all = || tunnels.iter().map(|(_, tunnel)| *tunnel);
    let (vpc, site) =
        (list(all().flat_map(|it| &it.gateway.networks)), list(all().flat_map(|it| &it.peer.networks)));
    let names = all().map(|it| it.name.to_string()).collect::<Vec<_>>().join(" and ");
    let statics: String = tunnels.iter().enumerate().map(|(own, (_, tunnel))| through(tunnel, own)).collect();
    let announce = |(place, tunnel): &(usize, &Tunnel)| {
        format!(
            "            if proto = \"{}\" then {{ ospf_metric2 = {}; accept; }}\n",
            tunnel.name,
            METRIC + place
        )
    };
    let announced: String = tunnels.iter().map(announce).collect();
    let last_resort: String = vpc.iter().map(|network| format!("    route {network} blackhole;\n")).collect();
    let worst = METRIC_WITHOUT_SESSION + tunnels.first().map_or(0, |(place, _)| *place);
    let kernel = if all().any(|it| it.policy_based) {
        // IPsec policies would take the packets whatever a route says. So only the other routers of the site choose.
        ""
    } else {
        "# Before the routes of the tunnels' own units, which stay while a tunnel is down.\n\
         protocol kernel {\n    metric 5;\n    ipv4 { export where proto != \"last_resort\"; };\n}\n"
    };
    // With the route of another router, this one takes its announcement back at once. A new metric would wait for up to 5 s (MinLSInterval).
    let import = format!(
        "where net ~ [ {} ] && source = RTS_OSPF_EXT2 && ospf_metric2 < {METRIC_WITHOUT_SESSION}",
        vpc.join(", ")
    );
    let site = site.join(", ");
    format!(
        "\
# {MARK}. The whole routing of this router for {names}: use this file once.
log syslog all;
protocol device {{}}
{kernel}protocol bfd route_arbiter {{
    interface \"*\" {{ interval {BFD_INTERVAL_MS} ms; multiplier {BFD_MULTIPLIER}; }};
}}
{statics}# Only announced, and only while nothing better is known.
protocol static last_resort {{
    ipv4 {{ preference 10; }};
{last_resort}}}
# Adapt the area, the times and the authentication to those of your site.
protocol ospf v2 site {{
    ipv4 {{
        import {import};
        export filter {{
{announced}            if proto = \"last_resort\" then {{ ospf_metric2 = {worst}; accept; }}
            reject;
        }};
    }};
    area 0 {{
        # Routers ignore an update within a second after the last one. It is repeated after this many seconds.
        interface {site} {{ retransmit 2; }};
    }};
}}
"
    )
}

/// `own`: the place of the tunnel among those of its router.
fn through(tunnel: &Tunnel, own: usize) -> String {
    let (name, gateway, preference) =
        (&tunnel.name, tunnel.gateway.inside.address, PREFERENCE.saturating_sub(own));
    let routes: String =
        tunnel.gateway.networks.iter().map(|it| format!("    route {it} via {gateway} bfd;\n")).collect();
    format!("protocol static '{name}' {{\n    ipv4 {{ preference {preference}; }};\n{routes}}}\n")
}

fn install() -> String {
    format!(
        "\
# {MARK}.
# Installs BIRD with bird.conf, on Debian or Ubuntu: `sudo sh install-routing.sh`. Run it again after each change of that file.
{BEGINNING}! systemctl --quiet is-active frr || refuse \"FRR does the routing here. docs/bfd.md has its lines\"
config=/etc/bird/bird.conf
[ ! -e $config ] || grep -qF '{MARK}' $config || cmp -s $config /usr/share/bird2/bird.conf ||
    refuse \"$config is your own. Merge bird.conf into it by hand, with only one \\`protocol bfd\\`\"
command -v bird >/dev/null || command -v apt-get >/dev/null || refuse \"install version 2 of BIRD first\"
command -v bird >/dev/null || DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=300 install bird2
bird -p -c bird.conf
install -D -m 644 bird.conf $config
systemctl --quiet enable --now bird
birdc configure >/dev/null
"
    )
}

/// Commands of a shell for a peer whose tunnel has no interface of its own. BIRD speaks BFD only with a neighbour in the subnet of an interface.
pub(crate) fn neighbour(host: &Host<'_>) -> Option<String> {
    let (inside, gateway) = (host.own.inside, host.other.inside.address);
    (host.tunnel.policy_based && !host.initiates).then(|| {
        format!(
            "    # BIRD finds the gateway by this address.
    if [ -e /run/bird/bird.ctl ] && way=$(ip route get {gateway} from {} 2>/dev/null); then
        way=${{way#* dev }}
        ip address add {inside} dev \"${{way%% *}}\" scope link noprefixroute 2>/dev/null
    fi
",
            inside.address
        )
    })
}
