//! Where this host's kernel sends packets: its own, and those that it forwards. Probes, counters and detours all ask here.
//!
//! Only the kernel knows that, with its rules, tables, metrics and filters. Its routes and rules are read only to find packets that are
//! worth asking about. All functions block, for some microseconds with each question.

use crate::netlink::interface;
use crate::netlink::rules::{self, Rule};
use crate::netlink::tables::{self, Routes};
use crate::netlink::way::{self, Packet, Way};
use ipnet::{Ipv4Net, Ipv6Net};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

pub use arbiter_core::detour::LINK;

/// A reserved address. No host has a route for it but the default route.
const FAR_AWAY: Ipv4Addr = Ipv4Addr::new(240, 0, 0, 1);

/// Packets with this type of service take no detour. So the kernel can be asked what it would do without one, while one exists. It stands
/// for the code points `xxx111` of DSCP, which are reserved for experiments (RFC 2474, section 6).
pub const WITHOUT_DETOUR: u8 = 0x1c;

/// The most parts of a network, and the most kinds of arrival, that are tried. Together they make some 500 questions, or 30 ms.
const TRIED_MAX: usize = 16;

/// Where a packet goes that this host sends itself.
///
/// # Errors
/// The kernel can't be asked.
pub fn own_way(to: IpAddr, from: Option<IpAddr>) -> io::Result<Way> {
    way::of(&Packet { to, from, arrives_on: None, mark: 0, type_of_service: 0 })
}

/// Whether an interface can have several tunnels, as one of WireGuard can. Only root may ask which networks each has.
pub fn has_peers(interface: &str) -> bool {
    let folder = Path::new("/sys/class/net").join(interface);
    let events = std::fs::read_to_string(folder.join("uevent"));
    events.is_ok_and(|text| text.contains("DEVTYPE=wireguard")) || folder.join("tun_flags").exists()
}

/// Addresses that stand for a network. They are far from its ends, where routers, probed hosts and small subnets usually are.
pub(crate) fn samples(network: Ipv4Net) -> [Ipv4Addr; 2] {
    [0x5555_5555, 0xaaaa_aaaa]
        .map(|pattern| network.addr() | (Ipv4Addr::from_bits(pattern) & network.hostmask()))
}

/// How packets reach this host that it shall forward.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arrival {
    pub interface: String,
    from: Ipv4Addr,
    mark: u32,
}

impl Arrival {
    /// Packets from the VPC: they come over the interface of the default route, here with the address of its router. `None` if there is no
    /// such router, or if the default route leads into a tunnel.
    ///
    /// # Errors
    /// The kernel can't be asked.
    pub fn from_vpc() -> io::Result<Option<Self>> {
        let Way::Leaves { interface, via: Some(from), .. } = own_way(FAR_AWAY.into(), None)? else {
            return Ok(None);
        };
        Ok(way::is_ethernet(&interface)?.then_some(Self { interface, from, mark: 0 }))
    }

    /// Packets from the VPC that another gateway has sent over the link.
    pub(crate) fn from_link(from_vpc: Option<&Self>) -> Self {
        Self { interface: LINK.to_owned(), from: from_vpc.map_or(FAR_AWAY, |vpc| vpc.from), mark: 0 }
    }

    /// The interface through which such packets for this network leave, or those for its widest part that has a way. Not the link.
    pub(crate) fn exit_towards(&self, network: Ipv4Net) -> io::Result<Option<String>> {
        if let Some(exit) = self.exit_of_sample(network)? {
            return Ok(Some(exit));
        }
        for part in parts_of(network, &[Routes::All], &rules::read_all()?)? {
            if let Some(exit) = self.exit_of_sample(part)? {
                return Ok(Some(exit));
            }
        }
        Ok(None)
    }

    fn exit_of_sample(&self, network: Ipv4Net) -> io::Result<Option<String>> {
        Ok(self.way_into(network)?.interface().filter(|name| *name != LINK).map(str::to_owned))
    }

    /// Where such a packet for this network would go if there were no detour.
    ///
    /// # Errors
    /// The kernel can't be asked.
    pub fn way_into(&self, network: Ipv4Net) -> io::Result<Way> {
        self.way_to(samples(network)[0])
    }

    /// Where a packet for this IPv6 network would go that arrives on the same interface. No detour takes such packets.
    ///
    /// # Errors
    /// The kernel can't be asked.
    pub fn way_into_ipv6(&self, network: Ipv6Net) -> io::Result<Way> {
        let to = network.addr() | (Ipv6Addr::from_bits(u128::MAX / 3) & network.hostmask());
        way::of(&Packet { to: to.into(), from: None, ..self.packet(FAR_AWAY) })
    }

