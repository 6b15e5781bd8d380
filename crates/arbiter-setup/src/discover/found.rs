//! From what EC2 shows to a description of the cluster: names, nodes, routes, and what is not known.

use super::gateways::{Gateways, NO_INSTANCE, list};
use super::wanted::{Wanted, WantedWitness};
use arbiter_core::destination::Destination;
use arbiter_core::evidence::InstanceState;
use arbiter_core::policy::{AddressId, Bgp};
use arbiter_ec2::{VpcInstance, VpcInterface, VpcTable};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The longest name that is made of a tag. The configuration accepts 64 characters, and a number may follow.
const NAME_CHARS_MAX: usize = 60;

/// A cluster as far as EC2 shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Found {
    pub vpc: String,
    /// At least two.
    pub gateways: Vec<Gateway>,
    /// `None` if the gateways are an odd number of nodes without it.
    pub witness: Option<Witness>,
    pub routes: Vec<Route>,
    pub address: Option<SharedAddress>,
    pub bgp: Option<Bgp>,
    pub site_hosts: Option<Vec<std::net::Ipv4Addr>>,
    /// What NAT instances ping.
    pub internet_hosts: Vec<IpAddr>,
    /// The routes lead everywhere, and not to a data centre.
    pub is_nat: bool,
    /// A script does the same at the moment.
    pub replaces_scripts: bool,
    /// The clusters whose tags are on the tables of these routes.
    pub clusters: BTreeSet<String>,
    pub assumed: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Gateway {
    pub name: String,
    pub zone: String,
    pub instance: String,
    pub interface: String,
    /// The interface outlives the instance.
    pub keeps_interface: bool,
    /// EC2 may end the instance at any time.
    pub is_temporary: bool,
    pub address: IpAddr,
    /// What its node pings through the tunnel. EC2 does not know it, but a script or an option may.
    pub far_end: Option<IpAddr>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Witness {
    pub name: String,
    /// `None` if the VPC has no third zone with an instance.
    pub zone: Option<String>,
    /// `None` if no instance is suitable.
    pub address: Option<IpAddr>,
    /// Its interface, if that outlives the instance.
    pub interface: Option<String>,
    /// `None` if it has yet to be launched.
    pub instance: Option<String>,
    /// The cluster may stop and start it. Never one that was only guessed, or that a stop would harm.
    pub is_restartable: bool,
}

/// An address that moves between the two gateways.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SharedAddress {
    pub id: AddressId,
    /// The index of the gateway that has it.
    pub home: usize,
    /// If an Elastic IP is on a secondary address: this one, and a free one of the other gateway.
    pub associate_with: Option<(IpAddr, Option<IpAddr>)>,
    /// The connection of strongSwan that uses it.
    pub connection: Option<String>,
}

/// The routes of one table that have the same home.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Route {
    pub name: String,
    pub table: String,
    pub destinations: Vec<Destination>,
    /// The ids of the subnets that are associated with the table.
    pub subnets: Vec<String>,
    /// The networks of all subnets that use the table. They are read only for BGP.
    pub networks: Vec<Destination>,
    /// The index of the gateway that is preferred.
    pub home: usize,
}

/// Describes the cluster with these gateways.
pub(super) fn describe(
    tables: &[VpcTable],
    interfaces: &[VpcInterface],
    instances: &[VpcInstance],
    chosen: Gateways<'_>,
    wanted: &Wanted,
) -> Found {
    let mut names = Names::default();
    let mut assumed = chosen.assumed;
    let unknown = wanted.unknown(tables, interfaces);
    assumed.extend(unknown.iter().map(|id| format!("the VPC does not have {id}: it is ignored")));
    let gateways = gateways(&chosen.interfaces, instances, &mut names);
    let (far_ends, homes) = of_scripts(interfaces, &gateways, wanted, &mut assumed);
    let gateways: Vec<Gateway> = gateways
        .into_iter()
        .enumerate()
        .map(|(i, gateway)| Gateway { far_end: far_ends.get(&i).copied(), ..gateway })
        .collect();
    for gateway in &gateways {
        let instance = instances.iter().find(|it| it.id == gateway.instance);
        if let Some(it) = instance.filter(|it| it.state.has_ended()) {
            let end = it.state.say(&it.id.as_str().into());
            assumed.push(format!("{}: {end}. Launch a new one, and run the command again", gateway.name));
        }
        if chosen.interfaces.iter().any(|it| it.id == gateway.interface && it.source_dest_check) {
            assumed.push(format!(
                "{} can forward nothing yet: aws ec2 modify-network-interface-attribute --network-interface-id {} \
                 --no-source-dest-check",
                gateway.name, gateway.interface
            ));
        }
    }
    let routes = routes((tables, interfaces), &gateways, &homes, wanted, &mut assumed);
    // Two nodes survive no failure, and four only one, as three do.
    let is_even = gateways.len().is_multiple_of(2);
    let witness =
        is_even.then(|| witness(interfaces, instances, &gateways, &wanted.witness, &mut names, &mut assumed));
    let used = tables.iter().filter(|table| routes.iter().any(|route| route.table == table.id));
    let mut destinations = routes.iter().flat_map(|route| &route.destinations);
    Found {
        vpc: tables.first().map(|table| table.vpc.clone()).unwrap_or_default(),
        is_nat: destinations.all(Destination::is_everything),
        clusters: used.filter_map(|table| table.cluster.clone()).collect(),
        replaces_scripts: !wanted.scripts.is_empty(),
        gateways,
        witness,
        routes,
        address: None,
        bgp: None,
        site_hosts: None,
        internet_hosts: Vec::new(),
        assumed,
    }
}

