//! Addresses that move between two gateways: an Elastic IP, or a secondary private address.
//!
//! Like a route, an address points at the interface of one of its paths. So the same intents, guards and waits protect both.
//! [`crate::address`] has what is different.

use super::number::MINUTE;
use crate::numbers;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// What an address has beyond the fields of a route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// For each path, the private address with which an Elastic IP is associated. Empty for the primary ones.
    pub associate_with: Vec<Ipv4Addr>,
    /// The tunnel that the gateway with the address opens.
    pub connection: Option<Connection>,
    pub opens_within_ms: u64,
    pub retry_after_ms: u64,
}

/// A connection in the configuration of strongSwan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    pub name: String,
    /// The vici socket.
    pub socket: String,
}

numbers! {
    impl Address {
        /// After a move, EC2 and the tunnel get this much time. Until then, lost probes do not move the address again.
        opens_within_ms: u64 = 10_000, 1_000..=10 * MINUTE;
        /// The shortest wait for the next try, after a move that had to be rolled back. The wait grows with each such move, up to a
        /// day.
        retry_after_ms: u64 = 30_000, 1_000..=60 * MINUTE, at least "`opens_within`" |it| it.opens_within_ms;
    }
}

impl Address {
    /// What stands for the table of an address, where it is stored or printed like a route.
    pub const TABLE: &str = "address";
}

/// An address, as EC2 names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressId {
    /// By its allocation id (`eipalloc-…`).
    Elastic(String),
    Private(Ipv4Addr),
}

impl AddressId {
    /// What is no IPv4 address is taken for an allocation id.
    pub fn of(text: &str) -> Self {
        text.parse().map_or_else(|_| Self::Elastic(text.to_owned()), Self::Private)
    }
}

impl std::fmt::Display for AddressId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Elastic(id) => id.fmt(f),
            Self::Private(address) => address.fmt(f),
        }
    }
}
