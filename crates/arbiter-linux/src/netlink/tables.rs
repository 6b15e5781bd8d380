//! Routes of all types, by their destinations alone. Routes of the type `throw` send a packet on to the next routing rule.

use super::message::{self, Summary, interface};
use super::request::request;
use super::run;
use crate::kernel::KernelError;
use crate::route::PROTOCOL;
use ipnet::Ipv4Net;
use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE};
use rtnetlink::packet_route::RouteNetlinkMessage::{DelRoute, GetRoute, NewRoute};
use rtnetlink::packet_route::route::{RouteProtocol, RouteType};
use rustix::io::Errno;
use std::io;
use std::net::Ipv4Addr;

/// Which routes the kernel lists.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Routes<'a> {
    All,
    /// Those of all tables that lead through this interface.
    Through(&'a str),
    /// Those of the type `throw` in this table.
    ThrowsOf(u32),
}

/// Gives each of these routes to `take`. This blocks until the kernel has searched its tables.
pub(crate) fn each(routes: Routes<'_>, mut take: impl FnMut(Summary) -> io::Result<()>) -> io::Result<()> {
    let all = RouteMessageBuilder::<Ipv4Addr>::new_static().table_id(0).protocol(RouteProtocol::Unspec);
    let wanted = match routes {
        Routes::All => all.kind(RouteType::Unspec),
        Routes::Through(name) => match interface(name) {
            Ok(index) => all.kind(RouteType::Unicast).output_interface(index),
            // Its routes have gone with it.
            Err(_missing) => return Ok(()),
        },
        Routes::ThrowsOf(table) => all.kind(RouteType::Throw).table_id(table),
    };

    let listed = request(GetRoute(wanted.build()), NLM_F_DUMP, |route| {
        message::summary(route).map_or(Ok(()), &mut take)
    });
    match listed {
        // A table without routes does not exist.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// A route of the type `throw`. Another route with the same destination and type of service comes before it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Throw {
    pub table: u32,
    pub destination: Ipv4Net,
    /// 0 for all packets.
    pub type_of_service: u8,
}

/// Adds or removes it.
pub(crate) async fn set_throw(throw: Throw, exists: bool) -> Result<(), KernelError> {
    let Throw { table, destination, type_of_service } = throw;
    run(format!("changing throw {destination} table {table}"), move || {
        let route = RouteMessageBuilder::<Ipv4Addr>::new_static()
            .table_id(table)
            .destination_prefix(destination.addr(), destination.prefix_len());
        let mut route = route.kind(RouteType::Throw).priority(1).protocol(PROTOCOL.into()).build();
        route.header.tos = type_of_service;

        let (message, flags) =
            if exists { (NewRoute(route), NLM_F_CREATE | NLM_F_REPLACE) } else { (DelRoute(route), 0) };
        match request(message, NLM_F_ACK | flags, |_| Ok(())) {
            // It was removed before.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::SRCH) => Ok(()),
            result => result,
        }
    })
    .await
}
