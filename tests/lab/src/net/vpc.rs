//! Programs the VPC's router from the endpoint's route tables: one Linux routing table per VPC route table.
//!
//! It uses `ip -batch` and `nft -f`, which report every error, and not a netlink crate. A change is a few lines that can be read in a
//! log and typed by hand. The process takes about ten milliseconds; EC2 itself takes 150. The lab measures and shows this time.

use super::links::Machines;
use super::nat;
use super::private_line;
use super::shared_address;
use super::topology::{Host, LINKS, SITE_NET, VPC_NET};
use crate::world::{Destination, RouteTable, Target, World};
use anyhow::Context;
use std::collections::{BTreeMap, BTreeSet};

/// The number of the first kernel table. Any free range is good.
const FIRST_TABLE: usize = 1_000;
/// The kernel's main table, which has the VPC's own addresses.
const MAIN_TABLE: usize = 254;

/// The line for `ip` of each route, by table number and destination.
type InKernel = BTreeMap<(usize, String), String>;

/// The routes that the router has since it was last programmed.
#[derive(Debug, Default)]
pub(super) struct VpcRouter {
    programmed: BTreeSet<(usize, String)>,
}

impl VpcRouter {
    /// Programs routes, source/destination checks and Elastic IPs.
    pub async fn program(&mut self, machines: &Machines, world: &World) -> anyhow::Result<()> {
        let machine = machines.get(&Host::Vpc).context("the VPC's router is off")?;
        let wanted = routes(world, |host| machines.contains_key(&host));
        let mut lines: Vec<_> = wanted.values().cloned().collect();
        for (table, destination) in self.programmed.iter().filter(|route| !wanted.contains_key(*route)) {
            // The route may have disappeared with its link, and `route del` fails if there is none: so replace it first.
            lines.push(format!("route replace blackhole {destination} table {table}"));
            lines.push(format!("route del blackhole {destination} table {table}"));
        }
        machine.ip(&lines).await?;
        machine.nft(&(nat::of_vpc(world) + &shared_address::nat(world) + &checks(world))).await?;
        self.programmed = wanted.into_keys().collect();
        Ok(())
    }
}

/// The rules that give each private subnet its table. They are set once, when the router is switched on.
pub(super) fn rules(world: &World) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, table) in world.tables.values().enumerate() {
        let Some(interface) = interface_of(table) else { continue };
        let kernel = FIRST_TABLE + number;
        // The main table has the VPC's own addresses. Everything else is in the subnet's table.
        lines.push(format!("rule add pref 100 iif {interface} to {VPC_NET} lookup main"));
        lines.push(format!("rule add pref 110 iif {interface} lookup {kernel}"));
        lines.push(format!("rule add pref 120 iif {interface} blackhole"));
    }
    lines
}

/// The rule by which the subnet of one more host takes a table's route to the site.
pub(super) fn association(host: Host, world: &World, table: &str) -> anyhow::Result<String> {
    let number = world.tables.keys().position(|id| id == table).context("there is no such table")?;
    Ok(format!("rule add pref 110 iif {host} to {SITE_NET} lookup {}", FIRST_TABLE + number))
}

/// The router's interface to the subnet that uses a table. It has the table's name.
fn interface_of(table: &RouteTable) -> Option<&'static str> {
    let name = table.tags.get("Name")?;
    let ends = LINKS.iter().filter_map(|link| link.end_of(Host::Vpc));
    ends.map(|end| end.interface).find(|interface| interface == name)
}

/// The routes that the kernel's tables must have.
fn routes(world: &World, alive: impl Fn(Host) -> bool) -> InKernel {
    let mut lines = InKernel::new();
    let mut add = |kernel: usize, destination: &str, target: &Target| {
        let line = match hop(world, target).filter(|(host, _)| alive(*host)) {
            Some((host, address)) => {
                format!("route replace {destination} via {address} dev {host} table {kernel}")
            }
            // EC2 does the same if the target is stopped or detached.
            None => format!("route replace blackhole {destination} table {kernel}"),
        };
        lines.insert((kernel, destination.to_owned()), line);
    };
    if let Some(place) = world.place_for_packets(shared_address::ALLOCATION) {
        add(MAIN_TABLE, &place.private_ip, &Target::Interface(place.interface));
    }
    for (number, table) in world.tables.values().enumerate() {
        for route in table.routes.iter().filter(|route| route.target != Target::Local) {
            let Destination::V4(destination) = &route.destination else { continue };
            // A static route takes precedence over a propagated one to the same destination.
            let target = table.static_route(&route.destination).map_or(&route.target, |it| &it.target);
            add(FIRST_TABLE + number, destination, target);
        }
    }
    lines
}

