//! Draws the installation of a run: its sites, routes, accounts, tags, probes and receivers.

use super::packets::{self, SITES, host};
use super::policy::{Nodes, add_third_gateway, offer_witness, reference, with_address};
use super::random::Random;
use super::receivers;
use arbiter_core::destination::Destination;
use arbiter_core::ids::{PathId, RouteId};
use arbiter_core::policy::{
    Bgp, DriftAction, ForwardedProbes, LineLimits, Path, Policy, Probe, ProbeKind, ProbeRole, Replacements,
    Role, Route, Selection, Subject, TableFilter,
};
use arbiter_reference::{a_route, eni, gateway, probe};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The names of each site's paths, without the number of the gateway.
const PATHS: [&str; SITES] = ["tunnel", "branch", "office"];

/// The destinations that a site can have. Those of the last one contain the others, so the longest prefix must decide.
const DESTINATIONS: [&[&str]; SITES] = [&["10.10.0.0/16"], &["10.20.0.0/16"], &["10.0.0.0/8", "0.0.0.0/0"]];

/// The last byte of an address at which no host answers.
pub const NOBODY: u8 = 99;

/// The same for a further target of a probe.
pub const RETIRED: u8 = 98;

/// The last byte of the host that forwarded probes and the probe of a route ask.
pub const PROBED_HOST: u8 = 100;

/// Under this last byte, a node remembers that its BGP session with a site has been established.
pub const BGP_SESSION: u8 = 179;

/// From this number of routes on, a failover waits for EC2's rate limit.
pub const MANY_ROUTES: usize = 50;

/// So many routes with a host fit into the forwarded probes of one path.
const ROUTES_PROBED_MAX: usize = 32;

/// The first thousand seeds have the reference case, because most planted bugs are looked for there. So has every third one of the others.
pub const fn is_drawn(seed: u64) -> bool {
    seed >= 1_000 && !seed.is_multiple_of(3)
}

/// Half of the seeds from a million on have an everyday network: see `sites.rs`. All of them draw their installation.
pub const fn is_everyday(seed: u64) -> bool {
    seed >= 1_000_000 && matches!(seed % 6, 2 | 4 | 5)
}

/// The site to which a route leads. An address belongs to the first one.
pub fn site_of(route: &Route) -> usize {
    DESTINATIONS.iter().position(|all| all.contains(&route.destination())).unwrap_or(0)
}

/// Whether a probe with this target is for a site's router, and not for a host behind it.
pub fn is_router(target: IpAddr) -> bool {
    matches!(target, IpAddr::V4(address) if address.octets()[3] < 10)
}

/// The route that has a probe, if one has.
pub fn probed_route(policy: &Policy) -> Option<(&Route, &Probe)> {
    policy.probes.iter().find_map(|probe| match &probe.subject {
        Subject::Route(id) => Some((policy.route(id)?, probe)),
        Subject::Gateway(_) | Subject::Path(_) => None,
    })
}

/// The role of the other account.
pub fn role() -> Role {
    Role { arn: "arn:aws-cn:iam::222222222222:role/route-arbiter".to_owned(), external_id: None }
}

/// What the command line says of the installation. The seed decides the rest.
#[derive(Debug, Clone, Copy)]
pub struct Given {
    pub nodes: Nodes,
    pub address: bool,
    pub routes: Option<u64>,
    pub everyday: bool,
    pub bgp: bool,
    pub forwarded: bool,
    pub recommended: bool,
}

