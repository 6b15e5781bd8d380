//! Adds, removes and reorders the tables of a list. A new table gets the form of the others: a header, or braces.

use super::comments;
use super::table::{self, Change};
use toml_edit::{Array, ArrayOfTables, Item, Table, TableLike, Value};

/// A table of the changed list.
#[derive(Clone)]
pub(super) enum Entry<'t> {
    /// The one that has this index now.
    Written {
        index: usize,
        changes: Vec<Change<'t>>,
    },
    New(&'t Table),
}

/// Empty if the item is no list of tables.
pub(super) fn tables(list: &Item) -> Vec<&dyn TableLike> {
    (0..).map_while(|index: usize| list.get(index)?.as_table_like()).collect()
}

/// Replaces each table by the entries of its place. `None` if the list does not have the tables that they name.
pub(super) fn arrange(list: &mut Item, places: &[Vec<Entry<'_>>]) -> Option<()> {
    match list {
        Item::ArrayOfTables(list) => *list = with_headers(list, places)?,
        Item::Value(Value::Array(list)) => *list = in_braces(list, places)?,
        _ => return None,
    }
    Some(())
}

fn with_headers(old: &ArrayOfTables, places: &[Vec<Entry<'_>>]) -> Option<ArrayOfTables> {
    let mut list = ArrayOfTables::new();
    for (place, entries) in old.iter().zip(places) {
        for (number, entry) in entries.iter().enumerate() {
            let mut table;
            match entry {
                Entry::Written { index, changes } => {
                    table = old.get(*index)?.clone();
                    table::change_lines(&mut table, changes);
                }
                Entry::New(new) => {
                    table = Table::clone(new);
                    table.decor_mut().clear();
                }
            }
            if number > 0 {
                comments::add_before(table.decor_mut(), "\n");
            }
            if table.position() != place.position() {
                table.set_position(place.position());
                // A table such as `[node.reach]` belongs to the header above it.
                table::for_each_header(&mut table, &mut |_, inner| inner.set_position(place.position()));
            }
            list.push(table);
        }
    }
    Some(list)
}

/// The comments between the tables stay where they are.
fn in_braces(old: &Array, places: &[Vec<Entry<'_>>]) -> Option<Array> {
    let mut list = Array::new();
    *list.decor_mut() = old.decor().clone();
    // What stood around the removed tables since the last one that stays.
    let mut carried: Option<String> = None;
    let joined = |carried: Option<String>, next: &str| {
        carried.map_or(next.to_owned(), |text| text + next.trim_start())
    };
    for (place, entries) in old.iter().zip(places) {
        let before = joined(carried.take(), comments::before(place.decor()));
        let behind = comments::behind(place.decor());
        if entries.is_empty() {
            carried = Some(format!("{before}{behind}"));
        }
        for (number, entry) in entries.iter().enumerate() {
            let mut table;
            match entry {
                Entry::Written { index, changes } => {
                    table = old.get(*index)?.as_inline_table()?.clone();
                    table::change_in_braces(&mut table, changes);
                }
                Entry::New(new) => {
                    table = Table::clone(new).into_inline_table();
                    table::put_in_one_line(&mut table);
                }
            }
            let before = if number == 0 { &before } else { "\n  " };
            let behind = if number + 1 == entries.len() { behind } else { "" };
            list.push_formatted(Value::InlineTable(table).decorated(before, behind));
        }
    }
    list.set_trailing_comma(old.trailing_comma() || carried.is_some());
    list.set_trailing(joined(carried, old.trailing().as_str()?));
    Some(list)
}
