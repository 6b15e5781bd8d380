//! The replicated policy: nodes, gateways, paths, routes, probes and times.
//!
//! Most fields are keys of `cluster.toml`. Numbers and words are declared here, with their descriptions for the manual. All other keys
//! are described where `arbiter-config` reads them, so comments here only say what is different. The name of every duration ends with its
//! unit.

mod address;
mod choice;
mod number;
mod receiver;
mod resource;
mod role;
mod route;
mod routes;
mod selection;
mod site;
mod timing;
mod validate;

pub use address::{Address, AddressId, Connection};
pub use choice::Choice;
pub use number::{Least, Number, Plain, outside};
pub use receiver::{Receiver, ReceiverKind};
pub use resource::Resource;
pub use role::Role;
pub use route::{DriftAction, Route};
pub use routes::Routes;
pub use selection::{Selection, TableFilter};
pub use site::{FOLLOWING_ROUTES_MAX, Linux, kernel_table};
pub use timing::{Remediation, Timing};
pub use validate::{PING_BYTES_MAX, Problem, Severity, nearest, region_of_topic, suggestion};

use crate::choice;
use crate::destination::Destination;
use crate::ids::{GatewayId, InstanceId, NodeId, PathId, ProbeId, RouteId, RouteKey};
use crate::numbers;
use crate::probe::ProbeTiming;
use number::MINUTE;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

/// Everything that an operator decides for the whole cluster. It is in the log, with a version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The name of the cluster.
    pub cluster: String,
    /// Raft's membership, and not the policy, says which of them vote.
    pub nodes: Vec<NodePolicy>,
    pub gateways: Vec<Gateway>,
    pub paths: Vec<Path>,
    /// Addresses first, and routes in selected tables last.
    pub routes: Routes,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub selections: Vec<Selection>,
    pub probes: Vec<Probe>,
    #[serde(default)]
    pub timing: Timing,
    #[serde(default)]
    pub remediation: Remediation,
    /// How kernel routes are written; `None` if routes are in EC2.
    #[serde(default)]
    pub linux: Option<Linux>,
    /// Who is told of problems. Since rules version 5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub receivers: Vec<Receiver>,
}

/// A host that runs `arbiterd`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePolicy {
    pub id: NodeId,
    pub name: String,
    pub zone: String,
}

/// An instance that forwards traffic to the data centre.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gateway {
    pub id: GatewayId,
    pub node: NodeId,
    pub zone: String,
    /// Empty until the leader has found the instance. With `[linux]` this is the gateway's own name.
    pub instance: InstanceId,
    /// Empty with `[linux]`.
    pub interface: String,
    #[serde(default = "yes")]
    pub remediate: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
}

impl Gateway {
    /// Whether the instance is known. If the file does not name it, the leader finds it by the interface.
    pub fn has_instance(&self) -> bool {
        !self.instance.as_str().is_empty()
    }
}

/// What a route points at.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// A network interface (`eni-…`).
    Interface(String),
    /// An internet or virtual private gateway (`igw-…`, `vgw-…`).
    Gateway(String),
    /// A transit gateway (`tgw-…`).
    TransitGateway(String),
    /// The next hop of a kernel route.
    NextHop { via: IpAddr, dev: Option<String> },
    /// Any other target, by its id. A path can have a NAT gateway (`nat-…`), a VPC peering connection (`pcx-…`) or a
    /// Gateway Load Balancer endpoint (`vpce-…`). They have no variants of their own, because older nodes could not read
    /// them in the log.
    Other(String),
}

impl Target {
    /// The target with this id of EC2. Its prefix says what it is.
    pub fn of_id(id: impl Into<String>) -> Self {
        let id = id.into();
        match id.split('-').next() {
            Some("eni") => Self::Interface(id),
            Some("vgw" | "igw") => Self::Gateway(id),
            Some("tgw") => Self::TransitGateway(id),
            _ => Self::Other(id),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Interface(id) | Self::Gateway(id) | Self::TransitGateway(id) | Self::Other(id) => f.pad(id),
            Self::NextHop { via, dev: None } => f.pad(&via.to_string()),
            Self::NextHop { via, dev: Some(dev) } => f.pad(&format!("{via} dev {dev}")),
        }
    }
}