    pub(crate) fn way_to(&self, to: Ipv4Addr) -> io::Result<Way> {
        way::of(&Packet { type_of_service: WITHOUT_DETOUR, ..self.packet(to) })
    }

    pub(crate) fn way_with_detours(&self, to: Ipv4Addr) -> io::Result<Way> {
        way::of(&self.packet(to))
    }

    fn packet(&self, to: Ipv4Addr) -> Packet<'_> {
        Packet {
            to: to.into(),
            from: Some(self.from.into()),
            arrives_on: Some(&self.interface),
            mark: self.mark,
            type_of_service: 0,
        }
    }

    /// Whether the kernel forwards any packets for this network through one of these interfaces, if there is no detour. Packets for the
    /// hosts in `except` don't count.
    ///
    /// A host may route only parts of the network there, or only the packets of some senders. That is its owner's choice, and no fault.
    ///
    /// # Errors
    /// The kernel can't be asked.
    pub fn forwards(&self, network: Ipv4Net, interfaces: &[String], except: &[IpAddr]) -> io::Result<bool> {
        if self.forwards_sample(network, interfaces, except)? {
            return Ok(true);
        }

        let rules = rules::read_all()?;
        let routes: Vec<_> = interfaces.iter().map(|interface| Routes::Through(interface)).collect();
        let parts = parts_of(network, &routes, &rules)?;
        for arrival in self.and_those_named_by(&rules) {
            for part in std::iter::once(network).chain(parts.iter().copied()) {
                if arrival.forwards_sample(part, interfaces, except)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn forwards_sample(
        &self,
        network: Ipv4Net,
        interfaces: &[String],
        except: &[IpAddr],
    ) -> io::Result<bool> {
        for to in samples(network) {
            if except.contains(&to.into()) {
                continue;
            }
            let way = self.way_to(to)?;
            if interfaces.iter().any(|interface| way.interface() == Some(interface)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// This arrival, and one for each rule that selects packets by their sender, their interface or their mark.
    fn and_those_named_by(&self, rules: &[Rule]) -> Vec<Self> {
        let mut arrivals = vec![self.clone()];
        for rule in rules.iter().filter(|rule| selects_from_vpc(rule)) {
            let arrival = Self {
                interface: rule.from_interface.clone().unwrap_or_else(|| self.interface.clone()),
                from: rule.from.map_or(self.from, |senders| samples(senders)[0]),
                mark: rule.mark.unwrap_or(self.mark),
            };
            if arrivals.len() < TRIED_MAX && !arrivals.contains(&arrival) {
                arrivals.push(arrival);
            }
        }
        arrivals
    }
}

/// The parts of a network that a rule names, or one of these routes; the widest first. The network of an interface's
/// own address is none of them: the kernel restores that route by itself.
fn parts_of(network: Ipv4Net, routes: &[Routes<'_>], rules: &[Rule]) -> io::Result<Vec<Ipv4Net>> {
    let mut parts: Vec<Ipv4Net> = rules.iter().filter_map(|rule| rule.to).collect();
    parts.retain(|part| network.contains(part));

    for routes in routes {
        tables::each(*routes, |route| {
            if network.contains(&route.destination) && !route.is_connected() {
                parts.push(route.destination);
            }
            // A router can have a million routes.
            if parts.len() > 2 * TRIED_MAX {
                keep_widest(&mut parts);
            }
            Ok(())
        })?;
    }

    keep_widest(&mut parts);
    Ok(parts)
}

/// Whether the rule can be one for packets from the VPC.
fn selects_from_vpc(rule: &Rule) -> bool {
    match rule.from_interface.as_deref() {
        _ if rule.refuses => false,
        Some("lo" | LINK) => false,
        Some(name) => interface(name).is_ok(),
        None => true,
    }
}

fn keep_widest(parts: &mut Vec<Ipv4Net>) {
    parts.sort_by_key(|part| (part.prefix_len(), part.addr()));
    parts.dedup();
    parts.truncate(TRIED_MAX);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_are_in_both_halves_of_a_network() {
        let of = |address: [u8; 4], length| {
            samples(Ipv4Net::new_assert(address.into(), length)).map(|sample| sample.octets())
        };
        assert_eq!(of([10, 10, 0, 0], 16), [[10, 10, 85, 85], [10, 10, 170, 170]]);
        assert_eq!(of([10, 10, 3, 4], 30), [[10, 10, 3, 5], [10, 10, 3, 6]]);
        assert_eq!(of([10, 10, 3, 4], 32), [[10, 10, 3, 4]; 2]);
        assert_eq!(of([0; 4], 0), [[85; 4], [170; 4]]);
    }
}
