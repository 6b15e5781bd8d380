//! The settings of [forwarded probes](crate::forwarded).

use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardedProbes {
    pub hosts: Vec<Ipv4Addr>,
}

impl ForwardedProbes {
    /// Two for each of 32 sites.
    pub const HOSTS_MAX: usize = 64;
}
