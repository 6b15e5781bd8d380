//! Limits for handshakes and connections. Nodes of the cluster have their own limits, so that other clients can't lock
//! them out.

use crate::client::{Client, host};
use crate::pace::{Pace, Rate};
use crate::quota::{Full, Quota, QuotaGuard};
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The limits. "Clients" are all callers that are not nodes of the cluster.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// Simultaneous handshakes from all client addresses together.
    pub handshakes: usize,
    /// Simultaneous handshakes from one client address.
    pub handshakes_per_address: usize,
    /// Simultaneous handshakes from one node address. They do not count for the two limits above.
    pub handshakes_per_node_address: usize,
    pub handshake_timeout: Duration,
    /// New connections from all client addresses together.
    pub new: Rate,
    /// New connections from one client address.
    pub new_per_address: Rate,
    /// Open connections of all clients together.
    pub open: usize,
    /// Open connections of one client.
    pub open_per_client: usize,
    /// Open connections of one node. They do not count for the two limits above.
    pub open_per_node: usize,
    /// A connection that has received nothing by then is closed.
    pub first_byte_timeout: Duration,
    /// How fast one client connection is read, in bytes per second.
    pub bytes_per_second: u64,
    /// How many bytes may be read at once after a pause.
    pub burst_bytes: u64,
}

impl Bounds {
    /// The reasons for these values:
    ///
    /// - A handshake has about 20 KiB and takes two round trips. A node that needs more than three seconds is too slow
    ///   for Raft anyway.
    /// - A handshake costs half a millisecond of CPU time. So 100 new connections per second take 5 percent of a core.
    /// - A person has one connection, and a hundred dashboards with one certificate may take turns.
    /// - A node has five connections, and as many again that it has given up and that this side still counts.
    /// - The longest message of a person has 8 MiB and must not wait.
    pub const USUAL: Self = Self {
        handshakes: 128,
        handshakes_per_address: 16,
        handshakes_per_node_address: 32,
        handshake_timeout: Duration::from_secs(3),
        new: Rate::per_second(100, 200),
        new_per_address: Rate::per_second(20, 40),
        open: 256,
        open_per_client: 16,
        open_per_node: 64,
        first_byte_timeout: Duration::from_secs(5),
        bytes_per_second: 1024 * 1024,
        burst_bytes: 9 * 1024 * 1024,
    };
}

/// How many addresses have their own rate at a time.
const PACES: usize = 1_024;

/// Tells whether an address belongs to a node of the cluster.
pub type IsNodeAddress = Arc<dyn Fn(IpAddr) -> bool + Send + Sync>;

/// The limit that a connection has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LimitReached {
    Handshakes(Full),
    AddressRate,
    TotalRate,
    Open(Full),
}

impl fmt::Display for LimitReached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handshakes(Full::ByOne(most)) => {
                write!(f, "its address already has {most} handshakes in progress, which is the limit")
            }
            Self::Handshakes(Full::ByAll(most)) => {
                write!(f, "other clients already have {most} handshakes in progress, which is the limit")
            }
            Self::AddressRate => f.write_str("too many new connections from its address"),
            Self::TotalRate => f.write_str("too many new connections from all clients together"),
            Self::Open(Full::ByOne(most)) => {
                write!(f, "it already has {most} connections, which is the limit")
            }
            Self::Open(Full::ByAll(most)) => {
                write!(f, "clients other than nodes already have {most} connections, which is the limit")
            }
        }
    }
}

/// Counts handshakes and connections.
pub(crate) struct ConnectionLimits {
    is_node_address: IsNodeAddress,
    client_handshakes: Quota<IpAddr>,
    node_handshakes: Quota<IpAddr>,
    new: Pace<()>,
    new_per_address: Pace<IpAddr>,
    client_connections: Quota<Client>,
    node_connections: Quota<Client>,
}

