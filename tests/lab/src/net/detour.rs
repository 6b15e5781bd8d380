//! The link between the gateways, over which one sends its packets through the other one.
//!
//! It is prepared by the script that `arbiterctl tunnels render` writes for users.

use super::machine::Machine;
use super::topology::{Host, SIDES, SITE_NET};
use anyhow::Context;
use arbiter_setup::tunnels::{Link, render_link};
use ipnet::Ipv4Net;

/// The section of `cluster.toml`.
pub(super) const SECTION: &str = "\n[detour]\n";

/// The name of the link's interface.
pub(super) const LINK: &str = "detour";

/// A gateway's address on the link, as `arbiterd` derives it from the id of its node.
pub(super) fn address(gateway: Host) -> &'static str {
    if gateway == SIDES[0].gateway { "169.254.74.1" } else { "169.254.74.2" }
}

/// Prepares a gateway's end of the link; does nothing on other hosts. It can run again at any time.
pub(super) async fn prepare(host: Host, machine: &Machine) -> anyhow::Result<()> {
    let Some(side) = SIDES.iter().find(|side| side.gateway == host) else { return Ok(()) };
    let others = SIDES.iter().filter(|side| side.gateway != host);
    let site: Ipv4Net = SITE_NET.parse().ok().context("the site has a network")?;
    let link = Link {
        own: side.gateway_address.parse()?,
        next: others.clone().next().map(|side| address(side.gateway).parse()).transpose()?,
        others: others.map(|side| side.gateway_address.parse()).collect::<Result<_, _>>()?,
        inside: Ipv4Net::new(address(host).parse()?, 24).context("the prefix is too long")?,
        mtu: 1_400,
        // In the lab, tunnels have no interfaces of their own.
        tunnels: vec![(None, vec![site])],
    };
    let files = render_link(&link);
    let script = files.iter().find(|file| file.path.starts_with("usr/")).context("the link has a script")?;
    machine.run(&["sh", "-s"], &script.text).await.map(|_| ())
}
