//! Forwarded probes in the kernel of this host.

use super::frames::Request;
use super::tap::{Seen, Tap};
use super::task::Wire;
use crate::interfaces::exit_of;
use arbiter_core::forwarded::{Due, ProbeKey, Sighting, Stage, far_end_probe};
use arbiter_core::ids::PathId;
use arbiter_core::policy::Policy;
use arbiter_linux::{Arrival, Way, WayChanges, own_way};
use futures::FutureExt as _;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::if_nametoindex;
use nix::sys::socket::LinkAddr;
use socket2::{Domain, Socket, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// What is sent through this interface arrives on the uplink. `arbiterd-inject.service` makes it.
const INJECTION: &str = "arbiter-inject";

/// Its MTU. No line to a site is expected to carry more.
const MTU_MAX: usize = 1_500;

/// The dynamic ports begin here (RFC 6335).
const FIRST_PORT: u16 = 49_152;

#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("it has no interface `{INJECTION}`")]
    NoInjection,
    #[error("it has no default route into the VPC")]
    NoUplink,
    #[error("{0} has no interface of its own, and policy-based tunnels are not supported")]
    NoTunnel(PathId),
    #[error("no packet socket can be opened ({0}): the unit needs CAP_NET_RAW and AF_PACKET")]
    NoSocket(io::Error),
    #[error("the kernel refuses a probe: {0}")]
    Kernel(#[from] io::Error),
}

/// For each path, the packets of forwarded probes that its tunnel has sent. They are no users' traffic. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Tally(Arc<Mutex<BTreeMap<PathId, u64>>>);

impl Tally {
    fn counts(&self) -> MutexGuard<'_, BTreeMap<PathId, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn of(&self, path: &PathId) -> u64 {
        self.counts().get(path).copied().unwrap_or_default()
    }
}

/// It must be used within a tokio runtime.
pub struct HostWire {
    tally: Tally,
    open: Option<Open>,
    exchanges: usize,
}

impl HostWire {
    pub const fn new(tally: Tally) -> Self {
        Self { tally, open: None, exchanges: 0 }
    }

    fn try_send(&mut self, policy: &Policy, due: Due, key: &ProbeKey) -> Result<(), Obstacle> {
        let open = match &mut self.open {
            Some(open) => open,
            closed => closed.insert(Open::new()?),
        };
        let mtu = open.course(policy, key)?.mtu;
        let uplink_mac = open.links.uplink.addr().ok_or(Obstacle::NoUplink)?;

        self.exchanges = self.exchanges.wrapping_add(1);
        let port = source_port(policy, &key.path, self.exchanges);
        let request = Request { key, number: due.number, port, uplink_mac, mtu };
        for packet in due.packets.iter() {
            open.tap.inject(&request.frame(packet)?, &open.links.injection)?;
        }
        Ok(())
    }
}

/// It is also the identifier of the pings. Each path has a range of its own: otherwise the requests through a standby would open a stateful
/// firewall there for the replies of the path in use, and hide asymmetric routing.
fn source_port(policy: &Policy, path: &PathId, exchange: usize) -> u16 {
    let mut ports = FIRST_PORT..=u16::MAX;
    let share = (ports.len() / policy.paths.len().max(1)).max(1);
    let place = policy.paths.iter().position(|other| other.id == *path).unwrap_or(0);

    ports.nth(place * share + exchange % share).unwrap_or(FIRST_PORT)
}

impl Wire for HostWire {
    fn send(&mut self, policy: &Policy, due: Due, key: &ProbeKey) -> Result<(), String> {
        let sent = self.try_send(policy, due, key);
        if sent.as_ref().is_err_and(|obstacle| !matches!(obstacle, Obstacle::NoTunnel(_))) {
            self.close();
        }
        sent.map_err(|obstacle| obstacle.to_string())
    }

    fn sightings(&mut self, keys: &[ProbeKey]) -> Vec<Sighting> {
        let Some(open) = &mut self.open else { return Vec::new() };
        open.courses.retain(|key, _| keys.binary_search(key).is_ok());

        match open.tap.read() {
            Ok(seen) => seen.iter().flat_map(|seen| open.sightings(seen, keys, &self.tally)).collect(),
            Err(error) => {
                tracing::warn!(%error, "the socket of the forwarded probes has failed, and is opened anew");
                self.close();
                Vec::new()
            }
        }
    }

    fn close(&mut self) {
        self.open = None;
    }
}

/// The sockets, and what the kernel has said since its last change.
struct Open {
    tap: Tap,
    changes: WayChanges,
    links: Links,
    courses: BTreeMap<ProbeKey, Course>,
}

impl Open {
    fn new() -> Result<Self, Obstacle> {
        let changes = WayChanges::subscribe()?;
        let links = Links::read()?;
        Ok(Self { tap: Tap::open().map_err(Obstacle::NoSocket)?, changes, links, courses: BTreeMap::new() })
    }

