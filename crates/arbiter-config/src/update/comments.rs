//! To which line a comment belongs.
//!
//! `toml_edit` gives all comments between two lines to the lower one. But an indented comment continues the one behind the upper line.
//! And only the comments directly above a header are about its table.

use toml_edit::{Decor, Item, KeyMut, RawString, Table, Value};

/// The comments and spaces before an item.
pub(super) fn before(decor: &Decor) -> &str {
    decor.prefix().and_then(RawString::as_str).unwrap_or_default()
}

/// The comments and spaces behind an item.
pub(super) fn behind(decor: &Decor) -> &str {
    decor.suffix().and_then(RawString::as_str).unwrap_or_default()
}

pub(super) fn add_before(decor: &mut Decor, text: &str) {
    decor.set_prefix(format!("{text}{}", before(decor)));
}

/// Adds whole lines below the line that this item ends.
pub(super) fn add_below(decor: &mut Decor, lines: &str) {
    if let Some(lines) = lines.strip_suffix('\n') {
        decor.set_suffix(format!("{}\n{lines}", behind(decor)));
    }
}

/// Splits the text before an item into whole lines, and the item's indentation.
pub(super) fn split_indentation(text: &str) -> (&str, &str) {
    text.split_at(text.rfind('\n').map_or(0, |end| end + 1))
}

/// Splits the text below a line into the comments that continue this line, and the rest.
pub(super) fn split_continuation(text: &str) -> (&str, &str) {
    let continues = |line: &&str| line.starts_with([' ', '\t']) && line.trim_start().starts_with('#');
    text.split_at(text.split_inclusive('\n').take_while(continues).map(str::len).sum())
}

/// Splits the text before a header into what stands between the tables, and what belongs to this one.
pub(super) fn split_gap(text: &str) -> (&str, &str) {
    let (lines, _) = split_indentation(text);
    let own = lines.split_inclusive('\n').rev().take_while(|line| line.starts_with('#'));
    text.split_at(lines.len() - own.map(str::len).sum::<usize>())
}

/// The lines with a key and a value below the header of a table.
pub(super) fn lines(table: &mut Table) -> Vec<(KeyMut<'_>, &mut Value)> {
    let lines = table.iter_mut().flat_map(|(key, item)| match item {
        Item::Value(value) => vec![(key, value)],
        Item::Table(inner) if inner.is_dotted() => lines(inner),
        _ => Vec::new(),
    });
    lines.collect()
}

/// Gives each line of a table the comments that continue it. Those of its last line are `below`.
pub(super) fn attach_continuations(table: &mut Table, mut below: String) {
    for (mut key, value) in lines(table).into_iter().rev() {
        add_below(value.decor_mut(), &below);
        let above = before(key.leaf_decor()).to_owned();
        let (continuation, own) = split_continuation(&above);
        key.leaf_decor_mut().set_prefix(own);
        below = continuation.to_owned();
    }
    match lines(table).first_mut() {
        Some((key, _)) => add_before(key.leaf_decor_mut(), &below),
        None => add_below(table.decor_mut(), &below),
    }
}
