//! The configuration of a node: its local settings, Raft's times, and the policy for a new cluster. `sections` describes the keys.

mod tunnel_values;

pub use tunnel_values::{IkeId, TunnelName};

use crate::ConfigProblem;
use arbiter_core::command::Mode;
use arbiter_core::ids::{GatewayId, NodeId, PathId};
use arbiter_core::policy::Policy;
use arbiter_core::{choice, numbers};
use ipnet::Ipv4Net;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// A configuration without errors, and its warnings.
#[derive(Debug, Clone)]
pub struct Loaded {
    pub config: Config,
    /// In the order of the file.
    pub warnings: Vec<ConfigProblem>,
}

/// The configuration of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The settings of this node alone.
    pub local: LocalConfig,
    pub raft: RaftTiming,
    /// The policy in the file. The cluster uses it only when it forms: later, the policy in the log applies.
    pub policy: Policy,
    pub seed: Seed,
}

/// Settings of a new cluster that are not part of its policy. They are used only when the cluster forms.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Seed {
    pub mode: Mode,
}

/// The settings of this node alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalConfig {
    pub id: NodeId,
    pub name: String,
    /// Where the node listens for other nodes and clients.
    pub listen: SocketAddr,
    /// Where other nodes and clients reach it, `host:port`.
    pub address: String,
    /// Where it serves the status page, the metrics and the health checks.
    pub http: Option<SocketAddr>,
    pub data_dir: PathBuf,
    /// Where this node reaches the other nodes, `host:port`.
    pub peers: BTreeMap<NodeId, String>,
    /// The status pages of the other nodes, `host:port`, by their names.
    pub pages: BTreeMap<String, String>,
    pub log: LogConfig,
    pub ec2: Ec2Config,
    pub follow: Option<FollowConfig>,
    pub detour: Option<DetourConfig>,
    pub tls: TlsConfig,
}

impl LocalConfig {
    /// The addresses that are not loopback addresses. Without TLS, anyone can use them.
    pub fn open_addresses(&self) -> Vec<String> {
        let listens = (!self.listen.ip().is_loopback()).then(|| self.listen.to_string());
        let followed = self.follow.iter().flat_map(|follow| &follow.nodes);
        let reached = self.peers.values().chain(followed).filter(|address| !is_loopback(address)).cloned();
        listens.into_iter().chain(reached).collect()
    }
}

/// Whether `host:port` is on this host. Of all names, only `localhost` is certain to be.
pub fn is_loopback(address: &str) -> bool {
    match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().is_loopback(),
        Err(_) => address.rsplit_once(':').is_some_and(|(host, _)| host == "localhost"),
    }
}

/// Certificates for all connections of the node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsConfig {
    /// The three files. Without them, connections are neither encrypted nor authenticated.
    pub files: Option<TlsFiles>,
    /// The directory that has them, if the node has joined by a token.
    pub folder: Option<PathBuf>,
    /// The names of the clusters that may follow this one.
    pub followers: Vec<String>,
    /// Accepts addresses other than loopback addresses without the three files.
    pub insecure_without_tls: bool,
}

/// The certificate files of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The accepted certificate authorities.
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl TlsFiles {
    /// Their names in the directory of a node or person that has used a token.
    pub fn in_folder(folder: &Path) -> Self {
        Self { ca: folder.join("ca.crt"), certificate: folder.join("own.crt"), key: folder.join("own.key") }
    }
}

/// With a shorter interval, the fsync of a healthy disk would cause elections.
const HEARTBEAT_MIN_MS: u64 = 20;
const ELECTION_MAX_MS: u64 = 60_000;

numbers! {
    /// The times of Raft. They must be the same on all nodes, or elections become unreliable.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct RaftTiming {
        /// The time between two heartbeats of the leader. A round trip between two nodes must take clearly less.
        /// If you increase it, increase the election timeouts too.
        heartbeat_interval_ms: u64 = 150, HEARTBEAT_MIN_MS..=5_000;
        /// A leader keeps trying to confirm a read while a majority has answered within this time.
        /// Elections do not depend on it, so change it only if the limits require it.
        election_timeout_min_ms: u64 = 600, 1..=ELECTION_MAX_MS, at least "3 times `heartbeat_interval`" Self::three_heartbeats_ms;
        /// If a majority of the nodes has not heard the leader for this long, another node starts an election. Smaller: a
        /// failed leader is replaced sooner. Larger: slow disks and networks cause fewer elections. If the leader's host is
        /// known to be down, the election starts earlier.
        election_timeout_max_ms: u64 = 900, 1..=ELECTION_MAX_MS, more than "`election_timeout_min`" |it| it.election_timeout_min_ms;
    }
}

