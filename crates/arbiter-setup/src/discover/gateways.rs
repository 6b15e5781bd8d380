//! Which VPC is meant, and which of its instances are the gateways.
//!
//! Two instances are gateways to the same place if routes to the same destination point to them, in different tables. That
//! distinguishes them from the other instances with routes: nodes of Kubernetes, or a database with an address of its own.

use super::wanted::{ToInterface, Wanted, to_interfaces};
use anyhow::{bail, ensure};
use arbiter_core::destination::Destination;
use arbiter_ec2::{VpcInterface, VpcTable};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The most nodes of a cluster, and each gateway needs one.
const GATEWAYS_MAX: usize = 9;

/// How many items of a list a message shows.
const SHOWN_MAX: usize = 10;

/// Ends a sentence about an interface. EC2 does not show which instance had it.
pub(super) const NO_INSTANCE: &str = "which no instance has. If the instance is terminated, launch a new one on the same \
    interface. If the interface is gone too, correct the routes. Then run the command again";

/// The interfaces of the gateways, one of each, and what was assumed.
#[derive(Debug)]
pub(super) struct Gateways<'a> {
    pub interfaces: Vec<&'a VpcInterface>,
    pub assumed: Vec<String>,
}

/// The VPC that the caller means: the only one with routes to interfaces.
///
/// # Errors
/// There is none, or several.
pub(super) fn vpc_of(tables: &[VpcTable], wanted: &Wanted) -> anyhow::Result<String> {
    if let Some(vpc) = &wanted.vpc {
        let elsewhere = "check its id, the region (AWS_REGION) and the account (AWS_PROFILE)";
        ensure!(!tables.is_empty(), "EC2 shows no route table of {vpc}: {elsewhere}");
    }
    let mut vpcs: BTreeMap<&str, BTreeSet<&Destination>> = BTreeMap::new();
    for route in wanted.routes(tables) {
        vpcs.entry(&route.table.vpc).or_default().insert(route.destination);
    }
    match vpcs.len() {
        0 => bail!(no_route(tables, wanted)),
        1 => Ok(vpcs.into_keys().collect()),
        _ => {
            let shown = vpcs.iter().map(|(vpc, to)| format!("\n  --vpc {vpc}    # {}", list(to)));
            let shown: String = shown.take(SHOWN_MAX).collect();
            bail!("{} VPCs have routes to interfaces: name the one with the gateways{shown}", vpcs.len())
        }
    }
}

/// Why no route is meant, and what the caller may have to change.
fn no_route(tables: &[VpcTable], wanted: &Wanted) -> String {
    let named = wanted.named_destinations();
    let to = if named.is_empty() { String::new() } else { format!(" to {}", list(&named)) };
    let mut said = format!(
        "no gateway found: no route{to} points to an interface of an instance ({} route tables were read)",
        tables.len()
    );
    let of_scripts = wanted.tables_of_scripts();
    let unknown: Vec<_> = of_scripts.iter().filter(|id| !tables.iter().any(|it| it.id == **id)).collect();
    if !unknown.is_empty() {
        said += &format!("\n  EC2 does not know {}: check the region and the account", list(unknown));
    }
    let others: BTreeSet<&Destination> = to_interfaces(tables).map(|route| route.destination).collect();
    if !others.is_empty() {
        said +=
            &format!("\n  routes to interfaces exist for {}: name them with `--destination`", list(&others));
    }
    if others.iter().any(|destination| destination.is_everything()) {
        said += "\n  for NAT instances, add `--internet-host ADDRESS ADDRESS`: two hosts on the internet that answer pings";
    }
    said
}

