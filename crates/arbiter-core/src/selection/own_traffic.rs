//! Which route of its subnet's table a gateway or node needs itself: for the peer of its tunnel, the EC2 API, and the other nodes.

use crate::destination::Destination;
use crate::policy::Target;
use crate::route_table::{Source, TableRoute};

/// The networks that the internet does not route.
const PRIVATE: [&str; 5] = ["10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"];

/// How the ids of internet gateways, NAT gateways, egress-only gateways and carrier gateways begin.
const TO_THE_INTERNET: [&str; 4] = ["igw-", "nat-", "eigw-", "cagw-"];

/// Whether the hosts that use `table` need this route to reach the internet or each other.
///
/// A default route to anything else, such as a transit gateway, is their way out unless a more specific route leads to the internet.
/// With an empty `table` it always is. But only the table shows that a route to a firewall is the VPC's own.
pub fn takes_own_traffic(destination: &Destination, target: &Target, table: &[TableRoute]) -> bool {
    let is_way_out = |other: &TableRoute| {
        destination.strictly_contains(&other.destination) && leads_out(&other.destination, &other.target)
    };
    target.to_string() == "local"
        || table.iter().any(|own| own.source == Source::Local && own.destination == *destination)
        || leads_out(destination, target)
        || destination.is_everything() && !table.iter().any(is_way_out)
}

fn leads_out(destination: &Destination, target: &Target) -> bool {
    let mut private = PRIVATE.iter().flat_map(|network| Destination::parse(network));
    let target = target.to_string();
    TO_THE_INTERNET.iter().any(|prefix| target.starts_with(prefix))
        && !private.any(|network| network == *destination || network.strictly_contains(destination))
}
