//! The subnets of a VPC.

use super::World;
use serde::Serialize;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Subnet {
    pub id: String,
    pub zone: String,
    /// Its IPv4 network.
    pub cidr: String,
}

impl World {
    pub fn add_subnet(&mut self, id: &str, zone: &str, cidr: &str) {
        let subnet = Subnet { id: id.to_owned(), zone: zone.to_owned(), cidr: cidr.to_owned() };
        self.subnets.insert(id.to_owned(), subnet);
    }
}
