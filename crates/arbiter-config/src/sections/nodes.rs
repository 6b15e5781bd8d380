//! `[[node]]`: the nodes, their zones and their addresses.

use crate::address::{can_listen, host_and_port};
use crate::characters::trimmed;
use crate::context::Context;
use crate::keys::{Holds::*, Key, keys};
use crate::reader::{Table, described};
use crate::writer::Page;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Gateway, NodePolicy, Policy, suggestion};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;

keys! {
    /// A host that runs `arbiterd`. Use an odd number, from 3 to 9, and no zone with a majority: if that zone fails, failover stops.
    "[[node]]";
    /// The node's Raft id, from 1. The cluster refuses the id of a removed node.
    ID = Key::integer("id", 1).required();
    /// The node's name in this file and on the command line: letters, digits, `.`, `_` and `-`.
    NAME = Key::new("name", Text, "strongswan-1").required();
    /// The node's availability zone or, on premises, for example its rack: nodes in the same zone can fail together.
    ZONE = Key::new("zone", Text, "cn-north-1a").required();
    /// For a witness on EC2: its network interface (`eni-…`). With it, the cluster admits a new instance of this node by itself
    /// ([replacing.md](replacing.md)). The node of a gateway has the gateway's interface.
    INTERFACE = Key::new("interface", Form("the id of a network interface"), "eni-5a0c91e4");
    /// For a witness on EC2: its instance (`i-…`), which is then stopped and started if it fails
    /// ([operating.md](operating.md#restarting-a-dead-witness)).
    INSTANCE = Key::new("instance", Form("the id of an instance"), "i-0c3d5e7f9a1b2c4d6");
    /// Whether the cluster may stop and start this witness if it fails. It needs a `[[probe]]`. Without `instance`, the leader finds that
    /// by `interface`, or else by the target of the probe.
    REMEDIATE = Key::flag("remediate", true).or("`true` with `instance`, otherwise `false`");
    /// The address at which other nodes and clients reach this node, `host:port`. An address in the destination of a route gets a
    /// warning: the node would be cut off when that route fails.
    ADDRESS = Key::new("address", Form("a host and a port"), "172.16.1.157:7400").required();
    /// The address at which the node listens for other nodes and clients. Set it if the host itself has another address than `address`,
    /// for example behind NAT. `[::]` means all addresses, also those of IPv4.
    LISTEN = Key::new("listen", Form("an IP address and a port"), "172.16.1.157:7400").or("`address`, if that is an IP address");
    /// The address of the status page, the metrics and the health checks. They are read-only, without TLS or password: use a loopback
    /// address, or one that only your monitoring reaches.
    HTTP = Key::new("http", Form("an IP address and a port"), "127.0.0.1:7480");
    /// The data directory, with Raft's log and state. A relative path starts at the directory of this file. The cluster refuses a copy from
    /// another node, and an old copy that it can tell from the present one.
    DATA_DIR = Key::new("data_dir", Text, "/var/lib/route-arbiter").or_this();
    /// Other addresses at which *this* node reaches other nodes, `host:port`, for example through a relay or NAT. A node that is not
    /// listed is reached at its `address`.
    REACH = Key::new("reach", Addresses, "{ \"strongswan-2\" = \"127.0.0.1:7402\" }");
}

/// The purpose for which the file is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    /// To start a node. Every node needs an address.
    Node,
    /// To read only the policy.
    Policy,
}

pub(super) struct NodeEntry {
    pub(super) policy: NodePolicy,
    pub(super) interface: Option<String>,
    /// Its machine, if it is a witness that may be restarted.
    pub(super) restartable: Option<Gateway>,
    pub(super) address: String,
    /// `None` if it is missing and does not follow from the address. This has been reported as an error.
    pub(super) listen: Option<SocketAddr>,
    /// The address of the status page, which is off by default.
    pub(super) http: Option<SocketAddr>,
    pub(super) data_dir: PathBuf,
    /// Other addresses at which this node reaches the others.
    pub(super) reach: BTreeMap<String, String>,
}

/// The ids of the nodes, by name.
pub(super) struct Names {
    ids: BTreeMap<String, NodeId>,
}

impl Names {
    pub(super) fn of(nodes: &[NodePolicy]) -> Self {
        let mut ids = BTreeMap::new();
        for node in nodes.iter().filter(|node| !node.name.is_empty()) {
            ids.entry(node.name.clone()).or_insert(node.id);
        }
        Self { ids }
    }

