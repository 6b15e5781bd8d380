//! The sections of `cluster.toml`.

pub(crate) mod active_tunnel;
mod addresses;
mod bgp;
mod connections;
mod detour;
mod ec2;
mod forwarded;
mod further_sites;
mod gateways;
mod line_limits;
mod local;
mod log;
mod networks;
mod node_routes;
mod nodes;
mod numbers;
mod own_targets;
mod paths;
mod probes;
mod receivers;
mod repair;
mod return_routes;
mod role;
mod routes;
mod several;
mod site;
mod tls;
mod tunnels;

pub(crate) use nodes::Use;

use crate::config::{
    DetourConfig, Ec2Config, FollowConfig, LogConfig, RaftTiming, Seed, TlsConfig, TunnelConfig,
};
use crate::context::Context;
use crate::keys::{Holds::*, Key, Section, keys};
use crate::profile::Profile;
use crate::reader::{Raw, Table};
use crate::toml_error;
use crate::writer::Page;
use arbiter_core::command::Mode;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Policy;
use nodes::{Names, NodeEntry};
use return_routes::Subnets;
use std::sync::LazyLock;
use toml::de::DeTable;

pub(crate) const FORMAT_VERSION: u64 = 1;

const VERSION: Key = Key::integer("version", FORMAT_VERSION)
    .required()
    .about("The version of the file format. It is raised only if older files would be misread.");

keys! {
    /// The name of the cluster, the mode in which it starts, and a profile of defaults.
    "[cluster]";
    /// The name of the cluster: one line of text. Certificates contain it, so give each cluster a different name.
    NAME = Key::new("name", Text, "vpn").required().at("cluster");
    /// The mode in which a new cluster starts. It is read only when the cluster forms: change the mode later with `arbiterctl mode`, and
    /// then here, for a cluster that is built anew.
    MODE = Key::word::<Mode>("mode");
    /// Sets the defaults of the keys that decide how soon a failure is detected: those of probes, reports and heartbeats. A key that is
    /// written in the file keeps its value.
    PROFILE = Key::word::<Profile>("profile");
    /// Whether the cluster admits the empty disk of a new instance by itself, if the node's old instance is terminated
    /// ([replacing.md](replacing.md)). Otherwise that needs `arbiterctl member replace`.
    ADMIT_REPLACEMENTS = Key::flag("admit_replacements", true);
    /// Whether a route returns by itself to a path that it prefers. Each move resets the connections that pass NAT, so `false` leaves the
    /// time for that to you: `arbiterctl switchover`. Failovers go on, and a route without replies returns.
    FAILBACK = Key::flag("failback", true);
    /// One tunnel for the whole site: each route that lists this path prefers it to its other tunnels. Each `[[site]]` prefers the same
    /// gateway ([return-path.md](return-path.md#a-route-for-each-subnet)).
    ACTIVE_TUNNEL = active_tunnel::KEY;
}

/// All keys of the format, in the order of the manual.
pub fn sections() -> &'static [Section] {
    static ALL: LazyLock<Vec<Section>> = LazyLock::new(all);
    &ALL
}

fn all() -> Vec<Section> {
    vec![
        Section { header: "", about: "", keys: vec![VERSION] },
        section(),
        numbers::raft_section(),
        nodes::section(),
        gateways::section(),
        paths::section(),
        addresses::section(),
        routes::section(),
        probes::section(),
        forwarded::section(),
        further_sites::section(),
        numbers::timing_section(),
        numbers::remediation_section(),
        repair::section(),
        receivers::section(),
        site::linux_section(),
        site::section(),
        detour::section(),
        tunnels::section(),
        bgp::section(),
        tls::section(),
        ec2::section(),
        log::section(),
    ]
}

/// Writes a policy in the form of `cluster.toml`, with all values, also the defaults of keys that every version knows.
///
/// [`crate::parse_policy`] reads the same policy from it, if the policy has no errors. A policy has no settings of
/// single nodes, such as addresses and directories, so a node can't start with this text alone.
pub fn render_policy(policy: &Policy) -> String {
    let mut page = Page::default();
    page.raw(VERSION, FORMAT_VERSION);
    page.table("[cluster]");
    page.text(NAME, &policy.cluster);
    if !policy.replacements.admit {
        page.raw(ADMIT_REPLACEMENTS, false);
    }
    if policy.manual_failback {
        page.raw(FAILBACK, false);
    }
    nodes::write(policy, &mut page);
    site::write_linux(policy, &mut page);
    gateways::write(policy, &mut page);
    paths::write(policy, &mut page);
    addresses::write(policy, &mut page);
    routes::write(policy, &mut page);
    probes::write(policy, &mut page);
    forwarded::write(policy, &mut page);
    bgp::write(policy, &mut page);
    numbers::write(policy, &mut page);
    repair::write(policy, &mut page);
    receivers::write(policy, &mut page);
    page.0
}

