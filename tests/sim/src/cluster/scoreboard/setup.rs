//! Makes the policy and the surroundings of a cell, from the files that users get.
//!
//! The tests of `init` and of the stack keep the files in `tests/sim/installations` equal to what these write.

use super::cell::{Cell, Filtering, Installation, SiteKind, Users};
use super::events::{Trouble, USERS_RETURN_MS};
use super::play::SETTLED_MS;
use crate::cluster::counters::Counters;
use crate::cluster::installation::PROBED_HOST;
use crate::cluster::lines::Lines;
use crate::cluster::packets::{LinkSetup, host};
use crate::cluster::policy::{DIRECT_LINE, gateway_address};
use crate::cluster::sites::{Routers, Site, bgp_networks, gateways_in_order, subnets};
use crate::cluster::surroundings::Surroundings;
use crate::cluster::traffic::Line;
use arbiter_core::destination::Destination;
use arbiter_core::ids::{InstanceId, PathId, ProbeId, RouteId};
use arbiter_core::policy::{Policy, Probe, ProbeKind, Receiver, ReceiverKind, Route, Subject};
use arbiter_reference::receiver;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;
use std::path::{Path, PathBuf};

/// Two hosts behind the routers.
pub const PING_TARGETS: [Ipv4Addr; 2] = [host(0, 20), host(0, 21)];

/// A router that pings every 5 s gives a tunnel up after 5 to 10 s, and takes it again with its next ping.
pub const PINGS_FALL_MS: u64 = 7_500;
const PINGING: Routers = Routers::Track { fall_ms: PINGS_FALL_MS, rise_ms: 2_500 };
const PINGING_SLOWLY: Routers = Routers::Track { fall_ms: 40_000, rise_ms: 2_500 };

const SECOND_SITE: &str = "10.20.0.0/16";

const LINE: Line = Line { capacity_kbit: 50_000, queue_ms: 30, round_trip_ms: 30, steady_kbit: 0 };

/// What a subnet with users sends each second.
const PACKETS: u64 = 60;

/// When late users send nothing. It is long enough for the cluster to take their routes for idle.
const QUIET_MS: Range<u64> = 10_000..SETTLED_MS + USERS_RETURN_MS;

/// What `docs/bfd.md` tells users to add.
const BFD: &str = r#"
[[probe]]
name = "bfd-1"
path = "tunnel-1"
kind = "bfd"
target = "169.254.100.1"
source = "169.254.100.2"

[[probe]]
name = "bfd-2"
path = "tunnel-2"
kind = "bfd"
target = "169.254.200.1"
source = "169.254.200.2"
"#;

/// The same of `docs/bgp.md`.
const BGP: &str = r#"
[bgp]
asn = 64512
peer_asn = 65000
networks = ["172.16.0.0/16"]
"#;

pub struct Setup {
    cell: Cell,
    pub policy: Policy,
    has_detours: bool,
}

impl Setup {
    pub fn of(cell: Cell) -> io::Result<Self> {
        let file = file_of(cell);
        let text = arbiter_config::read(&file).map_err(io::Error::other)? + &additions(cell);
        let config = arbiter_config::parse(&file, &text, "witness").map_err(io::Error::other)?.config;

        let mut policy = config.policy;
        move_into_simulation(&mut policy, cell);
        add_subnets(&mut policy, cell.subnets);
        if cell.site == SiteKind::TwoSites {
            add_second_site(&mut policy);
        }
        // A node of the simulation records outages only if it has somebody to tell.
        let url = Some("https://example.org/alerts".to_owned());
        policy.receivers.push(Receiver { url, ..receiver("pager", ReceiverKind::Webhook) });

        Ok(Self { cell, policy, has_detours: config.local.detour.is_some() })
    }

