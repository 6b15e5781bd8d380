//! Routes of all types, by their destinations alone. Routes of the type `throw` send a packet on to the next routing rule.

use super::request::request;
use super::{READING, message, run};
use crate::kernel::KernelError;
use crate::route::{Net, PROTOCOL};
use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE};
use rtnetlink::packet_route::RouteNetlinkMessage::{DelRoute, GetRoute, NewRoute};
pub(crate) use rtnetlink::packet_route::route::RouteType;
use rustix::io::Errno;
use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;

/// The most destinations that are read. Each may need a route of ours, and a detour must begin within milliseconds.
const DESTINATIONS_MAX: usize = 1_000;

/// The wanted destinations for which a table has a route of this type. `Unspec` stands for all types.
pub(crate) async fn destinations(
    table: u32,
    kind: RouteType,
    is_wanted: impl Fn(Net) -> bool + Send + 'static,
) -> Result<BTreeSet<Net>, KernelError> {
    run(READING, move || {
        let mut wanted = RouteMessageBuilder::<Ipv4Addr>::new().table_id(table).kind(kind).build();
        wanted.header.protocol = 0.into();
        let mut found = BTreeSet::new();
        let read = request(GetRoute(wanted), NLM_F_DUMP, |route| {
            found.extend(message::summary(route).map(|it| it.destination).filter(|it| is_wanted(*it)));
            let too_many = || {
                io::Error::other(format!(
                    "table {table} has more than {DESTINATIONS_MAX} routes into the site's networks"
                ))
            };
            if found.len() > DESTINATIONS_MAX { Err(too_many()) } else { Ok(()) }
        });
        match read {
            // A table without routes does not exist.
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(found),
        }
    })
    .await
}

/// Adds or removes a route of the type `throw`. Another route to the same destination comes before it.
pub(crate) async fn set_throw(table: u32, (address, length): Net, exists: bool) -> Result<(), KernelError> {
    run(format!("changing throw {address}/{length} table {table}"), move || {
        let route =
            RouteMessageBuilder::<Ipv4Addr>::new().table_id(table).destination_prefix(address, length);
        let route = route.kind(RouteType::Throw).priority(1).protocol(PROTOCOL.into()).build();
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
