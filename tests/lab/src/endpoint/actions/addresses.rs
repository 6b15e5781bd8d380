//! `DescribeAddresses`: the Elastic IPs, with or without an association.

use super::select::{Form, Query};
use super::{Look, tag_set};
use crate::endpoint::args::Args;
use crate::endpoint::filter::Facts;
use crate::endpoint::xml::Xml;
use crate::world::{Allocation, IdKind, Refusal, World};

const FILTERS: [&str; 5] =
    ["allocation-id", "association-id", "instance-id", "network-interface-id", "public-ip"];

pub(super) fn read(args: &mut Args) -> Result<Look, Refusal> {
    let public_ips = args.list("PublicIp")?;
    let form = Form {
        kind: IdKind::Allocation,
        ids: "AllocationId",
        filters: &FILTERS,
        most: 1_000,
        ids_exclude_pages: None,
    };
    Ok(Look::Addresses { query: Query::read(args, &form)?, public_ips })
}

fn instance<'a>(world: &'a World, address: &Allocation) -> Option<&'a str> {
    world.interfaces.get(&address.place.as_ref()?.interface)?.attached_to.as_deref()
}

fn facts<'a>(world: &'a World, account: &str, address: &Allocation) -> Facts<'a> {
    Facts::new(world.tags(&address.id, account))
        .with("allocation-id", &address.id)
        .with_all("association-id", &address.association)
        .with_all("network-interface-id", address.place.as_ref().map(|place| &place.interface))
        .with("public-ip", &address.public_ip)
        .with_all("instance-id", instance(world, address))
}

pub(super) fn show(
    query: &Query,
    public_ips: &[String],
    world: &World,
    account: &str,
) -> Result<Xml, Refusal> {
    let all = world.allocations();
    let is_known = |ip: &str| all.iter().any(|it| it.public_ip == ip && world.is_visible(&it.id, account));
    if let Some(unknown) = public_ips.iter().find(|ip| !is_known(ip)) {
        return Err(Refusal::new("InvalidAddress.NotFound", 400, format!("Address '{unknown}' not found.")));
    }
    let wanted = all
        .iter()
        .filter(|address| public_ips.is_empty() || public_ips.contains(&address.public_ip))
        .map(|address| (address.id.as_str(), address));
    let (page, _) = query.select(world, account, wanted, |address| facts(world, account, address))?;
    let mut xml = Xml::default();
    xml.list("addressesSet", page, |xml, address| {
        xml.leaf("publicIp", &address.public_ip)
            .leaf("allocationId", &address.id)
            .leaf_if("associationId", address.association.as_ref())
            .leaf("domain", "vpc")
            .leaf_if("instanceId", instance(world, address));
        if let Some(place) = &address.place {
            xml.leaf("networkInterfaceId", &place.interface)
                .leaf("networkInterfaceOwnerId", world.owner(&place.interface))
                .leaf("privateIpAddress", &place.private_ip);
        }
        tag_set(xml, world.tags(&address.id, account));
    });
    Ok(xml)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_property_has_a_filter() {
        let world = World::reference();
        for address in world.allocations() {
            assert!(facts(&world, &world.account, &address).names().all(|name| FILTERS.contains(&name)));
        }
    }
}