impl ConnectionLimits {
    pub fn new(bounds: &Bounds, is_node_address: IsNodeAddress) -> Self {
        Self {
            is_node_address,
            client_handshakes: Quota::new(bounds.handshakes_per_address, bounds.handshakes),
            node_handshakes: Quota::new(bounds.handshakes_per_node_address, usize::MAX),
            new: Pace::new(bounds.new, 1),
            new_per_address: Pace::new(bounds.new_per_address, PACES),
            client_connections: Quota::new(bounds.open_per_client, bounds.open),
            node_connections: Quota::new(bounds.open_per_node, usize::MAX),
        }
    }

    /// Whether a node of the cluster has this address. Other clients at the same address get the limits of nodes too.
    pub fn is_node_address(&self, from: IpAddr) -> bool {
        (self.is_node_address)(from.to_canonical())
    }

    /// Called for each new TCP connection.
    pub fn begin_handshake(&self, from: IpAddr, now: Instant) -> Result<QuotaGuard<IpAddr>, LimitReached> {
        let host = host(from);
        if self.is_node_address(from) {
            return self.node_handshakes.take(host).map_err(LimitReached::Handshakes);
        }
        let place = self.client_handshakes.take(host).map_err(LimitReached::Handshakes)?;
        self.new_per_address.take(host, now).map_err(|_| LimitReached::AddressRate)?;
        self.new.take((), now).map_err(|_| LimitReached::TotalRate)?;
        Ok(place)
    }

    /// Called when the caller is known.
    pub fn open_connection(&self, who: Client, node: bool) -> Result<QuotaGuard<Client>, LimitReached> {
        let connections = if node { &self.node_connections } else { &self.client_connections };
        connections.take(who).map_err(LimitReached::Open)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits() -> ConnectionLimits {
        let near: IpAddr = [10, 0, 0, 1].into();
        ConnectionLimits::new(&Bounds::USUAL, Arc::new(move |address| address == near))
    }

    #[test]
    fn clients_can_not_use_up_the_limits_of_nodes() {
        let (limits, now) = (limits(), Instant::now());
        // A flood from very many addresses, in which no handshake ever ends.
        let flood = (0..60_000_u32).map(|k| IpAddr::from((0xac10_0000 + k).to_be_bytes()));
        let held: Vec<_> = flood.filter_map(|from| limits.begin_handshake(from, now).ok()).collect();
        assert_eq!(held.len(), Bounds::USUAL.handshakes);
        let refused = limits.begin_handshake([192, 0, 2, 7].into(), now).unwrap_err();
        assert_eq!(refused, LimitReached::Handshakes(Full::ByAll(Bounds::USUAL.handshakes)));
        let from_node = |_: i32| limits.begin_handshake([10, 0, 0, 1].into(), now).ok();
        let near: Vec<_> = (0..99).filter_map(from_node).collect();
        assert_eq!(near.len(), Bounds::USUAL.handshakes_per_node_address);
        let by_person = |k: i32| limits.open_connection(Client::Certified(k.to_string()), false).ok();
        let people: Vec<_> = (0..999).filter_map(by_person).collect();
        assert_eq!(people.len(), Bounds::USUAL.open);
        assert!(limits.open_connection(Client::Certified("node".to_owned()), true).is_ok());
    }

    #[test]
    fn one_address_can_not_use_up_the_limits_of_others() {
        let (limits, now) = (limits(), Instant::now());
        let eve = |last| IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, last]);
        let held: Vec<_> = (0..99).filter_map(|k| limits.begin_handshake(eve(k), now).ok()).collect();
        assert_eq!(held.len(), Bounds::USUAL.handshakes_per_address);
        drop(held);
        // No handshake is open, but new connections come too fast.
        let taken = (0..999).filter(|k| limits.begin_handshake(eve(*k), now).is_ok()).count();
        assert_eq!(taken + Bounds::USUAL.handshakes_per_address, 40);
        assert_eq!(limits.begin_handshake(eve(1), now).unwrap_err(), LimitReached::AddressRate);
        assert!(limits.begin_handshake([172, 16, 0, 9].into(), now).is_ok());
        assert!(limits.begin_handshake(eve(1), now + Duration::from_secs(1)).is_ok());
    }
}
