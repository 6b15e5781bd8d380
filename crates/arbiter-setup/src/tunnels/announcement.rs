//! The routes that a router has through one tunnel, and announces to its site by OSPF. All kinds of routers have the same ones, so a
//! site can mix them.
//!
//! For each network, the site takes the first tunnel that works. If none is known to work, it takes the first one anyway: the lines may
//! be back before the routers know it.

use crate::tunnels::Tunnel;
use arbiter_config::Returned;
use ipnet::Ipv4Net;

/// The metric of the preferred tunnel while it works. It is the default of a Cisco router. Each further tunnel has one more.
pub(super) const METRIC: usize = 20;

/// The same for a last resort.
pub(super) const METRIC_OF_LAST_RESORT: usize = 10_000;

/// A route through a tunnel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Announcement {
    pub(super) network: Ipv4Net,
    pub(super) kind: Returned,
    /// The place of the tunnel among those that lead to this network. The site prefers 0.
    pub(super) rank: usize,
    pub(super) when: When,
}

/// When a route exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum When {
    /// While the gateway answers.
    TunnelWorks,
    /// It is the last resort.
    Always,
}

impl Announcement {
    pub(super) const fn metric(self) -> usize {
        match self.when {
            When::TunnelWorks => METRIC + self.rank,
            When::Always => METRIC_OF_LAST_RESORT + self.rank,
        }
    }
}

/// The routes of a tunnel that exist at these times.
pub(super) fn of(tunnel: &Tunnel, when: When) -> Vec<Announcement> {
    let mut announcements = Vec::new();
    for route in &tunnel.returns {
        let networks = match (route.kind, when) {
            // OSPF takes a route back at once, but holds a new metric back for up to 5 s (MinLSInterval of RFC 2328). So the routes
            // that come and go are the halves, and the last resort never changes.
            (Returned::Subnet, When::TunnelWorks) => {
                route.network.subnets(route.network.prefix_len() + 1).into_iter().flatten().collect()
            }
            // People must reach a gateway whose tunnel is dead.
            (Returned::Gateway, When::Always) => Vec::new(),
            // The halves of the VPC would win against another line to it, such as Direct Connect.
            (Returned::Subnet | Returned::Gateway | Returned::Rest, _) => vec![route.network],
        };

        for network in networks {
            if announcements.iter().all(|earlier: &Announcement| earlier.network != network) {
                announcements.push(Announcement { network, kind: route.kind, rank: route.rank, when });
            }
        }
    }
    announcements
}
