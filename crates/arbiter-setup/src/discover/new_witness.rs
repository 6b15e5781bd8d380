//! Chooses the subnet and the address of a witness that does not exist yet.

use super::found::{Gateway, Witness};
use arbiter_core::policy::Target;
use arbiter_ec2::{Ec2, VpcSubnet, VpcTable};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// AWS keeps so many addresses at the beginning of each subnet, and the last one.
const RESERVED: u32 = 4;

/// Gives the witness a zone and a free address, if a subnet is suitable.
///
/// # Errors
/// What EC2 has said.
pub(super) async fn place(
    witness: &mut Witness,
    ec2: &Ec2,
    vpc: &str,
    tables: &[VpcTable],
    gateways: &[Gateway],
) -> Result<(), String> {
    let subnets = ec2.subnets_in(vpc).await?;
    for subnet in suitable(&subnets, tables, gateways) {
        if let Some(address) = free_address(subnet.network, &ec2.addresses_in(&subnet.id).await?) {
            (witness.zone, witness.address) = (Some(subnet.zone.clone()), Some(address.into()));
            break;
        }
    }
    Ok(())
}

/// The subnets of a third zone that reach the EC2 API without any instance. Those that need no public address come first.
fn suitable<'a>(subnets: &'a [VpcSubnet], tables: &[VpcTable], gateways: &[Gateway]) -> Vec<&'a VpcSubnet> {
    let needs_public_address = |subnet: &VpcSubnet| {
        let table = subnet.table_among(tables)?;
        let default = table
            .routes
            .iter()
            .find(|it| it.destination.is_everything() && it.destination.ipv4().is_some() && !it.blackhole)?;
        match &default.target {
            Target::Interface(_) => None,
            target => Some(matches!(target, Target::Gateway(_))),
        }
    };

    let in_third_zone = subnets.iter().filter(|subnet| gateways.iter().all(|it| it.zone != subnet.zone));
    let mut ranked: Vec<_> =
        in_third_zone.filter_map(|subnet| Some((needs_public_address(subnet)?, subnet))).collect();
    ranked.sort_by_key(|(is_public, subnet)| (*is_public, &subnet.id));
    ranked.into_iter().map(|(_, subnet)| subnet).collect()
}

fn free_address(network: Ipv4Net, used: &BTreeSet<Ipv4Addr>) -> Option<Ipv4Addr> {
    let first = network.network().to_bits().checked_add(RESERVED)?;
    (first..network.broadcast().to_bits()).map(Ipv4Addr::from).find(|address| !used.contains(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_that_aws_keeps_is_free() {
        let host = |last| Ipv4Addr::new(172, 16, 5, last);
        let free = |used: std::ops::Range<u8>| {
            free_address(Ipv4Net::new_assert(host(16), 28), &used.map(host).collect())
        };
        assert_eq!([free(0..0), free(20..30), free(20..31)], [Some(host(20)), Some(host(30)), None]);
    }
}
