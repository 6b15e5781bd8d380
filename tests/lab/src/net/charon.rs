//! Configures and starts strongSwan on the gateways and the on-premises routers.
//!
//! The connections are what `arbiterctl tunnels render` writes for users. The kernel does ESP if it can. Otherwise charon does it itself
//! (`kernel-libipsec`) with a TUN device `ipsec0`. In both cases the routes are in table 220, and ESP goes over UDP, through two NATs.

use super::machine::{Machine, Service};
use super::topology::{Host, SIDES, SITE_NET, Side, VPC_NET};
use anyhow::Context;
use arbiter_setup::tunnels::{End, Secret, Tunnel, TunnelName, render};
use ipnet::Ipv4Net;
use std::net::IpAddr;
use std::path::Path;

/// Debian's path of charon.
pub(super) const CHARON: &str = "/usr/lib/ipsec/charon";

/// The name of a tunnel's child SA, on both ends.
pub(super) const CHILD: &str = "tunnel";

/// Where ESP is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Esp {
    Kernel,
    /// In charon.
    Userland,
}

impl Esp {
    /// Finds out whether the host's kernel can do ESP: adds a security association and removes it again.
    pub async fn of(machine: &Machine) -> Self {
        let key = "0x00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";
        let add = [
            "ip",
            "xfrm",
            "state",
            "add",
            "src",
            "192.0.2.10",
            "dst",
            "192.0.2.11",
            "proto",
            "esp",
            "spi",
            "0x1000",
            "mode",
            "tunnel",
            "enc",
            "cbc(aes)",
            key,
            "auth",
            "hmac(sha256)",
            key,
        ];
        if machine.run(&add, "").await.is_err() {
            return Self::Userland;
        }
        if let Err(error) = machine.run(&["ip", "xfrm", "state", "flush"], "").await {
            tracing::warn!(%error, "the security association of the ESP test can't be removed");
        }
        Self::Kernel
    }
}

/// The prefix length of the addresses in a tunnel.
const INSIDE_PREFIX: u8 = 30;

/// The tunnel of a side. It is policy-based, because charon can't use an xfrm interface if it does ESP itself.
fn tunnel(side: &Side, ikev1: bool) -> anyhow::Result<Tunnel> {
    Ok(Tunnel {
        name: TunnelName::of(CHILD),
        gateway: end(side.elastic_ip, side.gateway_address, side.inner_gateway, VPC_NET)?,
        peer: end(side.router_public, side.router_address, side.inner_router, SITE_NET)?,
        if_id: 1,
        mtu: 1_400,
        legacy: ikev1 && side.gateway == Host::Strongswan2,
        policy_based: true,
        shared: None,
        returns: Vec::new(),
        bgp: None,
    })
}

fn end(
    public: &str,
    private: &str,
    inside: &str,
    network: &str,
) -> anyhow::Result<arbiter_setup::tunnels::Side> {
    let public: IpAddr = public.parse()?;
    let inside = Ipv4Net::new(inside.parse()?, INSIDE_PREFIX).context("the prefix is too long")?;
    let network: Ipv4Net = network.parse().ok().with_context(|| format!("{network} is no network"))?;
    let private = Some(private.parse()?);
    Ok(arbiter_setup::tunnels::Side { public, private, id: public.into(), inside, networks: vec![network] })
}

/// Writes the configuration of a gateway or router into its directory; does nothing for other hosts. Must be called before the host is
/// switched on. Without a secret, it writes no tunnel.
pub(super) fn configure(
    host: Host,
    folder: &Path,
    esp: Esp,
    secret: Option<&str>,
    ikev1: bool,
) -> anyhow::Result<()> {
    let Some(side) = SIDES.iter().find(|side| side.gateway == host || side.router == host) else {
        return Ok(());
    };
    let write = |name: &str, text: String| {
        let path = folder.join(name);
        path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        std::fs::write(&path, text).with_context(|| format!("{} can't be written", path.display()))
    };
    write("strongswan.conf", daemon(esp, &folder.join("charon.log")))?;
    // The same content as in strongSwan's package.
    write("swanctl/swanctl.conf", "include conf.d/*.conf\n".to_owned())?;
    let Some(secret) = secret else { return Ok(()) };
    let end = if side.gateway == host { End::Gateway } else { End::StrongSwan };
    for file in render(&tunnel(side, ikev1)?, end, &Secret::parse(secret)?) {
        // The lab sets up interfaces and the kernel itself.
        if let Some(name) = file.path.strip_prefix("etc/swanctl/") {
            write(&format!("swanctl/{name}"), file.text)?;
        }
    }
    Ok(())
}

/// Runs charon. ESP in the kernel runs before any program. ESP in charon gets a real-time priority for the same reason: without it,
/// tunnels stop whenever the machine is busy, which real tunnels don't. This needs root.
const START: &str = r#"
test "$1" = kernel || chrt --rr --pid 1 $$ || echo "no real-time priority: tunnels may stop while the machine is busy"
shift
exec "$@"
"#;

