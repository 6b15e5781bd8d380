//! A probe of the policy: what it checks, how, and how often.

use super::number::MINUTE;
use crate::choice;
use crate::ids::{GatewayId, NodeId, PathId, ProbeId, RouteId};
use crate::numbers;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

choice! {
    /// Whether a probe decides, or only delays the return to the home path.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    pub enum ProbeRole {
        /// If it fails, the path is `Down`. For a gateway, it counts towards the majority that can find the gateway `Down`.
        Required = "required",
        /// If it fails, no route returns home to this path. It never changes a verdict.
        Advisory = "advisory",
    }
}

/// How a probe checks its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeKind {
    /// A ping. The size is that of its payload.
    Icmp { size_bytes: u16, dont_fragment: bool },
    /// A TCP connection, which is closed at once.
    Tcp { port: u16 },
    /// Asks strongSwan over its vici socket whether a child SA is installed.
    Ipsec { child: String, socket: String },
    /// Checks that the kernel of the observer's own host forwards packets.
    Forwarding,
    /// A BFD session with the target.
    Bfd,
    /// A BGP session with the target, as BIRD on the observer's own host shows it.
    Bgp { peer_asn: Option<u32> },
}

impl ProbeKind {
    /// Whether it sends packets to its target, and waits for answers. The others only ask the observer's own host.
    pub const fn sends_packets(&self) -> bool {
        match self {
            Self::Icmp { .. } | Self::Tcp { .. } | Self::Bfd => true,
            Self::Ipsec { .. } | Self::Forwarding | Self::Bgp { .. } => false,
        }
    }

    pub const fn is_bgp(&self) -> bool {
        matches!(self, Self::Bgp { .. })
    }

    /// Whether it is a session with a router. A line can work without it, so it says nothing while it is `Unknown`.
    pub const fn is_session(&self) -> bool {
        matches!(self, Self::Bfd | Self::Bgp { .. })
    }
}

/// What a probe checks.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    Gateway(GatewayId),
    Path(PathId),
    /// The whole way of a route, there and back. It decides trials.
    Route(RouteId),
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Gateway(id) => write!(f, "gateway {id}"),
            Self::Path(id) => write!(f, "path {id}"),
            Self::Route(id) => write!(f, "route {id}"),
        }
    }
}

/// A repeated check of one target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    pub id: ProbeId,
    pub subject: Subject,
    pub observers: Vec<NodeId>,
    pub target: IpAddr,
    /// An answer of any of them counts as one of the target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_targets: Vec<IpAddr>,
    pub kind: ProbeKind,
    #[serde(default)]
    pub role: ProbeRole,
    pub interval_ms: u64,
    pub fall: u32,
    pub rise: u32,
    pub timeout_min_ms: u64,
    pub timeout_max_ms: u64,
    /// The source address.
    #[serde(default)]
    pub source: Option<IpAddr>,
    /// The network interface.
    #[serde(default)]
    pub interface: Option<String>,
}

impl Probe {
    /// The path whose loss and round trip it measures. Only the required pings and connections of a path do that.
    pub fn measures(&self) -> Option<&PathId> {
        let Subject::Path(path) = &self.subject else { return None };
        let is_answered = matches!(self.kind, ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. });
        (is_answered && self.role == ProbeRole::Required).then_some(path)
    }

    /// Whether a verdict rests on its packets.
    pub fn decides_by_packets(&self) -> bool {
        self.role == ProbeRole::Required && self.kind.sends_packets()
    }

    pub fn targets(&self) -> impl Iterator<Item = IpAddr> {
        std::iter::once(self.target).chain(self.other_targets.iter().copied())
    }
}

/// With a shorter interval, a probe measures the scheduler and not the line.
pub(super) const INTERVAL_MIN_MS: u64 = 20;

numbers! {
    impl Probe {
        /// The time between two probes. After a lost probe there are five times as many, until `interval` × `fall` has
        /// passed. Smaller: a failure is detected sooner. Larger: longer bursts of packet loss do not count as a failure.
        interval_ms: u64 = 100, INTERVAL_MIN_MS..=MINUTE;
        /// The probe is `Down` if all its packets are lost for this many intervals. Smaller: a failure is detected sooner.
        /// Larger: longer bursts of packet loss do not count as a failure.
        // One lost packet proves nothing.
        fall: u32 = 2, 2..=100;
        /// The probe is `Up` again after this many answers in a row.
        rise: u32 = 3, 1..=100;
        /// The timeout adapts to the round-trip time, and is never shorter than this.
        timeout_min_ms: u64 = 20, 1..=MINUTE;
        /// The timeout adapts to the round-trip time, and is never longer than this. A later answer still counts, but starts a
        /// burst of probes. So increase it if round trips usually take longer. With `ipsec` and `forwarding` the timeout is always this value.
        timeout_max_ms: u64 = 500, 1..=MINUTE, at least "`timeout_min`" |it| it.timeout_min_ms;
    }
}