pub fn draw(seed: u64, given: Given) -> Policy {
    let mut random = Random::new(seed, 12);
    let shares = (random.chance(350) || given.address) && !given.recommended;
    let mut policy = if shares { with_address(given.nodes) } else { reference(given.nodes) };
    // A run takes as much longer as it has more routes. So few runs have many.
    let count = match random.between(0, 99) {
        0 => random.between(41, 300),
        1..=5 => random.between(9, 40),
        _ => random.between(2, 8),
    };
    let count = given.routes.unwrap_or(count);
    // The last site may have a default route, which no forwarded probe measures.
    let most_sites = SITES as u64 - u64::from(given.recommended);
    let sites = random.between(1, count.min(most_sites)) as usize;
    policy.paths.clear();
    policy.probes.retain(|probe| matches!(probe.subject, Subject::Gateway(_)));
    policy.routes.retain(|route| route.address().is_some());

    let mut everyday = Random::new(seed, 18);
    if given.everyday && !shares && everyday.chance(350) {
        add_third_gateway(&mut policy, given.nodes);
    }
    for site in 0..sites {
        let is_like_the_stack = given.everyday && everyday.chance(600) || given.recommended;
        add_paths(&mut policy, site, shares && site == 0, is_like_the_stack, &mut random);
    }
    add_routes(&mut policy, sites, count, &mut random);
    if random.chance(300) && sites > usize::from(shares) && !given.recommended {
        policy = select_by_tags(policy, sites - 1);
    }
    policy.probes.extend(draw_probe_of_route(&policy, &mut Random::new(seed, 13)));
    if Random::new(seed, 15).chance(200) {
        policy.probes.iter_mut().for_each(add_retired_target);
    }
    let limits = draw_limits(&mut Random::new(seed, 16));
    policy.paths.iter_mut().for_each(|path| path.limits = limits);
    policy.replacements = draw_replacements(&policy, &mut Random::new(seed, 17));
    offer_witnesses(&mut policy, given.nodes, &mut Random::new(seed, 47));
    policy.manual_failback = Random::new(seed, 29).chance(60);
    if given.everyday && policy.routes.len() <= MANY_ROUTES {
        add_bgp(&mut policy, given.bgp, &mut Random::new(seed, 30));
        if given.forwarded || is_everyday(seed) && Random::new(seed, 61).chance(500) {
            add_forwarded_probes(&mut policy, sites, given.recommended, &mut Random::new(seed, 62));
        }
    }
    Policy { receivers: receivers::draw(&policy, &mut random), ..policy }
}

/// Four in ten installations speak BGP with most of their sites. Most of them name their subnets.
fn add_bgp(policy: &mut Policy, is_wanted: bool, random: &mut Random) {
    if !random.chance(400) && !is_wanted {
        return;
    }
    let sites: Vec<usize> =
        (0..SITES).filter(|site| can_speak_bgp(policy, *site) && (random.chance(800) || is_wanted)).collect();
    if sites.is_empty() {
        return;
    }

    for (site, number) in
        sites.iter().flat_map(|site| (1..=policy.gateways.len() as u64).map(|number| (*site, number)))
    {
        let (id, router) = (path(site, number), host(site, number as u8).to_string());
        let ping = probe(&format!("bgp-{id}"), Subject::Path(id), &[number], &router);
        policy.probes.push(Probe { kind: ProbeKind::Bgp { peer_asn: None }, ..ping });
    }

    policy.bgp = Some(Bgp { asn: 64_512, peer_asn: 65_000, networks: in_vpc(0, 16), secret: None });
    if random.chance(750) {
        name_subnets(policy);
    }
}

/// Most sites have a host for them.
fn add_forwarded_probes(policy: &mut Policy, sites: usize, all_have_hosts: bool, random: &mut Random) {
    let hosts =
        (0..sites).filter(|_| random.chance(850) || all_have_hosts).map(|site| host(site, PROBED_HOST));
    policy.forwarded_probes = Some(ForwardedProbes { hosts: hosts.collect() });
    name_subnets(policy);
}

fn name_subnets(policy: &mut Policy) {
    let listed = policy.routes.iter_mut().filter(|route| route.is_in_table() && route.selected_by.is_none());
    listed.zip(100..).for_each(|(route, third)| route.subnets = in_vpc(third, 24));
}

fn in_vpc(third: u8, length: u8) -> Vec<Destination> {
    Vec::from_iter(Destination::parse(&format!("172.16.{third}.0/{length}")))
}

/// Whether the manual promises forwarded probes for this route on all its paths.
pub fn has_forwarded_probes(policy: &Policy, route: &Route) -> bool {
    let is_pinged = |path: &PathId| {
        policy.address_of(path).is_none() && policy.probes.iter().any(|probe| probe.measures() == Some(path))
    };
    policy.forwarded_probes.is_some()
        && !route.subnets.is_empty()
        && route.destination() != "0.0.0.0/0"
        && route.paths.iter().all(is_pinged)
        && policy.routes.len() <= ROUTES_PROBED_MAX
}

fn can_speak_bgp(policy: &Policy, site: usize) -> bool {
    let id = path(site, 1);
    policy.address_of(&id).is_none()
        && !policy.networks_behind(&id).is_empty()
        && policy.probes_of(&Subject::Path(id)).any(Probe::decides_by_packets)
}

