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
use crate::netlink::rules::Rule;
use crate::netlink::tables::{self, RouteType};
use crate::netlink::{Netlink, connections, interface, rules};
use crate::route::{KernelRoute, Net, PROTOCOL, contains};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The network interface of the link.
pub const LINK: &str = "detour";

/// The kernel's routing table of detours.
pub const DETOURS_TABLE: u32 = 7_400;

/// The tables with a gateway's usual routes: `main`, and that of strongSwan.
const USUAL_TABLES: [u32; 2] = [254, 220];

/// What the table of detours has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DetourRoutes {
    /// For each destination, the address of another gateway on the link.
    pub through: BTreeMap<Net, Ipv4Addr>,
    /// Parts of these destinations that take no detour.
    pub spared: BTreeSet<Net>,
}

fn route(destination: Net, via: Ipv4Addr) -> KernelRoute {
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
    Ok(DetourRoutes {
        through,
        spared: tables::destinations(DETOURS_TABLE, RouteType::Throw, |_| true).await?,
    })
}

/// Changes the detours that the kernel has into the wanted ones. New routes are added before old ones are removed, so that packets always
/// find one. What is spared is so before a detour begins, and until it has ended.
///
/// # Errors
/// The kernel refused. Some routes may have changed.
pub async fn set_detours(present: &DetourRoutes, wanted: &DetourRoutes) -> Result<(), KernelError> {
    for network in wanted.spared.difference(&present.spared) {
        tables::set_throw(DETOURS_TABLE, *network, true).await?;
    }
    let missing =
        |of: &DetourRoutes, (destination, via): (&Net, &Ipv4Addr)| of.through.get(destination) != Some(via);
    for (destination, via) in wanted.through.iter().filter(|it| missing(present, *it)) {
        Netlink.append(&route(*destination, *via)).await?;
    }
    for (destination, via) in present.through.iter().filter(|it| missing(wanted, *it)) {
        Netlink.remove(&route(*destination, *via)).await?;
    }
    for network in present.spared.difference(&wanted.spared) {
        tables::set_throw(DETOURS_TABLE, *network, false).await?;
    }
    Ok(())
}

/// The parts of these destinations to which the kernel has routes, also such that refuse packets.
///
/// # Errors
/// They can't be read, or are too many.
pub async fn routed_within(destinations: &[Net]) -> Result<BTreeSet<Net>, KernelError> {
    let mut routed = BTreeSet::new();
    for table in USUAL_TABLES {
        let wide = destinations.to_vec();
        let is_part = move |network| wide.iter().any(|wide| contains(*wide, network));
        routed.append(&mut tables::destinations(table, RouteType::Unspec, is_part).await?);
    }
    Ok(routed)
}

/// A host in one of these destinations to which this gateway masquerades a connection. Over another gateway, the connection would get
/// another source address, and the host would reset it. `left_out`: the networks that take no detour anyway.
///
/// # Errors
/// The kernel's connections can't be read.
pub async fn masquerades(destinations: &[Net], left_out: &[Net]) -> Result<Option<Ipv4Addr>, KernelError> {
    let (destinations, left_out) = (destinations.to_vec(), left_out.to_vec());
    // The most specific network decides.
    let longest =
        |networks: &[Net], host| networks.iter().filter(|it| contains(**it, (host, 32))).map(|it| it.1).max();
    connections::translated(move |host| longest(&destinations, host) > longest(&left_out, host)).await
}

/// Checks that what comes over the link for these destinations finds a route into a tunnel.
///
/// # Errors
/// It does not. The text says what is missing.
pub async fn check_own_tunnels(destinations: &[Net]) -> Result<(), String> {
    let rules = rules::all().await.map_err(|error| error.to_string())?;
    for &destination in destinations {
        let of_link =
            rules.iter().filter(|it| it.from_interface.as_deref() == Some(LINK) && it.covers(destination));
        let (address, length) = destination;
        let mut missing =
            Some(format!("no routing rule leads packets for {address}/{length} from the link into a tunnel"));
        for table in of_link.map_while(|rule| rule.table) {
            let overlaps = move |it| contains(it, destination) || contains(destination, it);
            let found = tables::destinations(table, RouteType::Unicast, overlaps)
                .await
                .map_err(|error| error.to_string())?;
            let lacks = format!(
                "table {table} has no route to {address}/{length}, so the detours of other gateways would end here"
            );
            missing = missing.and(found.is_empty().then_some(lacks));
        }
        missing.map_or(Ok(()), Err)?;
    }
    Ok(())
}

