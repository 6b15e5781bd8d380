//! The cluster in the cloud: its configuration, and how a host starts its node.

use super::charon::CHILD;
use super::machine::{Machine, Service};
use super::scenarios;
use super::topology::{ENDPOINT_ADDRESS, ENDPOINT_PORT, Host, SIDES};
use super::wall_clock;
use crate::programs;
use crate::reference::{GATEWAYS, Node, topology_toml};
use clap::ValueEnum;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

/// The name of the cluster.
pub(super) const NAME: &str = "lab";
/// The port of every node.
pub(super) const PORT: u16 = 7_400;
/// The payload of the probes that detect an MTU black hole. With all headers, the packet almost fills the tunnel.
const LARGE: u16 = 1_200;

/// How fast the nodes detect failures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub(super) enum Pace {
    /// The default settings
    #[default]
    Default,
    /// More time, for small and busy machines: a probe is Down after 600 ms (default 200 ms), a report is sent every 200 ms (100 ms) and is
    /// stale after 1 s (300 ms), a leader counts as failed after 1.5 s (0.9 s). Outages are measured with a packet every 50 ms (5 ms)
    Patient,
    /// `profile = "fast"`
    Fast,
}

impl Pace {
    pub const fn profile(self) -> &'static str {
        match self {
            Self::Default | Self::Patient => "normal",
            Self::Fast => "fast",
        }
    }

    /// The time between two packets of the outage meter. At 5 ms, the tunnels can take a third of a processor.
    pub const fn packet_interval(self) -> Duration {
        match self {
            Self::Default | Self::Fast => Duration::from_millis(5),
            Self::Patient => Duration::from_millis(50),
        }
    }

    /// The number of packets that one stream of the outage meter sends in this time.
    pub fn packets_in(self, time: Duration) -> u64 {
        u64::try_from(time.as_millis() / self.packet_interval().as_millis()).unwrap_or(u64::MAX)
    }

    pub const fn of_raft(self) -> &'static str {
        match self {
            Self::Default | Self::Fast => "",
            Self::Patient => {
                "[raft]\nheartbeat_interval = \"250ms\"\nelection_timeout_min = \"1s\"\nelection_timeout_max = \"1500ms\"\n"
            }
        }
    }

    pub const fn of_reports(self) -> &'static str {
        match self {
            Self::Default | Self::Fast => "",
            Self::Patient => "report_interval = \"200ms\"\nreport_stale_after = \"1s\"\n",
        }
    }

    pub const fn of_probes(self) -> &'static str {
        match self {
            Self::Default | Self::Fast => "",
            Self::Patient => "fall = 6\ntimeout_min = \"100ms\"\n",
        }
    }

    /// After how many lost BFD packets a session ends: the `fall` of the gateway's probe, and the multiplier of the router.
    pub const fn of_bfd(self) -> (&'static str, u8) {
        match self {
            Self::Default | Self::Fast => ("", 6),
            Self::Patient => ("fall = 60\n", 60),
        }
    }
}

/// The pings through each tunnel of the reference topology.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pings {
    /// To its far end, as in `cluster.example.toml`. Only so can a gateway tell its router of a degraded link.
    One,
    /// Also with a packet that almost fills the tunnel, and to the network behind the far router.
    Three,
}

/// Shorter waits. All other times have their defaults.
const TIMES: &str = r#"
[timing]
failback_after = "3s"              # shortened
failback_max = "5s"                # shortened: `net race` checks within 12 s whether routes have returned
flap_decay = "20s"                 # shortened
freeze_window = "2s"               # shortened: the lab moves routes very often
freeze_for = "5s"                  # shortened
reconcile_interval = "2s"          # shortened
drift_grace = "5s"                 # shortened
"#;

const REMEDIATION: &str = r#"
[remediation]
remediate_after = "8s"             # shortened
cooldown = "5s"                    # shortened
attempts = 10                      # more: the lab kills gateways very often
boot_grace = "1m"                  # shortened
force_stop_after = "30s"           # shortened
"#;