/// Starts charon on a gateway or router. charon loads its connections, then opens the IKE ports.
pub(super) async fn start(host: Host, machine: &mut Machine, esp: Esp) -> anyhow::Result<()> {
    let has_tunnel = SIDES.iter().any(|side| side.gateway == host || side.router == host);
    if !has_tunnel || machine.runs(Service::Charon) {
        return Ok(());
    }
    machine.nft(CLOSED).await?;
    let esp = if esp == Esp::Kernel { "kernel" } else { "charon" };
    machine.start(Service::Charon, Path::new("sh"), |command| {
        command.args(["-c", START, "start", esp, CHARON]);
    })
}

/// How long a slow charon needs for the first answer of a negotiation.
const SLOW_MS: u64 = 2_200;

/// Restarts charon as a slow one. It stays slow until its host boots again.
pub(super) async fn slow_down(host: Host, machine: &mut Machine, esp: Esp) -> anyhow::Result<()> {
    // The exchange 34 is IKE_SA_INIT.
    let settings = format!("charon {{\n    receive_delay = {SLOW_MS}\n    receive_delay_type = 34\n}}\n");
    machine.run(&["tee", "-a", "/etc/strongswan.conf"], &settings).await?;
    machine.kill(Service::Charon).await?;
    start(host, machine, esp).await
}

/// The number of IKE SAs that charon has begun and not finished.
pub(super) async fn half_open(machine: &Machine) -> anyhow::Result<usize> {
    let stats = machine.run(&["swanctl", "--stats"], "").await?;
    let count =
        stats.split_once(" half-open").and_then(|(before, _)| before.rsplit(' ').next()?.parse().ok());
    count.with_context(|| format!("`swanctl --stats` shows no half-open SAs: {stats}"))
}

/// Closes the IKE ports until charon has loaded its connections. Before that it would reject the other end, which then would not try
/// again.
const CLOSED: &str = "\
table inet closed
delete table inet closed
table inet closed {
    chain input {
        type filter hook input priority 0;
        udp dport { 500, 4500 } drop
    }
}
";

/// With these timeouts an unreachable peer is detected within seconds, so that a tunnel is soon re-established after a fault. A tunnel
/// survives a short fault.
fn daemon(esp: Esp, log: &Path) -> String {
    let log = log.display();
    let kernel = match esp {
        Esp::Kernel => "kernel-netlink",
        // charon uses the first plugin that can do IPsec.
        Esp::Userland => "kernel-libipsec kernel-netlink",
    };
    format!(
        r#"# Written by the lab.
charon {{
    load = random nonce openssl aes sha1 sha2 hmac kdf gmp pem pkcs1 pkcs8 x509 pubkey socket-default {kernel} updown vici
    install_virtual_ip = no
    retransmit_tries = 3
    retransmit_timeout = 1.0
    retransmit_base = 1.4
    start-scripts {{
        load = /usr/sbin/swanctl --load-all 2>/dev/null && nft delete table inet closed
    }}
    plugins {{
        kernel-libipsec {{
            allow_peer_ts = yes
        }}
    }}
    filelog {{
        log {{
            path = {log}
            time_format = %T
            ike_name = yes
            default = 1
            flush_line = yes
        }}
    }}
}}
"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::exec;

    #[test]
    fn both_ends_of_a_tunnel_have_the_addresses_of_the_topology() {
        for side in &SIDES {
            let tunnel = tunnel(side, false).unwrap();
            for (end, public, private, inner) in [
                (&tunnel.gateway, side.elastic_ip, side.gateway_address, side.inner_gateway),
                (&tunnel.peer, side.router_public, side.router_address, side.inner_router),
            ] {
                assert_eq!((end.id.to_string().as_str(), end.public.to_string().as_str()), (public, public));
                assert_eq!(end.private, Some(private.parse().unwrap()));
                assert_eq!(end.inside.addr().to_string(), inner);
            }
        }
    }

    /// The scheduling policy of a program that is started like charon.
    async fn priority(esp: &str) -> String {
        let words = ["sh", "-c", START, "start", esp, "sh", "-c", "chrt --pid $$"];
        exec::run(&words, "").await.unwrap()
    }

    #[tokio::test]
    async fn charon_gets_a_real_time_priority_if_it_does_esp() {
        assert!(priority("kernel").await.contains("SCHED_OTHER"));
        let output = priority("charon").await;
        let may = std::process::Command::new("chrt").args(["--rr", "1", "true"]).output().unwrap();
        let expected = if may.status.success() { "SCHED_RR" } else { "no real-time priority" };
        assert!(output.contains(expected), "{output}");
    }

    #[test]
    fn only_gateways_and_routers_have_a_configuration() {
        let folder = tempfile::tempdir().unwrap();
        let secret = "a-key-for-tests-only";
        configure(Host::Witness, folder.path(), Esp::Kernel, Some(secret), false).unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
        configure(Host::Router2, folder.path(), Esp::Kernel, Some(secret), true).unwrap();
        let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
        let text = read("swanctl/conf.d/tunnel.conf");
        assert!(text.contains("remote_addrs = 54.222.191.34") && text.contains("version = 1"), "{text}");
        assert!(read("swanctl/conf.d/tunnel-secret.conf").contains(secret));
        let daemon = read("strongswan.conf");
        assert!(!daemon.contains("libipsec kernel-netlink"), "the kernel does ESP if it can");
    }
}