impl RaftTiming {
    /// How long a node that has heard the leader votes for no other one. One heartbeat may be lost.
    pub fn vote_lease_ms(&self) -> u64 {
        self.heartbeat_interval_ms * 2
    }

    /// One or two late heartbeats must not cause an election.
    fn three_heartbeats_ms(&self) -> u64 {
        self.heartbeat_interval_ms * 3
    }
}

/// What the node logs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogConfig {
    pub format: LogFormat,
    /// In the syntax of `tracing`.
    pub filter: String,
    /// Whether it has metrics for CloudWatch.
    pub cloudwatch: bool,
}

choice! {
    /// The form of the log lines.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum LogFormat {
        /// For people.
        Text = "text",
        /// One JSON object per line, for programs.
        Json = "json",
    }
}

/// The cluster that this one follows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FollowConfig {
    pub cluster: String,
    /// The addresses of its nodes, each `host:port`.
    pub nodes: Vec<String>,
}

/// The link between the gateways, over which one sends its packets through another one while its own tunnel fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DetourConfig {
    pub network: Ipv4Net,
}

impl DetourConfig {
    /// The address of a node's gateway on the link. `None` if the network is too small.
    pub fn address(&self, node: NodeId) -> Option<Ipv4Addr> {
        self.network.hosts().nth(usize::try_from(node.0).ok()?.checked_sub(1)?)
    }
}

/// The link of a gateway to the others. `arbiterctl tunnels render` writes the script that prepares it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkConfig {
    pub gateway: GatewayId,
    /// The gateway's address in the VPC.
    pub address: Ipv4Addr,
    /// Its address on the link.
    pub inside: Ipv4Net,
    /// That of the gateway through which it sends pings, to see that it forwards.
    pub next: Option<Ipv4Addr>,
    /// Its tunnels.
    pub tunnels: Vec<TunnelConfig>,
}

/// How to reach EC2. A value that is not set here comes from the standard AWS environment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ec2Config {
    /// The URL of the EC2 API.
    pub endpoint: Option<String>,
    pub region: Option<String>,
}

/// An IPsec tunnel for IPv4 traffic between a gateway and another router, the peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TunnelConfig {
    pub path: PathId,
    /// The public address of the gateway.
    pub public: IpAddr,
    /// The address of the gateway's own network interface.
    pub private: Option<IpAddr>,
    /// How the gateway identifies itself to the peer.
    pub id: IkeId,
    /// The gateway's address in the tunnel.
    pub inside: Ipv4Net,
    /// The networks on the gateway's side.
    pub networks: Vec<Ipv4Net>,
    pub peer: IpAddr,
    pub peer_private: Option<IpAddr>,
    pub peer_id: IkeId,
    pub peer_inside: Ipv4Addr,
    pub peer_networks: Vec<Ipv4Net>,
    /// The number of the tunnel's network interface.
    pub if_id: u32,
    pub mtu: u16,
    /// The file with the pre-shared key.
    pub secret: PathBuf,
    /// Whether to use IKEv1 with old algorithms.
    pub legacy: bool,
    /// Whether IPsec policies select the packets, and not routes to an xfrm interface.
    pub policy_based: bool,
    /// Set if two gateways share the tunnel, and the one with the address opens it.
    pub shared: Option<SharedTunnel>,
    /// What the peer sends back through the tunnel.
    pub returns: Vec<ReturnRoute>,
    /// The peer's BGP neighbours within the site.
    pub peer_neighbors: BTreeSet<IpAddr>,
    pub bgp: Option<TunnelBgp>,
}

/// The BGP session through a tunnel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TunnelBgp {
    /// The AS number of the gateway.
    pub asn: u32,
    pub peer_asn: u32,
    /// The gateway also speaks BFD.
    pub has_bfd: bool,
    /// The file with the password.
    pub secret: Option<PathBuf>,
}

/// A route of a site's router through one of its tunnels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReturnRoute {
    pub network: Ipv4Net,
    pub kind: Returned,
    /// The place of the tunnel among those that lead to this network. The site prefers 0.
    pub rank: usize,
}

/// To what a return route leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Returned {
    /// One of the `subnets` of a route.
    Subnet,
    /// The tunnel's own gateway, whose packets take no route table.
    Gateway,
    /// One of the tunnel's `networks`, for all other addresses.
    Rest,
}

/// What is different for a tunnel that two gateways share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedTunnel {
    /// The name of the tunnel, on both gateways and on the peer.
    pub connection: String,
    /// The secondary address at which the packets of the peer arrive. The gateway does not get it by DHCP.
    pub secondary: Option<Ipv4Addr>,
    /// Whether the `[[tunnel]]` names the other gateway's path. The files for the peer are there.
    pub is_copy: bool,
}
