//! Asks the kernel where it would send a packet, as `ip route get` does. Nothing is sent, and no capability is needed.

use super::message::{interface, interface_name};
use super::request::{damaged, request};
use rtnetlink::packet_core::{NLM_F_ACK, Parseable};
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::RouteNetlinkMessage::{GetLink, GetRoute};
use rtnetlink::packet_route::link::{LinkHeader, LinkLayerType, LinkMessage};
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteFlags, RouteMessage, RouteType};
use rustix::io::Errno;
use std::io;
use std::net::{IpAddr, Ipv4Addr};

/// All that the kernel's choice depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Packet<'a> {
    pub to: IpAddr,
    pub from: Option<IpAddr>,
    /// `None` if this host sends the packet itself.
    pub arrives_on: Option<&'a str>,
    /// What a firewall has marked it with.
    pub mark: u32,
    pub type_of_service: u8,
}

/// What the kernel would do with a packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Way {
    Leaves {
        interface: String,
        /// The next router, if it has an IPv4 address.
        via: Option<Ipv4Addr>,
        /// The routing table that decides. Only for IPv4.
        table: u32,
    },
    /// It is for this host.
    Stays,
    /// A route or a rule refuses it, it has no route, or the host does not forward it.
    Refused,
}

impl Way {
    /// The interface through which the packet leaves.
    pub fn interface(&self) -> Option<&str> {
        match self {
            Self::Leaves { interface, .. } => Some(interface),
            Self::Stays | Self::Refused => None,
        }
    }
}

/// The kernel answers from memory, within microseconds.
pub(crate) fn of(packet: &Packet<'_>) -> io::Result<Way> {
    let mut way = Way::Refused;
    let asked = request(GetRoute(question(packet)?), NLM_F_ACK, |answer| {
        way = read(&RouteMessage::parse(answer).map_err(damaged)?)?;
        Ok(())
    });

    match asked {
        Err(error) if !is_refusal(&error) => Err(error),
        _ => Ok(way),
    }
}

fn question(packet: &Packet<'_>) -> io::Result<RouteMessage> {
    let (family, address_bits) = match packet.to {
        IpAddr::V4(_) => (AddressFamily::Inet, 32),
        IpAddr::V6(_) => (AddressFamily::Inet6, 128),
    };

    let mut message = RouteMessage::default();
    message.header.address_family = family;
    message.header.destination_prefix_length = address_bits;
    message.header.tos = packet.type_of_service;
    message.attributes.push(RouteAttribute::Destination(packet.to.into()));
    message.attributes.push(RouteAttribute::Mark(packet.mark));
    if packet.to.is_ipv4() {
        // Without this, each answer names the main table.
        message.header.flags = RouteFlags::LookupTable;
    }

    if let Some(from) = packet.from {
        message.header.source_prefix_length = address_bits;
        message.attributes.push(RouteAttribute::Source(from.into()));
    }
    if let Some(name) = packet.arrives_on {
        message.attributes.push(RouteAttribute::Iif(interface(name)?));
    }
    Ok(message)
}

fn read(answer: &RouteMessage) -> io::Result<Way> {
    if answer.header.kind != RouteType::Unicast {
        return Ok(Way::Stays);
    }

    let mut index = 0;
    let mut via = None;
    let mut table = u32::from(answer.header.table);
    for attribute in &answer.attributes {
        match attribute {
            RouteAttribute::Oif(number) => index = *number,
            RouteAttribute::Gateway(RouteAddress::Inet(address)) => via = Some(*address),
            RouteAttribute::Table(number) => table = *number,
            _ => {}
        }
    }
    Ok(Way::Leaves { interface: interface_name(index)?, via, table })
}

/// The errors that stand for a dropped packet: no route, `unreachable` or no forwarding, `prohibit`, `blackhole` or an impossible source,
/// the reverse path filter, and a kernel without IPv6.
fn is_refusal(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(
            Errno::NETUNREACH
                | Errno::HOSTUNREACH
                | Errno::ACCESS
                | Errno::INVAL
                | Errno::XDEV
                | Errno::OPNOTSUPP
        )
    )
}

/// The interfaces of tunnels are of other types.
pub(crate) fn is_ethernet(name: &str) -> io::Result<bool> {
    let mut wanted = LinkMessage::default();
    wanted.header.index = interface(name)?;

    let mut is_ethernet = false;
    request(GetLink(wanted), NLM_F_ACK, |link| {
        is_ethernet = LinkHeader::parse(link).map_err(damaged)?.link_layer_type == LinkLayerType::Ether;
        Ok(())
    })?;
    Ok(is_ethernet)
}