    pub fn with_cluster(&self) -> Surroundings {
        let link = match self.cell.site {
            SiteKind::Masquerade => LinkSetup::Masquerading,
            _ if self.cell.event.has_closed_link => LinkSetup::Firewalled,
            _ => LinkSetup::Sound,
        };
        let counters = match self.cell.users {
            Users::Idle => Counters::steady(0, false),
            Users::Connecting => Counters::steady(PACKETS, true),
            Users::Calling => Counters::steady(PACKETS, false),
        };
        let quiet_ms = if self.cell.event.has_late_users { QUIET_MS } else { 0..0 };

        Surroundings {
            lines: Some(self.lines(self.site())),
            link: self.has_detours.then_some(link),
            lends_addresses: true,
            counters: Some(counters.quiet_during(quiet_ms)),
        }
    }

    /// Routers that need the cluster to tell them of a dead tunnel get the benefit of the doubt: they find out as fast as with BFD.
    pub fn with_static_routes(&self) -> Surroundings {
        let mut site = self.site();
        if site.speaks_bgp() && !self.cell.event.ignores_signal() {
            site = Site { routers: Routers::SpeakBfd, has_sessions: true, bgp_networks: [].into(), ..site };
        }
        Surroundings { lines: Some(self.lines(site)), link: None, lends_addresses: false, counters: None }
    }

    fn lines(&self, site: Site) -> Lines {
        let second = if self.cell.site == SiteKind::TwoSites { site.clone() } else { Site::default() };
        Lines::new([site, second, Site::default()], &self.policy)
    }

    fn site(&self) -> Site {
        let policy = &self.policy;
        let has_sessions = matches!(
            self.cell.site,
            SiteKind::Bfd | SiteKind::Bgp | SiteKind::DirectConnect | SiteKind::TwoSites
        ) && policy.probes.iter().any(|probe| probe.kind == ProbeKind::Bfd);
        let routers = match self.cell.site {
            _ if self.cell.event.ignores_signal() => Routers::NeverLearn,
            _ if has_sessions => Routers::SpeakBfd,
            SiteKind::Pings if self.cell.event.has_slow_routers => PINGING_SLOWLY,
            SiteKind::Pings | SiteKind::DrilledPings => PINGING,
            SiteKind::Masquerade => Routers::SeeOnlyGateways,
            SiteKind::Address => Routers::HaveOneTunnel,
            SiteKind::Follower => Routers::Follow,
            _ => Routers::NeverLearn,
        };
        let return_routes =
            subnets(policy, 0).map(|route| (route.table().to_owned(), gateways_in_order(policy, route)));
        let bgp_networks = bgp_networks(policy, 0).unwrap_or_default();

        Site {
            line: LINE,
            routers,
            has_sessions,
            has_firewalls: self.cell.filtering == Filtering::Firewalls,
            return_routes: return_routes.collect(),
            falls_back_to_bfd: has_sessions && !bgp_networks.is_empty(),
            bgp_networks,
        }
    }
}

fn file_of(cell: Cell) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let variant = match cell.site {
        SiteKind::DirectConnect => return folder.join("../../deploy/direct-connect.example.toml"),
        _ if cell.installation == Installation::Example => return folder.join("../../cluster.example.toml"),
        SiteKind::Bgp => "-bgp",
        SiteKind::Address => "-address",
        _ => "",
    };
    folder.join(format!("installations/{}{variant}.toml", super::cell::name(cell.installation)))
}

/// The stack has BFD by default, at each site.
fn additions(cell: Cell) -> String {
    match (cell.installation, cell.site) {
        (Installation::Example, SiteKind::Bgp) => [BFD, BGP].concat(),
        (
            Installation::Example | Installation::Init | Installation::InitHost,
            SiteKind::Bfd | SiteKind::TwoSites,
        ) => BFD.to_owned(),
        _ => String::new(),
    }
}