/// Those of these destinations for which a detour would work, without a loop and without reaching another site. `own` is this host's address
/// in the VPC.
///
/// # Errors
/// There is none. The text says what is missing.
pub async fn check_link(destinations: &[Net], own: Option<Ipv4Addr>) -> Result<Vec<Net>, String> {
    interface(LINK).map_err(|error| error.to_string())?;
    let rules = rules::all().await.map_err(|error| error.to_string())?;
    let (mut ready, mut missing, mut read) = (Vec::new(), None, BTreeMap::new());
    for &destination in destinations {
        match is_ready(&rules, destination, own) {
            Ok(named) if has_another_way(destination, named, &mut read).await? => {
                let (address, length) = destination;
                missing.get_or_insert(format!(
                    "{address}/{length} has a route of its own, and no routing rule for the link names it"
                ));
            }
            Ok(_) => ready.push(destination),
            Err(why) => drop(missing.get_or_insert(why)),
        }
    }
    missing.filter(|_| ready.is_empty()).map_or(Ok(ready), Err)
}

/// Whether a part of the network that a rule names has a route of its own. Over the link, its packets would enter the tunnel of the whole.
/// `read`: the routes within each such network, so that they are read once for all its parts.
async fn has_another_way(
    part: Net,
    named: Option<Net>,
    read: &mut BTreeMap<Net, BTreeSet<Net>>,
) -> Result<bool, String> {
    let Some(whole) = named.filter(|named| *named != part) else { return Ok(false) };
    let routed = match read.entry(whole) {
        Entry::Occupied(known) => known.into_mut(),
        Entry::Vacant(new) => new.insert(routed_within(&[whole]).await.map_err(|error| error.to_string())?),
    };
    Ok(routed.iter().any(|route| *route != whole && contains(*route, part)))
}

/// Returns the network that the refusing rule names.
fn is_ready(rules: &[Rule], destination: Net, own: Option<Ipv4Addr>) -> Result<Option<Net>, String> {
    let leaves = rules.iter().find(|rule| rule.table == Some(DETOURS_TABLE));
    let leaves = leaves.ok_or_else(|| format!("no routing rule uses the table {DETOURS_TABLE}"))?;
    let refuses = |rule: &&Rule, network: Net| {
        rule.refuses && rule.from_interface.as_deref() == Some(LINK) && rule.covers(network)
    };
    // Before a packet leaves over the link, the reverse path filter looks up the way back to its sender, as if the answer came over the link.
    if own.is_some_and(|own| rules.iter().any(|rule| refuses(&rule, (own, 32)))) {
        let why = "a routing rule also refuses packets for the VPC that come over the link, and so the kernel drops each detour. \
                   Let it name the site's networks";
        return Err(why.to_owned());
    }
    match rules.iter().find(|rule| refuses(rule, destination)) {
        Some(refuses) if refuses.priority < leaves.priority => Ok(refuses.to),
        _ => {
            let (address, length) = destination;
            Err(format!("no routing rule refuses packets for {address}/{length} that come over the link"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::rules::proves;

    const SITE: Net = (Ipv4Addr::new(10, 10, 0, 0), 16);

    #[test]
    fn a_detour_needs_a_rule_that_refuses_what_comes_over_the_link() {
        proves("detour.no-loop");
        let refuses = Rule {
            priority: 91,
            table: None,
            refuses: true,
            from_interface: Some(LINK.to_owned()),
            to: Some(SITE),
        };
        let leaves =
            Rule { priority: 92, table: Some(DETOURS_TABLE), refuses: false, from_interface: None, to: None };
        let check = |rules: &[&Rule], destination| {
            let rules: Vec<_> = rules.iter().map(|rule| (*rule).clone()).collect();
            is_ready(&rules, destination, Some([172, 16, 1, 157].into()))
        };
        assert_eq!(check(&[&refuses, &leaves], SITE), Ok(Some(SITE)));
        assert_eq!(
            check(&[&refuses, &leaves], ([10, 10, 4, 0].into(), 24)),
            Ok(Some(SITE)),
            "a part of the site"
        );
        assert!(check(&[&refuses], SITE).unwrap_err().contains("table 7400"));
        for (rules, destination) in [
            (vec![&leaves], SITE),
            (vec![&leaves, &Rule { priority: 93, ..refuses.clone() }], SITE),
            (vec![&leaves, &Rule { from_interface: None, ..refuses.clone() }], SITE),
            (vec![&leaves, &refuses], ([10, 11, 0, 0].into(), 16)),
            (vec![&leaves, &refuses], ([10, 0, 0, 0].into(), 8)),
        ] {
            let refused = check(&rules, destination).unwrap_err();
            assert!(refused.contains("over the link"), "{refused}");
        }
        let everything = Rule { to: None, ..refuses };
        assert!(check(&[&everything, &leaves], SITE).unwrap_err().contains("for the VPC"));
    }
}