/// In the order of their names.
fn gateways(chosen: &[&VpcInterface], instances: &[VpcInstance], names: &mut Names) -> Vec<Gateway> {
    let tag = |id: &str| instances.iter().find(|it| it.id == id).and_then(|it| it.name.as_deref());
    let mut tagged: Vec<_> = chosen.iter().map(|it| (tag(&it.instance).unwrap_or_default(), *it)).collect();
    tagged.sort_by_key(|(tag, it)| (*tag, it.zone.as_str(), it.instance.as_str()));
    let gateway = |(tag, interface): (&str, &VpcInterface)| Gateway {
        name: names.new_name(tag, "gateway"),
        zone: interface.zone.clone(),
        instance: interface.instance.clone(),
        interface: interface.id.clone(),
        address: interface.address,
        keeps_interface: !interface.is_temporary,
        is_temporary: instances.iter().any(|it| it.id == interface.instance && it.is_temporary),
        far_end: None,
    };
    tagged.into_iter().map(gateway).collect()
}

/// What the scripts say about the gateways with these indexes: the far ends of their tunnels, and the tables that belong to them. A
/// route that a script has moved points to the other gateway at the moment.
fn of_scripts<'a>(
    interfaces: &[VpcInterface],
    gateways: &[Gateway],
    wanted: &'a Wanted,
    assumed: &mut Vec<String>,
) -> (BTreeMap<usize, IpAddr>, BTreeMap<&'a str, usize>) {
    let (mut far_ends, mut homes) = (BTreeMap::new(), BTreeMap::new());
    for script in &wanted.scripts {
        let other = script.other_gateway(interfaces);
        let other = gateways.iter().position(|it| Some(it.instance.as_str()) == other);
        // The script runs on the gateway that it does not name.
        let own = other.filter(|_| gateways.len() == 2).map(|other| 1 - other);
        for (tables, also, gateway) in [
            (&script.other_tables, &script.own_tables, other),
            (&script.own_tables, &script.other_tables, own),
        ] {
            // A table of both has no home.
            let tables = tables.difference(also).map(String::as_str);
            homes.extend(gateway.into_iter().flat_map(|gateway| tables.clone().map(move |it| (it, gateway))));
        }
        match (script.far_end(interfaces), own) {
            (Some(address), Some(own)) => {
                far_ends.insert(own, address);
            }
            (Some(address), None) => {
                let file = &script.file;
                assumed.push(format!(
                    "{file} pings {address}: use it as the target for the tunnel of its own gateway"
                ));
            }
            (None, _) => {}
        }
    }
    (far_ends, homes)
}

/// A route to another interface of a gateway belongs to the gateway, too.
fn routes(
    (tables, interfaces): (&[VpcTable], &[VpcInterface]),
    gateways: &[Gateway],
    homes: &BTreeMap<&str, usize>,
    wanted: &Wanted,
    assumed: &mut Vec<String>,
) -> Vec<Route> {
    let all = wanted.routes(tables);
    let home = |interface: &str| {
        let of = interfaces.iter().find(|it| it.id == interface)?;
        gateways.iter().position(|it| it.instance == of.instance)
    };
    let managed: BTreeSet<&Destination> =
        all.iter().filter(|route| home(route.interface).is_some()).map(|route| route.destination).collect();
    let mut by_home: BTreeMap<(&str, usize), Vec<Destination>> = BTreeMap::new();
    for route in all.iter().filter(|route| managed.contains(route.destination)) {
        let table = route.table.id.as_str();
        match home(route.interface) {
            Some(now) => {
                if let Some(it) = gateways.get(now).filter(|it| it.interface != route.interface) {
                    assumed.push(format!(
                        "the route to {} in {table} points to {}, another interface of {}. A gateway has one interface here, so the \
                         cluster moves the route to {}, which must accept its traffic",
                        route.destination, route.interface, it.name, it.interface
                    ));
                }
                let home = homes.get(table).copied().unwrap_or(now);
                by_home.entry((table, home)).or_default().push(route.destination.clone());
            }
None if interfaces.iter().all(|it| it.id != route.interface) => assumed.push(format!(
"the route to {} in {table} is left out: it points to {}, {NO_INSTANCE}", route.destination, route.interface)),
            None => assumed.push(format!(
                "the route to {} in {table} is left out: it points to {}, which is no gateway's interface. Correct \
                 it, and run the command again",
                route.destination, route.interface
            )),
        }
    }
    let mut names = Names::default();
    let named = by_home.into_iter().map(|((table, home), destinations)| {
        let seen = tables.iter().find(|seen| seen.id == table);
        let tag = seen.and_then(|seen| seen.name.as_deref());
        let subnets = seen.map(|seen| seen.subnets.clone()).unwrap_or_default();
        // With several destinations, each is at the end of a route's name.
        let suffix =
            destinations.iter().map(|it| it.to_string().len() + 1).max().filter(|_| destinations.len() > 1);
        let name =
            names.cut_name(tag.unwrap_or(table), table, NAME_CHARS_MAX.saturating_sub(suffix.unwrap_or(0)));
        Route { name, table: table.to_owned(), destinations, subnets, networks: Vec::new(), home }
    });
    let mut routes: Vec<Route> = named.collect();
    routes.sort_by(|a, b| (&a.name, &a.table).cmp(&(&b.name, &b.table)));
    routes
}

