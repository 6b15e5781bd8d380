//! strongSwan's files: the connection, its secret, and the times of its retransmissions.

use crate::tunnels::Secret;
use crate::tunnels::file::{LEGACY_WARNING, MARK, RenderedFile};
use crate::tunnels::tunnel::{Host, Side};

/// The algorithms, best first.
struct Algorithms {
    ike_version: u8,
    ike: &'static str,
    /// With a Diffie-Hellman group, each new key of the tunnel is independent of the old ones.
    esp: &'static str,
}

const MODERN: Algorithms = Algorithms {
    ike_version: 2,
    ike: "aes256gcm16-prfsha384-ecp384, aes256-sha256-modp2048",
    esp: "aes256gcm16-ecp384, aes256-sha256-modp2048",
};

const LEGACY: Algorithms =
    Algorithms { ike_version: 1, ike: "aes128-sha1-modp1024", esp: "aes128-sha1-modp1024" };

pub(crate) fn files(host: &Host<'_>, secret: &Secret) -> Vec<RenderedFile> {
    let name = &host.tunnel.name;
    vec![
        RenderedFile::public(format!("etc/swanctl/conf.d/{name}.conf"), connection(host)),
        RenderedFile::secret(format!("etc/swanctl/conf.d/{name}-secret.conf"), shared_key(host, secret)),
        // All tunnels of a host have the same one.
        RenderedFile::public("etc/strongswan.d/tunnels.conf".to_owned(), retransmissions()),
    ]
}

fn connection(host: &Host<'_>) -> String {
    let Host { tunnel, own, other, initiates } = host;
    let Algorithms { ike_version, ike, esp: _ } = algorithms(host);
    let local = own.private.map_or_else(|| "%any".to_owned(), |address| address.to_string());
    // With UDP for all packets, security groups and firewalls have to allow only the ports 500 and 4500. charon can do the same for IPv6,
    // but not every kernel.
    let encap = if own.public.is_ipv4() { "yes" } else { "no" };
    let warning = if tunnel.legacy { format!("# WARNING: {LEGACY_WARNING}\n") } else { String::new() };
    let tries = if *initiates { "        # Never give up.\n        keyingtries = 0\n" } else { "" };
    let timeout = if tunnel.legacy { "        dpd_timeout = 30s\n" } else { "" };
    let (name, remote, own_id, other_id) = (&tunnel.name, other.public, &own.id, &other.id);
    let children = children(host);
    let others = if tunnel.policy_based { only_encrypted(host) } else { String::new() };
    format!(
        "\
# {MARK}. Change cluster.toml, and render this file again.
{warning}connections {{
    {name} {{
        version = {ike_version}
        local_addrs = {local}
        remote_addrs = {remote}
        proposals = {ike}
        encap = {encap}
        mobike = no
        # A new connection of the peer replaces an old one.
        unique = replace
{tries}        # New keys are made before the old ones are removed. A new authentication would interrupt the tunnel.
        rekey_time = 4h
        reauth_time = 0
        # Dead peer detection moves no traffic: the probes of Route Arbiter have done that after about 300 ms. It only removes
        # the keys of a dead peer, so that a new negotiation can begin. A short fault must not cost a negotiation, so it takes
        # about 30 s. While packets arrive, and so while probes are answered, it sends nothing.
        dpd_delay = 5s
{timeout}        local {{
            auth = psk
            id = {own_id}
        }}
        remote {{
            auth = psk
            id = {other_id}
        }}
        children {{
{children}        }}
    }}
{others}}}
"
    )
}

/// While the tunnel is up, its routes also take packets that its policies do not select, for example those of a host that is in none of
/// the networks. The rules of nftables drop them too, but other programs can remove these rules.
fn only_encrypted(host: &Host<'_>) -> String {
    let (interface, remote) = (host.interface(), addresses(host.other).join(", "));
    format!(
        "    # Drops all packets between the other side and hosts that are in none of this side's networks.
    {interface}-drop {{
        # No peer has this address, so this is never used for a connection.
        remote_addrs = 127.0.0.1
        children {{
            {interface}-drop {{
                local_ts = 0.0.0.0/0
                remote_ts = {remote}
                mode = drop
                start_action = trap
            }}
        }}
    }}
"
    )
}