/// The first witness sends it.
fn draw_probe_of_route(policy: &Policy, random: &mut Random) -> Option<Probe> {
    let listed: Vec<_> =
        policy.routes.iter().filter(|route| route.is_in_table() && route.selected_by.is_none()).collect();
    let route = random.pick(&listed).filter(|_| random.chance(300))?;
    let witness = policy.nodes.iter().find(|node| policy.is_witness(node.id))?;

    let target = host(site_of(route), PROBED_HOST).to_string();
    Some(probe("whole-way", Subject::Route(route.id.clone()), &[witness.id.0], &target))
}

fn draw_replacements(policy: &Policy, random: &mut Random) -> Replacements {
    let admit = random.chance(900);
    let named = policy.nodes.iter().filter(|node| policy.is_witness(node.id) && random.chance(800));
    Replacements { admit, interfaces: named.map(|node| (node.id, format!("eni-f{}", node.id))).collect() }
}

fn offer_witnesses(policy: &mut Policy, nodes: Nodes, random: &mut Random) {
    for node in policy.nodes.clone() {
        if policy.is_witness(node.id) && random.chance(500) {
            offer_witness(policy, &node, nodes);
        }
    }
}

fn draw_limits(random: &mut Random) -> LineLimits {
    let max_loss_permille = random.pick(&[None, Some(20), Some(60), Some(60), Some(60)]).flatten();
    LineLimits { max_loss_permille, max_round_trip_ms: random.chance(500).then_some(50) }
}

/// Any target is enough, so one that never answers must change nothing.
fn add_retired_target(probe: &mut Probe) {
    if let (Subject::Path(_), ProbeKind::Icmp { .. }, IpAddr::V4(target)) =
        (&probe.subject, &probe.kind, probe.target)
    {
        probe.other_targets.extend(packets::site_of(target).map(|site| IpAddr::V4(host(site, RETIRED))));
    }
}

/// The tables with a route to this site are no longer listed, but found by their tags.
fn select_by_tags(mut policy: Policy, site: usize) -> Policy {
    let Some(first) = policy.routes.iter().find(|it| it.is_in_table() && site_of(it) == site).cloned() else {
        return policy;
    };
    let is_selected =
        |route: &mut Route| route.destination() == first.destination() && route.role == first.role;
    let tables: BTreeSet<String> =
        policy.routes.extract_if(.., is_selected).map(|route| route.table().to_owned()).collect();
    policy.selections.push(Selection {
        route: Route {
            id: RouteId::from("tagged"),
            resource: first.resource.at("", first.destination()),
            ..first
        },
        filter: TableFilter {
            vpc: "vpc-1".to_owned(),
            tags: [("tier".to_owned(), "private".to_owned())].into(),
        },
    });
    policy.with_tables(|_| tables.clone())
}

fn path(site: usize, number: u64) -> PathId {
    PathId(format!("{}-{number}", PATHS[site]))
}

/// Adds the tunnels of a site. They have the same kinds of probes. Those of the stack are BFD, a ping of the router, and the forwarding.
fn add_paths(policy: &mut Policy, site: usize, shared: bool, is_like_the_stack: bool, random: &mut Random) {
    let ping = ProbeKind::Icmp { size_bytes: 56, dont_fragment: false };
    let ipsec = ProbeKind::Ipsec { child: "tunnel".to_owned(), socket: "/run/charon.vici".to_owned() };
    let kinds = match random.between(0, 19) {
        _ if is_like_the_stack => vec![ProbeKind::Bfd, ping, ProbeKind::Forwarding],
        0 => vec![ipsec],
        1 => vec![ProbeKind::Forwarding],
        2 | 3 => vec![ProbeKind::Tcp { port: 443 }, ping],
        4 | 5 => vec![ping, ipsec],
        6..=9 => vec![ProbeKind::Bfd, ping, ProbeKind::Forwarding],
        10..=13 => vec![ping, ProbeKind::Forwarding],
        _ => vec![ping],
    };
    let one_host = shared || !is_like_the_stack && random.chance(500);
    let last_advises = !is_like_the_stack && kinds.len() > 1 && random.chance(200);
    for number in 1..=policy.gateways.len() as u64 {
        let id = path(site, number);
        for (place, kind) in kinds.iter().enumerate() {
            // Two sessions of BFD can't have the same peer.
            let own = !one_host || *kind == ProbeKind::Bfd && !shared;
            // With a session, the ping is for the same router, or for a host behind it.
            let tens = if own && kinds[0] == ProbeKind::Bfd { 0 } else { 10 * place as u8 };
            let target = host(site, tens + if own { number as u8 } else { 1 }).to_string();
            let advises = last_advises && place + 1 == kinds.len();
            policy.probes.push(Probe {
                kind: kind.clone(),
                role: if advises { ProbeRole::Advisory } else { ProbeRole::Required },
                ..probe(&format!("probe-{place}-{id}"), Subject::Path(id.clone()), &[number], &target)
            });
        }
        let gateway = Some(gateway(number));
        policy.paths.push(Path {
            id,
            gateway,
            target: eni(number),
            observers: vec![],
            follows: None,
            limits: LineLimits::default(),
        });
    }
}