/// A running instance in a zone without a gateway, or a place for one.
fn witness(
    interfaces: &[VpcInterface],
    instances: &[VpcInstance],
    gateways: &[Gateway],
    wanted: &WantedWitness,
    names: &mut Names,
    assumed: &mut Vec<String>,
) -> Witness {
    let is_chosen = *wanted != WantedWitness::Any;
    let is_third = |zone: &str| gateways.iter().all(|it| it.zone != zone);
    let called =
        |it: &VpcInstance| it.name.as_ref().is_some_and(|name| name.to_lowercase().contains("witness"));
    let kept = |instance: &VpcInstance| {
        interfaces
            .iter()
            .find(|it| it.address == instance.address && !it.is_temporary)
            .map(|it| it.id.clone())
    };
    let lasts = |instance: &VpcInstance| !instance.is_temporary || kept(instance).is_some();
    let is_wanted = |it: &VpcInstance| match wanted {
        WantedWitness::Any => lasts(it) && is_third(&it.zone),
        WantedWitness::Called => lasts(it) && is_third(&it.zone) && called(it),
        WantedWitness::Instance(id) => it.id == *id,
    };
    let mut suitable: Vec<_> =
        instances.iter().filter(|it| it.state == InstanceState::Running && is_wanted(it)).collect();
    suitable.sort_by_key(|it| (!called(it), it.name.is_none(), &it.name, &it.id));
    let Some(first) = suitable.first() else {
        let zones: BTreeSet<&str> = interfaces.iter().map(|it| it.zone.as_str()).collect();
        let zone = zones.into_iter().find(|zone| is_third(zone)).map(str::to_owned);
        return Witness {
            name: names.new_name("witness", "witness"),
            zone,
            address: None,
            interface: None,
            instance: None,
            is_restartable: is_chosen,
        };
    };
    let name = names.new_name(first.name.as_deref().unwrap_or_default(), "witness");
    if !called(first) && *wanted == WantedWitness::Any {
        let others = suitable.iter().skip(1).map(|it| it.name.as_deref().unwrap_or(&it.id));
        let others = list(others);
        let others = if others.is_empty() { String::new() } else { format!(". Others there: {others}") };
        assumed
            .push(format!("{name} ({}) is the witness, because it runs in a third zone{others}", first.id));
    }

    let is_restartable = is_chosen && first.keeps_address && !first.is_temporary;
    if is_restartable {
        assumed.push(format!("{name} ({}) may be stopped and started if its host dies", first.id));
    } else if is_chosen {
        assumed.push(format!(
            "{name} is not restarted if it dies: a stop would end it, or change its public address"
        ));
    }
    Witness {
        name,
        zone: Some(first.zone.clone()),
        address: Some(first.address),
        interface: kept(first),
        instance: Some(first.id.clone()),
        is_restartable,
    }
}

/// The names that are taken.
#[derive(Debug, Default)]
struct Names(BTreeSet<String>);

impl Names {
    /// A valid name that is like the tag and not taken.
    fn new_name(&mut self, tag: &str, default: &str) -> String {
        self.cut_name(tag, default, NAME_CHARS_MAX)
    }

    /// The same with at most `most` characters, and a number if it is taken.
    fn cut_name(&mut self, tag: &str, default: &str, most: usize) -> String {
        let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_');
        let words: Vec<&str> = tag.split(|c: char| !fits(c)).filter(|word| !word.is_empty()).collect();
        let name: String = words.join("-").chars().take(most).collect();
        let name = if name.is_empty() { default } else { name.trim_end_matches('-') };
        let numbered = (2_u32..).map(|n| format!("{name}-{n}"));
        let free = std::iter::once(name.to_owned()).chain(numbered).find(|name| !self.0.contains(name));
        let free = free.unwrap_or_default();
        self.0.insert(free.clone());
        free
    }
}
