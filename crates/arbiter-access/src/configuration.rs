//! The `cluster.toml` that a node gets for its token.

use anyhow::Context;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use toml_edit::{DocumentMut, Item, Table, value};

/// Where the unit of the package lets a node keep its key. It is not in the data directory, so that a node with a lost disk is still itself.
pub const USUAL_FOLDER: &str = "/var/lib/route-arbiter-identity";

const HEADER: &str = "# Written by `arbiterd join`. The cluster holds the policy: change it with `arbiterctl policy edit`, and not here.\n\n";

/// The sections with the settings of nodes, which are no part of a policy.
const OWN_SECTIONS: [&str; 5] = ["raft", "log", "ec2", "detour", "tls"];

/// The same for the keys of `[cluster]`. The profile sets the defaults of `[raft]`, too.
const OWN_KEYS: [&str; 2] = ["mode", "profile"];

/// The policy in force, with the nodes' own settings from `known`, which is the file of another node. `addresses` has those of the members.
///
/// # Errors
/// That file is no TOML.
pub fn for_newcomer(
    known: &str,
    policy: &Policy,
    addresses: &BTreeMap<NodeId, String>,
) -> anyhow::Result<String> {
    let known: DocumentMut = known.parse()?;
    let mut new: DocumentMut = arbiter_config::render_policy(policy).parse()?;

    let nodes =
        new.get_mut("node").and_then(Item::as_array_of_tables_mut).context("the policy has no nodes")?;
    for node in nodes.iter_mut() {
        let old_nodes = known.get("node").and_then(Item::as_array_of_tables);
        let old = old_nodes.into_iter().flatten().find(|old| id_of(old) == id_of(node));
        for (key, item) in old.into_iter().flatten().filter(|(key, _)| *key != "interface") {
            node.entry(key).or_insert_with(|| item.clone());
        }
        if let Some(address) = id_of(node).and_then(|id| addresses.get(&id)) {
            node.entry("address").or_insert(value(address));
        }
    }

    for key in OWN_KEYS {
        if let Some(item) = known.get("cluster").and_then(|cluster| cluster.get(key)) {
            new["cluster"][key] = item.clone();
        }
    }
    for (name, section) in
        OWN_SECTIONS.into_iter().filter_map(|name| Some((name, known.get(name)?.as_table_like()?)))
    {
        // A copy of the table itself would keep its place in the other file.
        new.insert(name, Item::Table(section.iter().map(|(key, item)| (key, item.clone())).collect()));
    }
    Ok(new.to_string())
}

/// The configuration with the addresses that members have got with a replacement.
///
/// # Errors
/// It is no TOML.
pub fn with_recorded_addresses(text: &str, state: &ClusterState) -> anyhow::Result<String> {
    let mut document: DocumentMut = text.parse()?;
    let nodes = document.get_mut("node").and_then(Item::as_array_of_tables_mut).context("it has no nodes")?;
    for node in nodes.iter_mut() {
        let Some(new) = id_of(node).and_then(|id| state.recorded_address(id)) else { continue };
        let old = node.insert("address", value(new));
        let old = old.as_ref().and_then(Item::as_str).unwrap_or_default();
        if old == new {
            continue;
        }

        // The new host can't listen at an address of the old one.
        node.remove("listen");
        let page = node.get("http").and_then(Item::as_str).and_then(|page| page.parse::<SocketAddr>().ok());
        if let (Some(page), Ok(old), Ok(new)) = (page, old.parse::<SocketAddr>(), new.parse::<SocketAddr>())
            && page.ip() == old.ip()
        {
            node.insert("http", value(SocketAddr::new(new.ip(), page.port()).to_string()));
        }
    }
    Ok(document.to_string())
}

fn id_of(node: &Table) -> Option<NodeId> {
    u64::try_from(node.get("id")?.as_integer()?).ok().map(NodeId)
}

/// The configuration with the key in this directory, whatever its `[tls]` has said.
///
/// # Errors
/// It is no TOML.
pub fn with_folder(text: &str, folder: &Path) -> anyhow::Result<String> {
    let mut document: DocumentMut = text.parse()?;
    document.insert("tls", Item::Table(Table::from_iter([("folder", folder.display().to_string())])));
    Ok(document.to_string())
}

/// The file of a host.
///
/// # Errors
/// As [`with_folder`].
pub fn for_host(text: &str, folder: &Path) -> anyhow::Result<String> {
    Ok(format!("{HEADER}{}", with_folder(text, folder)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newcomer_runs_with_the_settings_of_the_file_that_it_comes_from() {
        let example = include_str!("../../../cluster.example.toml");
        let lines = example.split_inclusive('\n').filter(|line| !line.starts_with("heartbeat_interval"));
        let fast = lines.collect::<String>().replace("# profile = \"fast\"", "profile = \"fast\"");
        let read =
            |text: &str| arbiter_config::parse(Path::new("cluster.toml"), text, "witness").unwrap().config;
        let known = read(&fast);

        assert_eq!(read(&for_newcomer(&fast, &known.policy, &BTreeMap::new()).unwrap()), known);
    }
}
