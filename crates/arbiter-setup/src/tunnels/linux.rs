//! The files of a Linux host besides strongSwan's: kernel settings, and the tunnel's interface and routes.

use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::tunnel::Host;
use ipnet::Ipv4Net;

/// The metric of the routes into tunnels is this number plus the interface's. So they come after the kernel routes of Route
/// Arbiter, which have 10.
const METRIC: u32 = 10;

/// The same for the routes that stay when the host has lost its address. At most 1000 interfaces come before.
const METRIC_WITHOUT_ADDRESS: u32 = METRIC + 1_000;

/// The same for the routes that refuse packets. Routing programs such as FRR take this metric for the worst one.
const METRIC_REFUSED: u32 = 0xff00_2000;

/// The beginning of a unit's line that adds such a route.
pub(super) const REFUSAL: &str = "ExecStart=ip route replace unreachable";

/// This comes on top at a peer with BGP. FRR takes the highest byte for a distance, and would prefer these routes to those of BGP.
const BEHIND_BGP: u32 = 250 << 24;

/// strongSwan's table: without an interface of its own, a tunnel has its routes there.
pub(crate) const STRONGSWAN: u32 = 220;

/// The priority right behind strongSwan's own routing rule. With the same one, strongSwan could delete ours when it ends.
const SPARE_RULE: u32 = 221;

fn metric(host: &Host<'_>, base: u32) -> u32 {
    base + host.tunnel.if_id + if host.tunnel.bgp.is_some() && !host.initiates { BEHIND_BGP } else { 0 }
}

pub(crate) fn files(host: &Host<'_>) -> Vec<RenderedFile> {
    let interface = host.interface();
    let unit = if host.tunnel.policy_based { address_unit(host) } else { interface_unit(host) };
    let mut files = vec![
        // All tunnels of a host have the same one.
        RenderedFile::public("etc/sysctl.d/90-tunnels.conf".to_owned(), kernel_settings()),
        RenderedFile::public(format!("etc/systemd/system/{interface}.service"), unit),
    ];
    if !host.tunnel.policy_based {
        let path = format!("etc/systemd/network/50-{interface}.network");
        files.push(RenderedFile::public(path, not_for_networkd(&interface)));
    }
    files
}

fn kernel_settings() -> String {
    format!(
        "\
# {MARK}. The same for all tunnels of this host.
net.ipv4.ip_forward = 1
# A packet may come from the tunnel although the return path leads elsewhere, for example during a failover. The strict filter (1)
# would drop it.
net.ipv4.conf.all.rp_filter = 2
# The host forwards packets out of the interface on which they came. It must not tell their senders to avoid it.
net.ipv4.conf.*.send_redirects = 0
net.ipv4.conf.*.accept_redirects = 0
"
    )
}

pub(crate) fn not_for_networkd(interface: &str) -> String {
    format!(
        "\
# {MARK}. {interface}.service configures this interface.
[Match]
Name={interface}

[Link]
Unmanaged=yes
"
    )
}

fn interface_unit(host: &Host<'_>) -> String {
    let (interface, inside, name) = (host.interface(), host.own.inside, &host.tunnel.name);
    let (id, mtu) = (host.tunnel.if_id, host.tunnel.mtu);
    let metric = metric(host, if host.source().is_some() { METRIC_WITHOUT_ADDRESS } else { METRIC });
    let route = |network: &Ipv4Net| {
        format!("ExecStart=ip route replace {network} dev {interface} scope link metric {metric}\n")
    };
    let routes: String = host.other.networks.iter().map(route).collect();
    unit(
        host,
        &format!("Network interface {interface} of the tunnel {name}"),
        &format!(
            "\
ExecStart=-ip link delete {interface}
ExecStart=ip link add {interface} type xfrm if_id {id}
ExecStart=ip address add {inside} dev {interface}
ExecStart=ip link set {interface} mtu {mtu} up
{routes}"
        ),
        &format!("ip link delete {interface}"),
    )
}

/// Without an interface of its own, the address in the tunnel is on the loopback interface. charon adds the routes while
/// the tunnel is up.
fn address_unit(host: &Host<'_>) -> String {
    let (address, name) = (host.own.inside.addr(), &host.tunnel.name);
    let start = format!(
        "\
ExecStart=ip address replace {address}/32 dev lo
# systemd-networkd deletes strongSwan's rule for its routes whenever it configures an interface. This one stays. It may exist already.
ExecStart=-ip rule add pref {SPARE_RULE} lookup {STRONGSWAN} protocol kernel
"
    );
    unit(
        host,
        &format!("Address in the tunnel {name}"),
        &start,
        &format!("ip address delete {address}/32 dev lo"),
    )
}

fn unit(host: &Host<'_>, description: &str, start: &str, stop: &str) -> String {
    let (interface, metric) = (host.interface(), METRIC_REFUSED + host.tunnel.if_id);
    let refuse = |network: Ipv4Net| format!("{REFUSAL} {network} metric {metric} proto kernel\n");
    let refused: String = std::iter::once(host.own.inside.trunc())
        .chain(host.other.networks.iter().copied())
        .map(refuse)
        .collect();
    let secondary =
        host.tunnel.shared.as_ref().and_then(|shared| shared.secondary).filter(|_| host.initiates);
    let secondary = secondary
        .map_or_else(String::new, |address| format!("ExecStart=ip address replace {address}/32 dev lo\n"));
    format!(
        "\
# {MARK}.
[Unit]
Description={description}
# This starts before the host forwards packets or has an address, and a shutdown does not stop it.
DefaultDependencies=no
Wants=network-pre.target
Before=systemd-sysctl.service network-pre.target

[Service]
Type=oneshot
RemainAfterExit=yes
# Packets for the other side take the tunnel or are refused: without these routes, they would leave unencrypted whenever the tunnel's own
# routes are missing. systemd-networkd removes foreign routes, but not those with the protocol `kernel`.
{refused}{secondary}{start}ExecStart=nft -f /etc/nftables.d/{interface}.nft
ExecStop={stop}

[Install]
WantedBy=multi-user.target
"
    )
}

/// The routes for packets that the host itself sends, as commands of a shell. Hosts behind the other end have no route to the
/// address in the tunnel, so these packets need another source.
pub(crate) fn routes_with_source(host: &Host<'_>) -> Option<String> {
    let source = host.source().filter(|_| !host.tunnel.policy_based)?;
    let (interface, metric) = (host.interface(), metric(host, METRIC));
    let route = |network: &Ipv4Net| {
        format!(
            "    ip route add {network} dev {interface} scope link metric {metric} src {source} 2>/dev/null\n"
        )
    };
    Some(host.other.networks.iter().map(route).collect())
}

/// The IPsec policies by which a gateway accepts the site's packets for its own address, as commands of a shell. The site may send them
/// through another gateway, and from there they arrive unencrypted. The tunnel's own policies would drop them.
pub(crate) fn policies_for_own_address(host: &Host<'_>) -> Option<String> {
    let own = host.source().filter(|_| host.tunnel.policy_based && host.initiates)?;

    let mut commands =
        "    # The site's packets for this gateway may also come through the tunnel of another one.\n"
            .to_owned();
    for network in &host.other.networks {
        commands += &format!(
            "    ip xfrm policy add dir in src {network} dst {own}/32 priority 1 tmpl proto esp mode tunnel level use 2>/dev/null\n"
        );
    }
    Some(commands)
}