/// A connection to the data centre: the tunnel of a gateway, or a connection without a gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Path {
    pub id: PathId,
    pub gateway: Option<GatewayId>,
    /// An interface of the gateway, if there is one. With `[linux]`, the next hop.
    pub target: Target,
    #[serde(default)]
    pub observers: Vec<NodeId>,
    #[serde(default)]
    pub follows: Option<PathId>,
}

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
}

impl ProbeKind {
    /// Whether it sends packets to its target, and waits for answers. The others only ask the observer's own host.
    pub const fn sends_packets(&self) -> bool {
        match self {
            Self::Icmp { .. } | Self::Tcp { .. } | Self::Bfd => true,
            Self::Ipsec { .. } | Self::Forwarding => false,
        }
    }
}

/// What a probe checks.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    Gateway(GatewayId),
    Path(PathId),
    /// The whole way of a route, there and back. Such a probe moves nothing. Since rules version 7.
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
    /// An answer of any of them counts as one of the target. Since rules version 7.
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
    pub fn targets(&self) -> impl Iterator<Item = IpAddr> {
        std::iter::once(self.target).chain(self.other_targets.iter().copied())
    }
}

/// A BFD session that can come up has done so within this time. The handshake needs two or three packets, which are a second apart.
const BFD_DECIDES_MS: u64 = 5_000;

/// With a shorter interval, a probe measures the scheduler and not the line.
const INTERVAL_MIN_MS: u64 = 20;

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
        /// The timeout adapts to the round-trip time, and is never longer than this. Increase it if round trips can take
        /// longer. With `ipsec` and `forwarding` the timeout is always this value.
        timeout_max_ms: u64 = 500, 1..=MINUTE, at least "`timeout_min`" |it| it.timeout_min_ms;
    }
}

impl Policy {
    pub fn gateway(&self, id: &GatewayId) -> Option<&Gateway> {
        self.gateways.iter().find(|gateway| gateway.id == *id)
    }

    pub fn gateway_of_instance(&self, id: &InstanceId) -> Option<&Gateway> {
        self.gateways.iter().find(|gateway| gateway.instance == *id && gateway.has_instance())
    }

    /// This policy with what the leader has looked up for `known`: the instances of the same interfaces, where this one names none, and the
    /// tables of the same selections.
    #[must_use]
    pub fn completed_by(mut self, known: &Self) -> Self {
        for gateway in self.gateways.iter_mut().filter(|gateway| !gateway.has_instance()) {
            let same = known.gateways.iter().find(|other| other.interface == gateway.interface);
            if let Some(same) = same {
                gateway.instance = same.instance.clone();
            }
        }
        let selections = self.selections.clone();
        self.with_tables(|selection| {
            let same = known.selections.iter().filter(|old| selection.continues(old, &selections));
            same.flat_map(|old| known.tables_of(&old.route.id)).collect()
        })
    }