/// The host behind a target and its address. An interface must be attached.
fn hop(world: &World, target: &Target) -> Option<(Host, String)> {
    if target.id() == private_line::VGW {
        let link = LINKS.iter().find(|link| (link.0.host, link.1.host) == (Host::Vpc, Host::Vgw))?;
        return Some((Host::Vgw, link.1.ip().to_owned()));
    }
    let Target::Interface(id) = target else { return None };
    let interface = world.interfaces.get(id)?;
    interface.attached_to.as_ref()?;
    let host = Host::ALL.into_iter().find(|host| host.address() == interface.private_ip)?;
    Some((host, interface.private_ip.clone()))
}

/// The source/destination check: an interface with this check neither sends nor receives packets for other addresses.
fn checks(world: &World) -> String {
    let mut lines = String::new();
    let attached = world.interfaces.values().filter(|interface| interface.attached_to.is_some());
    for interface in attached.filter(|interface| interface.source_dest_check) {
        let ip = &interface.private_ip;
        if let Some(host) = Host::ALL.into_iter().find(|host| host.address() == ip) {
            lines += &format!("        iifname \"{host}\" ip saddr != {ip} drop\n");
            lines += &format!("        oifname \"{host}\" ip daddr != {ip} drop\n");
        }
    }
    format!(
        "table ip checks\ndelete table ip checks\ntable ip checks {{\n    chain forward {{\n\
         \x20       type filter hook forward priority 0;\n{lines}    }}\n}}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{Act, INTERFACE_1, INTERFACE_2, ON_PREMISES, TABLE_1};

    #[test]
    fn each_private_subnet_uses_its_own_table() {
        let rules = rules(&World::reference());
        assert_eq!(rules.len(), 6);
        assert!(rules.contains(&"rule add pref 110 iif private-1 lookup 1000".to_owned()), "{rules:?}");
        assert!(rules.contains(&"rule add pref 110 iif private-2 lookup 1001".to_owned()), "{rules:?}");
    }

    #[test]
    fn a_route_follows_its_target_and_is_a_blackhole_without_it() {
        let mut world = World::reference();
        let line = |world: &World, alive: bool| {
            routes(world, |_| alive)[&(FIRST_TABLE, ON_PREMISES.to_owned())].clone()
        };
        assert_eq!(
            line(&world, true),
            "route replace 10.10.0.0/16 via 172.16.1.157 dev strongswan-1 table 1000"
        );
        assert_eq!(line(&world, false), "route replace blackhole 10.10.0.0/16 table 1000");
        let destination = Destination::parse(ON_PREMISES).unwrap();
        let act = Act::by_hand(0);
        let target = Target::Interface(INTERFACE_2.to_owned());
        world.set_route(act, TABLE_1, &destination, Some(target)).unwrap();
        assert_eq!(
            line(&world, true),
            "route replace 10.10.0.0/16 via 172.16.2.126 dev strongswan-2 table 1000"
        );
        world.attach(act, INTERFACE_2, None).unwrap();
        assert!(line(&world, true).contains("blackhole"));
    }

    #[test]
    fn an_enabled_check_drops_packets_for_other_addresses() {
        let mut world = World::reference();
        assert!(!checks(&world).contains("drop"));
        world.set_source_dest_check(Act::by_hand(0), INTERFACE_1, true).unwrap();
        let rules = checks(&world);
        assert!(rules.contains("oifname \"strongswan-1\" ip daddr != 172.16.1.157 drop"), "{rules}");
        assert!(!rules.contains("strongswan-2"), "{rules}");
    }
}
