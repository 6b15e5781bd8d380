//! A kernel route.

use ipnet::Ipv4Net;
use std::fmt;
use std::net::Ipv4Addr;

/// The protocol number of the routes of Route Arbiter (`ip route show proto 90`). No common routing daemon uses it: FRR
/// and BIRD use 186 to 192 and 12, systemd uses 16.
pub const PROTOCOL: u8 = 90;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KernelRoute {
    pub table: u32,
    pub destination: Ipv4Net,
    /// The next hop; `None` for a directly connected network.
    pub via: Option<Ipv4Addr>,
    /// The interface; `None` if the kernel chooses it.
    pub dev: Option<String>,
    /// The kernel prefers the route with the lower metric.
    pub metric: u32,
    /// The program that made the route.
    pub protocol: u8,
}

impl KernelRoute {
    /// Whether Route Arbiter made the route.
    pub const fn is_ours(&self) -> bool {
        self.protocol == PROTOCOL
    }

    /// The table, destination and metric alone.
    pub fn key(&self) -> Self {
        Self { via: None, dev: None, ..self.clone() }
    }

    /// Whether both have the same table and destination.
    pub fn same_destination(&self, other: &Self) -> bool {
        self.table == other.table && self.destination == other.destination
    }

    /// Whether both have the same table, destination and metric. The kernel treats such routes as one.
    pub fn same_key(&self, other: &Self) -> bool {
        self.same_destination(other) && self.metric == other.metric
    }

    /// Whether this route is the wanted one. If `wanted` names no interface, every interface matches.
    pub fn is(&self, wanted: &Self) -> bool {
        self.same_key(wanted)
            && self.protocol == wanted.protocol
            && self.via == wanted.via
            && (wanted.dev.is_none() || self.dev == wanted.dev)
    }
}

impl fmt::Display for KernelRoute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.destination)?;
        if let Some(via) = self.via {
            write!(f, " via {via}")?;
        }
        if let Some(dev) = &self.dev {
            write!(f, " dev {dev}")?;
        }
        write!(f, " proto {} metric {} table {}", self.protocol, self.metric, self.table)
    }
}
