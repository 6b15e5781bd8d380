//! The `cluster.toml` that all three nodes share.

use super::addresses::Addresses;
use super::lines::Lines;
use super::targets::Target;
use crate::reference::{GATEWAYS, Node, topology_toml};
use std::net::SocketAddr;

/// More patient than the defaults, for a busy processor.
const PROBE_TIMING: &str = r#"kind = "tcp"
interval = "100ms"
fall = 4
rise = 3
timeout_min = "100ms"
timeout_max = "300ms"
"#;

/// What differs between clusters on loopback.
#[derive(Debug, Clone)]
pub struct Layout {
    /// The beginning of the file, with the cluster's name and its times.
    pub settings: String,
    /// The order of the nodes in the file.
    pub order: [Node; 3],
    /// Whether the nodes serve status pages.
    pub status_ports: bool,
    /// Whether the nodes reach each other through relays, which can be cut.
    pub relays: bool,
    /// The gateways, paths and routes.
    pub topology: String,
    /// All probes except the one of each tunnel.
    pub probes: String,
}

impl Layout {
    pub fn new(settings: &str, probes: String) -> Self {
        Self {
            settings: settings.to_owned(),
            order: Node::ALL,
            status_ports: false,
            relays: false,
            topology: topology_toml(),
            probes,
        }
    }

    pub(super) fn cluster_toml(&self, addresses: &Addresses, lines: &Lines) -> String {
        let mut text = self.settings.clone();
        for node in self.order {
            text += &self.node_table(node, addresses, lines);
        }

        text += &self.topology;
        for (gateway, far_end) in GATEWAYS.iter().zip(addresses.tunnels) {
            text += &probe(gateway.tunnel, &format!("path = \"{}\"", gateway.tunnel), far_end);
        }
        text + &self.probes
    }

    fn node_table(&self, node: Node, addresses: &Addresses, lines: &Lines) -> String {
        let mut text = format!(
            "\n[[node]]\nid = {}\nname = \"{node}\"\nzone = \"{}\"\naddress = \"{}\"\ndata_dir = \"{node}\"\n",
            node.number(),
            node.zone(),
            addresses.nodes[node.index()],
        );
        if self.status_ports {
            text += &format!("http = \"{}\"\n", addresses.status_port(node));
        }

        for other in node.others() {
            if let Some(relay) = lines.relay(node, other) {
                text += &format!("reach.{other} = \"{relay}\"\n");
            }
        }
        text
    }
}

/// A table `[[probe]]`. `keys` has the line of its subject, and any others.
pub fn probe(name: &str, keys: &str, target: SocketAddr) -> String {
    format!(
        "\n[[probe]]\nname = \"{name}\"\n{keys}\ntarget = \"{}\"\nport = {}\n{PROBE_TIMING}",
        target.ip(),
        target.port()
    )
}

/// One probe for the host of each gateway, which both other nodes send.
pub fn host_probes(hosts: &[Target; 2]) -> String {
    let of_host =
        |node: Node| probe(node.name(), &format!("gateway = \"{node}\""), hosts[node.index()].addr());
    Node::GATEWAYS.map(of_host).concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_node_accepts_the_file_without_a_warning() {
        let targets = [Target::start().unwrap(), Target::start().unwrap()];
        let addresses = Addresses::new(targets.each_ref().map(Target::addr));
        let lines = Lines::relayed(&addresses).await.unwrap();
        let text = Layout::new(crate::demo::SETTINGS, host_probes(&targets)).cluster_toml(&addresses, &lines);

        for node in Node::ALL {
            let loaded = arbiter_config::parse(std::path::Path::new("/x/cluster.toml"), &text, node.name());
            let loaded = loaded.unwrap_or_else(|refused| panic!("{refused}\n{text}"));
            assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
            assert_eq!(loaded.config.policy.probes.len(), 4);

            let peers: Vec<_> = loaded.config.local.peers.values().cloned().collect();
            let relays: Vec<_> =
                node.others().map(|other| lines.relay(node, other).unwrap().to_string()).collect();
            assert_eq!(peers, relays, "each pair has its own line");
        }
    }
}