    /// The node with this name. If there is none, this is an error at `field`, and the result is a placeholder.
    pub(super) fn resolve(&self, table: &mut Table<'_, '_>, field: &str, name: &str) -> NodeId {
        if let Some(id) = self.ids.get(name) {
            return *id;
        }
        // An empty name has already been reported as missing or of a wrong type.
        if !name.is_empty() {
            let known = self.ids.keys().map(String::as_str);
            table.error(field, format!("unknown node `{name}`"), suggestion(name, known));
        }
        let place = table.place(field);
        table.context.suppress(&place);
        table.context.placeholder_id()
    }

    /// All nodes of the list in `field` of `table`.
    pub(super) fn resolve_all(&self, table: &mut Table<'_, '_>, field: &str, names: &[&str]) -> Vec<NodeId> {
        let resolve = |(i, name): (usize, &&str)| self.resolve(table, &format!("{field}[{i}]"), name);
        names.iter().enumerate().map(resolve).collect()
    }
}

pub(super) fn read(root: &mut Table<'_, '_>, purpose: Use) -> Vec<NodeEntry> {
    let (section, mut nodes, mut places) = (section(), Vec::new(), Vec::new());
    for (i, raw) in root.tables("node").into_iter().enumerate() {
        let mut table = Table::open(root.context, raw, &section, &format!("nodes[{i}]"));
        let (node, reach) = node(&mut table, purpose);
        nodes.push(node);
        places.push(reach);
    }
    ids_differ(root.context, &mut nodes);
    addresses_differ(root.context, &nodes);
    reached_nodes_exist(root.context, &nodes, &places);
    reached_addresses_differ(root.context, &nodes, &places);
    nodes
}

type ReachSpans = BTreeMap<String, Range<usize>>;

fn node(table: &mut Table<'_, '_>, purpose: Use) -> (NodeEntry, ReachSpans) {
    let id = table.integer(ID).map(NodeId);
    if id.is_none() {
        table.suppress(ID);
    }
    let policy = NodePolicy {
        id: id.unwrap_or_else(|| table.context.placeholder_id()),
        name: table.name(NAME),
        zone: table.name(ZONE),
    };
    let interface = table.text(INTERFACE).map(str::to_owned);
    let restartable = restartable(table, &policy);
    let address = address(table, purpose);
    let listen = listen(table, &address);
    let http = http(table, listen);
    let data_dir = table.exact_text(DATA_DIR).map(PathBuf::from).unwrap_or_default();
    let (reach, spans) = reach(table);
    (NodeEntry { policy, interface, restartable, address, listen, http, data_dir, reach }, spans)
}

fn restartable(table: &mut Table<'_, '_>, node: &NodePolicy) -> Option<Gateway> {
    let instance = table.text(INSTANCE);
    if instance.is_some_and(str::is_empty) {
        table.error(
            INSTANCE.field,
            "`instance` is empty",
            "name the instance, or write `remediate = true` instead",
        );
    }

    let is_offered = table.flag(REMEDIATE) && (instance.is_some() || table.has(REMEDIATE));
    is_offered.then(|| Gateway::of_witness(node, instance.unwrap_or_default().into()))
}

fn address(table: &mut Table<'_, '_>, purpose: Use) -> String {
    if purpose != Use::Node && !table.has(ADDRESS) {
        return String::new();
    }
    let Some(address) = table.text(ADDRESS) else { return String::new() };
    if let Err(help) = host_and_port(address) {
        table.error(ADDRESS.field, format!("`{address}` is not a host and a port"), help);
        return String::new();
    }
    address.to_owned()
}

/// By default the node listens at its address, if that is an IP address. A name can mean an address that is not the
/// host's.
fn listen(table: &mut Table<'_, '_>, address: &str) -> Option<SocketAddr> {
    if table.has(LISTEN) {
        return listening(table, LISTEN);
    }
    let listen = address.parse().ok();
    if listen.is_none() && !address.is_empty() {
        let port = address.rsplit(':').next().unwrap_or("7400");
        table.error(
            LISTEN.field,
            format!("`listen` is missing: it is required if `address` has a name, as in `{address}`"),
            format!("add `listen = \"172.16.1.157:{port}\"`, with the host's own address"),
        );
    }
    listen
}

/// An address at which this host can listen, and others can reach it.
fn listening(table: &mut Table<'_, '_>, key: Key) -> Option<SocketAddr> {
    let address = table.parsed(key)?;
    if !can_listen(address) {
        let example = format!("for example `{} = {}`", key.name, key.example());
        let help = format!("write an address of this host and a port, {example}");
        table.error(key.field, format!("nobody can reach a node that listens at `{address}`"), help);
    }
    Some(address)
}

/// It needs its own port, so that HTTP requests can't delay the messages between nodes.
fn http(table: &mut Table<'_, '_>, listen: Option<SocketAddr>) -> Option<SocketAddr> {
    let http = listening(table, HTTP)?;
    let taken = listen.is_some_and(|listen| {
        let same_host =
            listen.ip() == http.ip() || listen.ip().is_unspecified() || http.ip().is_unspecified();
        listen.port() == http.port() && same_host
    });
    if taken {
        table.error(
            HTTP.field,
            format!("the node already listens at `{http}` for peers and clients"),
            format!("use another port, for example `http = {}`", HTTP.example()),
        );
    }
    Some(http)
}

