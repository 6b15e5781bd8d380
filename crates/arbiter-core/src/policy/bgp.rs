//! What the gateways announce by BGP. Each session is a probe.

use crate::destination::Destination;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bgp {
    /// The AS number of all gateways. Routers compare the MED only among routes of one AS.
    pub asn: u32,
    /// That of the routers, unless a probe has its own.
    pub peer_asn: u32,
    /// The networks of the VPC.
    pub networks: Vec<Destination>,
    /// The name of the file with the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

impl Bgp {
    /// A gateway announces a lower MED than this if it carries the traffic, and at least this if it does not.
    pub const MED_OF_STANDBY: u32 = 1_000_000_000;

    /// A router takes a route with this MED only if it has no other, not even a static one. To some, the highest number means "unreachable".
    pub const MED_OF_LAST_RESORT: u32 = 4_290_000_000;

    /// The most networks of the VPC, as in a `[[tunnel]]`.
    pub const NETWORKS_MAX: usize = 100;

    /// The most subnets of all routes together. They make a policy 200 kB longer.
    pub const SUBNETS_MAX: usize = 10_000;

    /// Whether a router may have this AS number. RFC 7607, 6793 and 7300 reserve the others.
    pub const fn is_asn(number: u32) -> bool {
        !matches!(number, 0 | 23_456 | 65_535 | u32::MAX)
    }
}
