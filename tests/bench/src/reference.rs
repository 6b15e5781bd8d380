//! Variants of the reference case: the `cluster.toml`, and the matching VPC.

use arbiter_config::Config;
use arbiter_lab::reference::Node;
use arbiter_lab::world::{
    Destination, INTERFACE_1, ON_PREMISES, Origin, Route, Target, World, example_sections,
};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;

/// The nodes in the order of the file. The first one forms the cluster and becomes leader.
const ORDER: [Node; 3] = [Node::Witness, Node::One, Node::Two];

/// The names of the nodes.
pub(crate) const NODES: [&str; 3] = [ORDER[0].name(), ORDER[1].name(), ORDER[2].name()];

/// The node that becomes leader.
pub(crate) const LEADER: &str = NODES[0];

/// The node on the gateway whose tunnel is cut.
pub(crate) const GATEWAY_NODE: &str = NODES[1];

/// The target of a probe.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ProbeTarget {
    /// An address of the loopback network, with ICMP. The kernel answers.
    Icmp,
    /// A TCP listener.
    Tcp(SocketAddr),
}

/// A variant of the reference case.
#[derive(Debug, Clone)]
pub(crate) struct Case {
    /// The second and the third byte of the nodes' loopback addresses.
    pub network: (u8, u8),
    /// The port of all nodes. Clusters that run at the same time need different ones.
    pub port: u16,
    /// The far ends of both tunnels.
    pub tunnels: [ProbeTarget; 2],
    /// Both gateways' hosts.
    pub hosts: [ProbeTarget; 2],
    /// The number of routes. Up to two are those of the reference case. If there are more, all have their home on the first tunnel.
    pub routes: usize,
    /// The number of additional advisory probes of the first tunnel.
    pub more_probes: usize,
    /// The profile, which sets the defaults.
    pub profile: &'static str,
    /// Lines for `[timing]`.
    pub timing: &'static str,
    /// Whether each node has a status port.
    pub status_ports: bool,
}

impl Case {
    /// The reference case with the default settings.
    pub fn at_rest(watched: ProbeTarget) -> Self {
        Self {
            network: network(),
            port: 7_400,
            tunnels: [watched; 2],
            hosts: [watched; 2],
            routes: 2,
            more_probes: 0,
            profile: "normal",
            timing: "",
            status_ports: false,
        }
    }

    /// The address of a node. All nodes have different IP addresses and the same port.
    pub fn address(&self, node: &str) -> SocketAddr {
        self.at(node, self.port)
    }

    /// The address of a node's status page.
    pub fn status_port(&self, node: &str) -> SocketAddr {
        self.at(node, self.port + 80)
    }

    fn at(&self, node: &str, port: u16) -> SocketAddr {
        let number = NODES.iter().position(|name| *name == node).and_then(|at| u8::try_from(at + 1).ok());
        let (second, third) = self.network;
        SocketAddr::from((Ipv4Addr::new(127, second, third, number.unwrap_or(u8::MAX)), port))
    }

    /// The configuration file of all nodes.
    pub fn cluster_toml(&self) -> String {
        let mut text = format!(
            "version = 1\ncluster.name = \"bench\"\ncluster.profile = \"{}\"\n\n[timing]\n{}\n",
            self.profile, self.timing
        );
        for (id, node) in (1..).zip(ORDER) {
            let (zone, address) = (node.zone(), self.address(node.name()));
            text += &format!(
                "\n[[node]]\nid = {id}\nname = \"{node}\"\nzone = \"{zone}\"\naddress = \"{address}\"\n\
                 data_dir = \"{node}\"\n"
            );
            if self.status_ports {
                text += &format!("http = \"{}\"\n", self.status_port(node.name()));
            }
        }
        text += &example_sections(&["[[gateway]]", "[[path]]"]);
        for number in [1, 2] {
            let node = NODES[number];
            let (tunnel, host) = (self.tunnels[number - 1], self.hosts[number - 1]);
            let subject = format!("path = \"tunnel-{number}\"");
            text +=
                &self.probe(&format!("tunnel-{number}"), &subject, tunnel, loopback(1, number), "required");
            let subject = format!("gateway = \"{node}\"");
            text += &self.probe(node, &subject, host, loopback(2, number), "required");
        }
        for number in 0..self.more_probes {
            let (name, at) = (format!("behind-{number:04}"), loopback(3, number));
            text += &self.probe(&name, "path = \"tunnel-1\"", self.tunnels[0], at, "advisory");
        }
        if self.routes <= 2 {
            return text + &example_sections(&["[[route]]"]);
        }
        for (name, table) in self.more_routes() {
            text += &format!(
                "\n[[route]]\nname = \"{name}\"\ntable = \"{table}\"\ndestination = \"{ON_PREMISES}\"\n\
                 paths = [\"tunnel-1\", \"tunnel-2\"]\n"
            );
        }
        text
    }

