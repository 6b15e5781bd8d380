//! Addresses that move between two gateways: an Elastic IP, or a secondary private address.
//!
//! For the rules, an address is a [`Route`] in the table [`Address::TABLE`]: it points at the interface of one of its paths. So the same
//! intents, guards and waits protect both. [`crate::address`] has what is different.

use super::number::MINUTE;
use super::{Policy, Route};
use crate::ids::PathId;
use crate::numbers;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// What an address has beyond the fields of a route. Since rules version 6.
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
        /// The shortest wait for the next try, after a move that had to be taken back. The wait grows with each such move, up to a
        /// day.
        retry_after_ms: u64 = 30_000, 1_000..=60 * MINUTE, at least "`opens_within`" |it| it.opens_within_ms;
    }
}

impl Address {
    /// The table of each address. Its destination is the allocation id of the Elastic IP, or the private address.
    pub const TABLE: &str = "address";
}

/// An address, as EC2 names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressId {
    /// By its allocation id (`eipalloc-…`).
    Elastic(String),
    Private(Ipv4Addr),
}

impl std::fmt::Display for AddressId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Elastic(id) => id.fmt(f),
            Self::Private(address) => address.fmt(f),
        }
    }
}

impl Route {
    /// `None` for a route in a route table.
    pub fn address_id(&self) -> Option<AddressId> {
        self.address.as_ref()?;
        Some(
            self.destination
                .parse()
                .map_or_else(|_| AddressId::Elastic(self.destination.clone()), AddressId::Private),
        )
    }

    /// The private address at which the packets for this address arrive on a path. `None` for the primary one of the interface.
    pub fn arrives_at(&self, path: &PathId) -> Option<Ipv4Addr> {
        let place = self.paths.iter().position(|id| id == path)?;
        match self.address_id()? {
            AddressId::Private(address) => Some(address),
            AddressId::Elastic(_) => self.address.as_ref()?.associate_with.get(place).copied(),
        }
    }
}

impl Policy {
    /// The addresses. They come first in the list of routes, so this is fast however many routes there are.
    pub fn addresses(&self) -> impl Iterator<Item = (&Route, &Address)> {
        self.routes.iter().map_while(|route| Some((route, route.address.as_ref()?)))
    }

    /// The address without which this path carries nothing. Of several, the first one decides.
    pub fn address_of(&self, path: &PathId) -> Option<&Route> {
        self.addresses().map(|(route, _)| route).find(|route| route.paths.contains(path))
    }

    /// The address with which this route, or this further address, moves.
    pub fn moves_with(&self, route: &Route) -> Option<&Route> {
        route.paths.iter().find_map(|path| self.address_of(path)).filter(|address| address.id != route.id)
    }
}