fn reach(table: &mut Table<'_, '_>) -> (BTreeMap<String, String>, ReachSpans) {
    let (mut reach, mut spans) = (BTreeMap::new(), BTreeMap::new());
    let example = REACH.example;
    let Some(value) = table.value(REACH) else { return (reach, spans) };
    let Some(entries) = value.get_ref().as_table() else {
        table.error(
            REACH.field,
            format!("expected a table of node names and addresses, found {}", described(value.get_ref())),
            format!("for example `reach = {example}`"),
        );
        return (reach, spans);
    };
    for (name, address) in entries {
        spans.insert(name.get_ref().to_string(), name.span());
        let text = address.get_ref().as_str().map(trimmed);
        let bad = match text {
            None => Err(format!("for example `reach = {example}`")),
            Some(text) => host_and_port(text),
        };
        match bad {
            Ok(()) => {
                reach.insert(name.get_ref().to_string(), text.unwrap_or_default().to_owned());
            }
            Err(help) => {
                let message = format!("{} is not a host and a port", described(address.get_ref()));
                table.context.error(Some(address.span()), "node.reach", message, help);
            }
        }
    }
    (reach, spans)
}

/// This is checked here and not in `arbiter_core`, because a placeholder id keeps the names of both nodes usable.
fn ids_differ(context: &mut Context, nodes: &mut [NodeEntry]) {
    let taken: BTreeSet<NodeId> = nodes.iter().map(|node| node.policy.id).collect();
    let free = (1..).map(NodeId).find(|id| !taken.contains(id)).unwrap_or_default();
    let mut seen: BTreeMap<NodeId, String> = BTreeMap::new();
    for (i, node) in nodes.iter_mut().enumerate() {
        if let Some(first) = seen.insert(node.policy.id, node.policy.name.clone()) {
            let message = format!("node `{first}` already has the id {}", node.policy.id);
            let help = format!("write `id = {free}`, unless a removed node had this id");
            context.error_at(&format!("nodes[{i}].id"), message, help);
            node.policy.id = context.placeholder_id();
        }
    }
}

fn addresses_differ(context: &mut Context, nodes: &[NodeEntry]) {
    let mut taken: BTreeMap<&str, &str> = BTreeMap::new();
    for (i, node) in nodes.iter().enumerate().filter(|(_, node)| !node.address.is_empty()) {
        if let Some(first) = taken.insert(&node.address, &node.policy.name) {
            let message = format!("node `{first}` already has the address `{}`", node.address);
            context.error_at(&format!("nodes[{i}].address"), message, "each node needs its own address");
        }
    }
}

/// With the same address for two nodes, one node would be heard as both.
fn reached_addresses_differ(context: &mut Context, nodes: &[NodeEntry], spans: &[ReachSpans]) {
    for (node, spans) in nodes.iter().zip(spans) {
        let at = |other: &NodeEntry| node.reach.get(&other.policy.name).unwrap_or(&other.address).clone();
        for (name, span) in spans {
            let Some(reached) = node.reach.get(name) else { continue };
            let twin = nodes.iter().find(|other| other.policy.name != *name && at(other) == *reached);
            if let Some(twin) = twin {
                let message = format!("node `{}` already has the address `{reached}`", twin.policy.name);
                context.error(Some(span.clone()), "node.reach", message, "each node needs its own address");
            }
        }
    }
}

fn reached_nodes_exist(context: &mut Context, nodes: &[NodeEntry], spans: &[ReachSpans]) {
    let names: Vec<&str> = nodes.iter().map(|node| node.policy.name.as_str()).collect();
    for (node, spans) in nodes.iter().zip(spans) {
        let others = || names.iter().copied().filter(|name| *name != node.policy.name);
        for (name, span) in spans {
            if others().all(|other| other != name) {
                let message = format!("`{name}` is not the name of another node");
                let others: Vec<&str> = others().collect();
                context.error(Some(span.clone()), "node.reach", message, suggestion(name, others));
            }
        }
    }
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    for node in &policy.nodes {
        page.table("[[node]]");
        page.raw(ID, node.id);
        page.text(NAME, &node.name);
        page.text(ZONE, &node.zone);
        page.some(INTERFACE, policy.replacements.interfaces.get(&node.id));
        if let Some(witness) = policy.restartable_witness(node.id) {
            page.some(INSTANCE, witness.has_instance().then_some(&witness.instance));
            page.raw(REMEDIATE, true);
        }
    }
}