/// The simulated world knows each host by its address. Nothing else of a probe changes.
fn move_into_simulation(policy: &mut Policy, cell: Cell) {
    let before = policy.clone();
    let has_two_targets = cell.event.troubles().any(|trouble| trouble == Trouble::FirstTargetDown);
    for probe in &mut policy.probes {
        probe.target = simulated_target(&before, probe).map_or(probe.target, Into::into);
        if has_two_targets && probe.measures().is_some() {
            probe.target = PING_TARGETS[0].into();
            probe.other_targets = vec![PING_TARGETS[1].into()];
        }
    }
    if let Some(forwarded) = &mut policy.forwarded_probes {
        forwarded.hosts = forwarded.hosts.iter().map(|_| host(0, PROBED_HOST)).collect();
    }

    // A real node reads these from EC2.
    for machine in policy.machines_mut().filter(|machine| !machine.has_instance()) {
        machine.instance = InstanceId(format!("i-f{}", machine.node));
    }
}

fn simulated_target(policy: &Policy, probe: &Probe) -> Option<Ipv4Addr> {
    Some(match &probe.subject {
        Subject::Gateway(id) => gateway_address(policy.machines().find(|machine| machine.id == *id)?.node.0),
        Subject::Path(id) if policy.address_of(id).is_some() => host(0, 1),
        Subject::Path(id) => host(0, u8::try_from(policy.node_of_path(id).unwrap_or(DIRECT_LINE).0).ok()?),
        Subject::Route(_) => host(0, PROBED_HOST),
    })
}

/// The further ones are like the first two, in turn.
fn add_subnets(policy: &mut Policy, count: usize) {
    let first: Vec<Route> = subnets(policy, 0).cloned().collect();
    for (number, like) in (1..=count).zip(first.iter().cycle()).skip(first.len()) {
        let network = Destination::parse(&format!("172.16.{}.0/24", 100 + number)).ok();
        policy.routes.push(Route {
            id: RouteId(format!("private-{number}")),
            resource: like.resource.at(format!("rtb-{number:08}"), like.destination()),
            subnets: network.filter(|_| !like.subnets.is_empty()).into_iter().collect(),
            ..like.clone()
        });
    }
}

/// It is like the first one, with tunnels of its own.
fn add_second_site(policy: &mut Policy) {
    let first = policy.clone();
    let second = |path: &PathId| PathId(format!("{path}-b"));

    for mut path in first.paths.iter().cloned() {
        path.id = second(&path.id);
        policy.paths.push(path);
    }
    for probe in &first.probes {
        let (Subject::Path(path), IpAddr::V4(target)) = (&probe.subject, probe.target) else { continue };
        policy.probes.push(Probe {
            id: ProbeId(format!("{}-b", probe.id)),
            subject: Subject::Path(second(path)),
            target: host(1, target.octets()[3]).into(),
            ..probe.clone()
        });
    }
    for route in subnets(&first, 0) {
        policy.routes.push(Route {
            id: RouteId(format!("{}-b", route.id)),
            resource: route.resource.at(route.table(), SECOND_SITE),
            paths: route.paths.iter().map(second).collect(),
            ..route.clone()
        });
    }
    for forwarded in policy.forwarded_probes.iter_mut().filter(|forwarded| !forwarded.hosts.is_empty()) {
        forwarded.hosts.push(host(1, PROBED_HOST));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_policy_of_each_cell_is_valid_and_has_what_its_names_say() {
        for cell in Cell::all().unwrap() {
            let setup = Setup::of(cell).unwrap_or_else(|error| panic!("{cell}: {error}"));
            let (policy, site) = (&setup.policy, setup.site());

            assert_eq!(policy.errors(), [], "{cell}");
            assert_eq!(subnets(policy, 0).count(), cell.subnets, "{cell}");
            assert_eq!(site.speaks_bgp(), cell.site == SiteKind::Bgp, "{cell}");
            assert!(site.has_sessions || cell.site != SiteKind::Bfd, "{cell}");
            assert_eq!(policy.addresses().next().is_some(), cell.site == SiteKind::Address, "{cell}");
        }
    }
}
