//! What a VPC has, without the SDK's types: the facts from which `arbiterd discover` writes a configuration.

use arbiter_core::evidence::InstanceState;
use arbiter_core::route_table::TableRoute;
use ipnet::Ipv4Net;
use std::net::IpAddr;

/// A route table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VpcTable {
    pub id: String,
    pub vpc: String,
    /// The tag `Name`.
    pub name: Option<String>,
    /// The tag `route-arbiter`: the cluster that may change it.
    pub cluster: Option<String>,
    pub routes: Vec<TableRoute>,
    /// The subnets that are associated with it.
    pub subnets: Vec<String>,
    /// All subnets without an association use it.
    pub is_main: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VpcSubnet {
    pub id: String,
    pub zone: String,
    /// Its first address, and the length of its prefix.
    pub network: Ipv4Net,
}

impl VpcSubnet {
    /// The route table that it uses.
    pub fn table_among<'a>(&self, tables: &'a [VpcTable]) -> Option<&'a VpcTable> {
        let associated = tables.iter().find(|table| table.subnets.contains(&self.id));
        associated.or_else(|| tables.iter().find(|table| table.is_main))
    }
}

/// A network interface that is attached to an instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VpcInterface {
    pub id: String,
    pub instance: String,
    pub zone: String,
    /// The primary private address.
    pub address: IpAddr,
    pub source_dest_check: bool,
    /// It is deleted when its instance is terminated.
    pub is_temporary: bool,
    /// The secondary private addresses.
    pub secondary: Vec<IpAddr>,
    pub elastic_ips: Vec<VpcElasticIp>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VpcElasticIp {
    /// The allocation id.
    pub id: String,
    pub public: String,
    /// The private address with which it is associated.
    pub private: IpAddr,
}

/// An instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VpcInstance {
    pub id: String,
    /// The tag `Name`.
    pub name: Option<String>,
    pub zone: String,
    /// The primary private address.
    pub address: IpAddr,
    pub state: InstanceState,
    /// It has no public address that a stop would change.
    pub keeps_address: bool,
    /// EC2 may end it at any time: it is a Spot Instance, or belongs to an Auto Scaling group.
    pub is_temporary: bool,
}
