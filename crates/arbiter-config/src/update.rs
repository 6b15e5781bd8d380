//! Writes another policy into the text of a configuration. Comments, layout and the settings of single nodes stay as they are.
//!
//! [`render_policy`] writes the old and the new policy, and only the keys that differ there are changed in the text. So this works for
//! every section of the policy, and can't write a key that is no part of it.

mod text;

use crate::{parse, parse_policy, render_policy};
use arbiter_core::policy::Policy;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use text::{Change, Edit, Entry, Section, edited, sections};

/// The first round can change defaults that depend on other keys, such as the observers of a probe. The second one writes these out,
/// and the third one finds no difference.
const ROUNDS: usize = 3;

/// The lists with which one table of the file defines several routes, and the keys that they stand for.
const SEVERAL: [(&str, &str); 2] = [("tables", "table"), ("destinations", "destination")];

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
        if !new.ends_with('\n') {
            new.push('\n');
        }
        let Some(next) = changed(&new, &render_policy(&present), &render_policy(&wanted)) else { break };
        new = next;
        (present, _) = parse_policy(path, &new).map_err(invalid)?;
    }
    Err("its tables have a form that only a person can change".to_owned())
}

/// Refuses what decides whether a node starts, and with which rights.
fn check_same_cluster(present: &Policy, wanted: &Policy) -> Result<(), &'static str> {
    let nodes = |policy: &Policy| {
        policy.nodes.iter().map(|node| (node.id, node.name.clone())).collect::<BTreeSet<_>>()
    };
    if present.cluster != wanted.cluster {
        Err("the policy is that of another cluster")
    } else if nodes(present) != nodes(wanted) {
        Err("the policy has other nodes, and their addresses are no part of it")
    } else if present.linux.is_some() != wanted.linux.is_some() {
        Err("the policy adds or removes `[linux]`, which changes the rights of a node on its host")
    } else {
        Ok(())
    }
}

/// A gateway whose instance the file does not name goes on to follow its interface.
fn without_found_instances(policy: &Policy, file: &Policy) -> Policy {
    let mut policy = policy.clone();
    for unnamed in file.gateways.iter().filter(|gateway| !gateway.has_instance()) {
        let same =
            policy.gateways.iter_mut().filter(|it| it.id == unnamed.id || it.interface == unnamed.interface);
        same.for_each(|gateway| gateway.instance = unnamed.instance.clone());
    }
    policy
}

/// The file with the differences between two rendered policies. The first one is the file's own.
fn changed(file: &str, present: &str, wanted: &str) -> Option<String> {
    let [written, present, wanted] = [sections(file)?, sections(present)?, sections(wanted)?];
    let (mut edits, mut added, none) = (Vec::new(), String::new(), Section::default());
    for name in present.keys().chain(wanted.keys()).collect::<BTreeSet<_>>() {
        let [written, present, wanted] =
            [&written, &present, &wanted].map(|all| all.get(name).unwrap_or(&none));
        match (&written.entries[..], &present.entries[..], &wanted.entries[..]) {
            ([], [present], [wanted]) => {
                let lines = text::lines(&differences(present, wanted), "");
                if !lines.is_empty() {
                    added += &format!("\n[{name}]\n{lines}");
                }
            }
            ([], _, new) => {
                edits.extend(written.empty_list.clone().map(|line| (line, String::new())));
                added.extend(new.iter().map(|entry| format!("\n{}", entry.text())));
            }
            ([table], [present], [wanted]) if !written.is_list => {
                edits.extend(table.edits(&differences(present, wanted)))
            }
            (written, present, wanted) => edits.extend(list_edits(written, present, wanted)?),
        }
    }
    Some(edited(file, 0..file.len(), edits)? + &added)
}

fn differences<'t>(present: &Entry<'t>, wanted: &Entry<'t>) -> Vec<Change<'t>> {
    let gone = present.keys().filter(|key| wanted.get(key).is_none());
    let other = wanted.keys().filter(|key| wanted.get(key) != present.get(key));
    other.chain(gone).map(|key| (key, wanted.get(key))).collect()
}

/// What a rendered table is known by.
fn identity<'t>(entry: &Entry<'t>) -> &'t str {
    entry.get("name").unwrap_or(entry.text())
}

/// The tables of a list that stay take each other's places, in the wanted order. A new one follows the one before it.
fn list_edits<'t>(
    written: &[Entry<'t>],
    mut present: &[Entry<'t>],
    wanted: &[Entry<'t>],
) -> Option<Vec<Edit>> {
    let positions: BTreeMap<_, _> = wanted.iter().map(identity).zip(0_usize..).collect();
    let (mut kept, mut places, mut gone) = (BTreeMap::new(), Vec::new(), Vec::new());
    for table in written {
        let is_several = |list: &&str| present.first().is_some_and(|it| it.get(list).is_none());
        let lists = SEVERAL.iter().map(|(list, _)| *list).filter(is_several);
        let defines;
        (defines, present) =
            present.split_at_checked(lists.filter_map(|list| table.length(list)).product())?;
        let Some((first, at)) = defines.iter().find_map(|it| Some((it, *positions.get(identity(it))?)))
        else {
            gone.push(table);
            continue;
        };
        let (changes, count) = table_changes(table, defines, first, wanted.get(at..)?)?;
        kept.insert(at, (table.with(&changes)?, count));
        places.push(table);
    }
    if places.is_empty() && !wanted.is_empty() {
        places.extend(gone.pop());
    }
    let (model, mut at, mut passed) = (written.first()?, 0, 0_usize);
    let mut texts = vec![Vec::new(); places.len()];
    while let Some(entry) = wanted.get(at) {
        passed += usize::from(kept.contains_key(&at));
        let (text, count) = kept.remove(&at).unwrap_or_else(|| (model.alike(entry), 1));
        texts.get_mut(passed.saturating_sub(1))?.push(text);
        at += count;
    }
    let replaced = places.iter().zip(&texts).map(|(table, texts)| table.replaced_by(texts));
    Some(replaced.chain(gone.iter().map(|table| table.removed())).collect())
}

/// The changes of a table, and how many of `wanted` it then defines. If its routes no longer agree, only `first` stays in it.
fn table_changes<'t>(
    table: &Entry<'t>,
    defines: &[Entry<'t>],
    first: &Entry<'t>,
    wanted: &[Entry<'t>],
) -> Option<(Vec<Change<'t>>, usize)> {
    let becomes = wanted.first()?;
    let mut changes = differences(first, becomes);
    let lists: Vec<_> =
        SEVERAL.into_iter().filter(|(list, one)| table.get(list).and(first.get(one)).is_some()).collect();
    let is_listed = |(key, _): &Change<'_>| lists.iter().any(|(_, one)| one == key);
    let agreeing = defines.iter().zip(wanted).filter(|(old, new)| differences(old, new) == changes);
    if agreeing.count() == defines.len() && !changes.iter().any(is_listed) {
        return Some((changes, defines.len()));
    }
    changes.retain(|change| !is_listed(change));
    changes.push(("name", becomes.get("name")));
    changes.extend(lists.iter().flat_map(|(list, one)| [(*list, None), (*one, becomes.get(one))]));
    Some((changes, 1))
}

#[cfg(test)]
mod tests;