/// The host of a node.
pub(super) const fn host_of(node: Node) -> Host {
    match node {
        Node::One => Host::Strongswan1,
        Node::Two => Host::Strongswan2,
        Node::Witness => Host::Witness,
        Node::Witness2 => Host::Witness2,
        Node::Witness3 => Host::Witness3,
    }
}

/// The node of a host, if one runs there.
pub(super) fn node_of(host: Host) -> Option<Node> {
    Node::FIVE.into_iter().find(|node| host_of(*node) == host)
}

/// TLS is off: nobody else can reach these networks. `arbiterd join` replaces this section.
const WITHOUT_TLS: &str = "\n[tls]\ninsecure_without_tls = true\n";

/// The addresses of these nodes.
pub(super) fn addresses(nodes: &[Node]) -> BTreeMap<Node, SocketAddr> {
    let at = |node| format!("{}:{PORT}", host_of(node).address()).parse().ok();
    nodes.iter().filter_map(|node| Some((*node, at(*node)?))).collect()
}

/// The configuration for all these nodes. Their data directories are below `hosts`, beside the file.
pub(super) fn cluster_toml(pace: Pace, nodes: &[Node], pings: Pings) -> String {
    let mut text = format!(
        "version = 1\ncluster.name = \"{NAME}\"\ncluster.profile = \"{}\"\n\n{}{TIMES}{}",
        pace.profile(),
        pace.of_raft(),
        pace.of_reports()
    );
    text += REMEDIATION;
    text += &nodes_toml(nodes);
    text += &topology_toml();
    text += &scenarios::section();
    text + &probes(pace, pings)
}

/// The sections that say where these nodes are, and how they talk.
pub(super) fn nodes_toml(nodes: &[Node]) -> String {
    let mut text = WITHOUT_TLS.to_owned();
    for node in nodes {
        let host = host_of(*node);
        text += &format!(
            "\n[[node]]\nid = {}\nname = \"{node}\"\nzone = \"{}\"\naddress = \"{}:{PORT}\"\ndata_dir = \"hosts/{host}/data\"\n",
            node.number(),
            node.zone(),
            host.address(),
        );
    }
    text
}

/// An example file for operators, with the lab's folders and shorter waits, and without TLS.
pub(super) fn of_example(example: &str, pace: Pace) -> String {
    let mut text = String::new();
    let (mut section, mut node) = ("", "");
    for line in example.lines() {
        if line.starts_with('[') {
            section = line;
        }
        // The lab's nodes use `WITHOUT_TLS` instead.
        if section == "[tls]" {
            continue;
        }
        if let Some(name) = line.strip_prefix("name = \"").and_then(|rest| rest.strip_suffix('"')) {
            node = name;
        }
        text += line;
        text += "\n";
        if section == "[[node]]" && line.starts_with("address = ") {
            text += &format!("data_dir = \"hosts/{node}/data\"\n");
        }
        if section == "[[probe]]" && line.starts_with("target = ") {
            text += pace.of_probes();
        }
    }
    text.replace("[cluster]\n", &format!("[cluster]\nprofile = \"{}\"\n", pace.profile()))
        + "\n"
        + pace.of_raft()
        + TIMES
        + pace.of_reports()
        + WITHOUT_TLS
}

