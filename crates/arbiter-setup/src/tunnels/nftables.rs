//! The rules of nftables: the size of TCP segments, and packets that no IPsec policy selects.

use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::tunnel::Host;

pub(crate) fn files(host: &Host<'_>) -> Vec<RenderedFile> {
    let interface = host.interface();
    let again = format!("etc/systemd/system/nftables.service.d/{interface}.conf");
    vec![
        RenderedFile::public(format!("etc/nftables.d/{interface}.nft"), rules(host)),
        RenderedFile::public(again, after_each_change(&interface)),
    ]
}

fn rules(host: &Host<'_>) -> String {
    let (table, mss) = (host.interface(), host.tunnel.mss());
    let networks: Vec<_> = host.other.networks.iter().map(ToString::to_string).collect();
    let (out, back, encrypted) = if host.tunnel.policy_based {
        let set = format!("{{ {} }}", networks.join(", "));
        (format!("ip daddr {set}"), format!("ip saddr {set}"), only_encrypted(host, &networks))
    } else {
        (format!("oifname \"{table}\""), format!("iifname \"{table}\""), String::new())
    };
    format!(
        "\
# {MARK}.
table inet {table}
delete table inet {table}
table inet {table} {{
    # Both hosts of a TCP connection through the tunnel learn which segments fit. So nothing depends on ICMP, which many networks drop.
    chain forward {{
        type filter hook forward priority mangle;
        {out} tcp flags syn tcp option maxseg size set {mss}
        {back} tcp flags syn tcp option maxseg size set {mss}
    }}
{encrypted}}}
"
    )
}

/// What a policy of strongSwan drops too ([`crate::tunnels::swanctl`]). That is missing for a moment when strongSwan loads a changed file.
fn only_encrypted(host: &Host<'_>, networks: &[String]) -> String {
    let inside = host.other.inside.addr();
    format!(
        "    # Packets for the other side leave encrypted, or not at all. If strongSwan does IPsec itself, they reach it through ipsec0.
    # On the link between the gateways they leave as they came: the other gateway encrypts them.
    # NAT (priority 100) can change which policy selects a packet, so this comes later.
    chain postrouting {{
        type filter hook postrouting priority 300;
        ip daddr {{ {inside}, {} }} oifname != {{ \"ipsec0\", \"detour\" }} rt ipsec missing drop
    }}
",
        networks.join(", ")
    )
}

fn after_each_change(interface: &str) -> String {
    let load = format!("-nft -f /etc/nftables.d/{interface}.nft");
    format!(
        "\
# {MARK}. A start, reload or stop of this service removes the rules of all others.
[Service]
ExecStartPost={load}
ExecReload={load}
ExecStopPost={load}
"
    )
}
