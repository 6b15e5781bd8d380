//! Changes the keys of one table: below a header, with dotted keys, or in braces.

use super::comments;
use toml_edit::{Decor, InlineTable, Item, Key, Table, TableLike, Value};

/// A key, and its new value. `None` removes the key.
#[derive(Clone, Copy)]
pub(super) struct Change<'t> {
    pub key: &'t str,
    pub value: Option<&'t Value>,
}

impl<'t> Change<'t> {
    /// The change after which a key is as in this table.
    pub fn as_in(table: &'t Table, key: &'t str) -> Self {
        Self { key, value: table.get(key).and_then(Item::as_value) }
    }
}

impl PartialEq for Change<'_> {
    /// The values come from rendered policies, so equal ones have the same text.
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key && self.value.map(Value::to_string) == other.value.map(Value::to_string)
    }
}

pub(super) fn change(table: &mut Item, changes: &[Change<'_>]) {
    match table {
        Item::Table(table) => change_lines(table, changes),
        Item::Value(Value::InlineTable(table)) => change_in_braces(table, changes),
        _ => {}
    }
}

pub(super) fn change_lines(table: &mut Table, changes: &[Change<'_>]) {
    let last = comments::lines(table).pop().map(|(key, _)| key.leaf_decor().clone()).unwrap_or_default();
    let (_, indentation) = comments::split_indentation(comments::before(&last));
    for Change { key, value } in changes {
        match value {
            Some(value) => set(table, &Key::new(*key).with_leaf_decor(Decor::new(indentation, " ")), value),
            None => remove(table, key),
        }
    }
}

pub(super) fn change_in_braces(table: &mut InlineTable, changes: &[Change<'_>]) {
    let has_same_keys = changes.iter().all(|change| table.contains_key(change.key) == change.value.is_some());
    for Change { key, value } in changes {
        match value {
            Some(value) => set(table, &Key::new(*key), value),
            None => drop(table.remove(key)),
        }
    }
    if !has_same_keys {
        put_in_one_line(table);
    }
}

/// Gives a table the form `{a = 1, b = 2}`.
pub(super) fn put_in_one_line(table: &mut InlineTable) {
    table.set_trailing("");
    table.set_trailing_comma(false);
    for (index, (mut key, value)) in table.iter_mut().enumerate() {
        *key.leaf_decor_mut() = Decor::new(if index == 0 { "" } else { " " }, " ");
        *value.decor_mut() = Decor::new(" ", "");
    }
}

/// A key that exists keeps its spelling and its comments.
fn set(table: &mut dyn TableLike, key: &Key, value: &Value) {
    let mut value = value.clone();
    if let Some(old) = table.get_mut(key).and_then(Item::as_value_mut) {
        *value.decor_mut() = old.decor().clone();
        *old = value;
    } else {
        table.entry_format(key).or_insert(Item::Value(value));
    }
}

/// Removes the line of a key. The comments above it stay, because they may be about other keys.
pub(super) fn remove(table: &mut Table, key: &str) {
    let line =
        table.get_values().iter().position(|(path, _)| matches!(path[..], [only] if only.get() == key));
    let (Some(line), Some((key, _))) = (line, table.remove_entry(key)) else { return };
    let (above, _) = comments::split_indentation(comments::before(key.leaf_decor()));
    match comments::lines(table).get_mut(line.saturating_sub(1)) {
        Some((next, _)) if line == 0 => comments::add_before(next.leaf_decor_mut(), above),
        Some((_, previous)) => comments::add_below(previous.decor_mut(), above),
        None => comments::add_below(table.decor_mut(), above),
    }
}

/// The tables of an item, without those in braces.
pub(super) fn tables_in(item: &mut Item) -> Vec<&mut Table> {
    match item {
        Item::Table(table) => vec![table],
        Item::ArrayOfTables(tables) => tables.iter_mut().collect(),
        Item::None | Item::Value(_) => Vec::new(),
    }
}

/// Visits all tables within this one that have a header, each with its position in the file.
pub(super) fn for_each_header(outer: &mut Table, visit: &mut impl FnMut(isize, &mut Table)) {
    for table in outer.iter_mut().flat_map(|(_, item)| tables_in(item)) {
        if let Some(position) = table.position() {
            visit(position, table);
        }
        for_each_header(table, visit);
    }
}
