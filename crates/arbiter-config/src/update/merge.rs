//! Writes a change of the policy into a file that may have edits of its own, which nobody has applied yet.
//!
//! It is a three-way merge of tables and keys. What the policy has changed is taken from it, and all else stays as the file has it.

use super::with_policy;
use crate::parse::{parse_policy, parse_policy_with_subnets};
use crate::rendered::RenderedTable;
use crate::sections::FORMAT_VERSION;
use arbiter_core::policy::Policy;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The result of [`with_policy_change`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merged {
    pub text: String,
    /// The tables in which it still differs from the policy.
    pub unapplied: Vec<String>,
    /// Whether the policy has replaced a value that may have been such an edit.
    pub overrules: bool,
}

/// The configuration `text` with the changes from `before` to `policy`. If `before` is not known, the tables that only the file has stay,
/// and the others become those of the policy.
///
/// # Errors
/// Why a person must make the change.
pub fn with_policy_change(
    path: &Path,
    text: &str,
    before: Option<&Policy>,
    policy: &Policy,
) -> Result<Merged, String> {
    let own =
        parse_policy_with_subnets(path, text).map_err(|refused| format!("it has errors:\n{refused}"))?;
    if own.cluster != policy.cluster {
        return Err(super::OTHER_CLUSTER.to_owned());
    }

    let own = Tables::of(&own.completed_by(before.unwrap_or(policy)));
    let new = Tables::of(policy);
    let base = before.map_or_else(|| own.shared_with(&new), Tables::of);
    let mut merge = Merge { base: &base, own: &own, new: &new, has_conflict: false };
    let wanted = match parse_policy(path, &merge.text()) {
        Ok((wanted, _)) => wanted,
        // For example, the policy has renamed a route.
        Err(_) if before.is_none() => policy.clone(),
        Err(refused) => {
            let why = refused.problems.first().map_or("", |problem| problem.message.as_str());
            return Err(format!(
                "it has edits that nobody has applied, and that do not fit this policy: {why}"
            ));
        }
    };

    let merged = with_policy(path, text, &wanted)?;
    let overrules = merge.has_conflict || before.is_none() && merged != text;
    Ok(Merged { text: merged, unapplied: Tables::of(&wanted).differing_from(&new), overrules })
}

/// The tables of a policy.
struct Tables {
    order: Vec<String>,
    by_title: BTreeMap<String, RenderedTable>,
}

impl Tables {
    fn of(policy: &Policy) -> Self {
        Self::new(RenderedTable::all_of(policy))
    }

    fn new(tables: Vec<RenderedTable>) -> Self {
        Self {
            order: tables.iter().map(|table| table.title.clone()).collect(),
            by_title: tables.into_iter().map(|table| (table.title.clone(), table)).collect(),
        }
    }

    fn get(&self, title: &str) -> Option<&RenderedTable> {
        self.by_title.get(title)
    }

    /// Those of these tables that `other` has too, whatever their keys are there.
    fn shared_with(&self, other: &Self) -> Self {
        let titles = self.order.iter().filter(|title| other.get(title).is_some());
        Self::new(titles.filter_map(|title| self.get(title)).cloned().collect())
    }

    fn differing_from(&self, other: &Self) -> Vec<String> {
        let titles: BTreeSet<&String> = self.order.iter().chain(&other.order).collect();
        titles.into_iter().filter(|title| self.get(title) != other.get(title)).cloned().collect()
    }
}

struct Merge<'t> {
    base: &'t Tables,
    own: &'t Tables,
    new: &'t Tables,
    /// The file and the policy have changed the same thing in different ways.
    has_conflict: bool,
}

impl<'t> Merge<'t> {
    fn text(&mut self) -> String {
        let mut text = format!("version = {FORMAT_VERSION}\n");
        for title in self.order() {
            let Some(table) = self.table(title) else { continue };
            text += &format!("{}\n", table.header);
            text.extend(table.keys.iter().map(|(key, value)| format!("{key} = {value}\n")));
        }
        text
    }

    /// The file's order, unless the policy has changed its own. A table of the other side follows the one that it follows there.
    fn order(&self) -> Vec<&'t String> {
        let is_reordered = self.base.shared_with(self.new).order != self.new.shared_with(self.base).order;
        let (leading, other) = if is_reordered { (self.new, self.own) } else { (self.own, self.new) };

        let mut followers: BTreeMap<Option<&String>, Vec<&String>> = BTreeMap::new();
        let mut last_shared = None;
        for title in &other.order {
            if leading.get(title).is_some() {
                last_shared = Some(title);
            } else {
                followers.entry(last_shared).or_default().push(title);
            }
        }

        let mut order = followers.remove(&None).unwrap_or_default();
        for title in &leading.order {
            order.push(title);
            order.extend(followers.remove(&Some(title)).unwrap_or_default());
        }
        order
    }

    fn table(&mut self, title: &str) -> Option<RenderedTable> {
        let base = self.base.get(title);
        let (Some(own), Some(new)) = (self.own.get(title), self.new.get(title)) else {
            return self.choose(base, self.own.get(title), self.new.get(title)).cloned();
        };

        let only_own = own.keys.iter().filter(|(key, _)| new.value(key).is_none());
        let mut keys = Vec::new();
        for (key, _) in new.keys.iter().chain(only_own) {
            let value = self.choose(base.and_then(|table| table.value(key)), own.value(key), new.value(key));
            keys.extend(value.map(|value| (key.clone(), value.clone())));
        }
        Some(RenderedTable { keys, ..new.clone() })
    }

    fn choose<T: PartialEq>(&mut self, base: T, own: T, new: T) -> T {
        if new == base {
            return own;
        }
        self.has_conflict |= own != base && own != new;
        new
    }
}