fn algorithms(host: &Host<'_>) -> Algorithms {
    if host.tunnel.legacy { LEGACY } else { MODERN }
}

fn children(host: &Host<'_>) -> String {
    let Host { tunnel, initiates, .. } = host;
    let esp = algorithms(host).esp;
    let interface = if tunnel.policy_based {
        String::new()
    } else {
        format!("                if_id_in = {id}\n                if_id_out = {id}\n", id = tunnel.if_id)
    };
    let (start, close, dead) = match (initiates, tunnel.policy_based) {
        // `arbiterd` opens it, on the gateway that has the address.
        (true, _) if tunnel.shared.is_some() => ("none", "none", "restart"),
        // Whoever closes the tunnel, the next packet opens it again. `start` would not wait for a packet: if the peer closes each new
        // tunnel at once, both ends would do nothing else. strongSwan before 5.9.6 does not know `trap|start`.
        (true, false) => ("trap", "trap", "restart"),
        // If charon itself does ESP, traffic can't open a tunnel.
        (true, true) => ("start", "start", "restart"),
        (false, _) => ("none", "none", "clear"),
    };
    let mut text = String::new();
    for (name, (local, remote)) in child_names(host).into_iter().zip(selectors(host)) {
        text += &format!(
            "            {name} {{
                local_ts = {local}
                remote_ts = {remote}
{interface}                esp_proposals = {esp}
                rekey_time = 1h
                start_action = {start}
                close_action = {close}
                dpd_action = {dead}
            }}
"
        );
    }
    text
}

/// The first child SA has the name of the tunnel.
pub(crate) fn child_names(host: &Host<'_>) -> Vec<String> {
    let name = &host.tunnel.name;
    let numbered = |i| if i == 0 { name.to_string() } else { format!("{name}-{}", i + 1) };
    (0..selectors(host).len()).map(numbered).collect()
}

/// The traffic selectors of each child SA, local and remote.
fn selectors(host: &Host<'_>) -> Vec<(String, String)> {
    if !host.tunnel.policy_based {
        // Routes to the interface select the packets. The tunnel interfaces of Cisco routers accept nothing else.
        return vec![("0.0.0.0/0".to_owned(), "0.0.0.0/0".to_owned())];
    }
    let (local, remote) = (addresses(host.own), addresses(host.other));
    if !host.tunnel.legacy {
        return vec![(local.join(", "), remote.join(", "))];
    }
    // With IKEv1, a child SA has one network at each end.
    local.iter().flat_map(|local| remote.iter().map(|remote| (local.clone(), remote.clone()))).collect()
}

/// What a side has at its end of a policy-based tunnel: its address in the tunnel, and its networks.
fn addresses(side: &Side) -> Vec<String> {
    let networks = side.networks.iter().map(ToString::to_string);
    std::iter::once(format!("{}/32", side.inside.addr())).chain(networks).collect()
}

fn shared_key(host: &Host<'_>, secret: &Secret) -> String {
    let (name, own, other, key) = (&host.tunnel.name, &host.own.id, &host.other.id, secret.expose());
    format!(
        "\
# {MARK}. Keep this file secret.
secrets {{
    ike-{name} {{
        id-1 = {own}
        id-2 = {other}
        secret = \"{key}\"
    }}
}}
"
    )
}

fn retransmissions() -> String {
    format!(
        "\
# {MARK}. The same for all tunnels of this host.
charon {{
    # A request without an answer is sent again after 2, 3, 4.5 and 6.8 s, and fails after 26 s. The defaults need 165 s.
    retransmit_tries = 4
    retransmit_timeout = 2.0
    retransmit_base = 1.5
    # If the peer requires a new authentication, it does not interrupt the tunnel.
    make_before_break = yes
    plugins {{
        kernel-netlink {{
            # After a refused negotiation, traffic opens the tunnel again after this time, in seconds. It also limits the time of a
            # negotiation.
            xfrm_acq_expires = 30
        }}
    }}
}}
"
    )
}
