//! Draws the sites of an everyday network: their lines, their routers and their firewalls.

use super::installation::site_of;
use super::packets::{ANY_TABLE, SITES};
use super::policy::{DIRECT_LINE, GATEWAYS};
use super::random::Random;
use super::traffic::Line;
use super::truth::number_of;
use arbiter_core::destination::Destination;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Policy, ProbeKind, Route, Subject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How the routers of a site learn that a tunnel has failed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Routers {
    SpeakBfd,
    #[default]
    Ping,
    /// The gateways share an address, so the router has only one tunnel.
    HaveOneTunnel,
    /// They ping, and need these times to give a tunnel up and to take it again.
    Track {
        fall_ms: u64,
        rise_ms: u64,
    },
    /// Their return routes are static.
    NeverLearn,
    /// The gateways masquerade, so each reply goes to the gateway that has sent the packet.
    SeeOnlyGateways,
    /// A cluster at the site pings the gateways, and follows the assignments that it hears.
    Follow,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    pub line: Line,
    pub routers: Routers,
    /// The gateways speak BFD, also with a router that has only one tunnel.
    pub has_sessions: bool,
    pub has_firewalls: bool,
    /// Empty if the site has one route for the whole VPC.
    pub return_routes: BTreeMap<String, Vec<usize>>,
    /// With BGP: the network whose announcement decides for each table. That for [`ANY_TABLE`] counts for all others. The return routes are then
    /// last resorts, and `routers` says what the site would do without the cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bgp_networks: BTreeMap<String, Destination>,
    /// BFD watches those last resorts, as in the file for BIRD.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub falls_back_to_bfd: bool,
}

impl Site {
    pub fn speaks_bgp(&self) -> bool {
        !self.bgp_networks.is_empty()
    }
}

/// The routes of the subnets that reach this site. A load names its subnet by the place in this list.
pub fn subnets(policy: &Policy, site: usize) -> impl Iterator<Item = &Route> {
    policy.routes.iter().filter(move |route| route.is_in_table() && site_of(route) == site)
}

/// The same for all sites.
pub fn all_subnets(policy: &Policy) -> impl Iterator<Item = &Route> {
    (0..SITES).flat_map(|site| subnets(policy, site))
}

/// The numbers of a route's gateways, its home first.
pub fn gateways_in_order(policy: &Policy, route: &Route) -> Vec<usize> {
    route
        .paths
        .iter()
        .filter_map(|path| number_of(policy.node_of_path(path).unwrap_or(DIRECT_LINE)))
        .collect()
}

/// Whether the gateway speaks BGP with its router, or has a BFD session with it and pings nothing else through that tunnel.
pub fn can_tell_router(policy: &Policy, node: NodeId, route: &Route) -> bool {
    let own = policy.probes.iter().filter(|probe| {
        probe.observers == [node] && matches!(&probe.subject, Subject::Path(id) if route.paths.contains(id))
    });

    let mut sessions = own.clone().filter(|probe| probe.kind == ProbeKind::Bfd);
    own.clone().any(|probe| probe.kind.is_bgp())
        || sessions.any(|session| {
            own.clone().all(|probe| probe.measures().is_none() || probe.target == session.target)
        })
}

/// Whether a site that follows the manual would go on answering through this gateway after the route has left it.
pub fn should_keep_answers(policy: &Policy, gateway: usize, route: &Route) -> bool {
    gateways_in_order(policy, route).first() == Some(&gateway)
        && policy.moves_with(route).is_none()
        && !can_tell_router(policy, GATEWAYS[gateway], route)
}

pub fn draw(seed: u64, policy: &Policy) -> [Site; SITES] {
    let mut random = Random::new(seed, 19);
    std::array::from_fn(|site| draw_site(policy, site, &mut random).unwrap_or_default())
}

/// `None` if no route leads to this site.
fn draw_site(policy: &Policy, site: usize, random: &mut Random) -> Option<Site> {
    let first = subnets(policy, site).next()?;
    let path = policy.path(first.paths.first()?)?;
    let has_sessions =
        policy.probes_of(&Subject::Path(path.id.clone())).any(|probe| probe.kind == ProbeKind::Bfd);
    let routers = match policy.address_of(&path.id) {
        Some(_) => Routers::HaveOneTunnel,
        None if has_sessions => Routers::SpeakBfd,
        None => Routers::Ping,
    };

    // Behind firewalls, one route for the whole VPC never works for a subnet with another home, with or without the cluster.
    let bgp_networks = bgp_networks(policy, site).unwrap_or_default();
    let has_one_route = random.chance(250) && bgp_networks.is_empty() || bgp_networks.len() == 1;
    let have_one_home = subnets(policy, site).all(|route| route.paths == first.paths);
    let can_have_firewalls = routers != Routers::HaveOneTunnel && (have_one_home || !has_one_route);
    let return_routes = subnets(policy, site)
        .filter(|_| !has_one_route)
        .map(|route| (route.table().to_owned(), gateways_in_order(policy, route)));

    Some(Site {
        line: draw_line(path.limits.max_round_trip_ms.is_some(), random)?,
        routers,
        has_sessions,
        has_firewalls: random.chance(500) && can_have_firewalls,
        return_routes: return_routes.collect(),
        falls_back_to_bfd: !bgp_networks.is_empty() && has_sessions && random.chance(500),
        bgp_networks,
    })
}

/// `None` if the site speaks no BGP.
pub fn bgp_networks(policy: &Policy, site: usize) -> Option<BTreeMap<String, Destination>> {
    policy.bgp_session(subnets(policy, site).next()?.paths.first()?)?;
    let vpc = policy.bgp.as_ref()?.networks.first()?;
    let own = subnets(policy, site).filter_map(|route| Some((route.table(), route.subnets.first()?)));
    Some(own.chain([(ANY_TABLE, vpc)]).map(|(table, network)| (table.to_owned(), network.clone())).collect())
}

/// Nobody sets a limit for the round trip that the line never keeps.
fn draw_line(has_limit: bool, random: &mut Random) -> Option<Line> {
    let capacity_kbit = random.pick(&[2_000, 5_000, 5_000, 50_000, 500_000])?;
    let round_trips_ms: &[u64] = if has_limit { &[20] } else { &[5, 30, 30, 90, 280] };

    Some(Line {
        capacity_kbit,
        queue_ms: random.pick(&[0, 30, 150, 400, 1_000, 2_000])?,
        round_trip_ms: random.pick(round_trips_ms)?,
        steady_kbit: capacity_kbit * random.pick(&[0, 2, 10, 40])? / 100,
    })
}