    fn course(&mut self, policy: &Policy, key: &ProbeKey) -> Result<Course, Obstacle> {
        if self.changes.changed().now_or_never().transpose()?.is_some() {
            self.links = Links::read()?;
            self.courses.values_mut().for_each(|course| course.is_outdated = true);
        }
        if let Some(course) = self.courses.get(key).filter(|course| !course.is_outdated) {
            return Ok(*course);
        }

        let course = Course::read(policy, key, &self.links)?;
        self.courses.insert(key.clone(), course);
        Ok(course)
    }

    fn sightings(&self, seen: &Seen, keys: &[ProbeKey], tally: &Tally) -> Vec<Sighting> {
        let Some(key) = keys.get(seen.what.number).filter(|key| key.target == seen.what.remote) else {
            return Vec::new();
        };
        let is_on_uplink = seen.interface == self.links.uplink.ifindex();
        let tunnel = self.courses.iter().find(|(_, course)| course.tunnel == seen.interface);
        if let Some((through, _)) = tunnel.filter(|_| seen.is_outgoing) {
            *tally.counts().entry(through.path.clone()).or_default() += 1;
        }

        let stages: &[Stage] = match (seen.what.is_reply, seen.is_outgoing) {
            (false, false) if is_on_uplink => &[Stage::Injected],
            (false, true) if tunnel.is_some() => &[Stage::Forwarded],
            (true, false) if self.is_on_link(key.source) => &[Stage::Returned, Stage::Delivered],
            (true, false) => &[Stage::Returned],
            (true, true) if tunnel.is_none() => &[Stage::Delivered],
            _ => &[],
        };
        stages
            .iter()
            .map(|&stage| Sighting { number: seen.what.number, packet: seen.what.packet, stage })
            .collect()
    }

    fn is_on_link(&self, source: Ipv4Addr) -> bool {
        self.courses.iter().any(|(key, course)| key.source == source && course.is_on_link)
    }
}

struct Links {
    uplink: LinkAddr,
    injection: LinkAddr,
}

impl Links {
    fn read() -> Result<Self, Obstacle> {
        let uplink = Arrival::from_vpc()?.ok_or(Obstacle::NoUplink)?.interface;
        let addresses: Vec<_> = getifaddrs().map_err(io::Error::from)?.collect();
        let link = |name: &str| {
            let mut own = addresses.iter().filter(|entry| entry.interface_name == name);
            own.find_map(|entry| entry.address?.as_link_addr().copied())
        };

        Ok(Self {
            uplink: link(&uplink).ok_or(Obstacle::NoUplink)?,
            injection: link(INJECTION).ok_or(Obstacle::NoInjection)?,
        })
    }
}

/// Where the packets of a probe should go.
#[derive(Debug, Clone, Copy)]
struct Course {
    /// The index of the tunnel's interface.
    tunnel: usize,
    mtu: usize,
    /// The source is in the gateway's own subnet. Nobody answers ARP for it, so a reply is followed only out of the tunnel.
    is_on_link: bool,
    is_outdated: bool,
}

impl Course {
    fn read(policy: &Policy, key: &ProbeKey, links: &Links) -> Result<Self, Obstacle> {
        let no_tunnel = || Obstacle::NoTunnel(key.path.clone());
        let name = exit_of(far_end_probe(policy, &key.path).ok_or_else(no_tunnel)?)?.ok_or_else(no_tunnel)?;
        let tunnel = if_nametoindex(name.as_str()).map_err(io::Error::from)? as usize;
        if tunnel == links.uplink.ifindex() {
            return Err(no_tunnel());
        }

        let mtu = mtu_towards(key.target, &name)?;
        let is_on_link = matches!(own_way(key.source.into(), None)?, Way::Leaves { via: None, .. });
        Ok(Self { tunnel, mtu: mtu.min(MTU_MAX), is_on_link, is_outdated: false })
    }
}

/// Connecting a UDP socket sends nothing.
fn mtu_towards(target: Ipv4Addr, interface: &str) -> io::Result<usize> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    socket.bind_device(Some(interface.as_bytes()))?;
    socket.connect(&SocketAddrV4::new(target, FIRST_PORT).into())?;
    Ok(rustix::net::sockopt::ip_mtu(&socket)? as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_reference::{tunnel, without_probes};
    use std::collections::BTreeSet;

    #[test]
    fn no_two_paths_use_the_same_port() {
        let policy = without_probes();
        let ports = |path: PathId| -> BTreeSet<u16> {
            (0..20_000).map(|exchange| source_port(&policy, &path, exchange)).collect()
        };

        let first = ports(tunnel(1));
        assert_eq!(first.len(), 8_192);
        assert!(first.is_disjoint(&ports(tunnel(2))));
    }
}