    /// The interface of a path, if it is not the one that its gateway names.
    pub fn further_interface<'a>(&self, path: &'a Path) -> Option<&'a str> {
        let Target::Interface(interface) = &path.target else { return None };
        (self.gateway(path.gateway.as_ref()?)?.interface != *interface).then_some(interface)
    }

    /// Whether the policy has something that programs before rules version 6 would ignore.
    pub fn needs_rules_6(&self) -> bool {
        self.addresses().next().is_some()
            || !self.selections.is_empty()
            || !self.roles().is_empty()
            || self.paths.iter().any(|path| self.further_interface(path).is_some())
    }

    /// The same for rules version 7.
    pub fn needs_rules_7(&self) -> bool {
        self.probes.iter().any(|it| matches!(it.subject, Subject::Route(_)) || !it.other_targets.is_empty())
    }

    /// The gateway on which this node runs. A witness has none.
    pub fn gateway_of_node(&self, id: NodeId) -> Option<&Gateway> {
        self.gateways.iter().find(|gateway| gateway.node == id)
    }

    pub fn path(&self, id: &PathId) -> Option<&Path> {
        self.paths.iter().find(|path| path.id == *id)
    }

    pub fn route(&self, id: &RouteId) -> Option<&Route> {
        self.routes.named(id)
    }

    /// The route with this key, whatever its name is.
    pub fn route_by_key(&self, key: &RouteKey) -> Option<&Route> {
        self.routes.with_key(key)
    }

    /// The routes in route tables of EC2.
    pub fn vpc_routes(&self) -> impl Iterator<Item = &Route> + Clone {
        self.routes.iter().filter(|route| matches!(route.resource, Resource::VpcRoute { .. }))
    }

    pub fn addresses(&self) -> impl Iterator<Item = (&Route, &Address)> {
        self.routes.addresses()
    }

    /// The address without which this path carries nothing. Of several, the first one decides.
    pub fn address_of(&self, path: &PathId) -> Option<&Route> {
        self.addresses().map(|(route, _)| route).find(|route| route.paths.contains(path))
    }

    /// The address with which this route, or this further address, moves.
    pub fn moves_with(&self, route: &Route) -> Option<&Route> {
        route.paths.iter().find_map(|path| self.address_of(path)).filter(|address| address.id != route.id)
    }

    pub fn node(&self, id: NodeId) -> Option<&NodePolicy> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// The name of a node, for people. If the policy does not know it, its number.
    pub fn node_name(&self, id: NodeId) -> String {
        self.node(id).map_or_else(|| format!("node {id}"), |node| node.name.clone())
    }

    /// A witness is a node without a gateway.
    pub fn is_witness(&self, id: NodeId) -> bool {
        self.gateway_of_node(id).is_none()
    }

    /// The probes that check `subject`.
    pub fn probes_of<'a>(&'a self, subject: &'a Subject) -> impl Iterator<Item = &'a Probe> + 'a {
        self.probes.iter().filter(move |probe| probe.subject == *subject)
    }

    /// How long it takes after a start until a path is `Up` or `Down`: the slowest of its required probes and those of
    /// its gateway, plus the maximum age of a report.
    pub fn path_decided_within_ms(&self, path: &Path) -> u64 {
        let of_path = self.probes_of_path(path).filter(|probe| probe.role == ProbeRole::Required);
        let decides_ms = |probe: &Probe| match probe.kind {
            ProbeKind::Bfd => BFD_DECIDES_MS,
            _ => ProbeTiming::from(probe).decides_within_ms(),
        };
        let slowest_ms = of_path.map(decides_ms).max();
        slowest_ms.unwrap_or(0).saturating_add(self.timing.report_stale_after_ms)
    }

    /// The probes of a path and those of its gateway.
    fn probes_of_path<'a>(&'a self, path: &'a Path) -> impl Iterator<Item = &'a Probe> + 'a {
        self.probes.iter().filter(|probe| match &probe.subject {
            Subject::Path(id) => *id == path.id,
            Subject::Gateway(id) => path.gateway.as_ref() == Some(id),
            Subject::Route(_) => false,
        })
    }

    /// The IPv4 networks of the routes that can use a path, without default routes.
    pub fn networks_behind(&self, path: &PathId) -> Vec<Destination> {
        let routes = self.routes.iter().chain(self.selections.iter().map(|it| &it.route));
        let routes = routes.filter(|route| route.paths.contains(path));
        let all: BTreeSet<Destination> = routes.filter_map(|it| it.network()).collect();
        all.into_iter().filter(|it| it.ipv4().is_some() && !it.is_everything()).collect()
    }

    /// The path of the route that points at `target`.
    pub fn path_by_target(&self, route: &Route, target: &Target) -> Option<&Path> {
        route.paths.iter().filter_map(|id| self.path(id)).find(|path| path.target == *target)
    }
}

const fn yes() -> bool {
    true
}
