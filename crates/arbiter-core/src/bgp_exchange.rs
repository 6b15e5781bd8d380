//! What a gateway's node reports of a BGP session, beside the state of its probe.

use serde::{Deserialize, Serialize};

/// Why a router may not send the return traffic as the gateway asks, although their session is established.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouterSignal {
    /// It has never announced a network of the site. A router without a policy neither sends nor accepts routes (RFC 8212).
    NoSiteRoutes,
    /// Its routes have the community GRACEFUL_SHUTDOWN, so it gives ours the lowest local preference (RFC 8326).
    GracefulShutdown,
}

/// What a gateway and its router have exchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    pub signal: Option<RouterSignal>,
    /// The prefixes that the gateway announces.
    pub announced: u32,
    /// The prefixes of the site that the router announces.
    pub received: u32,
    /// The reason in the router's last NOTIFICATION since the node's start, for people.
    pub last_notification: Option<String>,
}
