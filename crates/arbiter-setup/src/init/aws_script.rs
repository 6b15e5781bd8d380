//! `aws.sh`: the settings of one cluster, and below them the steps, which are the same for all.

use anyhow::Context;
use arbiter_config::Config;
use arbiter_core::policy::{AddressId, Policy, Route};
use arbiter_ec2::iam;
use std::collections::BTreeSet;
use std::net::SocketAddr;

const COMMANDS: &str = include_str!("aws.sh");

/// The files that `COMMANDS` loads. The user gets one file with all of them.
const PARTS: [(&str, &str); 9] = [
    ("calls", include_str!("aws/calls.sh")),
    ("plan", include_str!("aws/plan.sh")),
    ("look", include_str!("aws/look.sh")),
    ("witness", include_str!("aws/witness.sh")),
    ("permissions", include_str!("aws/permissions.sh")),
    ("apply", include_str!("aws/apply.sh")),
    ("users", include_str!("aws/users.sh")),
    ("undo", include_str!("aws/undo.sh")),
    ("terraform", include_str!("aws/terraform.sh")),
];

const INTRODUCTION: &str = "\
# Prepares AWS for Route Arbiter. Written by `arbiterd init`; needs the AWS CLI, with the same account and region.
#
#   sh aws.sh              list what is missing, test that it can be added, add it, and check the result
#   sh aws.sh plan         only list and test
#   sh aws.sh terraform    print the same as Terraform
#   sh aws.sh undo         remove what this script has added. It needs the file aws.changes, which a run writes beside it
#
# It adds a security group, an IAM policy and tags, and launches the witness if no instance has its address.
# It changes no route, and takes nothing away. It can be run again.

# For a new witness. Without an image it gets Debian 12, or Amazon Linux 2023 for Session Manager and where Debian's is not found.
witness_type=t3.micro
witness_image=
# Its key pair. Empty: that of the first gateway.
witness_key=
# How you log in to it: `key`, `ssm` for Session Manager, or `image` if witness_image has its own way. Empty: as to the first gateway.
witness_login=
";

/// The UDP port of the link for detours.
const VXLAN: u16 = 4_789;

/// `nodes` has the configuration of each node.
///
/// # Errors
/// Why this cluster must be prepared by hand.
pub(super) fn render(policy: &Policy, nodes: &[Config]) -> anyhow::Result<String> {
    anyhow::ensure!(
        policy.linux.is_none() && policy.roles().is_empty() && policy.selections.is_empty(),
        "it has kernel routes, other accounts, or tables by their tags"
    );
    let mut hosts = Vec::new();
    for node in nodes {
        let address: SocketAddr = node
            .local
            .address
            .parse()
            .ok()
            .filter(SocketAddr::is_ipv4)
            .context("a node has no IPv4 address")?;
        hosts.push((&node.local, address, policy.gateway_of_node(node.local.id)));
    }
    let (first_gateway, first_interface) = (hosts.iter())
        .find_map(|(_, address, gateway)| Some((address.ip(), &(*gateway)?.interface)))
        .context("it has no gateway")?;

    let named = |is_gateway: bool| {
        let of_kind = hosts.iter().filter(|(.., gateway)| gateway.is_some() == is_gateway);
        words(of_kind.map(|(node, address, _)| format!("{}={}", node.name, address.ip())))
    };
    let grpc = || hosts.iter().map(|(_, address, _)| rule("tcp", address.port()));
    let pages = hosts.iter().filter_map(|(node, ..)| Some(rule("tcp", node.http?.port())));
    let link = hosts.iter().filter_map(|(node, ..)| node.detour.map(|_| rule("udp", VXLAN)));
    let sites = policy
        .routes
        .iter()
        .filter_map(Route::network)
        .filter(|it| it.ipv4().is_some_and(|network| network.addr().is_private()));

    Ok(format!(
        "\
{INTRODUCTION}
# From where people may use arbiterctl, and read the status page. The page has no password. `vpc` stands for all networks of the VPC.
operators={operators}
# What exists already under a name or address of the cluster, and is meant for it: ids, and names of roles.
reuse={reuse}

cluster={cluster}
gateways={gateways}
witnesses={witnesses}
restartable_witnesses={restartable}
unlaunched_witnesses={unlaunched}
first_gateway={first_gateway}
first_interface={first_interface}
tagged={tagged}
between_nodes={between_nodes}
between_gateways={between_gateways}
for_operators={for_operators}

# Other instances with the same role get these permissions, too.
policy={document}

{steps}",
        operators = words(sites.map(|it| it.to_string()).chain(["vpc".to_owned()])),
        cluster = quoted(&policy.cluster),
        gateways = named(true),
        witnesses = named(false),
        restartable = words(policy.restartable_witnesses.iter().map(|witness| witness.id.to_string())),
        unlaunched = words(unlaunched_witnesses(policy)),
        reuse = words(named_interfaces(policy, nodes)),
        first_interface = quoted(first_interface),
        tagged = words(tagged(policy)),
        between_nodes = words(grpc().chain([rule("icmp", -1)])),
        between_gateways = words(link),
        for_operators = words(grpc().chain(pages)),
        document = quoted(permissions(policy)?.trim_end()),
        steps = steps(),
    ))
}

