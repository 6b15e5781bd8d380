//! Changes tables of a TOML text at the positions that the parser reports. All other bytes stay.

use std::collections::BTreeMap;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A part of the text, and what replaces it.
pub(super) type Edit = (Range<usize>, String);

/// A key, and its new value as TOML. `None` removes the key.
pub(super) type Change<'t> = (&'t str, Option<&'t str>);

/// A table or a list of tables at the top level.
#[derive(Default)]
pub(super) struct Section<'t> {
    pub entries: Vec<Entry<'t>>,
    pub is_list: bool,
    /// The lines of `name = []`.
    pub empty_list: Option<Range<usize>>,
}

/// One table: below a header, with dotted keys, or in braces.
pub(super) struct Entry<'t> {
    file: &'t str,
    /// Without braces: whole lines, with the comments directly above them.
    range: Range<usize>,
    has_braces: bool,
    pairs: Vec<Pair<'t>>,
}

struct Pair<'t> {
    key: &'t str,
    start: usize,
    value: Range<usize>,
    /// How many items the value has, if it is a list.
    length: Option<usize>,
}

/// `None` if the text is not TOML.
pub(super) fn sections(file: &str) -> Option<BTreeMap<String, Section<'_>>> {
    let mut all = BTreeMap::new();
    for (name, value) in DeTable::parse(file).ok()?.get_ref() {
        let list = value.get_ref().as_array();
        let tables: Vec<_> = list.map_or(vec![value], |list| list.iter().collect());
        let empty_list = tables.is_empty().then(|| name.span().start..line_end(file, value.span().end));
        let entries = tables.into_iter().filter_map(|table| Entry::of(file, table)).collect();
        all.insert(name.get_ref().to_string(), Section { entries, is_list: list.is_some(), empty_list });
    }
    Some(all)
}

impl<'t> Entry<'t> {
    fn of(file: &'t str, table: &Spanned<DeValue<'_>>) -> Option<Self> {
        let pairs = table.get_ref().as_table()?.iter().map(|(key, value)| Pair {
            key: file[key.span()].trim_matches(['"', '\'']),
            start: key.span().start,
            value: value.span(),
            length: value.get_ref().as_array().map(|list| list.len()),
        });
        // An inner table with a header or with dotted keys has no value behind its key.
        let mut pairs: Vec<_> = pairs.filter(|pair| pair.value.start > pair.start).collect();
        pairs.sort_by_key(|pair| pair.start);
        let mut range = table.span();
        let has_braces = file[range.start..].starts_with('{');
        if !has_braces {
            let start = line_start(file, range.start);
            let comments = file[..start].split_inclusive('\n').rev().take_while(|line| line.starts_with('#'));
            let end = line_end(file, pairs.last().map_or(start, |pair| pair.value.end));
            range = start - comments.map(str::len).sum::<usize>()..end;
        }
        Some(Self { file, range, has_braces, pairs })
    }

    pub fn text(&self) -> &'t str {
        &self.file[self.range.clone()]
    }

    pub fn keys(&self) -> impl Iterator<Item = &'t str> {
        self.pairs.iter().map(|pair| pair.key)
    }

    fn pair(&self, key: &str) -> Option<&Pair<'t>> {
        self.pairs.iter().find(|pair| pair.key == key)
    }

    /// A value, as it is written.
    pub fn get(&self, key: &str) -> Option<&'t str> {
        self.file.get(self.pair(key)?.value.clone())
    }

    pub fn length(&self, key: &str) -> Option<usize> {
        self.pair(key)?.length
    }

    pub fn edits(&self, changes: &[Change<'t>]) -> Vec<Edit> {
        let (file, mut edits, mut new) = (self.file, Vec::new(), Vec::new());
        for (key, value) in changes {
            match (self.pair(key), value) {
                (Some(pair), Some(value)) => edits.push((pair.value.clone(), (*value).to_owned())),
                (None, None) => {}
                _ if self.has_braces => return vec![(self.range.clone(), self.in_braces(changes))],
                (Some(pair), None) => {
                    edits.push((line_start(file, pair.start)..line_end(file, pair.value.end), String::new()))
                }
                (None, Some(_)) => new.push((*key, *value)),
            }
        }
        // The indentation, and the first part of dotted keys.
        let before = self.pairs.last().map_or("", |pair| &file[line_start(file, pair.start)..pair.start]);
        edits.push((self.range.end..self.range.end, lines(&new, before)));
        edits
    }

    /// Its text with these changes.
    pub fn with(&self, changes: &[Change<'t>]) -> Option<String> {
        edited(self.file, self.range.clone(), self.edits(changes))
    }

    fn in_braces(&self, changes: &[Change<'t>]) -> String {
        let old = self
            .keys()
            .map(|key| changes.iter().find(|it| it.0 == key).copied().unwrap_or((key, self.get(key))));
        let new = changes.iter().copied().filter(|(key, _)| self.pair(key).is_none());
        let pairs: Vec<_> =
            old.chain(new).filter_map(|(key, value)| Some(format!("{key} = {}", value?))).collect();
        format!("{{{}}}", pairs.join(", "))
    }

    /// The text of another table, in the form of this one.
    pub fn alike(&self, other: &Self) -> String {
        if self.has_braces { other.in_braces(&[]) } else { other.text().to_owned() }
    }

    pub fn replaced_by(&self, tables: &[String]) -> Edit {
        (self.range.clone(), tables.join(if self.has_braces { ",\n  " } else { "\n" }))
    }

    /// Also removes what separates it from the next table.
    pub fn removed(&self) -> Edit {
        let rest = &self.file[self.range.end..];
        let next = if self.has_braces {
            rest.trim_start().strip_prefix(',').map(str::trim_start)
        } else {
            rest.strip_prefix('\n')
        };
        (self.range.start..self.file.len() - next.unwrap_or(rest).len(), String::new())
    }
}

/// A line for each key that gets a value.
pub(super) fn lines(changes: &[Change<'_>], before: &str) -> String {
    changes.iter().filter_map(|(key, value)| Some(format!("{before}{key} = {}\n", (*value)?))).collect()
}

/// A part of the text with edits. `None` if they overlap.
pub(super) fn edited(file: &str, part: Range<usize>, mut edits: Vec<Edit>) -> Option<String> {
    edits.sort_by_key(|(range, _)| (range.start, range.end));
    let (mut text, mut at) = (String::new(), part.start);
    for (range, new) in edits {
        text.extend([file.get(at..range.start)?, &new]);
        at = range.end;
    }
    Some(text + file.get(at..part.end)?)
}

fn line_start(file: &str, at: usize) -> usize {
    file[..at].rfind('\n').map_or(0, |end| end + 1)
}

/// Behind this line, and behind the indented comments that continue it.
fn line_end(file: &str, at: usize) -> usize {
    let mut lines = file[at..].split_inclusive('\n');
    let continues = |line: &&str| line.starts_with([' ', '\t']) && line.trim_start().starts_with('#');
    at + lines.next().into_iter().chain(lines.take_while(continues)).map(str::len).sum::<usize>()
}
