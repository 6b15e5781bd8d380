//! The networks of the subnets that use each route. BGP announces them, and forwarded probes take their sources from them.

use super::found::Found;
use arbiter_core::destination::Destination;
use arbiter_ec2::{VpcSubnet, VpcTable};

pub(super) fn add(found: &mut Found, tables: &[VpcTable], subnets: &[VpcSubnet]) {
    for route in &mut found.routes {
        let own = subnets
            .iter()
            .filter(|subnet| subnet.table_among(tables).is_some_and(|table| table.id == route.table));
        route.networks = own.map(|subnet| Destination::from(subnet.network)).collect();
    }
}
