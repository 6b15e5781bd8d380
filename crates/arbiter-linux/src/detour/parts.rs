//! The parts of a detour's destination that have ways of their own on this gateway. They may belong to other sites.

use super::routes::DETOURS_TABLE;
use crate::kernel::KernelError;
use crate::netlink::tables::{self, Routes};
use crate::netlink::{rules, run};
use crate::ways::{Arrival, LINK, has_peers, samples};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::io;

/// The kernel's table of this host's own addresses.
const LOCAL_TABLE: u32 = 255;

/// The most parts that are read. Each may need a route of ours, and a detour must begin within milliseconds.
const PARTS_MAX: usize = 1_000;

/// The parts of these destinations for which the kernel has routes or rules, also such that refuse packets. Left out are those whose packets
/// enter the same tunnel as the packets for the whole.
///
/// # Errors
/// They can't be read, or are too many.
pub async fn routed_within(destinations: &[Ipv4Net]) -> Result<BTreeSet<Ipv4Net>, KernelError> {
    let destinations = destinations.to_vec();
    run("reading the kernel's routes", move || read_routed_within(&destinations)).await
}

pub(super) fn read_routed_within(destinations: &[Ipv4Net]) -> io::Result<BTreeSet<Ipv4Net>> {
    let mut parts = named_within(destinations)?;
    let Some(from_vpc) = Arrival::from_vpc()? else { return Ok(parts) };

    for &whole in destinations {
        let inside: Vec<Ipv4Net> =
            parts.iter().copied().filter(|part| *part != whole && whole.contains(part)).collect();
        if inside.is_empty() {
            continue;
        }
        let Some(tunnel) = only_tunnel(whole, &from_vpc)? else { continue };
        for part in inside {
            if from_vpc.way_into(part)?.interface() == Some(&tunnel) {
                parts.remove(&part);
            }
        }
    }
    Ok(parts)
}

fn named_within(destinations: &[Ipv4Net]) -> io::Result<BTreeSet<Ipv4Net>> {
    let rules = rules::read_all()?;
    let of_others = rules.iter().filter(|rule| rule.from_interface.as_deref() != Some(LINK));
    let mut parts: BTreeSet<Ipv4Net> = of_others.filter_map(|rule| rule.to).collect();
    parts.retain(|part| is_within(destinations, *part));

    tables::each(Routes::All, |route| {
        if ![LOCAL_TABLE, DETOURS_TABLE].contains(&route.table) && is_within(destinations, route.destination)
        {
            parts.insert(route.destination);
        }
        if parts.len() > PARTS_MAX {
            return Err(io::Error::other(format!(
                "more than {PARTS_MAX} routes lead into the site's networks"
            )));
        }
        Ok(())
    })?;
    Ok(parts)
}

fn is_within(destinations: &[Ipv4Net], part: Ipv4Net) -> bool {
    destinations.iter().any(|whole| whole.contains(&part))
}

/// The interface through which packets from the link reach this network, if it is that of a single tunnel.
fn only_tunnel(network: Ipv4Net, from_vpc: &Arrival) -> io::Result<Option<String>> {
    let from_link = Arrival::from_link(Some(from_vpc));
    let [one, other] = samples(network);

    let way = from_link.way_to(one)?;
    let Some(interface) = way.interface() else { return Ok(None) };
    let takes_all = from_link.way_to(other)?.interface() == Some(interface);
    let is_single = interface != from_vpc.interface && !has_peers(interface);
    Ok((takes_all && is_single).then(|| interface.to_owned()))
}
