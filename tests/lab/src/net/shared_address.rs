//! Both gateways share an address: for one tunnel to one router, or as NAT instances.
//!
//! The cluster's configuration is `deploy/one-tunnel.example.toml`. `arbiterctl` renders strongSwan's files from it.

use super::cluster;
use super::exec;
use super::lab::Settings;
use super::machine::Machine;
use super::site::SiteSide;
use super::topology::{Host, SIDES, SITE_NET, VPC_NET};
use crate::programs;
use crate::reference::{GATEWAYS, Gateway, gateway_of_interface};
use crate::world::{
    Act, Destination, ELASTIC_IP_1, INTERFACE_1, INTERFACE_2, Interface, Refusal, TAG, Target, World,
};
use arbiter_setup::discover::NAT_PATIENCE;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../deploy/one-tunnel.example.toml");
pub(super) const IAM_POLICY: &str = include_str!("../../../../deploy/iam-policy-addresses.json");

/// The address in the example: its name, its allocation, and the private address for it on each gateway.
pub(super) const NAME: &str = "public";
pub(super) const ALLOCATION: &str = "eipalloc-0a1b2c3d";
pub(super) const SECONDARY: [&str; 2] = ["172.16.1.50", "172.16.2.50"];
/// The answer to the call that moves it comes this much later than others. The VPC's router needs up to this time to follow.
pub(super) const ANSWER_LATER_MS: u64 = 50;

/// The hosts on the internet that NAT instances probe.
pub(super) const NAT_TARGETS: [&str; 2] = ["198.51.100.2", "192.168.1.1"];

/// Shorter than in the example, but longer than the lab's tunnel needs to open.
pub(super) fn opens_within_ms(site: SiteSide) -> u64 {
    // A late address can lose two negotiations. The third begins after 4 s, and a slow router answers it 2.2 s later.
    if site.has_late_address() { 8_000 } else { 5_000 }
}

/// The call that moves the address.
pub(super) fn move_action(site: SiteSide) -> &'static str {
    if site == SiteSide::OneTunnelPrivate { "AssignPrivateIpAddresses" } else { "AssociateAddress" }
}

/// The configuration of all nodes. For NAT instances and for a private address, it has the changes of `docs/addresses.md`.
pub(super) fn cluster_toml(settings: &Settings) -> String {
    let opens_within_ms = opens_within_ms(settings.site);
    // The same ratio as in the example.
    let retry_after_ms = 3 * opens_within_ms;

    let mut text = EXAMPLE
        .replace("opens_within = \"10s\"", &format!("opens_within = \"{opens_within_ms}ms\""))
        .replace("retry_after = \"30s\"", &format!("retry_after = \"{retry_after_ms}ms\""))
        // charon can't use an xfrm interface if it does ESP itself.
        .replace("\"/etc/arbiter/site.psk\"", "\"site.psk\"\npolicy_based = true")
        .replace("peer_inside", &format!("peer_private = \"{}\"\npeer_inside", SIDES[0].router_address));
    if settings.site == SiteSide::OneTunnelPrivate {
        text = text.replace("\nelastic_ip =", "\n#").replace("\nassociate_with =", "\n#");
        text = text.replace("# private_ip =", "private_ip =").replace("cn-north-1b", "cn-north-1a");
    }
    if settings.site == SiteSide::NatInstances {
        text.truncate(text.find("[[tunnel]]").unwrap_or(text.len()));
        text = text.replace("\nconnection =", "\n#").replace("\nvici =", "\n#");
        text = text.replace(SITE_NET, destination(settings.site));
        for source in SECONDARY {
            let outside = format!("targets = {NAT_TARGETS:?}\nsource = \"{source}\"\n{NAT_PATIENCE}");
            text = text.replacen(&format!("target = \"{}\"\n", SIDES[0].inner_router), &outside, 1);
        }
    }
    cluster::of_example(&text, settings.pace)
}

fn destination(site: SiteSide) -> &'static str {
    if site == SiteSide::NatInstances { "0.0.0.0/0" } else { SITE_NET }
}

