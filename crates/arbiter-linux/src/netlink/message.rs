//! Routes as netlink messages.

use super::request::damaged;
use crate::route::KernelRoute;
use ipnet::Ipv4Net;
use nix::libc::NETLINK_ROUTE;
use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_core::{NlasIterator, Parseable, parse_u32};
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteProtocol, RouteType,
};
use rtnetlink::sys::Socket;
use rustix::net::netdevice::{index_to_name, name_to_index};
use std::io;
use std::net::Ipv4Addr;

/// The fixed part of a route message (`struct rtmsg`).
const HEADER: usize = 12;

/// The attributes that [`summary`] reads (`RTA_DST` and `RTA_TABLE`).
const DESTINATION: u16 = 1;
const TABLE: u16 = 15;

/// What is read of every route. To read the whole message takes ten times as long.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    pub table: u32,
    pub destination: Ipv4Net,
    pub protocol: u8,
    pub type_of_service: u8,
}

impl Summary {
    /// Whether the kernel has made it for the network of an interface's address.
    pub fn is_connected(&self) -> bool {
        RouteProtocol::from(self.protocol) == RouteProtocol::Kernel
    }
}

/// `None` if the message is damaged.
pub(super) fn summary(message: &[u8]) -> Option<Summary> {
    let header = RouteHeader::parse(message).ok()?;
    let mut summary = Summary {
        table: u32::from(header.table),
        // A default route has no address.
        destination: Ipv4Net::new(Ipv4Addr::UNSPECIFIED, header.destination_prefix_length).ok()?,
        protocol: header.protocol.into(),
        type_of_service: header.tos,
    };
    for attribute in NlasIterator::new(message.get(HEADER..)?).ok()? {
        match attribute.kind_bare() {
            DESTINATION => {
                let address = <[u8; 4]>::try_from(attribute.value()).ok()?;
                summary.destination = Ipv4Net::new(address.into(), header.destination_prefix_length).ok()?;
            }
            TABLE => summary.table = parse_u32(attribute.value()).ok()?,
            _ => {}
        }
    }
    Some(summary)
}

/// Reads a route. `None` if it is not an IPv4 unicast route with at most one next hop.
pub(super) fn read(message: &[u8]) -> io::Result<Option<KernelRoute>> {
    let message = RouteMessage::parse(message).map_err(damaged)?;
    if message.header.kind != RouteType::Unicast {
        return Ok(None);
    }
    let network =
        |address| Ipv4Net::new(address, message.header.destination_prefix_length).map_err(io::Error::other);
    let mut route = KernelRoute {
        table: u32::from(message.header.table),
        destination: network(Ipv4Addr::UNSPECIFIED)?,
        via: None,
        dev: None,
        metric: 0,
        protocol: message.header.protocol.into(),
    };
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(RouteAddress::Inet(address)) => {
                route.destination = network(*address)?
            }
            RouteAttribute::Gateway(RouteAddress::Inet(address)) => route.via = Some(*address),
            // The interface may be gone by now, and the route with it.
            RouteAttribute::Oif(index) => route.dev = interface_name(*index).ok(),
            RouteAttribute::Priority(metric) => route.metric = *metric,
            RouteAttribute::Table(table) => route.table = *table,
            _ => {}
        }
    }
    Ok(Some(route))
}

/// Builds the message of a route.
pub(super) fn write(route: &KernelRoute) -> io::Result<RouteMessage> {
    let mut message = RouteMessageBuilder::<Ipv4Addr>::new_static()
        .table_id(route.table)
        .destination_prefix(route.destination.addr(), route.destination.prefix_len())
        .priority(route.metric)
        .protocol(RouteProtocol::from(route.protocol));
    if let Some(via) = route.via {
        message = message.gateway(via);
    }
    if let Some(dev) = &route.dev {
        message = message.output_interface(interface(dev)?);
    }
    Ok(message.build())
}

/// The number of a network interface.
pub(crate) fn interface(name: &str) -> io::Result<u32> {
    let index = name_to_index(any_socket()?, name);
    index.map_err(|_| io::Error::other(format!("there is no interface `{name}`")))
}

/// The name of a network interface.
pub(super) fn interface_name(index: u32) -> io::Result<String> {
    Ok(index_to_name(any_socket()?, index)?)
}

/// The kernel translates the names of interfaces for any socket.
fn any_socket() -> io::Result<Socket> {
    Socket::new(NETLINK_ROUTE)
}