fn steps() -> String {
    let mut steps = without_directive(COMMANDS).to_owned();
    for (name, part) in PARTS {
        steps = steps.replace(&format!(". aws/{name}.sh"), without_directive(part));
    }
    steps
}

/// The first line of each file is for `shellcheck`.
fn without_directive(file: &str) -> &str {
    file.split_once('\n').map_or(file, |(_, rest)| rest)
}

fn rule(protocol: &str, port: impl std::fmt::Display) -> String {
    format!("{protocol},{port}")
}

/// The witnesses that are known only by an address. Another instance may have taken it since `init` found it free.
fn unlaunched_witnesses(policy: &Policy) -> Vec<String> {
    let witnesses = policy.restartable_witnesses.iter();
    witnesses
        .filter(|witness| !witness.has_instance() && policy.interface_of(witness.node).is_none())
        .map(|witness| witness.id.to_string())
        .collect()
}

fn named_interfaces<'a>(policy: &'a Policy, nodes: &'a [Config]) -> impl Iterator<Item = String> + 'a {
    nodes.iter().filter_map(|node| policy.interface_of(node.local.id)).cloned()
}

/// What the nodes may change, apart from instances.
fn tagged(policy: &Policy) -> Vec<String> {
    let mut ids: Vec<String> =
        policy.routes.iter().filter(|it| it.is_in_table()).map(|it| it.table().to_owned()).collect();
    for address in policy.routes.iter().filter_map(Route::address_id) {
        ids.extend(policy.gateways.iter().map(|gateway| gateway.interface.clone()));
        if let AddressId::Elastic(allocation) = address {
            ids.push(allocation);
        }
    }
    ids
}

fn permissions(policy: &Policy) -> anyhow::Result<String> {
    let addresses = || policy.routes.iter().filter_map(Route::address_id);
    let kinds = iam::AddressKinds {
        elastic: addresses().any(|it| matches!(it, AddressId::Elastic(_))),
        private: addresses().any(|it| matches!(it, AddressId::Private(_))),
    };
    let topics: Vec<String> = policy.receivers.iter().filter_map(|it| it.topic.clone()).collect();

    let extent = iam::Extent::Act { value: &policy.cluster, keys: &[] };
    Ok(iam::policy_document(extent, iam::Extras { addresses: kinds, topics: &topics, roles: &[] })?)
}

/// Each word once, as one value of the shell.
fn words(all: impl IntoIterator<Item = String>) -> String {
    quoted(&Vec::from_iter(BTreeSet::from_iter(all)).join(" "))
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
