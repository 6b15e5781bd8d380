//! Installs the link for detours on a gateway whose tunnels somebody else has made. The kernel says which interfaces they have.

use super::service::run;
use anyhow::{Context, bail, ensure};
use arbiter_config::Config;
use arbiter_core::ids::NodeId;
use arbiter_linux::{Arrival, Way};
use arbiter_setup::tunnels::{Link, render_link};
use ipnet::Ipv4Net;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::process::Command;

/// Where the files wait for their `install.sh`. Only root can write there, and a boot removes them.
const STAGING: &str = "/run/route-arbiter-link";

/// strongSwan's routing table. A tunnel without an interface of its own has its routes there.
const STRONGSWAN: u32 = 220;

/// What ESP in UDP leaves of 1,500 bytes with any usual cipher.
const USUAL_MTU: u16 = 1_400;

/// `arbiterd install-link`. `node` is this host's node, unless the file beside the configuration names it.
///
/// # Errors
/// This host is no gateway with a tunnel that is up, or the files can't be installed.
pub fn install_link(file: &Path, node: Option<&str>, out: &mut dyn Write) -> anyhow::Result<()> {
    ensure!(rustix::process::geteuid().is_root(), "this needs root: `sudo arbiterd install-link`");
    let node = node
        .map(str::to_owned)
        .or_else(|| arbiter_config::node_of_host(file))
        .context("`--node` is missing")?;
    install(&arbiter_config::load(file, &node)?.config, out)
}

pub(super) fn install(config: &Config, out: &mut dyn Write) -> anyhow::Result<()> {
    for (program, flag, package) in [("nft", "--version", "nftables"), ("bridge", "-V", "iproute2")] {
        run(Command::new(program).arg(flag)).with_context(|| format!("install the package {package}"))?;
    }
    let link = link(config)?;

    for file in render_link(&link) {
        let path = Path::new(STAGING).join(&file.path);
        let written = std::fs::create_dir_all(path.parent().unwrap_or(&path))
            .and_then(|()| std::fs::write(&path, &file.text));
        written.with_context(|| format!("can't write {}", path.display()))?;
    }
    run(Command::new("sh").arg(Path::new(STAGING).join("install.sh")))?;

    let networks: Vec<String> =
        link.tunnels.iter().flat_map(|(_, all)| all).map(ToString::to_string).collect();
    writeln!(
        out,
        "the link for detours to {} is installed. It carries nothing while the cluster observes",
        networks.join(", ")
    )?;
    Ok(())
}

fn link(config: &Config) -> anyhow::Result<Link> {
    let (me, policy) = (config.local.id, &config.policy);
    let detour = config.local.detour.context("the configuration has no `[detour]`")?;
    ensure!(policy.gateway_of_node(me).is_some(), "{} is no gateway", config.local.name);

    let tunnels = tunnels(config)?;
    let others = policy.gateways.iter().filter(|it| it.node != me).map(|it| address_of(config, it.node));
    let inside =
        detour.address(me).and_then(|address| Ipv4Net::new(address, detour.network.prefix_len()).ok());
    Ok(Link {
        own: address_of(config, me)?,
        others: others.collect::<anyhow::Result<_>>()?,
        inside: inside.context("the network of `[detour]` has no address for this node")?,
        next: policy.next_gateway(me).and_then(|next| detour.address(next.node)),
        mtu: tunnels
            .keys()
            .map(|interface| interface.as_deref().and_then(mtu).unwrap_or(USUAL_MTU))
            .min()
            .unwrap_or(USUAL_MTU),
        tunnels: tunnels.into_iter().collect(),
    })
}

fn address_of(config: &Config, node: NodeId) -> anyhow::Result<Ipv4Addr> {
    let address = config.local.peers.get(&node).unwrap_or(&config.local.address);
    let parsed: SocketAddrV4 =
        address.parse().with_context(|| format!("the link needs an IPv4 address, and not `{address}`"))?;
    Ok(*parsed.ip())
}

/// The destinations of this gateway, by the interface of their tunnel.
fn tunnels(config: &Config) -> anyhow::Result<BTreeMap<Option<String>, Vec<Ipv4Net>>> {
    let from_vpc = Arrival::from_vpc()?.context("this host needs a default route into the VPC")?;
    let mut tunnels: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for network in destinations(config)? {
        let interface = match from_vpc.way_into(network)? {
            Way::Leaves { table: STRONGSWAN, .. } => None,
            Way::Leaves { interface, .. } if interface != from_vpc.interface => Some(interface),
            _ => bail!("packets for {network} enter no tunnel here: bring it up, and turn on IP forwarding"),
        };
        tunnels.entry(interface).or_default().push(network);
    }
    ensure!(!tunnels.is_empty(), "no route can take a detour: that needs an IPv4 network outside the VPC");
    Ok(tunnels)
}

fn destinations(config: &Config) -> anyhow::Result<BTreeSet<Ipv4Net>> {
    let (policy, own) = (&config.policy, address_of(config, config.local.id)?);
    let gateway = policy.gateway_of_node(config.local.id).map(|gateway| &gateway.id);

    let all = policy.routes.iter().chain(policy.selections.iter().map(|selection| &selection.route));
    let through_here = all.filter(|route| {
        route.paths.iter().filter_map(|id| policy.path(id)).any(|it| it.gateway.as_ref() == gateway)
    });
    Ok(through_here
        .filter_map(|route| route.network().filter(|it| !it.contains(own.into()))?.ipv4())
        .collect())
}

fn mtu(interface: &str) -> Option<u16> {
    std::fs::read_to_string(format!("/sys/class/net/{interface}/mtu")).ok()?.trim().parse().ok()
}
