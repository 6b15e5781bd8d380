//! `DescribeSubnets`.

use super::select::{Form, Query};
use crate::endpoint::args::Args;
use crate::endpoint::filter::Facts;
use crate::endpoint::xml::Xml;
use crate::world::{IdKind, Refusal, Subnet, World};

const FILTERS: [&str; 4] = ["subnet-id", "vpc-id", "availability-zone", "cidr-block"];

pub(super) fn read(args: &mut Args) -> Result<Query, Refusal> {
    let form = Form {
        kind: IdKind::Subnet,
        ids: "SubnetId",
        filters: &FILTERS,
        most: 1_000,
        ids_exclude_pages: Some("subnetSet"),
    };
    Query::read(args, &form)
}

fn facts<'a>(world: &World, subnet: &Subnet) -> Facts<'a> {
    Facts::default()
        .with("subnet-id", &subnet.id)
        .with("vpc-id", world.vpc_of(&subnet.id))
        .with("availability-zone", &subnet.zone)
        .with("cidr-block", &subnet.cidr)
}

pub(super) fn show(query: &Query, world: &World, account: &str) -> Result<Xml, Refusal> {
    let all = world.subnets.values().map(|subnet| (subnet.id.as_str(), subnet));
    let (page, token) = query.select(world, account, all, |subnet| facts(world, subnet))?;

    let mut xml = Xml::default();
    xml.list("subnetSet", page, |xml, subnet| {
        xml.leaf("subnetId", &subnet.id)
            .leaf("state", "available")
            .leaf("ownerId", world.owner(&subnet.id))
            .leaf("vpcId", world.vpc_of(&subnet.id))
            .leaf("cidrBlock", &subnet.cidr)
            .leaf("availabilityZone", &subnet.zone);
    });
    xml.leaf_if("nextToken", token);
    Ok(xml)
}
