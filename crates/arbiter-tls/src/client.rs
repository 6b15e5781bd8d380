//! Which callers count as one client, and so share their limits.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

/// The client whose limits apply.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Client {
    /// All callers with a certificate of this identity.
    Certified(String),
    /// All callers at this address.
    At(IpAddr),
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Certified(identity) => f.write_str(identity),
            Self::At(address) => address.fmt(f),
        }
    }
}

/// The address of one host. An IPv6 host usually has a whole /64 network, so its addresses count as one.
pub(crate) fn host(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            IpAddr::V6(Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0))
        }
        v4 => v4,
    }
}
