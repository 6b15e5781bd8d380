//! Finds a place for a new instance, for `arbiterd init`. No node makes these calls, so they have no rate limit and are in no IAM policy.

use crate::describe::filter;
use crate::provider::Ec2;
use crate::vpc::VpcSubnet;
use arbiter_core::destination::Destination;
use arbiter_https::error_chain;
use aws_sdk_ec2::types::Subnet;
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

impl Ec2 {
    /// The subnets of a VPC that have IPv4 addresses. Without a page size, EC2 sends all at once.
    ///
    /// # Errors
    /// What EC2 has said.
    pub fn subnets_in<'a>(&'a self, vpc: &'a str) -> BoxFuture<'a, Result<Vec<VpcSubnet>, String>> {
        Box::pin(async move {
            let read =
                self.client.describe_subnets().filters(filter("vpc-id", &[vpc.to_owned()])).send().await;
            Ok(read.map_err(|error| error_chain(&error))?.subnets().iter().filter_map(subnet).collect())
        })
    }

    /// The addresses of all interfaces in a subnet, also of those that no instance has.
    ///
    /// # Errors
    /// What EC2 has said.
    pub fn addresses_in<'a>(&'a self, subnet: &'a str) -> BoxFuture<'a, Result<BTreeSet<Ipv4Addr>, String>> {
        Box::pin(async move {
            let read = self
                .client
                .describe_network_interfaces()
                .filters(filter("subnet-id", &[subnet.to_owned()]))
                .send()
                .await;
            let read = read.map_err(|error| error_chain(&error))?;

            let addresses = read.network_interfaces().iter().flat_map(|it| it.private_ip_addresses());
            Ok(addresses.filter_map(|it| it.private_ip_address()?.parse().ok()).collect())
        })
    }
}

fn subnet(subnet: &Subnet) -> Option<VpcSubnet> {
    Some(VpcSubnet {
        id: subnet.subnet_id()?.to_owned(),
        zone: subnet.availability_zone()?.to_owned(),
        network: Destination::parse(subnet.cidr_block()?).ok()?.ipv4()?,
    })
}