    fn probe(&self, name: &str, subject: &str, watched: ProbeTarget, icmp: Ipv4Addr, role: &str) -> String {
        let (kind, target): (_, IpAddr) = match watched {
            ProbeTarget::Icmp => ("kind = \"icmp\"".to_owned(), icmp.into()),
            ProbeTarget::Tcp(at) => {
                (format!("kind = \"tcp\"\nport = {}", at.port()) + self.times_of_ping(), at.ip())
            }
        };
        format!(
            "\n[[probe]]\nname = \"{name}\"\n{subject}\ntarget = \"{target}\"\n{kind}\nrole = \"{role}\"\n"
        )
    }

    /// A TCP probe stands in for a ping here, so it is sent as often.
    fn times_of_ping(&self) -> &'static str {
        if self.profile == "fast" { "\ninterval = \"20ms\"\nfall = 4" } else { "\ninterval = \"100ms\"" }
    }

    /// The name and the table of each additional route.
    fn more_routes(&self) -> impl Iterator<Item = (String, String)> {
        let more = if self.routes > 2 { self.routes } else { 0 };
        (0..more).map(|n| (format!("route-{n:04}"), format!("rtb-{n:08x}")))
    }

    /// The configuration as a node reads it.
    ///
    /// # Errors
    /// The file is not valid, which is a bug in this program.
    pub fn config(&self) -> anyhow::Result<Config> {
        let loaded = arbiter_config::parse(Path::new("cluster.toml"), &self.cluster_toml(), LEADER);
        let loaded = loaded.map_err(|refused| {
            anyhow::anyhow!("the benchmark's own configuration is not valid: {refused}")
        })?;
        Ok(loaded.config)
    }

    /// The VPC with all routes at home.
    ///
    /// # Errors
    /// The destination is not valid, which is a bug in this program.
    pub fn world(&self) -> anyhow::Result<World> {
        let mut world = World::reference();
        let destination =
            Destination::parse(ON_PREMISES).map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
        for (name, table) in self.more_routes() {
            let mut row = world.new_table(&table, &name, None);
            let target = Target::Interface(INTERFACE_1.to_owned());
            row.routes.push(Route { destination: destination.clone(), target, origin: Origin::CreateRoute });
            world.tables.insert(table, row);
        }
        Ok(world)
    }
}

/// An unused address of the loopback network. The kernel answers ICMP for it.
fn loopback(group: u8, number: usize) -> Ipv4Addr {
    let byte = |n: usize| u8::try_from(n % 250).unwrap_or(0) + 1;
    Ipv4Addr::new(127, 250 + group, byte(number / 250), byte(number))
}

/// Two address bytes that differ between processes, so that benchmarks and tests can run at the same time.
fn network() -> (u8, u8) {
    let process = std::process::id();
    let byte = |number: u32| u8::try_from(number % 249).unwrap_or(0) + 1;
    (byte(process / 249), byte(process))
}

/// Whether this process may send ICMP. If not, the probes use TCP.
pub(crate) fn icmp_is_allowed() -> bool {
    use socket2::{Domain, Protocol, Socket, Type};
    [Type::DGRAM, Type::RAW]
        .into_iter()
        .any(|kind| Socket::new(Domain::IPV4, kind, Some(Protocol::ICMPV4)).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_accepts_the_file_of_each_case_without_a_warning() {
        let small = Case::at_rest(ProbeTarget::Icmp);
        let tcp = ProbeTarget::Tcp(SocketAddr::from(([127, 0, 0, 1], 9)));
        let large = Case { routes: 1_000, more_probes: 1_000, status_ports: true, ..Case::at_rest(tcp) };
        for (case, routes, probes) in [(small, 2, 4), (large, 1_000, 1_004)] {
            let text = case.cluster_toml();
            for node in NODES {
                let loaded = arbiter_config::parse(Path::new("/x/cluster.toml"), &text, node);
                let loaded = loaded.unwrap_or_else(|refused| panic!("{refused}"));
                assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
                let policy = loaded.config.policy;
                assert_eq!((policy.routes.len(), policy.probes.len()), (routes, probes));
                let world = case.world().unwrap();
                assert!(policy.routes.iter().all(|route| world.tables.contains_key(route.table())));
            }
        }
    }
}
