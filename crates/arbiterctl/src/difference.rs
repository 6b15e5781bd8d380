//! Compares two policies, section by section and key by key.
//!
//! First [`arbiter_config::render_policy`] writes both in the same form, with all default values. So comments, the order of
//! keys and the notation of durations make no difference.

use arbiter_config::RenderedTable;
use arbiter_core::policy::Policy;
use arbiter_proto::v1::{Change, ChangeKind};
use std::collections::BTreeMap;

/// All differences, in the order of the old policy. New sections come last.
pub fn between(old: &Policy, new: &Policy) -> Vec<Change> {
    let (old, new) = (RenderedTable::all_of(old), RenderedTable::all_of(new));
    let mut changes = Vec::new();
    for section in &old {
        match new.iter().find(|other| other.title == section.title) {
            Some(other) => keys(section, other, &mut changes),
            None => changes.push(whole(ChangeKind::Removed, section)),
        }
    }
    let is_new = |section: &&RenderedTable| !old.iter().any(|known| known.title == section.title);
    changes.extend(new.iter().filter(is_new).map(|section| whole(ChangeKind::Added, section)));
    changes.extend(orders(&old, &new));
    changes
}

fn whole(kind: ChangeKind, section: &RenderedTable) -> Change {
    let lines: Vec<String> = section.keys.iter().map(|(key, value)| format!("{key} = {value}")).collect();
    let text = Some(lines.join("\n"));
    let (from, to) = if kind == ChangeKind::Removed { (text, None) } else { (None, text) };
    Change { change: kind.into(), section: section.title.clone(), key: None, from, to }
}

fn keys(old: &RenderedTable, new: &RenderedTable, changes: &mut Vec<Change>) {
    let added = new.keys.iter().filter(|(key, _)| old.value(key).is_none());
    for (key, _) in old.keys.iter().chain(added) {
        let (from, to) = (old.value(key).cloned(), new.value(key).cloned());
        let change = match (&from, &to) {
            _ if from == to => continue,
            (None, _) => ChangeKind::Added,
            (_, None) => ChangeKind::Removed,
            _ => ChangeKind::Changed,
        };
        changes.push(Change {
            change: change.into(),
            section: old.title.clone(),
            key: Some(key.clone()),
            from,
            to,
        });
    }
}

/// Sections that both policies have, in another order.
fn orders(old: &[RenderedTable], new: &[RenderedTable]) -> Vec<Change> {
    let common = |these: &[RenderedTable], those: &[RenderedTable]| {
        let mut orders: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for section in these.iter().filter(|one| those.iter().any(|other| other.title == one.title)) {
            let name = section.title.trim_start_matches(section.header.as_str()).trim();
            orders.entry(section.header.clone()).or_default().push(name.to_owned());
        }
        orders
    };
    let (before, after) = (common(old, new), common(new, old));
    let differ = before.into_iter().filter_map(|(header, names)| {
        let other = after.get(&header).filter(|other| **other != names)?;
        let (from, to) = (Some(names.join(", ")), Some(other.join(", ")));
        Some(Change { change: ChangeKind::Reordered.into(), section: header, key: None, from, to })
    });
    differ.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    fn policy(edit: impl Fn(&str) -> String) -> Policy {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../cluster.example.toml");
        let text = edit(&std::fs::read_to_string(&path).unwrap());
        arbiter_config::parse_policy(&path, &text).unwrap().0
    }

    #[test]
    fn comments_make_no_difference() {
        let plain = policy(str::to_owned);
        let without_comments = policy(|text| {
            text.lines().map(|line| line.split(" #").next().unwrap_or_default().to_owned() + "\n").collect()
        });
        assert_eq!(between(&plain, &without_comments), []);
    }

    #[test]
    fn each_change_of_a_policy_is_one_difference() {
        let plain = policy(str::to_owned);
        let mut others = vec![plain.clone(); 7];
        others[0].routes.swap(0, 1);
        others[1].timing.drift_grace_ms += 1;
        others[2].routes[0].paths.reverse();
        others[3].probes.pop();
        others[4].cluster.push('x');
        others[5].nodes[0].zone.push('x');
        others[6].remediation.enabled = !plain.remediation.enabled;
        for (k, other) in others.iter().enumerate() {
            assert_eq!(between(&plain, other).len(), 1, "{k}: {:?}", between(&plain, other));
            assert_eq!(between(other, &plain).len(), 1, "{k}, the other way");
        }
    }

    #[test]
    fn added_removed_and_changed_keys_are_distinguished() {
        let plain = policy(str::to_owned);
        let mut other = plain.clone();
        let gone = other.probes.remove(0);
        other.routes[0].importance += 1;
        other.probes[0].source = Some("172.16.1.157".parse().unwrap());
        let changes = between(&plain, &other);
        let kinds: Vec<_> = changes.iter().map(Change::change).collect();
        assert_eq!(kinds, [ChangeKind::Changed, ChangeKind::Removed, ChangeKind::Added], "{changes:#?}");
        assert_eq!(changes[0].section, "[[route]] private-1");
        assert_eq!(changes[1].section, format!("[[probe]] {}", gone.id));
        assert_eq!(
            (changes[2].key.as_deref(), changes[2].to.as_deref()),
            (Some("source"), Some("\"172.16.1.157\""))
        );
    }
}
