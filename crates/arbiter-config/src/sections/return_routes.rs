//! The return path: which networks of the VPC a site reaches through which tunnel, and in which order it prefers the tunnels.
//!
//! The rendered files of the site's routers need this. Only a policy with BGP or forwarded probes has the subnets.

use super::networks;
use crate::config::{ReturnRoute, Returned, TunnelConfig};
use crate::context::Context;
use arbiter_core::ids::PathId;
use arbiter_core::policy::{Bgp, Level, Policy, Problem, Route, TableFilter};
use ipnet::Ipv4Net;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;

/// Each subnet becomes three routes of OSPF on each router. By default, a VPC can have 200 subnets.
pub(super) const SUBNETS_MAX: usize = 1_000;

/// How a `[[route]]` names its route table.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RouteTable {
    Id(String),
    Selected(TableFilter),
}

/// The subnets of each route table. They count for all routes of the table, also for those of a `[[site]]`.
#[derive(Debug, Default)]
pub(super) struct Subnets(BTreeMap<RouteTable, Vec<List>>);

/// The subnets of one `[[route]]`. All its tables share them, and it can have thousands.
pub(super) type List = Rc<[(Ipv4Net, Place)]>;

/// Where the file names a subnet, for example `routes[0].subnets[1]`.
type Place = String;

/// A route in a table of the VPC.
struct Outbound<'a> {
    route: &'a Route,
    /// For example `routes[0]`.
    place: String,
    subnets: Option<&'a Vec<List>>,
}

impl Subnets {
    pub(super) fn add(&mut self, table: RouteTable, subnets: &List) {
        if !subnets.is_empty() {
            self.0.entry(table).or_default().push(Rc::clone(subnets));
        }
    }

    /// Those of a route's table, or of the tables that its filter selects.
    pub(super) fn of(&self, route: &Route, filter: Option<&TableFilter>) -> BTreeSet<Ipv4Net> {
        let table =
            filter.cloned().map_or_else(|| RouteTable::Id(route.table().to_owned()), RouteTable::Selected);
        let lists = self.0.get(&table).into_iter().flatten();
        lists.flat_map(|list| list.iter()).map(|(subnet, _)| *subnet).collect()
    }

    /// A few lines could give thousands of tables a thousand subnets each. So this ends when the validation would refuse them.
    pub(super) fn add_to(&self, policy: &mut Policy) {
        let listed = policy.routes.iter_mut().map(|route| (route, None));
        let selected =
            policy.selections.iter_mut().map(|selection| (&mut selection.route, Some(&selection.filter)));

        let mut count = 0;
        for (route, filter) in listed.chain(selected) {
            route.subnets = networks::destinations(self.of(route, filter));
            count += route.subnets.len();
            if count > Bgp::SUBNETS_MAX {
                break;
            }
        }
    }

    /// Reports subnets that no VPC can have.
    pub(super) fn check(&self, context: &mut Context) {
        let mut all = BTreeMap::new();
        for (subnet, place) in self.0.values().flatten().flat_map(|list| list.iter()) {
            all.entry(subnet).or_insert(place);
        }

        if let Some(place) = all.values().nth(SUBNETS_MAX) {
            let help = "write one network for several subnets of a route that are next to each other";
            return context.error_at(place, format!("more than {SUBNETS_MAX} subnets are too many"), help);
        }

        // In this order, a network comes right before the first one that it contains.
        for (earlier, (subnet, place)) in all.keys().zip(all.iter().skip(1)) {
            if super::networks::overlap(**earlier, **subnet) {
                let help = "write each subnet as EC2 shows it: each address belongs to one";
                context.error_at(place, format!("`{subnet}` overlaps the subnet `{earlier}`"), help);
            }
        }
    }

    /// The routes that use one of the tunnels.
    fn routes<'a>(&'a self, policy: &'a Policy, tunnels: &[TunnelConfig]) -> Vec<Outbound<'a>> {
        let mut routes = Vec::new();
        for (i, route) in policy.routes.iter().enumerate().filter(|(_, route)| route.is_in_table()) {
            let subnets = self.0.get(&RouteTable::Id(route.table().to_owned()));
            routes.push(Outbound { route, place: format!("routes[{i}]"), subnets });
        }
        for (i, selection) in policy.selections.iter().enumerate() {
            let subnets = self.0.get(&RouteTable::Selected(selection.filter.clone()));
            routes.push(Outbound { route: &selection.route, place: format!("selections[{i}]"), subnets });
        }

        // A shared tunnel is the only return path, whichever gateway has it.
        routes.retain(|outbound| {
            tunnels
                .iter()
                .any(|tunnel| tunnel.shared.is_none() && outbound.route.paths.contains(&tunnel.path))
        });
        routes
    }
}

