//! The `cluster.toml` of the reference case, with addresses for tests and shorter times.

use super::{Member, ONE, TWO, WITNESS};
use arbiter_lab::demo::cluster::topology_toml;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};

/// Every node has its own address in 127.0.0.0/8, so that all can use the same port. No outgoing connection uses this
/// port.
const PORT: u16 = 7_400;

/// The same for their status ports.
const STATUS_PORT: u16 = 7_480;

/// Shorter than the defaults, except for the times of the reports: these are longer, because test machines are small and busy. Reading EC2
/// every second would take a quarter more processor time.
const TIMES: &str = r#"
[timing]
report_interval = "400ms"
report_stale_after = "1200ms"
failback_after = "1s"
failback_max = "2s"
flap_decay = "5s"
reconcile_interval = "2s"
drift_grace = "2s"
call_timeout = "1s"
stall_allowance = "100ms"
"#;

const PATIENCE: &str = r#"kind = "tcp"
interval = "100ms"
fall = 4
rise = 3
timeout_min = "100ms"
timeout_max = "300ms"
"#;

/// What a test can configure.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The order in the file, which makes no difference. The witness forms the cluster, and leads it at first.
    pub order: [Member; 3],
    pub unknown_grace: &'static str,
    /// Whether the nodes serve status pages.
    pub status_ports: bool,
    /// The mode that the cluster is formed in.
    pub mode: &'static str,
    /// Whether the nodes use certificates.
    pub tls: bool,
    /// The election timeout: minimum and maximum.
    pub election_timeout: [&'static str; 2],
    /// The dispatch window, if it is not the product's default. It is a large part of the settling time, for which each new cluster waits.
    pub dispatch_window: Option<&'static str>,
    /// The number of moves after which a route is frozen.
    pub freeze_moves: u32,
    /// Whether the file names the gateways' instances.
    pub names_instances: bool,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            order: [WITNESS, ONE, TWO],
            unknown_grace: "60s",
            status_ports: false,
            mode: "act",
            tls: false,
            election_timeout: ["1s", "1500ms"],
            dispatch_window: Some("1s"),
            freeze_moves: 100,
            names_instances: true,
        }
    }
}

/// The addresses of a cluster.
#[derive(Debug, Clone)]
pub struct Addresses {
    /// Three addresses that only this cluster uses.
    pub nodes: [SocketAddr; 3],
    /// The far ends of the tunnels of ONE and TWO.
    pub tunnels: [SocketAddr; 2],
    /// The hosts of the gateways.
    pub hosts: [SocketAddr; 2],
}

impl Addresses {
    /// Where a node serves its status page.
    pub fn status_port(&self, member: Member) -> SocketAddr {
        SocketAddr::new(self.nodes[member.index()].ip(), STATUS_PORT)
    }
}

/// An address for a node that no other node uses, in this or another test process.
pub fn node_address() -> SocketAddr {
    static NODES: AtomicU32 = AtomicU32::new(0);
    // Few nodes run at once, so that an address is free again when it is used a second time.
    let (node, process) = (NODES.fetch_add(1, Ordering::Relaxed), std::process::id());
    let byte = |number: u32| u8::try_from(number % 250).unwrap() + 1;
    SocketAddr::from((Ipv4Addr::new(127, byte(process), byte(process / 250), byte(node)), PORT))
}

/// The file that all nodes are started with.
pub fn cluster_toml(plan: &Plan, addresses: &Addresses) -> String {
    let [least, most] = plan.election_timeout;
    let mut text = format!(
        "version = 1\ncluster.name = \"test\"\ncluster.mode = \"{}\"\n\n[raft]\nheartbeat_interval = \"250ms\"\n\
         election_timeout_min = \"{least}\"\nelection_timeout_max = \"{most}\"\n{TIMES}",
        plan.mode,
    );
    text += &format!("unknown_grace = \"{}\"\nfreeze_moves = {}\n", plan.unknown_grace, plan.freeze_moves);
    if let Some(window) = plan.dispatch_window {
        text += &format!("dispatch_window = \"{window}\"\n");
    }
    for member in plan.order {
        text += &format!(
            "\n[[node]]\nid = {}\nname = \"{member}\"\nzone = \"{}\"\naddress = \"{}\"\ndata_dir = \"{member}\"\n",
            member.number(),
            member.zone(),
            addresses.nodes[member.index()],
        );
        if plan.status_ports {
            text += &format!("http = \"{}\"\n", addresses.status_port(member));
        }
    }
    let topology = topology_toml();
    let is_kept = |line: &&str| plan.names_instances || !line.starts_with("instance = ");
    text += &topology.split_inclusive('\n').filter(is_kept).collect::<String>();
    for member in [ONE, TWO] {
        let tunnel = format!("tunnel-{}", member.number());
        text += &probe(&tunnel, &format!("path = \"{tunnel}\""), addresses.tunnels[member.index()]);
        text += &probe(member.name(), &format!("gateway = \"{member}\""), addresses.hosts[member.index()]);
    }
    text
}

pub fn probe(name: &str, subject: &str, target: SocketAddr) -> String {
    let (ip, port) = (target.ip(), target.port());
    format!("\n[[probe]]\nname = \"{name}\"\n{subject}\ntarget = \"{ip}\"\nport = {port}\n{PATIENCE}")
}
