//! A `[[route]]` with several tables or destinations, which defines one route for each pair.

use crate::keys::Key;
use crate::reader::Table;
use arbiter_core::policy::Route;
use toml::de::DeValue;

/// One route table or destination of a `[[route]]`.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) value: String,
    /// Its place in the policy, which leads to its position in the file.
    pub(super) place: String,
    /// The end of the route's name. Empty if the file uses `table` or `destination`.
    pub(super) suffix: String,
}

/// The entries of a list such as `tables`, or the single value of `table`. A missing or wrong value is an error, and is
/// replaced by a placeholder, so that each `[[route]]` gives at least one route.
pub(super) fn entries(table: &mut Table<'_, '_>, one: Key, several: Key) -> Vec<Entry> {
    let single = |value: String, place: String| vec![Entry { value, place, suffix: String::new() }];
    if !table.has(several) {
        if let Some(list) = written_as_list(table.value(one).map(|value| value.get_ref())) {
            let help = format!("write `{} = {list}`", several.name);
            table.error(one.field, format!("`{}` takes only one value", one.name), help);
            return single(String::new(), table.place(one.field));
        }
        return single(table.name(one), table.place(one.field));
    }
    let mut texts = table.texts(several);
    if texts.is_some() && table.has(one) {
        let message = format!("a route has `{}` or `{}`, not both", one.name, several.name);
        table.error(several.field, message, format!("put all values into `{}`", several.name));
        texts = None;
    }
    if texts.as_ref().is_some_and(Vec::is_empty) {
        let help = format!("write `{} = {}`", several.name, several.example());
        table.error(several.field, "the list is empty", help);
    }
    let entry = |(i, text): (usize, &str)| Entry {
        value: text.to_owned(),
        place: table.place(&format!("{}[{i}]", several.field)),
        suffix: Route::suffix_for(text),
    };
    match texts.filter(|texts| !texts.is_empty()) {
        Some(texts) => texts.into_iter().enumerate().map(entry).collect(),
        None => single(String::new(), table.place(several.field)),
    }
}

/// Several strings where one is expected, either as a list or as one string with commas.
fn written_as_list(value: Option<&DeValue<'_>>) -> Option<String> {
    let texts: Vec<&str> = match value? {
        DeValue::Array(items) => items.iter().map(|item| item.get_ref().as_str()).collect::<Option<_>>()?,
        DeValue::String(text) => text.split(',').map(str::trim).filter(|text| !text.is_empty()).collect(),
        _ => return None,
    };
    let is_list = texts.len() > 1 || value?.is_array();
    is_list.then(|| format!("[\"{}\"]", texts.join("\", \"")))
}