/// The required probes of each tunnel are its pings, and whether the gateway forwards packets. An advisory probe asks the gateway's
/// strongSwan for its child SA. The other nodes also probe each gateway.
fn probes(pace: Pace, pings: Pings) -> String {
    let mut text = String::new();
    for (gateway, side) in GATEWAYS.into_iter().zip(SIDES) {
        let number = gateway.node.number();
        let mut probe = |name: &str, subject: &str, target: &str, more: &str| {
            text += &format!(
                "\n[[probe]]\nname = \"{name}\"\n{subject}\ntarget = \"{target}\"\n{more}{}",
                pace.of_probes()
            );
        };
        let path = format!("path = \"{}\"", gateway.tunnel);
        probe(gateway.tunnel, &path, side.inner_router, "");
        if pings == Pings::Three {
            let large = format!("size = {LARGE}\ndont_fragment = true\n");
            probe(&format!("large-{number}"), &path, side.inner_router, &large);
            probe(&format!("behind-{number}"), &path, side.behind, "");
        }
        probe(&format!("forwarding-{number}"), &path, side.inner_router, "kind = \"forwarding\"\n");
        let asks = format!("kind = \"ipsec\"\nchild = \"{CHILD}\"\nrole = \"advisory\"\n");
        probe(&format!("ipsec-{number}"), &path, side.router_public, &asks);
        probe(gateway.node.name(), &format!("gateway = \"{}\"", gateway.node), side.gateway_address, "");
    }
    text
}

/// Starts the node of a host, as its boot does. Does nothing if the host has no node.
///
/// `clocks` is the library that can set the node's wall clock, if a test needs it.
pub(super) fn start(
    host: Host,
    machine: &mut Machine,
    folder: &Path,
    arbiterd: &Path,
    clocks: Option<&Path>,
) -> anyhow::Result<()> {
    let Some(node) = node_of(host) else { return Ok(()) };
    machine.start(Service::Arbiterd, arbiterd, |command| {
        let home = be_node(command, node, folder);
        if let Some(library) = clocks {
            wall_clock::make_settable(command, library, &home);
        }
    })
}

/// Gives an `arbiterd` the environment and the file of this node. Returns the directory of its host.
fn be_node(command: &mut Command, node: Node, folder: &Path) -> PathBuf {
    let home = folder.join("hosts").join(host_of(node).name());
    let endpoint_url = format!("http://{ENDPOINT_ADDRESS}:{ENDPOINT_PORT}");
    programs::be_node(command, node, &home, &endpoint_url, &programs::file_of(node, folder));
    home
}

/// Runs `arbiterd recover` for a stopped node, and returns its output.
pub(super) async fn recover(
    mut arbiterd: Command,
    node: Node,
    folder: &Path,
    options: &[&str],
) -> anyhow::Result<String> {
    be_node(&mut arbiterd, node, folder);
    let output = arbiterd.arg("recover").args(options).output().await?;

    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    anyhow::ensure!(output.status.success(), "`recover` on {node} has ended with {}: {said}", output.status);
    Ok(said)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fast;

    #[test]
    fn the_constants_of_the_fast_profile_match_the_configuration() {
        let text = cluster_toml(Pace::Fast, &Node::ALL, Pings::Three);
        let policy = arbiter_config::parse_policy(Path::new("cluster.toml"), &text).expect("it is right").0;
        let probe = &policy.probes[0];
        let numbers = (probe.interval_ms, probe.fall, (probe.timeout_min_ms, probe.timeout_max_ms));
        assert_eq!(numbers, (fast::INTERVAL_MS, fast::FALL, fast::TIMEOUT_MS));
    }

    #[test]
    fn every_node_accepts_the_file() {
        let clusters = [&Node::ALL[..], &Node::FIVE[..]].into_iter().flat_map(|nodes| {
            [Pace::Default, Pace::Patient, Pace::Fast]
                .map(|pace| (nodes, cluster_toml(pace, nodes, Pings::Three)))
        });
        for (nodes, text) in clusters {
            for node in nodes {
                let loaded = arbiter_config::parse(Path::new("/x/cluster.toml"), &text, node.name());
                let loaded = loaded.unwrap_or_else(|refused| panic!("{refused}\n{text}"));
                // In the lab, each gateway reaches the network behind the routers only through its own tunnel, so this warning doesn't
                // apply.
                let known =
                    |it: &arbiter_config::ConfigProblem| it.message.contains("which other paths reach too");
                assert!(loaded.warnings.iter().all(known), "{:?}", loaded.warnings);
                assert_eq!(loaded.config.policy.probes.len(), 12);
            }
        }
    }
}