/// Every table has a route to the first site, and some have routes to the others.
fn add_routes(policy: &mut Policy, sites: usize, count: u64, random: &mut Random) {
    let shares = policy.addresses().next().is_some();
    let destinations = DESTINATIONS.map(|all| random.pick(all).unwrap_or_default());
    let (foreign, reported) = (random.pick(&[0, 0, 500, 1_000]), random.pick(&[0, 0, 500, 1_000]));
    let one_home = random.chance(400);
    let gateways = policy.gateways.len() as u64;
    let of_first_site =
        count - random.between(sites as u64 - 1, (count / 2).min(3) * (sites as u64 - 1)).min(count - 1);
    let accounts: Vec<bool> = (0..count).map(|_| random.chance(foreign.unwrap_or(0))).collect();
    for number in 0..count {
        let further = number.checked_sub(of_first_site).map(|it| (it, sites as u64 - 1));
        let (table, site) = further.map_or((number, 0), |(it, of)| (it / of, 1 + (it % of) as usize));
        let home = if one_home || shares && site == 0 { 0 } else { table % gateways };
        let reports = random.chance(reported.unwrap_or(0));
        let like = a_route(table + 1, &[]);
        policy.routes.push(Route {
            id: RouteId(format!("private-{site}-{table}")),
            resource: like.resource.at(like.table(), destinations[site]),
            paths: (0..gateways).map(|step| path(site, 1 + (home + step) % gateways)).collect(),
            drift: if reports { DriftAction::Report } else { DriftAction::Repair },
            role: accounts[table as usize].then(role),
            ..like
        });
    }
}

/// For the timeline.
pub fn describe(policy: &Policy) -> String {
    let count = |test: fn(&Route) -> bool| policy.routes.iter().filter(|route| test(route)).count();
    let of_paths = policy.probes.iter().filter(|probe| !matches!(probe.subject, Subject::Gateway(_)));
    let probes: Vec<_> =
        of_paths.map(|it| format!("{} {:?} {:?} {}", it.id, it.kind, it.role, it.target)).collect();
    format!(
        "{} sites, {} addresses, {} routes ({} found by tags, {} in another account, {} whose drift is only reported); {}",
        policy.paths.len() / policy.gateways.len(),
        count(|route| route.address().is_some()),
        count(|route| route.is_in_table()),
        count(|route| route.selected_by.is_some()),
        count(|route| route.role.is_some()),
        count(|route| route.drift == DriftAction::Report),
        probes.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_accepts_what_is_drawn_and_all_sizes_occur() {
        let (mut sites, mut most_routes) = (BTreeSet::new(), 0);
        for seed in 0..400 {
            let given = Given {
                nodes: Nodes::of_seed(seed),
                address: false,
                routes: None,
                everyday: seed >= 200,
                bgp: false,
                forwarded: seed >= 300,
                recommended: seed >= 380,
            };
            let policy = draw(seed, given);
            assert_eq!(policy.errors(), [], "seed {seed}: {}", describe(&policy));
            let gateways = policy.gateways.len();
            sites.insert((policy.paths.len() / gateways, gateways, policy.addresses().count()));
            most_routes = most_routes.max(policy.routes.len());
        }
        assert_eq!(sites.len(), 3 * SITES, "{sites:?}");
        assert!(most_routes > MANY_ROUTES, "{most_routes}");
    }
}
