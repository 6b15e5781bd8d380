//! The routing of a peer that speaks BGP with its gateways. All kinds of routers do the same, so a site can mix them:
//!
//! - They take the VPC's routes from the gateways, and pass them to their neighbours in the site. The lowest MED wins everywhere.
//! - They announce each of the site's networks to the gateways while they have a route for it.
//! - They have a last resort through each tunnel, with a low local preference. A line is back seconds before its session.

mod bird;
mod commands;
mod ios_last_resorts;

pub(super) use bird::protocols as bird_protocols;
pub(super) use commands::{cisco, frr};

use crate::tunnels::announcement::{self, Announcement, When};
use crate::tunnels::file::RenderedFile;
use crate::tunnels::tunnel::{Peering, Tunnel};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// That of the first tunnel's last resort. Each further one has one less, and all other routes have 100.
const PREFERENCE_OF_LAST_RESORT: usize = 70;

/// That of a gateway's route through a neighbour that is shutting down (RFC 8326), and so sends it with 0. It ranks before all static routes:
/// their tunnel may be dead, or their gateway may have withdrawn the subnet.
const PREFERENCE_OF_SHUTDOWN: usize = 95;

/// That of a route with which a gateway gives way to the last resorts.
const PREFERENCE_OF_GIVING_WAY: usize = 10;

/// A file can have 1,000 subnets and 100 networks.
const ROUTES_MAX: usize = 1_200;

/// A router, with its tunnels that have a session.
pub(super) struct Router<'a> {
    asn: u32,
    sessions: Vec<(&'a Tunnel, &'a Peering)>,
}

impl<'a> Router<'a> {
    /// `None` without a session.
    pub fn of(tunnels: &[&'a Tunnel]) -> Option<Self> {
        let sessions: Vec<_> =
            tunnels.iter().filter_map(|tunnel| Some((*tunnel, tunnel.bgp.as_ref()?))).collect();
        let (_, first) = sessions.first()?;
        Some(Self { asn: first.session.peer_asn, sessions })
    }

    pub fn file(&self, path: String, text: String) -> RenderedFile {
        let has_password = self.sessions.iter().any(|(_, peering)| peering.password.is_some());
        if has_password { RenderedFile::secret(path, text) } else { RenderedFile::public(path, text) }
    }

    fn vpc(&self) -> BTreeSet<Ipv4Net> {
        self.sessions.iter().flat_map(|(tunnel, _)| &tunnel.gateway.networks).copied().collect()
    }

    fn site(&self) -> BTreeSet<Ipv4Net> {
        self.sessions.iter().flat_map(|(tunnel, _)| &tunnel.peer.networks).copied().collect()
    }

    fn neighbors(&self) -> BTreeSet<IpAddr> {
        self.sessions.iter().flat_map(|(_, peering)| &peering.neighbors).copied().collect()
    }
}

/// Each with its local preference.
fn last_resorts(tunnel: &Tunnel) -> impl Iterator<Item = (Announcement, usize)> {
    let routes = announcement::of(tunnel, When::Always).into_iter();
    routes.map(|route| (route, PREFERENCE_OF_LAST_RESORT.saturating_sub(route.rank)))
}
