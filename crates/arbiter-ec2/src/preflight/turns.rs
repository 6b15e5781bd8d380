//! Which route tables a preflight check tries. Each dry run takes a token from the bucket that failovers use, so a node can't try many at once.

use crate::rate_limit::Api;
use arbiter_core::health::{Alarm, Code};
use std::collections::{BTreeMap, BTreeSet};

/// So many of those that were not tried are named. That is about what a terminal shows at once.
const NAMED: usize = 100;

/// How many dry runs of `ReplaceRoute` a node makes in one preflight check. All nodes share one bucket in EC2, and together they leave half of it.
/// A cluster counts as three nodes at least. Two dry runs are the minimum: one for a table, and one for a target.
pub(super) fn replacements_tried(nodes: usize) -> usize {
    let half = usize::try_from(Api::ReplaceRoute.rate().capacity / 2).unwrap_or(0);
    (half / nodes.max(3)).max(2)
}

/// The value of the tag that the IAM policy asks for, by table.
pub(super) type Tags = BTreeMap<String, String>;

/// The tables whose last dry run was accepted.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    examinations: u64,
    /// The number of that examination, and the table's tag at that time.
    accepted: BTreeMap<String, (u64, Option<String>)>,
}

impl Turns {
    /// First come the tables that were never accepted with the tag that they have now, and of these the ones with the rarest tag. So a table
    /// without the tag is found at once. The others take turns.
    pub(super) fn order(&mut self, tables: &mut [&str], tags: &Tags) {
        let all: BTreeSet<&str> = tables.iter().copied().collect();
        self.accepted
            .retain(|table, (_, tag)| all.contains(table.as_str()) && tag.as_ref() == tags.get(table));
        let mut alike: BTreeMap<Option<&String>, usize> = BTreeMap::new();
        tables.iter().for_each(|table| *alike.entry(tags.get(*table)).or_default() += 1);
        tables.sort_by_key(|table| {
            (self.accepted.get(*table).map(|(at, _)| *at), alike.get(&tags.get(*table)).copied())
        });
    }

    pub(super) fn note<'a>(&mut self, results: impl Iterator<Item = (&'a str, bool)>, tags: &Tags) {
        self.examinations += 1;
        for (table, is_accepted) in results {
            match is_accepted {
                true => self.accepted.insert(table.to_owned(), (self.examinations, tags.get(table).cloned())),
                false => self.accepted.remove(table),
            };
        }
    }
}

/// The finding for the tables or targets for which no dry run was left.
pub(super) fn not_tried(what: &str, mut names: Vec<&str>) -> Option<Alarm> {
    let count = names.len();
    names.sort_unstable();
    names.truncate(NAMED);
    let more = if count > NAMED { format!(" and {} more", count - NAMED) } else { String::new() };
    let detail = format!("{what}: {}{more}", names.join(", "));
    (count > 0).then(|| Alarm::new(Code::NotTried, Api::ReplaceRoute.name(), detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_nodes_together_leave_half_of_the_bucket() {
        assert_eq!([1, 3, 5, 9].map(replacements_tried), [8, 8, 5, 2]);
    }

    #[test]
    fn tables_take_turns_but_a_refused_one_and_one_with_another_tag_come_first() {
        let all = ["a", "b", "c", "d", "e"];
        let mut tags: Tags = all.iter().map(|id| ((*id).to_owned(), "vpn".to_owned())).collect();
        let mut turns = Turns::default();
        let mut examine = |tags: &Tags, refused: &str| {
            let mut tables = all;
            turns.order(&mut tables, tags);
            turns.note(tables[..2].iter().map(|table| (*table, *table != refused)), tags);
            tables[..2].concat()
        };
        assert_eq!([(); 4].map(|()| examine(&tags, "")), ["ab", "cd", "ea", "bc"]);
        tags.remove("c");
        assert_eq!([(); 2].map(|()| examine(&tags, "c")), ["cd", "ca"]);
    }
}
