//! Which forwarded probes a policy asks for, and which routes they leave out.

use super::facts::ProbeKey;
use super::packets::Packets;
use crate::destination::Destination;
use crate::ids::{PathId, RouteId};
use crate::policy::{Policy, Probe, Route};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

/// A path begins four attempts a second. With so many probes, each has had its turn before a trial ends.
pub(crate) const PER_PATH_MAX: usize = 64;

/// Those of all paths. Each adds about 50 bytes to a report.
pub const PROBES_MAX: usize = 1_024;

/// AWS reserves the fourth address of each subnet, so no host has it.
const SOURCE_OFFSET: u32 = 3;

/// Why the probes don't measure a route up to a host of its destination.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Uncovered {
    /// They are off, it is a route for IPv6 or a prefix list, or none of its paths is a gateway's tunnel with a ping.
    Unsupported,
    NoSubnets,
    TooMany,
    /// They end at the far end of the tunnel.
    NoHost,
}

/// The source addresses that stand for a route's subnets.
pub fn sources<'a>(policy: &'a Policy, route: &'a Route) -> impl Iterator<Item = Ipv4Addr> + 'a {
    let networks = policy.subnets_of(route).iter().filter_map(Destination::ipv4);
    networks.map(|network| Ipv4Addr::from(network.addr().to_bits() | SOURCE_OFFSET))
}

/// Whether a probe goes to a host in the route's destination.
pub fn is_to_host_of(policy: &Policy, route: &Route, key: &ProbeKey) -> bool {
    policy.is_probed_host(key.target)
        && route.network().is_some_and(|network| network.contains(key.target.into()))
}

/// Whether only a default route leads to a public address.
pub fn is_on_internet(policy: &Policy, target: Ipv4Addr) -> bool {
    !target.is_private()
        && !target.is_link_local()
        && policy.destination_of(target.into()).is_some_and(Destination::is_everything)
}

/// A stranger's host gets no SYN, which would look like a port scan.
pub(super) fn packets_for(policy: &Policy, target: Ipv4Addr) -> Packets {
    if is_on_internet(policy, target) { Packets::PINGS } else { Packets::ALL }
}

/// The gateway's own probe of a tunnel. Its target is the *far end*, and its loss is the reference for that of forwarded probes.
pub fn far_end_probe<'a>(policy: &'a Policy, path: &PathId) -> Option<&'a Probe> {
    let gateway = policy.gateway(policy.path(path)?.gateway.as_ref()?)?;
    let mut own = policy.probes.iter().filter(|probe| probe.observers.contains(&gateway.node));
    own.find(|probe| probe.measures() == Some(path) && probe.target.is_ipv4())
}

/// The forwarded probes of a policy.
#[derive(Debug, Clone, Default)]
pub struct Targets {
    /// Routes of one table share their probes of a far end.
    pub of_routes: BTreeMap<RouteId, BTreeSet<ProbeKey>>,
    pub uncovered: BTreeMap<RouteId, Uncovered>,
    all: BTreeSet<ProbeKey>,
    counts_by_path: BTreeMap<PathId, usize>,
}

impl Targets {
    /// The most important routes get theirs first.
    pub fn of(policy: &Policy) -> Self {
        let mut targets = Self::default();
        let Some(settings) = &policy.forwarded_probes else {
            targets
                .uncovered
                .extend(policy.vpc_routes().map(|route| (route.id.clone(), Uncovered::Unsupported)));
            return targets;
        };
        let hosts = hosts_by_destination(policy, &settings.hosts);
        let far_ends = far_ends(policy);

        let mut routes: Vec<&Route> = policy.vpc_routes().collect();
        routes.sort_by_key(|route| route.importance);
        for route in routes {
            let own_hosts =
                route.network().and_then(|network| hosts.get(&network)).map_or(&[][..], Vec::as_slice);
            let added =
                probes_of(policy, route, &far_ends, own_hosts).and_then(|keys| targets.add(route, keys));

            let gap = added.err().or(own_hosts.is_empty().then_some(Uncovered::NoHost));
            targets.uncovered.extend(gap.map(|gap| (route.id.clone(), gap)));
        }
        targets
    }

    /// In the same order on all nodes. A packet names its probe by its place here.
    pub fn all(&self) -> impl Iterator<Item = &ProbeKey> {
        self.all.iter()
    }

    /// Whether these probes, or one of the route itself, lead to a host of its destination.
    pub fn covers(&self, policy: &Policy, route: &RouteId) -> bool {
        self.of_routes.contains_key(route) && !self.uncovered.contains_key(route)
            || policy.probed_with(route).next().is_some()
    }

    fn add(&mut self, route: &Route, keys: BTreeSet<ProbeKey>) -> Result<(), Uncovered> {
        let new: Vec<&ProbeKey> = keys.iter().filter(|key| !self.all.contains(key)).collect();
        let mut counts = BTreeMap::new();
        for key in &new {
            let known = self.counts_by_path.get(&key.path).copied().unwrap_or(0);
            *counts.entry(&key.path).or_insert(known) += 1;
        }
        if counts.values().any(|count| *count > PER_PATH_MAX) || self.all.len() + new.len() > PROBES_MAX {
            return Err(Uncovered::TooMany);
        }

        self.counts_by_path.extend(counts.into_iter().map(|(path, count)| (path.clone(), count)));
        self.all.extend(new.into_iter().cloned());
        self.of_routes.insert(route.id.clone(), keys);
        Ok(())
    }
}

fn far_ends(policy: &Policy) -> BTreeMap<&PathId, Ipv4Addr> {
    let far_end = |path| match far_end_probe(policy, path)?.target {
        IpAddr::V4(address) => Some((path, address)),
        IpAddr::V6(_) => None,
    };
    policy.paths.iter().map(|path| &path.id).filter_map(far_end).collect()
}

/// A host belongs to the most specific destination that contains it.
fn hosts_by_destination(policy: &Policy, hosts: &[Ipv4Addr]) -> BTreeMap<Destination, Vec<Ipv4Addr>> {
    let destinations = policy.destinations();

    let mut by_destination: BTreeMap<Destination, Vec<Ipv4Addr>> = BTreeMap::new();
    for &host in hosts {
        let containing = destinations.iter().filter(|destination| destination.contains(host.into()));
        if let Some(destination) = containing.max_by_key(|destination| destination.prefix_len()) {
            by_destination.entry(destination.clone()).or_default().push(host);
        }
    }
    by_destination
}

fn probes_of(
    policy: &Policy,
    route: &Route,
    far_ends: &BTreeMap<&PathId, Ipv4Addr>,
    hosts: &[Ipv4Addr],
) -> Result<BTreeSet<ProbeKey>, Uncovered> {
    let is_ipv4 = route.network().is_some_and(|network| network.ipv4().is_some());
    if !is_ipv4 || !route.paths.iter().any(|path| far_ends.contains_key(path)) {
        return Err(Uncovered::Unsupported);
    }
    match policy.subnets_of(route).len() {
        0 => return Err(Uncovered::NoSubnets),
        1..=PER_PATH_MAX => {}
        _ => return Err(Uncovered::TooMany),
    }

    let mut keys = BTreeSet::new();
    for path in &route.paths {
        let Some(far_end) = far_ends.get(path) else { continue };
        for &target in hosts.iter().chain([far_end]) {
            keys.extend(sources(policy, route).map(|source| ProbeKey { path: path.clone(), source, target }));
        }
    }
    Ok(keys)
}