/// The gateways of the VPC that has these tables and interfaces.
///
/// # Errors
/// It is not clear which instances are meant, or there is only one.
pub(super) fn choose<'a>(
    tables: &'a [VpcTable],
    interfaces: &'a [VpcInterface],
    wanted: &'a Wanted,
) -> anyhow::Result<Gateways<'a>> {
    let routes = wanted.routes(tables);
    let targets: BTreeSet<&str> = routes.iter().map(|route| route.interface).collect();
    let servers = servers(&routes, interfaces);
    let named = named(interfaces, wanted)?;
    ensure!(!servers.is_empty(), "the routes point to {}, {NO_INSTANCE}", list(&targets));
    let mut gateways = group(&servers, &named, !wanted.named_destinations().is_empty())?;
    gateways.extend(&named);
    let mut assumed = Vec::new();
    if let (1, Some(first)) = (gateways.len(), gateways.first().copied()) {
        let is_orphan = |route: &&ToInterface<'_>| {
            servers.get(route.destination).is_some_and(|it| it.contains(first))
                && interfaces.iter().all(|it| it.id != route.interface)
        };
        let second = match (standby(first, tables, interfaces), routes.iter().find(is_orphan)) {
            (Err(_), Some(ToInterface { interface, .. })) => {
                bail!("only one gateway found, {first}: another route points to {interface}, {NO_INSTANCE}")
            }
            (second, _) => second?,
        };
        gateways.insert(second);
        assumed.push(format!(
            "{second} is the second gateway: no route points to it, but it has an Elastic IP and can forward"
        ));
    }
    ensure!(
        gateways.len() <= GATEWAYS_MAX,
        "{} instances have such routes, and a cluster has at most {GATEWAYS_MAX} gateways: name the destinations with `--destination`",
        gateways.len()
    );
    assumed.extend(left_out(tables, &servers, &gateways, wanted));
    let interfaces = gateways.iter().filter_map(|it| interface_of(it, interfaces, &routes)).collect();
    Ok(Gateways { interfaces, assumed })
}

/// The instances to which the routes to each destination point.
type Servers<'a> = BTreeMap<&'a Destination, BTreeSet<&'a str>>;

fn servers<'a>(routes: &[ToInterface<'a>], interfaces: &'a [VpcInterface]) -> Servers<'a> {
    let instances: BTreeMap<&str, &str> =
        interfaces.iter().map(|it| (it.id.as_str(), it.instance.as_str())).collect();
    let mut servers = Servers::new();
    for route in routes {
        // An interface without an instance can't be a gateway.
        if let Some(instance) = instances.get(route.interface) {
            servers.entry(route.destination).or_default().insert(instance);
        }
    }
    servers
}

/// Routes to instances that are not in the configuration, and how to include them.
fn left_out(
    tables: &[VpcTable],
    servers: &Servers<'_>,
    gateways: &BTreeSet<&str>,
    wanted: &Wanted,
) -> Vec<String> {
    let mut said = Vec::new();
    let foreign: Vec<_> = servers.iter().filter(|(_, it)| it.is_disjoint(gateways)).collect();
    if !foreign.is_empty() {
        let instances: BTreeSet<&str> = foreign.iter().flat_map(|(_, it)| it.iter().copied()).collect();
        said.push(format!(
            "routes to {} are left out: they point to {}, which seem to be no VPN gateways. If they are: `--destination`",
            list(foreign.iter().map(|(to, _)| to)),
            list(instances)
        ));
    }
    let of_scripts = wanted.tables_of_scripts();
    let others = to_interfaces(tables)
        .filter(|it| servers.contains_key(it.destination))
        .map(|it| it.table.id.as_str());
    let others: BTreeSet<&str> = others.filter(|table| !of_scripts.contains(table)).collect();
    if !of_scripts.is_empty() && !others.is_empty() {
        said.push(format!(
            "{} is left out, although it has a route to the same place: no script changes it",
            list(&others)
        ));
    }
    let is_default = |route: &ToInterface<'_>| route.destination.is_everything();
    let of_nat: BTreeSet<&str> =
        to_interfaces(tables).filter(is_default).map(|it| it.table.id.as_str()).collect();
    if wanted.named_destinations().is_empty() && !of_nat.is_empty() {
        said.push(format!(
            "the default route in {} is left out: it usually leads to a NAT instance. For such a configuration: \
             `--destination 0.0.0.0/0`",
            list(&of_nat)
        ));
    }
    said
}

