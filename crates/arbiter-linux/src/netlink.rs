//! Kernel routes over netlink.

pub(crate) mod changes;
pub(crate) mod connections;
mod message;
mod request;
pub(crate) mod rules;
mod subscription;
pub(crate) mod tables;
pub(crate) mod way;

use crate::kernel::{Changes, Kernel, KernelError};
use crate::route::{KernelRoute, PROTOCOL};
use crate::shadows::Shadows;
use async_trait::async_trait;
pub(crate) use message::interface;
use request::request;
use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_core::{NLM_F_ACK, NLM_F_APPEND, NLM_F_CREATE, NLM_F_DUMP, NLM_F_ECHO, NLM_F_EXCL};
use rtnetlink::packet_route::RouteNetlinkMessage::{DelRoute, GetRoute, NewRoute};
use rtnetlink::packet_route::route::{RouteProtocol, RouteType};
use rustix::io::Errno;
use std::io;
use std::net::Ipv4Addr;
use subscription::Subscription;

const READING: &str = "reading the kernel's routes";

/// The netlink routing socket.
#[derive(Debug, Clone, Copy, Default)]
pub struct Netlink;

/// Runs requests on a thread of their own: the kernel answers only after it has searched its tables, or after another
/// program has finished its change.
pub(crate) async fn run<T: Send + 'static>(
    what: impl Into<String>,
    requests: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, KernelError> {
    let result = tokio::task::spawn_blocking(requests).await;
    let result = result.unwrap_or_else(|broke_off| Err(io::Error::other(broke_off)));
    result.map_err(|why| KernelError { what: what.into(), why: why.to_string() })
}

/// Gives the message of each unicast route to `each`, of one table or all tables, and of one protocol or all protocols.
fn dump(
    table: Option<u32>,
    protocol: Option<u8>,
    each: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let protocol = protocol.map_or(RouteProtocol::Unspec, RouteProtocol::from);
    let wanted =
        RouteMessageBuilder::<Ipv4Addr>::new_static().table_id(table.unwrap_or(0)).protocol(protocol);
    match request(GetRoute(wanted.build()), NLM_F_DUMP, each) {
        // A table without routes does not exist.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[async_trait]
impl Kernel for Netlink {
    async fn ours(&self) -> Result<Vec<KernelRoute>, KernelError> {
        run(READING, || {
            let mut ours = Vec::new();
            dump(None, Some(PROTOCOL), |route| {
                ours.extend(message::read(route)?.filter(KernelRoute::is_ours));
                Ok(())
            })?;
            Ok(ours)
        })
        .await
    }

    async fn others(&self, mut shadows: Shadows) -> Result<Shadows, KernelError> {
        run(READING, move || {
            for table in shadows.tables() {
                dump(Some(table), None, |route| {
                    let sought = message::summary(route)
                        .is_some_and(|route| shadows.seeks(route.table, route.destination));
                    if sought && let Some(route) = message::read(route)? {
                        shadows.add(&route);
                    }
                    Ok(())
                })?;
            }
            Ok(shadows)
        })
        .await
    }

    async fn has(&self, route: &KernelRoute) -> Result<bool, KernelError> {
        let (what, route) = (format!("looking for {route}"), route.clone());
        run(what, move || {
            let mut message = message::write(&route)?;
            // Without NLM_F_CREATE the kernel changes nothing and says whether the route exists, as for `ip route test`.
            let mut flags = NLM_F_ACK;
            if route.via.is_none() {
                // Any route with this key. The kernel accepts this type without a next hop.
                flags |= NLM_F_EXCL;
                message.header.kind = RouteType::BlackHole;
            }
            match request(NewRoute(message), flags, |_| Ok(())) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(true),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
                result => result.map(|()| true),
            }
        })
        .await
    }

    async fn append(&self, route: &KernelRoute) -> Result<Option<KernelRoute>, KernelError> {
        let (what, route) = (format!("adding {route}"), route.clone());
        run(what, move || {
            let flags = NLM_F_ACK | NLM_F_CREATE | NLM_F_APPEND | NLM_F_ECHO;
            let mut added = None;
            let asked = request(NewRoute(message::write(&route)?), flags, |route| {
                added = message::read(route)?;
                Ok(())
            });
            match asked {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(None),
                result => result.map(|()| added),
            }
        })
        .await
    }

    async fn remove(&self, route: &KernelRoute) -> Result<(), KernelError> {
        let (what, route) = (format!("removing {route}"), route.clone());
        run(what, move || {
            match request(DelRoute(message::write(&route)?), NLM_F_ACK, |_| Ok(())) {
                // It was removed before.
                Err(error) if error.raw_os_error() == Some(Errno::SRCH.raw_os_error()) => Ok(()),
                result => result,
            }
        })
        .await
    }

    fn changes(&self) -> Result<Box<dyn Changes>, KernelError> {
        let opened = Subscription::new().map_err(|error| KernelError {
            what: "subscribing to the changes of routes".to_owned(),
            why: error.to_string(),
        });
        Ok(Box::new(opened?))
    }
}
