//! The routing of a peer with strongSwan: BIRD has the [routes of each tunnel](announcement), BFD tells it which tunnels work, and OSPF
//! tells the site.
//!
//! A router whose session is up sends every packet that it gets through its own tunnel, even if another router has the better metric.
//! That router may have passed the packet on because its tunnel has just failed, and OSPF needs up to a second to say so.
//!
//! BIRD accepts two protocols `bfd`, but only one gets the packets. So there is one file for all tunnels of a router.

use crate::tunnels::Tunnel;
use crate::tunnels::announcement::{self, Announcement, METRIC_OF_LAST_RESORT, When};
use crate::tunnels::bfd;
use crate::tunnels::bgp::{self, Router};
use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::install::BEGINNING;
use crate::tunnels::tunnel::Host;
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// BIRD's preference of the best tunnel that works. Each further one has one less, and a cluster has at most 90.
const PREFERENCE: usize = 200;

/// That of a working tunnel of another router.
const PREFERENCE_OF_OTHER_ROUTERS: usize = 100;

/// That of the best last resort.
const PREFERENCE_OF_LAST_RESORT: usize = 99;

/// How many seconds the script waits for BIRD. Even a busy host starts it in a few.
const START_S: u32 = 30;

/// The files for a router with these tunnels.
pub(super) fn files(tunnels: &[&Tunnel]) -> Vec<RenderedFile> {
    let name = "bird.conf".to_owned();
    let file = match Router::of(tunnels) {
        Some(router) => {
            let vpc = list(tunnels.iter().flat_map(|tunnel| &tunnel.gateway.networks), "+");
            let only_vpc = format!("if net !~ [ {vpc} ] then reject; ");
            router.file(name, beginning(tunnels, &only_vpc) + &bgp::bird_protocols(&router))
        }
        None => {
            let routes: String = tunnels.iter().map(|tunnel| routes(tunnel)).collect();
            RenderedFile::public(
                name,
                beginning(tunnels, "") + &bfd::bird_protocol() + &routes + &ospf(tunnels),
            )
        }
    };

    let script = install(&file);
    vec![file, RenderedFile::public("install-routing.sh".to_owned(), script)]
}

/// `filter`: statements for the routes that go to the kernel.
fn beginning(tunnels: &[&Tunnel], filter: &str) -> String {
    let names: Vec<String> = tunnels.iter().map(|tunnel| tunnel.name.to_string()).collect();
    let names = names.join(" and ");

    // IPsec policies would take the packets whatever a route says. So only the other routers of the site choose.
    let is_policy_based = tunnels.iter().any(|tunnel| tunnel.policy_based);
    let kernel = if is_policy_based { String::new() } else { kernel(tunnels, filter) };

    format!(
        "\
# {MARK}. The whole routing of this router for {names}: use this file once.
log syslog all;
protocol device {{}}
{kernel}"
    )
}

fn kernel(tunnels: &[&Tunnel], filter: &str) -> String {
    // Hosts of the VPC have no route to the router's address in the tunnel.
    let export = match tunnels.first().and_then(|tunnel| tunnel.peer.private) {
        Some(IpAddr::V4(address)) => format!("filter {{ {filter}krt_prefsrc = {address}; accept; }}"),
        _ if filter.is_empty() => "all".to_owned(),
        _ => format!("filter {{ {filter}accept; }}"),
    };

    format!(
        "\
# Before the routes of the tunnels' own units.
protocol kernel {{
    metric 5;
    ipv4 {{ export {export}; }};
}}
"
    )
}

fn routes(tunnel: &Tunnel) -> String {
    let name = &tunnel.name;
    let id = tunnel.if_id;
    let working = lines(tunnel, When::TunnelWorks);
    let last_resort = lines(tunnel, When::Always);

    format!(
        "\
# While the session is up. A subnet is two halves here, so that these routes win against each last resort.
protocol static '{name}' {{
    ipv4;
{working}}}
# While no session of the site is up.
protocol static last_resort_{id} {{
    ipv4;
{last_resort}}}
"
    )
}

fn lines(tunnel: &Tunnel, when: When) -> String {
    announcement::of(tunnel, when).into_iter().map(|route| line(tunnel, route)).collect()
}