/// The whole file, as far as it could be read. The context has the errors.
pub(crate) struct Document {
    pub(crate) policy: Policy,
    pub(crate) raft: RaftTiming,
    pub(crate) seed: Seed,
    log: LogConfig,
    ec2: Ec2Config,
    follow: Option<FollowConfig>,
    detour: Option<DetourConfig>,
    tls: TlsConfig,
    tunnels: Vec<TunnelConfig>,
    subnets: Subnets,
    nodes: Vec<NodeEntry>,
}

impl Document {
    pub(crate) fn into_policy_with_subnets(mut self) -> Policy {
        self.subnets.add_to(&mut self.policy);
        self.policy
    }

    /// Reads a text. `None` if it is not valid TOML.
    pub(crate) fn read(text: &str, purpose: Use, context: &mut Context) -> Option<Self> {
        let root = match DeTable::parse(text) {
            Ok(root) => root,
            Err(error) => {
                toml_error::report(text, &error, sections(), context);
                return None;
            }
        };
        let raw = Raw { table: Some(root.get_ref()), span: None };
        let mut root = Table::top_level(context, raw, sections());
        version(&mut root);
        let mut policy = Policy::default();
        let (seed, profile, active) = cluster(&mut root, &mut policy);
        let nodes = nodes::read(&mut root, purpose);
        policy.nodes = nodes.iter().map(|entry| entry.policy.clone()).collect();
        policy.replacements.interfaces =
            nodes.iter().filter_map(|entry| Some((entry.policy.id, entry.interface.clone()?))).collect();
        policy.restartable_witnesses = nodes.iter().filter_map(|entry| entry.restartable.clone()).collect();
        let names = Names::of(&policy.nodes);
        policy.linux = site::linux(&mut root);
        let on_premises = policy.linux.is_some();
        policy.gateways = gateways::read(&mut root, &names, on_premises);
        policy.paths = paths::read(&mut root, &names, &policy.gateways, on_premises);
        policy.routes = addresses::read(&mut root, on_premises).into();
        let subnets = routes::read(&mut root, &names, &mut policy);
        if let Some(active) = active {
            active_tunnel::apply(root.context, &active, &mut policy);
        }
        policy.probes = probes::read(&mut root, &names, &policy, profile);
        further_sites::read(&mut root, &mut policy, profile);
        policy.timing = numbers::timing(&mut root, profile, &policy);
        policy.remediation = numbers::remediation(&mut root);
        policy.repairs_tunnels = repair::read(&mut root);
        policy.receivers = receivers::read(&mut root);
        let raft = numbers::raft(&mut root, profile);
        let (log, ec2) = (log::read(&mut root), ec2::read(&mut root));
        let follow = site::follow(&mut root);
        let detour = detour::read(&mut root, &policy);
        let tunnels = tunnels::read(&mut root, &policy, &nodes);
        bgp::read(&mut root, &mut policy, &tunnels);
        policy.forwarded_probes = forwarded::read(&mut root);
        if policy.has_subnets() {
            subnets.add_to(&mut policy);
        }
        own_targets::check(root.context, &policy, &nodes, &tunnels);
        node_routes::check(root.context, &policy, &nodes);
        let tls = tls::read(&mut root);
        if purpose == Use::Node {
            site::needs_follow_section(&mut root, &policy);
        }
        Some(Self { policy, raft, seed, log, ec2, follow, detour, tls, tunnels, subnets, nodes })
    }
}

fn version(root: &mut Table<'_, '_>) {
    match root.integer::<u64>(VERSION) {
        Some(FORMAT_VERSION) | None => {}
        Some(other) => root.error(
            VERSION.field,
            format!("this release does not support version {other} of the file format"),
            format!("write `version = {FORMAT_VERSION}`, or use the release that the file was written for"),
        ),
    }
}

/// Also returns the active tunnel.
fn cluster(root: &mut Table<'_, '_>, policy: &mut Policy) -> (Seed, Profile, Option<PathId>) {
    let raw = root.table("cluster");
    if !root.has_section("cluster") {
        root.error(
            "cluster",
            "the section `[cluster]` is missing",
            "add `[cluster]`, and below it `name = \"vpn\"`",
        );
    }
    if raw.table.is_none() {
        return (Seed::default(), Profile::Normal, None);
    }
    // In the policy, the field of the name is `cluster`.
    let mut table = Table::open(root.context, raw, &section(), "");
    policy.cluster = table.name_of_cluster(NAME);
    policy.replacements.admit = table.flag(ADMIT_REPLACEMENTS);
    policy.manual_failback = !table.flag(FAILBACK);
    (Seed { mode: table.choice(MODE) }, table.choice(PROFILE), table.text(ACTIVE_TUNNEL).map(PathId::from))
}