/// The reference case, in which the first gateway has the shared address and both routes.
pub(super) fn world(site: SiteSide) -> Result<World, Refusal> {
    let (mut world, act) = (World::reference(), Act::by_hand(0));
    world.set_elastic_ip(act, INTERFACE_1, None)?;
    world.allocate_address(ALLOCATION, ELASTIC_IP_1);
    for id in [ALLOCATION, INTERFACE_1, INTERFACE_2] {
        world.set_tag(id, TAG.0, Some(TAG.1))?;
    }
    for (gateway, secondary) in GATEWAYS.iter().zip(SECONDARY) {
        world.assign_private_ips(act, gateway.interface, &[secondary], false)?;
        world.set_route(act, gateway.table, &Destination::parse(SITE_NET)?, None)?;
        world.set_route(
            act,
            gateway.table,
            &Destination::parse(destination(site))?,
            Target::of_id(INTERFACE_1),
        )?;
    }
    if site == SiteSide::OneTunnelPrivate {
        put_into_one_subnet(&mut world)?;
    }
    world.timings.address_ms = if site.has_late_address() { ANSWER_LATER_MS + 1_000 } else { 0 };
    world.associate_address(act, ALLOCATION, INTERFACE_1, Some(SECONDARY[0]), true)?;
    Ok(world)
}

/// Puts the second gateway into the subnet of the first one.
fn put_into_one_subnet(world: &mut World) -> Result<(), Refusal> {
    let Interface { subnet, zone, .. } = world.interface(INTERFACE_1)?.clone();
    world.interfaces.entry(INTERFACE_2.to_owned()).and_modify(|it| {
        (it.subnet, it.zone) = (subnet.clone(), zone.clone());
    });
    world.instances.entry(GATEWAYS[1].instance.to_owned()).and_modify(|it| {
        (it.subnet, it.zone) = (subnet, zone);
    });
    Ok(())
}

/// The gateway that gets the packets of the address, if all routes point at it too.
pub(super) fn holder(world: &World) -> Option<Gateway> {
    let interface = world.place_for_packets(ALLOCATION)?.interface;
    let mut targets = world.tables.values().flat_map(|table| &table.routes).map(|route| &route.target);
    gateway_of_interface(&interface)
        .filter(|_| targets.all(|it| *it == Target::Local || it.id() == interface))
}

/// Renders the files of both gateways and of the router, and puts those for strongSwan into the hosts' folders.
pub(super) async fn render(settings: &Settings, secret: &str) -> anyhow::Result<()> {
    const SCRIPT: &str = r#"
        cd "$1"
        "$2/arbiterctl" tunnels render cluster.toml --out rendered
        put() { mkdir -p "hosts/$2"; cp -r "rendered/$1/etc/swanctl" "hosts/$2"; }
        put tunnel-1/gateway strongswan-1
        put tunnel-2/gateway strongswan-2
        put tunnel-1/peer-strongswan router-1"#;
    let key = settings.folder.join("site.psk");
    std::fs::File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(key)?
        .write_all(secret.as_bytes())?;
    let programs = programs::folder(settings.arbiterd.as_deref().and_then(Path::parent))?;
    let [folder, programs] = [&settings.folder, &programs].map(|path| path.to_string_lossy());
    exec::run(&["sh", "-ec", SCRIPT, "render", &folder, &programs], "").await.map(drop)
}

/// Gives a gateway its addresses, and a NAT instance its translation. Does nothing on other hosts.
pub(super) async fn prepare(host: Host, machine: &Machine, site: SiteSide) -> anyhow::Result<()> {
    let Some((_, secondary)) = SIDES.iter().zip(SECONDARY).find(|(side, _)| side.gateway == host) else {
        return Ok(());
    };
    let secondary = if site == SiteSide::OneTunnelPrivate { SECONDARY[0] } else { secondary };
    machine
        .ip(&[secondary, SIDES[0].inner_gateway].map(|ip| format!("address replace {ip}/32 dev lo")))
        .await?;
    if site != SiteSide::NatInstances {
        return Ok(());
    }
    let rules = format!(
        "table ip nat\ndelete table ip nat\ntable ip nat {{\nchain outward {{\ntype nat hook postrouting priority 100\n\
         oifname eth0 ip daddr != {VPC_NET} snat to {secondary}\n}}\n}}\n"
    );
    machine.nft(&rules).await
}

/// The rules of the VPC's router for the address. They keep no state, so packets of open connections follow a move too.
/// A private address without a public one does not reach the internet.
pub(super) fn nat(world: &World) -> String {
    let Some(place) = world.place_for_packets(ALLOCATION) else { return String::new() };
    let holder = gateway_of_interface(&place.interface).map_or("none", |it| it.node.name());
    let (private, both) = (place.private_ip, SECONDARY.join(", "));
    format!(
        "table ip shared\ndelete table ip shared\ntable ip shared {{\nchain both {{\ntype filter hook prerouting priority -250\n\
         ip daddr {ELASTIC_IP_1} ip daddr set {private} notrack\n\
         iifname \"{holder}\" ip saddr {private} ip daddr != {VPC_NET} ip saddr set {ELASTIC_IP_1} notrack\n\
         ip saddr {{ {both} }} ip daddr != {VPC_NET} drop\n}}\n}}\n"
    )
}