fn line(tunnel: &Tunnel, route: Announcement) -> String {
    let gateway = tunnel.gateway.inside.addr();
    let (target, best) = match route.when {
        When::TunnelWorks => (format!("via {gateway} bfd"), PREFERENCE),
        // It is only announced, and must not wait until BIRD has found the gateway.
        When::Always if tunnel.policy_based => ("blackhole".to_owned(), PREFERENCE_OF_LAST_RESORT),
        When::Always => (format!("via {gateway}"), PREFERENCE_OF_LAST_RESORT),
    };

    let network = route.network;
    let preference = best.saturating_sub(route.rank);
    let metric = route.metric();
    format!("    route {network} {target} {{ preference = {preference}; ospf_metric2 = {metric}; }};\n")
}

fn ospf(tunnels: &[&Tunnel]) -> String {
    let vpc = list(tunnels.iter().flat_map(|tunnel| &tunnel.gateway.networks), "+");
    let site = list(tunnels.iter().flat_map(|tunnel| &tunnel.peer.networks), "");

    format!(
        "\
# BIRD announces only the best route of a table. In this one, no route of another router displaces one of this router.
ipv4 table announced;
protocol pipe {{
    table master4;
    peer table announced;
    export where source = RTS_STATIC && defined(ospf_metric2);
    import filter {{ preference = {PREFERENCE_OF_OTHER_ROUTERS}; accept; }};
}}
# Adapt the area, the times and the authentication to those of your site.
protocol ospf v2 site {{
    ipv4 {{
        table announced;
        preference 1;
        import where net ~ [ {vpc} ] && source = RTS_OSPF_EXT2 && ospf_metric2 < {METRIC_OF_LAST_RESORT};
        export where source = RTS_STATIC;
    }};
    area 0 {{
        # Routers ignore an update within a second after the last one. It is repeated after this many seconds.
        interface {site} {{ retransmit 2; }};
    }};
}}
"
    )
}

/// Each network once, with this suffix.
fn list<'a>(networks: impl Iterator<Item = &'a Ipv4Net>, suffix: &str) -> String {
    let networks: BTreeSet<_> = networks.collect();
    let texts: Vec<String> = networks.into_iter().map(|network| format!("{network}{suffix}")).collect();
    texts.join(", ")
}

fn install(file: &RenderedFile) -> String {
    let permissions = if file.is_secret() { "640 -g bird" } else { "644" };
    format!(
        "\
# {MARK}.
# Installs BIRD with bird.conf, on Debian or Ubuntu: `sudo sh install-routing.sh`. Run it again after each change of that file.
{BEGINNING}! systemctl --quiet is-active frr || refuse \"FRR does the routing here. docs/bfd.md and docs/bgp.md have its lines\"
config=/etc/bird/bird.conf
[ ! -e $config ] || grep -qF '{MARK}' $config || cmp -s $config /usr/share/bird2/bird.conf ||
    refuse \"$config is your own. Merge bird.conf into it by hand, with only one \\`protocol bfd\\`\"
command -v bird >/dev/null || command -v apt-get >/dev/null || refuse \"install version 2 of BIRD first\"
command -v bird >/dev/null || DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=300 install bird2
bird -p -c bird.conf
install -D -m {permissions} bird.conf $config
systemctl --quiet enable --now bird
# systemd does not wait until BIRD listens.
for _ in $(seq {START_S}); do
    ! birdc configure >/dev/null 2>&1 || exit 0
    sleep 1
done
echo \"install-routing.sh: bird.conf is installed, but BIRD does not answer. \\`journalctl -u bird\\` shows why.\" >&2
exit 1
"
    )
}

/// Commands of a shell for a peer whose tunnel has no interface of its own. BIRD speaks BFD only with a neighbour in the subnet of an interface.
pub(crate) fn neighbour(host: &Host<'_>) -> Option<String> {
    let (inside, gateway) = (host.own.inside, host.other.inside.addr());
    (host.tunnel.policy_based && !host.initiates).then(|| {
        format!(
            "    # BIRD finds the gateway by this address.
    if [ -e /run/bird/bird.ctl ] && way=$(ip route get {gateway} from {} 2>/dev/null); then
        way=${{way#* dev }}
        ip address add {inside} dev \"${{way%% *}}\" scope link noprefixroute 2>/dev/null
    fi
",
            inside.addr()
        )
    })
}
