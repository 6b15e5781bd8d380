//! Whether a gateway is prepared for detours: for its own, and for those of the others.

use super::parts::read_routed_within;
use super::routes::DETOURS_TABLE;
use crate::netlink::rules::{self, Rule};
use crate::netlink::tables::{self, Routes};
use crate::netlink::way::Way;
use crate::netlink::{interface, run};
use crate::ways::{Arrival, LINK, own_way, samples};
use ipnet::Ipv4Net;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;

const ASKING: &str = "asking the kernel for the ways of packets";

/// Checks that what comes over the link for these destinations enters a tunnel.
///
/// # Errors
/// It does not. The text says what is missing.
pub async fn check_own_tunnels(destinations: &[Ipv4Net]) -> Result<(), String> {
    let destinations = destinations.to_vec();
    let asked = run(ASKING, move || {
        for destination in destinations {
            if let Some(why) = why_lost_from_link(destination)? {
                return Ok(Err(why));
            }
        }
        Ok(Ok(()))
    });
    asked.await.map_err(|error| error.to_string())?
}

fn why_lost_from_link(destination: Ipv4Net) -> io::Result<Option<String>> {
    let from_vpc = Arrival::from_vpc()?;
    let from_link = Arrival::from_link(from_vpc.as_ref());

    let instead = match (from_link.exit_towards(destination)?, from_vpc) {
        (None, _) => "the kernel refuses them".to_owned(),
        // That is right only if the tunnel has no interface of its own. Then the packets from the VPC go there too.
        (Some(exit), Some(vpc))
            if exit == vpc.interface && vpc.exit_towards(destination)?.as_ref() != Some(&exit) =>
        {
            format!("they leave through {exit}")
        }
        (Some(_), _) => return Ok(None),
    };

    Ok(Some(format!(
        "no route leads packets for {destination} from the link into a tunnel, so the detours of other gateways would end here: {instead}"
    )))
}

/// Those of these destinations for which a detour would work, without a loop and without reaching another site. `own` is this host's address
/// in the VPC.
///
/// # Errors
/// There is none. The text says what is missing.
pub async fn check_link(destinations: &[Ipv4Net], own: Option<Ipv4Addr>) -> Result<Vec<Ipv4Net>, String> {
    interface(LINK).map_err(|error| error.to_string())?;
    let destinations = destinations.to_vec();
    run(ASKING, move || ready_among(&destinations, own)).await.map_err(|error| error.to_string())?
}

fn ready_among(destinations: &[Ipv4Net], own: Option<Ipv4Addr>) -> io::Result<Result<Vec<Ipv4Net>, String>> {
    if let Some(why) = why_pings_miss_the_link()? {
        return Ok(Err(why));
    }

    let mut host =
        Host { rules: rules::read_all()?, from_vpc: Arrival::from_vpc()?, own, routed: BTreeMap::new() };
    let mut ready = Vec::new();
    let mut first_obstacle = None;
    for &destination in destinations {
        match host.obstacle(destination)? {
            Some(why) => first_obstacle = first_obstacle.or(Some(why)),
            None => ready.push(destination),
        }
    }

    Ok(match first_obstacle {
        Some(why) if ready.is_empty() => Err(why),
        _ => Ok(ready),
    })
}

/// A default route in an early table takes this host's packets for the link's network. strongSwan has one with a VTI.
fn why_pings_miss_the_link() -> io::Result<Option<String>> {
    let mut network = None;
    tables::each(Routes::Through(LINK), |route| {
        if route.is_connected() {
            network = Some(route.destination);
        }
        Ok(())
    })?;
    let Some(network) = network else { return Ok(None) };

    let [neighbour, _] = samples(network);
    Ok(match own_way(neighbour.into(), None)? {
        Way::Leaves { interface, table, .. } if interface != LINK => Some(format!(
            "table {table} sends the link's pings through {interface}. Add an earlier rule: \
             `ip rule add pref 4 to {network} lookup main`"
        )),
        _ => None,
    })
}

/// What is read once for all destinations.
struct Host {
    rules: Vec<Rule>,
    from_vpc: Option<Arrival>,
    own: Option<Ipv4Addr>,
    /// The routes within each network that a rule for the link names.
    routed: BTreeMap<Ipv4Net, BTreeSet<Ipv4Net>>,
}

impl Host {
    /// Why this destination can take no detour.
    fn obstacle(&mut self, destination: Ipv4Net) -> io::Result<Option<String>> {
        let named = match is_ready(&self.rules, destination, self.own) {
            Ok(named) => named,
            Err(why) => return Ok(Some(why)),
        };

        if self.has_another_way(destination, named)? {
            return Ok(Some(format!(
                "{destination} has a route of its own, and no routing rule for the link names it"
            )));
        }
        Ok(self.earlier_rule(destination)?.map(|priority| {
            format!(
                "the routing rule {priority} takes the packets for {destination} before they can take a detour. \
                 Give the link's rules lower numbers"
            )
        }))
    }

