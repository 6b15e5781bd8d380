//! The `subnets` of routes. Probes take their sources from them, connections are sorted by them, and BGP announces them.

use super::super::{Policy, Route};
use super::findings::Findings;
use crate::destination::Destination;
use std::collections::BTreeMap;

/// One network may stand for several subnets, but no range for private addresses is wider than this.
const PREFIX_LEN_MIN: u8 = 8;

/// The samples of selections are among the routes.
pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let mut users: BTreeMap<&Destination, &Route> = BTreeMap::new();

    for (i, route) in policy.routes.iter().enumerate() {
        let place = format!("routes[{i}].subnets");
        if let Some(subnet) =
            policy.subnets_of(route).iter().find(|subnet| subnet.prefix_len() < PREFIX_LEN_MIN)
        {
            let message = format!("`{subnet}` is no subnet of a VPC");
            findings.error_if_new(&place, message, "write the networks of the subnets that use this table");
        }

        for subnet in &route.subnets {
            let first = *users.entry(subnet).or_insert(route);
            if are_rivals(first, route) {
                let message =
                    format!("`{subnet}` is also a subnet of `{}`, which has another table", first.id);
                findings.error_if_new(
                    &place,
                    message,
                    "a subnet uses one table: leave it out of the other route",
                );
                break;
            }
        }
    }
}

/// A `[[route]]` with several `tables` has one list for all of them. Its routes have the same paths, so they send their packets alike.
fn are_rivals(one: &Route, other: &Route) -> bool {
    one.table() != other.table() && one.destination() == other.destination() && one.paths != other.paths
}