/// Gives each tunnel its return routes. Returns warnings of answers that would come back through the wrong tunnel.
pub(super) fn assign(tunnels: &mut [TunnelConfig], subnets: &Subnets, policy: &Policy) -> Vec<Problem> {
    let routes = subnets.routes(policy, tunnels);
    let order = order_of_the_rest(&routes, tunnels);

    let mut warnings = Vec::new();
    for outbound in &routes {
        match outbound.subnets {
            // The validation of `[bgp]` has the same warning.
            None if policy.bgp.is_some() => {}
            None => warnings.extend(lacks_subnets(outbound, &order)),
            Some(subnets) => warnings.extend(add_subnets(outbound, subnets, tunnels, policy)),
        }
    }

    let has_choice = tunnels.len() > 1;
    for tunnel in tunnels {
        let rank = order.iter().position(|path| *path == tunnel.path).unwrap_or_default();
        add_the_rest(tunnel, rank, has_choice);
    }
    warnings
}

/// The order of the tunnels for addresses in none of the subnets. Routes without subnets depend on it, so they decide first.
fn order_of_the_rest(routes: &[Outbound<'_>], tunnels: &[TunnelConfig]) -> Vec<PathId> {
    let (without, with): (Vec<_>, Vec<_>) = routes.iter().partition(|outbound| outbound.subnets.is_none());
    let preferred = without.into_iter().chain(with).flat_map(|outbound| &outbound.route.paths);

    let mut order = Vec::new();
    for path in preferred.chain(tunnels.iter().map(|tunnel| &tunnel.path)) {
        if !order.contains(path) && tunnels.iter().any(|tunnel| tunnel.path == *path) {
            order.push(path.clone());
        }
    }
    order
}

fn lacks_subnets(outbound: &Outbound<'_>, order: &[PathId]) -> Option<Problem> {
    let Route { id, paths, .. } = outbound.route;
    let there = paths.iter().filter(|path| order.contains(path));
    let back = order.iter().filter(|path| paths.contains(path));
    let (there, back) = there.zip(back).find(|(there, back)| there != back)?;

    let message = format!(
        "the route `{id}` prefers `{there}`, but its replies would come back through `{back}`. A stateful firewall drops them"
    );
    let help = "add the subnets that use its table, such as `subnets = [\"172.16.4.0/24\"]`, or set `active_tunnel` in `[cluster]`";
    Some(warning(format!("{}.paths", outbound.place), message, help))
}

/// Adds the subnets of a route to its tunnels, and returns warnings of those that can't come back as they leave.
fn add_subnets(
    outbound: &Outbound<'_>,
    subnets: &[List],
    tunnels: &mut [TunnelConfig],
    policy: &Policy,
) -> Vec<Problem> {
    let Route { id, paths, .. } = outbound.route;
    let without_gateway = policy.paths.iter().find(|path| path.gateway.is_none() && paths.contains(&path.id));
    if let Some(path) = without_gateway {
        let message = format!(
            "the subnets of the route `{id}` get no return routes: these would take the return traffic away from `{}`",
            path.id
        );
        let help = "give all routes the same order of the tunnels, and leave `subnets` out";
        return vec![warning(format!("{}.paths", outbound.place), message, help)];
    }

    let mut warnings = Vec::new();
    for (subnet, place) in subnets.iter().flat_map(|list| list.iter()) {
        warnings.extend(add_subnet(*subnet, place, outbound.route, tunnels));
    }
    warnings
}

fn add_subnet(subnet: Ipv4Net, place: &str, route: &Route, tunnels: &mut [TunnelConfig]) -> Option<Problem> {
    let mut problem = None;
    for tunnel in tunnels {
        let Some(rank) = route.paths.iter().position(|path| *path == tunnel.path) else { continue };
        let earlier = tunnel.returns.iter().find(|earlier| earlier.network == subnet);

        if !tunnel.networks.iter().any(|network| network.contains(&subnet)) {
            let message =
                format!("`{subnet}` is in none of the `networks` of the tunnel of `{}`", tunnel.path);
            problem =
                Some(warning(place.to_owned(), message, "correct the subnet, or add its network there"));
        } else if earlier.is_some_and(|earlier| earlier.rank != rank) {
            let message = format!(
                "the route `{}` has its `paths` in another order than an earlier route of `{subnet}`, whose order the return traffic follows",
                route.id
            );
            problem =
                Some(warning(place.to_owned(), message, "give the routes of one subnet the same order"));
        } else if earlier.is_none() {
            tunnel.returns.push(ReturnRoute { network: subnet, kind: Returned::Subnet, rank });
        }
    }
    problem
}

/// Adds the tunnel's networks, and the gateway's own address if its answers could take another tunnel.
fn add_the_rest(tunnel: &mut TunnelConfig, rank: usize, has_choice: bool) {
    let mut rest = Vec::new();
    if let Some(IpAddr::V4(address)) = tunnel.private.filter(|_| has_choice && tunnel.shared.is_none())
        && tunnel.networks.iter().any(|network| network.contains(&address))
    {
        rest.push(ReturnRoute { network: address.into(), kind: Returned::Gateway, rank: 0 });
    }
    for network in &tunnel.networks {
        rest.push(ReturnRoute { network: *network, kind: Returned::Rest, rank });
    }

    for route in rest {
        if tunnel.returns.iter().all(|earlier| earlier.network != route.network) {
            tunnel.returns.push(route);
        }
    }
}

fn warning(place: String, message: String, help: &str) -> Problem {
    Problem { level: Level::Warning, place, message, help: Some(help.to_owned()) }
}