/// The instances that the options and the scripts name.
fn named<'a>(interfaces: &'a [VpcInterface], wanted: &'a Wanted) -> anyhow::Result<BTreeSet<&'a str>> {
    let is_known = |id: &&str| interfaces.iter().any(|it| it.instance == **id);
    let gateways: BTreeSet<&str> = wanted.gateways.iter().map(String::as_str).collect();
    if let Some(unknown) = gateways.iter().find(|id| !is_known(id)) {
        bail!("the VPC has no instance {unknown}: it is terminated, or the id after `--gateway` is wrong");
    }
    // What the scripts name may be gone: then the present gateways are in the routes.
    let of_scripts = wanted.scripts.iter().filter_map(|it| it.other_gateway(interfaces)).filter(is_known);
    Ok(gateways.into_iter().chain(of_scripts).collect())
}

/// The instances that serve the same destinations. `all`: the destinations were named, so all their instances are meant.
fn group<'a>(servers: &Servers<'a>, named: &BTreeSet<&str>, all: bool) -> anyhow::Result<BTreeSet<&'a str>> {
    let mut groups: Vec<BTreeSet<&str>> = Vec::new();
    for instances in servers.values() {
        let (same, others): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|group| !group.is_disjoint(instances));
        groups = others;
        groups.push(same.into_iter().flatten().chain(instances.iter().copied()).collect());
    }
    let has_named = |group: &BTreeSet<&str>| !group.is_disjoint(named);
    if all || groups.iter().any(has_named) {
        return Ok(groups.into_iter().filter(|group| all || has_named(group)).flatten().collect());
    }
    if groups.iter().any(|group| group.len() > 1) {
        groups.retain(|group| group.len() > 1);
    }
    if groups.len() > 1 {
        let to = |group: &BTreeSet<&str>| {
            list(servers.iter().filter(|(_, it)| !it.is_disjoint(group)).map(|(to, _)| to))
        };
        let shown = groups.iter().map(|group| format!("\n  {} to {}", list(group), to(group)));
        let shown: String = shown.take(SHOWN_MAX).collect();
        bail!(
            "it is not clear which instances are the gateways: name the destinations with `--destination`{shown}"
        );
    }
    Ok(groups.into_iter().flatten().collect())
}

/// The second gateway, if all routes point to the first one: the only other instance that looks like a gateway.
fn standby<'a>(first: &str, tables: &[VpcTable], interfaces: &'a [VpcInterface]) -> anyhow::Result<&'a str> {
    let targets: BTreeSet<&str> = to_interfaces(tables).map(|route| route.interface).collect();
    let looks_like_one = |it: &&VpcInterface| {
        !it.elastic_ips.is_empty()
            && !it.source_dest_check
            && it.instance != first
            && !targets.contains(&*it.id)
    };
    let found: BTreeSet<&str> =
        interfaces.iter().filter(looks_like_one).map(|it| it.instance.as_str()).collect();
    let name_it = "name the second gateway with `--gateway i-…`";
    match found.first() {
        Some(second) if found.len() == 1 => Ok(second),
        Some(_) => {
            bail!("all routes point to {first}. The other gateway is one of {}: {name_it}", list(&found))
        }
        None => bail!(
            "only one gateway found, {first}: all routes point to it, and no other instance has an Elastic IP and an interface whose \
             source/destination check is off. If there is another gateway, {name_it}"
        ),
    }
}

/// The interface of a gateway: the one that most routes point to, or else one that can forward.
fn interface_of<'a>(
    instance: &str,
    interfaces: &'a [VpcInterface],
    routes: &[ToInterface<'_>],
) -> Option<&'a VpcInterface> {
    let own = interfaces.iter().filter(|it| it.instance == instance);
    let used_by = |it: &VpcInterface| routes.iter().filter(|route| route.interface == it.id).count();
    own.min_by_key(|it| (Reverse(used_by(it)), it.source_dest_check, it.id.as_str()))
}

/// The first items, and the number of the others.
pub(super) fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let mut items = items.into_iter();
    let shown: Vec<String> = items.by_ref().take(SHOWN_MAX).map(|item| item.to_string()).collect();
    match items.count() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
