//! The program that speaks BGP: what it is told, and what it answers.

use crate::preference::Role;
use arbiter_core::destination::Destination;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// The names of two reasons in a NOTIFICATION (RFC 4486 and 4271).
pub(crate) const PREFIX_LIMIT: &str = "Maximum number of prefixes reached";
pub(crate) const BAD_PEER_AS: &str = "Bad peer AS";

#[async_trait]
pub trait Speaker: Send + Sync {
    /// Whether it has sessions, perhaps from an earlier run of the node.
    fn is_configured(&self) -> bool;

    /// Does nothing if it has this configuration already. A speaker that does not run starts with the last one.
    async fn configure(&mut self, configuration: &Configuration) -> Result<(), Failure>;

    /// Ends the session with a router, or the attempt to open it. The next attempt follows within a second.
    async fn restart(&mut self, router: IpAddr) -> Result<(), Failure>;

    /// By the address of the router.
    async fn sessions(&mut self) -> Result<BTreeMap<IpAddr, SessionState>, Failure>;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configuration {
    pub router_id: Ipv4Addr,
    /// The name of the file with the password.
    pub secret: Option<String>,
    pub sessions: Vec<Session>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    pub router: IpAddr,
    pub source: Option<IpAddr>,
    pub asn: u32,
    pub peer_asn: u32,
    /// Each with its MED. The router takes the lowest.
    pub announced: BTreeMap<Destination, u32>,
    /// The gateway is drained.
    pub is_drained: bool,
    /// The networks of the site. Only routes that overlap one of them count.
    pub expected: Vec<Destination>,
    /// The networks of the VPC that lie in those. A router may announce them back.
    pub own: Vec<Destination>,
}

impl Session {
    /// Whether a route with this MED gets the community GRACEFUL_SHUTDOWN (RFC 8326). A claim does not: the return traffic would leave
    /// before the route.
    pub const fn shuts_down(&self, med: u32) -> bool {
        self.is_drained && !matches!(Role::of(med), Role::Claim)
    }
}

/// `Ok` if it is established.
pub type SessionState = Result<Received, Failure>;

/// What the router announces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Received {
    pub networks: SiteNetworks,
    /// How many of its prefixes overlap the expected networks.
    pub prefixes: u32,
}

/// What the router has done with the expected networks in this session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SiteNetworks {
    NotYetAnnounced,
    /// At least a part of one of them.
    Announced,
    /// Each route to them has the community GRACEFUL_SHUTDOWN.
    ShuttingDown,
    Withdrawn,
}

/// Why a session is of no use.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    #[error("BIRD does not run: install its package, and run `systemctl enable --now arbiterd-bgp`")]
    NotRunning,
    #[error("BIRD does not answer ({0}): run `systemctl restart arbiterd-bgp`")]
    Unresponsive(String),
    #[error("BIRD can't be configured: {0}")]
    NotConfigured(String),
    #[error("wrong AS number: the router does not have {0}. Correct `peer_asn`, or the router")]
    WrongPeerAsn(u32),
    #[error(
        "wrong AS number: the router expects another one than {0} from this gateway. Correct `asn`, or the router"
    )]
    WrongOwnAsn(u32),
    #[error("another program on this gateway has the TCP port {0}, which BIRD needs: `ss -ltnp` shows which")]
    PortTaken(u16),
    #[error(
        "the session is not established ({0}), and another program on this gateway speaks BGP, too. Only one can have a session with this \
         router: see docs/bgp.md"
    )]
    OtherSpeaker(String),
    #[error(
        "the session is not established ({0}): check the tunnel, the router's neighbour, and the password"
    )]
    NotEstablished(String),
    #[error("the router has sent the NOTIFICATION \"{0}\"")]
    Notified(String),
    #[error(
        "the router has sent the NOTIFICATION \"{PREFIX_LIMIT}\", and this gateway announces {0} prefixes: raise the router's limit, and \
         clear the session there"
    )]
    PrefixLimit(u32),
}

impl Failure {
    /// The reason in the router's NOTIFICATION, if the router has ended the session.
    pub(crate) fn notification(&self) -> Option<&str> {
        match self {
            Self::Notified(reason) => Some(reason),
            Self::PrefixLimit(_) => Some(PREFIX_LIMIT),
            Self::WrongOwnAsn(_) => Some(BAD_PEER_AS),
            _ => None,
        }
    }
}