    /// Whether a part of the network that a rule names has a route of its own. Over the link, its packets would enter the tunnel of the
    /// whole.
    fn has_another_way(&mut self, part: Ipv4Net, named: Option<Ipv4Net>) -> io::Result<bool> {
        let Some(whole) = named.filter(|named| *named != part) else { return Ok(false) };
        let routed = match self.routed.entry(whole) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(read_routed_within(&[whole])?),
        };
        Ok(routed.iter().any(|route| *route != whole && route.contains(&part)))
    }

    /// The priority of the rule by which the kernel forwards to this destination, if it comes before that of the detours. This only warns
    /// in advance: when a detour is set, the kernel is asked whether packets take it.
    fn earlier_rule(&self, destination: Ipv4Net) -> io::Result<Option<u32>> {
        let Some(from_vpc) = &self.from_vpc else { return Ok(None) };
        let Way::Leaves { table, .. } = from_vpc.way_into(destination)? else { return Ok(None) };

        let mut earlier = self.rules.iter().take_while(|rule| rule.table != Some(DETOURS_TABLE));
        let found = earlier
            .find(|rule| rule.table == Some(table) && rule.is_for_all_senders() && rule.covers(destination));
        Ok(found.map(|rule| rule.priority))
    }
}

/// Returns the network that the refusing rule names.
fn is_ready(rules: &[Rule], destination: Ipv4Net, own: Option<Ipv4Addr>) -> Result<Option<Ipv4Net>, String> {
    let leaves = rules.iter().find(|rule| rule.table == Some(DETOURS_TABLE));
    let leaves = leaves.ok_or_else(|| format!("no routing rule uses the table {DETOURS_TABLE}"))?;
    let refuses = |rule: &&Rule, network: Ipv4Net| {
        rule.refuses && rule.from_interface.as_deref() == Some(LINK) && rule.covers(network)
    };
    // Before a packet leaves over the link, the reverse path filter looks up the return path to its sender, as if the answer came over the link.
    if own.is_some_and(|own| rules.iter().any(|rule| refuses(&rule, own.into()))) {
        let why = "a routing rule also refuses packets for the VPC that come over the link, and so the kernel drops each detour. \
                   Let it name the site's networks";
        return Err(why.to_owned());
    }
    match rules.iter().find(|rule| refuses(rule, destination)) {
        Some(refuses) if refuses.priority < leaves.priority => Ok(refuses.to),
        _ => Err(format!("no routing rule refuses packets for {destination} that come over the link")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::rules::proves;

    const SITE: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 10, 0, 0), 16);

    #[test]
    fn a_detour_needs_a_rule_that_refuses_what_comes_over_the_link() {
        proves("detour.no-loop");
        let refuses = Rule {
            priority: 91,
            table: None,
            refuses: true,
            from_interface: Some(LINK.to_owned()),
            to: Some(SITE),
            ..Rule::default()
        };
        let leaves = Rule { priority: 92, table: Some(DETOURS_TABLE), ..Rule::default() };
        let check = |rules: &[&Rule], destination| {
            let rules: Vec<_> = rules.iter().map(|rule| (*rule).clone()).collect();
            is_ready(&rules, destination, Some([172, 16, 1, 157].into()))
        };
        assert_eq!(check(&[&refuses, &leaves], SITE), Ok(Some(SITE)));
        assert_eq!(
            check(&[&refuses, &leaves], Ipv4Net::new_assert([10, 10, 4, 0].into(), 24)),
            Ok(Some(SITE)),
            "a part of the site"
        );
        assert!(check(&[&refuses], SITE).unwrap_err().contains("table 7400"));
        for (rules, destination) in [
            (vec![&leaves], SITE),
            (vec![&leaves, &Rule { priority: 93, ..refuses.clone() }], SITE),
            (vec![&leaves, &Rule { from_interface: None, ..refuses.clone() }], SITE),
            (vec![&leaves, &refuses], Ipv4Net::new_assert([10, 11, 0, 0].into(), 16)),
            (vec![&leaves, &refuses], Ipv4Net::new_assert([10, 0, 0, 0].into(), 8)),
        ] {
            let refused = check(&rules, destination).unwrap_err();
            assert!(refused.contains("over the link"), "{refused}");
        }
        let everything = Rule { to: None, ..refuses };
        assert!(check(&[&everything, &leaves], SITE).unwrap_err().contains("for the VPC"));
    }
}
