//! Writes another policy into the text of a configuration. Comments, layout and the settings of single nodes stay as they are.
//!
//! [`render_policy`] writes the old and the new policy, and only the keys that differ there are changed in the text. So this works for
//! every section of the policy, and can't write a key that is no part of it.

mod comments;
mod file;
mod list;
mod merge;
mod table;

pub use merge::{Merged, with_policy_change};

use crate::characters::trimmed;
use crate::parse::{parse, parse_policy};
use crate::render_policy;
use crate::sections::active_tunnel;
use arbiter_core::policy::Policy;
use file::File;
use list::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use table::Change;
use toml_edit::{DocumentMut, Item, Table, TableLike};

/// The first round can change defaults that depend on other keys, such as the observers of a probe. The second one writes these out,
/// and the third one finds no difference.
const ROUNDS: usize = 3;

/// The lists with which one table of the file defines several routes, and the keys that they stand for.
const SEVERAL: [(&str, &str); 2] = [("tables", "table"), ("destinations", "destination")];

const OTHER_CLUSTER: &str = "the policy is that of another cluster";

/// The configuration `text` with this policy. Every node starts with the result, and has the same settings of its own as before.
///
/// # Errors
/// Why a person must make the change.
pub fn with_policy(path: &Path, text: &str, policy: &Policy) -> Result<String, String> {
    let (mut present, _) =
        parse_policy(path, text).map_err(|refused| format!("it has errors:\n{refused}"))?;
    check_same_cluster(&present, policy)?;
    let wanted = without_found_instances(policy, &present);
    let invalid = |refused| format!("with this policy it would have errors:\n{refused}");
    let mut new = text.to_owned();
    if let Some(without) = without_outdated_active_tunnel(text, &wanted) {
        new = without;
        (present, _) = parse_policy(path, &new).map_err(invalid)?;
    }

    for _ in 0..ROUNDS {
        if present == wanted {
            for node in &wanted.nodes {
                let own = |text| {
                    parse(path, text, &node.name).map(|it| (it.config.local, it.config.raft, it.config.seed))
                };
                if own(&new).map_err(invalid)? != own(text).map_err(invalid)? {
                    return Err(format!("the own settings of node {} would change", node.name));
                }
            }
            return Ok(new);
        }
        if !wanted.has_subnets() {
            forget_subnets(&mut present);
        }
        let Some(next) = changed(&new, &render_policy(&present), &render_policy(&wanted)) else { break };
        new = next;
        (present, _) = parse_policy(path, &new).map_err(invalid)?;
    }
    Err("its tables have a form that only a person can change".to_owned())
}

/// The file keeps the subnets for the routers, also if the policy has none.
fn forget_subnets(policy: &mut Policy) {
    let selected = policy.selections.iter_mut().map(|selection| &mut selection.route);
    policy.routes.iter_mut().chain(selected).for_each(|route| route.subnets.clear());
}

/// Refuses what decides whether a node starts, and with which rights.
fn check_same_cluster(present: &Policy, wanted: &Policy) -> Result<(), &'static str> {
    let nodes = |policy: &Policy| {
        policy.nodes.iter().map(|node| (node.id, node.name.clone())).collect::<BTreeSet<_>>()
    };
    if present.cluster != wanted.cluster {
        Err(OTHER_CLUSTER)
    } else if nodes(present) != nodes(wanted) {
        Err("the policy has other nodes, and their addresses are no part of it")
    } else if present.linux.is_some() != wanted.linux.is_some() {
        Err("the policy adds or removes `[linux]`, which changes the rights of a node on its host")
    } else {
        Ok(())
    }
}

/// A gateway whose instance the file does not name goes on to follow its interface. So does a witness.
fn without_found_instances(policy: &Policy, file: &Policy) -> Policy {
    let mut policy = policy.clone();
    for unnamed in file.gateways.iter().filter(|gateway| !gateway.has_instance()) {
        let same =
            policy.gateways.iter_mut().filter(|it| it.id == unnamed.id || it.interface == unnamed.interface);
        same.for_each(|gateway| gateway.instance = unnamed.instance.clone());
    }
    for witness in &mut policy.restartable_witnesses {
        if let Some(unnamed) = file.restartable_witness(witness.node).filter(|known| !known.has_instance()) {
            witness.instance = unnamed.instance.clone();
        }
    }
    policy
}

/// The file without `active_tunnel`, if the key would undo the order of the policy's paths.
fn without_outdated_active_tunnel(text: &str, policy: &Policy) -> Option<String> {
    let key = active_tunnel::KEY.name;
    let mut file = File::parse(text)?;
    let cluster = file.section("cluster")?;
    if active_tunnel::holds(&trimmed(cluster.get(key)?.as_str()?).into(), policy) {
        return None;
    }

    table::change(cluster, &[Change { key, value: None }]);
    Some(file.into_text())
}

