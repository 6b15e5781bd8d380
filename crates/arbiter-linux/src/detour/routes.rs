//! The kernel routes of detours: while a gateway's own tunnel fails, packets for the site go over a link to another gateway.
//!
//! `arbiterctl tunnels render` writes the script that prepares the link. It makes these rules, and the kernel follows the first one that
//! has an answer:
//!
//! ```text
//!  from the link, to the site ──► the gateway's own tunnel
//!  from the link, to the site ──► refused
//!  from any other interface   ──► the table of detours, which is empty as long as the tunnel works
//! ```
//!
//! So a packet takes at most one detour, and a failover is one change of a route.

use crate::kernel::{Kernel, KernelError};
use crate::netlink::tables::{self, Routes, Throw};
use crate::netlink::way::Way;
use crate::netlink::{Netlink, connections, run};
use crate::route::{KernelRoute, PROTOCOL};
use crate::ways::{Arrival, LINK, WITHOUT_DETOUR, samples};
use ipnet::Ipv4Net;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;

/// The kernel's routing table of detours.
pub const DETOURS_TABLE: u32 = 7_400;

/// What the table of detours has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DetourRoutes {
    /// For each destination, the address of another gateway on the link.
    pub through: BTreeMap<Ipv4Net, Ipv4Addr>,
    /// Parts of these destinations that take no detour.
    pub spared: BTreeSet<Ipv4Net>,
}

fn route(destination: Ipv4Net, via: Ipv4Addr) -> KernelRoute {
    KernelRoute {
        table: DETOURS_TABLE,
        destination,
        via: Some(via),
        dev: Some(LINK.to_owned()),
        metric: 0,
        protocol: PROTOCOL,
    }
}

/// The detours that the kernel has.
///
/// # Errors
/// They can't be read.
pub async fn present_detours() -> Result<DetourRoutes, KernelError> {
    let ours = Netlink.ours().await?.into_iter().filter(|route| route.table == DETOURS_TABLE);
    let through = ours.filter_map(|route| Some((route.destination, route.via?))).collect();
    Ok(DetourRoutes { through, spared: run("reading the table of detours", read_spared).await? })
}

fn read_spared() -> io::Result<BTreeSet<Ipv4Net>> {
    let mut spared = BTreeSet::new();
    tables::each(Routes::ThrowsOf(DETOURS_TABLE), |route| {
        if route.type_of_service != WITHOUT_DETOUR {
            spared.insert(route.destination);
        }
        Ok(())
    })?;
    Ok(spared)
}

/// Lets all packets for a part of a detour's destination pass the table.
const fn for_all(destination: Ipv4Net) -> Throw {
    Throw { table: DETOURS_TABLE, destination, type_of_service: 0 }
}

/// Lets the questions pass whether the gateway's own tunnel would take the packets.
const fn for_questions(destination: Ipv4Net) -> Throw {
    Throw { table: DETOURS_TABLE, destination, type_of_service: WITHOUT_DETOUR }
}

/// The detours of `these` that `others` lacks.
fn only_in<'a>(
    these: &'a DetourRoutes,
    others: &'a DetourRoutes,
) -> impl Iterator<Item = (Ipv4Net, Ipv4Addr)> + 'a {
    let all = these.through.iter().map(|(destination, via)| (*destination, *via));
    all.filter(|(destination, via)| others.through.get(destination) != Some(via))
}

/// Changes the detours that the kernel has into the wanted ones. New routes are added before old ones are removed, so that packets always
/// find one. What is spared is so before a detour begins, and until it has ended.
///
/// # Errors
/// The kernel refused, or it does not send the packets over the link all the same. Some routes may have changed.
pub async fn set_detours(present: &DetourRoutes, wanted: &DetourRoutes) -> Result<(), KernelError> {
    for network in wanted.spared.difference(&present.spared) {
        tables::set_throw(for_all(*network), true).await?;
    }
    for (destination, via) in only_in(wanted, present) {
        tables::set_throw(for_questions(destination), true).await?;
        Netlink.append(&route(destination, via)).await?;
    }

    for (destination, via) in only_in(present, wanted) {
        Netlink.remove(&route(destination, via)).await?;
        if !wanted.through.contains_key(&destination) {
            tables::set_throw(for_questions(destination), false).await?;
        }
    }
    for network in present.spared.difference(&wanted.spared) {
        tables::set_throw(for_all(*network), false).await?;
    }

    if wanted.through.is_empty() {
        return Ok(());
    }
    let wanted = wanted.clone();
    run("checking the detours", move || check_taken(&wanted)).await
}

/// Asks the kernel whether packets from the VPC really take these detours.
fn check_taken(detours: &DetourRoutes) -> io::Result<()> {
    let Some(arrival) = Arrival::from_vpc()? else { return Ok(()) };

    for to in detours.through.keys().copied().flat_map(samples) {
        if detours.spared.iter().any(|spared| spared.contains(&to)) {
            continue;
        }
        let instead = match arrival.way_with_detours(to)? {
            Way::Leaves { interface, .. } if interface == LINK => continue,
            Way::Stays => continue,
            Way::Leaves { interface, table, .. } => format!("table {table} sends them through {interface}"),
            Way::Refused => "the kernel refuses them".to_owned(),
        };
        return Err(io::Error::other(format!("packets for {to} don't take the link: {instead}")));
    }
    Ok(())
}

/// A host in one of these destinations to which this gateway masquerades a connection. Over another gateway, the connection would get
/// another source address, and the host would reset it. `left_out`: the networks that take no detour anyway.
///
/// # Errors
/// The kernel's connections can't be read.
pub async fn masquerades(
    destinations: &[Ipv4Net],
    left_out: &[Ipv4Net],
) -> Result<Option<Ipv4Addr>, KernelError> {
    let (destinations, left_out) = (destinations.to_vec(), left_out.to_vec());
    // The most specific network decides.
    let longest = |networks: &[Ipv4Net], host: Ipv4Addr| {
        networks.iter().filter(|network| network.contains(&host)).map(Ipv4Net::prefix_len).max()
    };
    connections::translated(move |host| longest(&destinations, host) > longest(&left_out, host)).await
}
