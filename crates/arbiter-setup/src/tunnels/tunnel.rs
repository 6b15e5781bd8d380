//! A tunnel and its two ends.

use crate::tunnels::secret::Secret;
use arbiter_config::{IkeId, ReturnRoute, SharedTunnel, TunnelBgp, TunnelConfig, TunnelName};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

/// An IPsec tunnel between a gateway and its peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tunnel {
    /// `swanctl` shows the connection and its child SA with this name.
    pub name: TunnelName,
    pub gateway: Side,
    pub peer: Side,
    /// The number of the tunnel's network interface.
    pub if_id: u32,
    /// The size of the largest packet in the tunnel, in bytes.
    pub mtu: u16,
    /// IKEv1 with weak algorithms.
    pub legacy: bool,
    /// IPsec policies select the tunnel's packets, instead of routes to an xfrm interface.
    pub policy_based: bool,
    /// Set if two gateways share it. Then only their nodes open it.
    pub shared: Option<SharedTunnel>,
    /// What the peer sends back through it.
    pub returns: Vec<ReturnRoute>,
    pub bgp: Option<Peering>,
}

/// BGP on the peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peering {
    pub session: TunnelBgp,
    /// The caller reads it from the file that the session names.
    pub password: Option<Secret>,
    /// Those within the site.
    pub neighbors: BTreeSet<IpAddr>,
}

/// One end of a tunnel, and the networks behind it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Side {
    /// The address to which the other end sends.
    pub public: IpAddr,
    /// The address of the host's own network interface. Behind NAT, it differs from the public one.
    pub private: Option<IpAddr>,
    pub id: IkeId,
    /// The address in the tunnel.
    pub inside: Ipv4Net,
    pub networks: Vec<Ipv4Net>,
}

/// What a set of files is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// strongSwan on the gateway.
    Gateway,
    /// strongSwan on the peer.
    StrongSwan,
    /// Cisco IOS XE on the peer.
    Cisco,
}

impl End {
    /// The name of the directory for its files.
    pub const fn folder(self) -> &'static str {
        match self {
            Self::Gateway => "gateway",
            Self::StrongSwan => "peer-strongswan",
            Self::Cisco => "peer-cisco",
        }
    }
}

impl Tunnel {
    /// The ends for which there are files. A Cisco router can't be the peer of a policy-based tunnel, because its tunnel
    /// interfaces accept only the selector `any`, and not of an IPv6 one, because it has no NAT traversal there.
    pub fn ends(&self) -> &'static [End] {
        if self.shared.as_ref().is_some_and(|shared| shared.is_copy) {
            &[End::Gateway]
        } else if self.policy_based || self.gateway.public.is_ipv6() {
            &[End::Gateway, End::StrongSwan]
        } else {
            &[End::Gateway, End::StrongSwan, End::Cisco]
        }
    }

    pub(crate) fn has_same_router(&self, other: &Self) -> bool {
        (self.peer.public, self.peer.private) == (other.peer.public, other.peer.private)
    }

    /// Whether its site has another router with BGP, and nothing compares the announcements that the two get.
    pub fn lacks_neighbors(&self, all: &[Self]) -> bool {
        let is_rival = |other: &Self| {
            other.bgp.is_some() && other.peer.networks == self.peer.networks && !self.has_same_router(other)
        };
        self.bgp.as_ref().is_some_and(|bgp| bgp.neighbors.is_empty()) && all.iter().any(is_rival)
    }

    /// The largest TCP segment that fits into the tunnel: 20 bytes less for IPv4, and 20 for TCP.
    pub(crate) const fn mss(&self) -> u16 {
        self.mtu.saturating_sub(40)
    }
}

impl From<&TunnelConfig> for Tunnel {
    fn from(config: &TunnelConfig) -> Self {
        let peer_inside = Ipv4Net::new(config.peer_inside, config.inside.prefix_len());
        Self {
            name: TunnelName::of(config.shared.as_ref().map_or(config.path.as_str(), |it| &it.connection)),
            shared: config.shared.clone(),
            returns: config.returns.clone(),
            bgp: config.bgp.clone().map(|session| Peering {
                session,
                password: None,
                neighbors: config.peer_neighbors.clone(),
            }),
            gateway: Side {
                public: config.public,
                private: config.private,
                id: config.id.clone(),
                inside: config.inside,
                networks: config.networks.clone(),
            },
            peer: Side {
                public: config.peer,
                private: config.peer_private,
                id: config.peer_id.clone(),
                inside: peer_inside.unwrap_or(config.inside),
                networks: config.peer_networks.clone(),
            },
            if_id: config.if_id,
            mtu: config.mtu,
            legacy: config.legacy,
            policy_based: config.policy_based,
        }
    }
}

/// A Linux host at one end, as it sees the tunnel.
pub(crate) struct Host<'t> {
    pub(crate) tunnel: &'t Tunnel,
    pub(crate) own: &'t Side,
    pub(crate) other: &'t Side,
    /// The gateway opens the tunnel, and its peer waits. If both did, they could replace each other's tunnel.
    pub(crate) initiates: bool,
}

impl<'t> Host<'t> {
    pub(crate) fn of(tunnel: &'t Tunnel, end: End) -> Self {
        let (gateway, peer) = (&tunnel.gateway, &tunnel.peer);
        let initiates = end == End::Gateway;
        let (own, other) = if initiates { (gateway, peer) } else { (peer, gateway) };
        Self { tunnel, own, other, initiates }
    }

    /// The name of the xfrm interface. The units of the tunnel have the same name, also without such an interface.
    pub(crate) fn interface(&self) -> String {
        format!("ipsec{}", self.tunnel.if_id)
    }

    /// The source of packets that the host itself sends into the tunnel. Hosts behind the other end have no route to the
    /// address in the tunnel.
    pub(crate) const fn source(&self) -> Option<Ipv4Addr> {
        match self.own.private {
            Some(IpAddr::V4(address)) => Some(address),
            _ => None,
        }
    }
}