/// The file with the differences between two rendered policies. The first one is the file's own.
fn changed(file: &str, present: &str, wanted: &str) -> Option<String> {
    let mut file = File::parse(file)?;
    let (present, wanted): (DocumentMut, DocumentMut) = (present.parse().ok()?, wanted.parse().ok()?);
    let names: BTreeSet<_> = present.iter().chain(wanted.iter()).map(|(name, _)| name).collect();
    for name in names {
        let section = wanted.get(name);
        let (present, wanted) = (rendered_tables(present.get(name)), rendered_tables(section));
        match (file.section(name), &present[..], &wanted[..]) {
            (None, [present], [wanted]) => {
                let mut table = Item::Table(Table::new());
                let changes = differences(present, wanted);
                if !changes.is_empty() {
                    table::change(&mut table, &changes);
                    file.append(name, table);
                }
            }
            (None, _, []) => {}
            (None, _, _) => file.append(name, section?.clone()),
            (Some(table), [present], [wanted]) if table.is_table_like() => {
                table::change(table, &differences(present, wanted));
            }
            (Some(table), [_], []) if table.is_table_like() => file.remove(name),
            (Some(list), present, wanted) => {
                let places = arrangement(&list::tables(list), present, wanted)?;
                list::arrange(list, &places)?;
            }
        }
    }
    Some(file.into_text())
}

/// In a rendered policy, each table has a header.
fn rendered_tables(section: Option<&Item>) -> Vec<&Table> {
    match section {
        Some(Item::Table(table)) => vec![table],
        Some(Item::ArrayOfTables(tables)) => tables.iter().collect(),
        _ => Vec::new(),
    }
}

fn differences<'t>(present: &'t Table, wanted: &'t Table) -> Vec<Change<'t>> {
    let gone = present.iter().filter(|(key, _)| !wanted.contains_key(key));
    let all = wanted.iter().chain(gone).map(|(key, _)| Change::as_in(wanted, key));
    all.filter(|change| *change != Change::as_in(present, change.key)).collect()
}

/// What a rendered table is known by.
fn identity(table: &Table) -> String {
    table.get("name").map_or_else(|| table.to_string(), Item::to_string)
}

/// What comes to stand at the place of each written table. The tables that stay take each other's places, in the wanted order. A new
/// one follows the one before it.
fn arrangement<'t>(
    written: &[&dyn TableLike],
    mut present: &[&'t Table],
    wanted: &[&'t Table],
) -> Option<Vec<Vec<Entry<'t>>>> {
    let positions: BTreeMap<_, _> = wanted.iter().copied().map(identity).zip(0_usize..).collect();
    let (mut kept, mut used) = (BTreeMap::new(), Vec::new());
    for (index, table) in written.iter().enumerate() {
        let is_several = |list: &&str| present.first().is_some_and(|it| !it.contains_key(list));
        let lists = SEVERAL.iter().map(|(list, _)| *list).filter(is_several);
        let lengths = lists.filter_map(|list| Some(table.get(list)?.as_array()?.len()));
        let defines;
        (defines, present) = present.split_at_checked(lengths.product())?;
        if let Some((first, at)) = defines.iter().find_map(|it| Some((*it, *positions.get(&identity(it))?))) {
            let (changes, count) = table_changes(*table, defines, first, wanted.get(at..)?)?;
            kept.insert(at, (Entry::Written { index, changes }, count));
            used.push(index);
        }
    }
    if used.is_empty() {
        used.push(written.len().checked_sub(1)?);
    }
    let mut places = vec![Vec::new(); written.len()];
    let (mut at, mut passed) = (0, 0_usize);
    while let Some(table) = wanted.get(at) {
        passed += usize::from(kept.contains_key(&at));
        let (entry, count) = kept.remove(&at).unwrap_or((Entry::New(table), 1));
        places.get_mut(*used.get(passed.saturating_sub(1))?)?.push(entry);
        at += count;
    }
    Some(places)
}

/// The changes of a table, and how many of `wanted` it then defines. If its routes no longer agree, only `first` stays in it.
fn table_changes<'t>(
    table: &dyn TableLike,
    defines: &[&'t Table],
    first: &'t Table,
    wanted: &[&'t Table],
) -> Option<(Vec<Change<'t>>, usize)> {
    let becomes = *wanted.first()?;
    let mut changes = differences(first, becomes);
    let lists: Vec<_> =
        SEVERAL.into_iter().filter(|(list, one)| table.get(list).and(first.get(one)).is_some()).collect();
    let is_listed = |change: &Change<'_>| lists.iter().any(|(_, one)| *one == change.key);
    let agreeing = defines.iter().zip(wanted).filter(|(old, new)| differences(old, new) == changes);
    if agreeing.count() == defines.len() && !changes.iter().any(is_listed) {
        return Some((changes, defines.len()));
    }
    changes.retain(|change| !is_listed(change));
    changes.push(Change::as_in(becomes, "name"));
    for (list, one) in lists {
        changes.extend([Change { key: list, value: None }, Change::as_in(becomes, one)]);
    }
    Some((changes, 1))
}

#[cfg(test)]
mod tests;
