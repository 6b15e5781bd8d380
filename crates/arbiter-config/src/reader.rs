//! Reads TOML tables key by key, so that every problem is found, with its position.

use crate::bare;
use crate::characters::{trimmed, visible};
use crate::context::Context;
use crate::duration;
use crate::keys::{Holds, Key, Section, Without};
use crate::profile::Profile;
use arbiter_core::policy::{Choice, Number, nearest, outside, suggestion};
use std::collections::BTreeMap;
use std::ops::Range;
use std::str::FromStr;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

/// How many tables of one kind are read: twice as many as a policy may have. Further ones are only counted.
pub(crate) const TABLES_MAX: usize = 10_000;

/// How many strings of a list are read. This is much more than a cluster has nodes, or a route has paths.
const TEXTS_MAX: usize = 1_000;

/// A table of the file, and its place in the policy.
pub(crate) struct Table<'c, 'd> {
    pub(crate) context: &'c mut Context,
    table: Option<&'d DeTable<'d>>,
    span: Option<Range<usize>>,
    label: String,
    place: String,
    /// Known keys that were misspelled → how they were written.
    misspelled: BTreeMap<&'static str, &'d str>,
}

/// A table of the file that has not been opened yet.
#[derive(Clone)]
pub(crate) struct Raw<'d> {
    pub(crate) table: Option<&'d DeTable<'d>>,
    pub(crate) span: Option<Range<usize>>,
}

impl<'c, 'd> Table<'c, 'd> {
    /// The whole file. Its keys are the version and the names of the sections.
    pub(crate) fn top_level(context: &'c mut Context, raw: Raw<'d>, sections: &[Section]) -> Self {
        let version = sections[0].keys.iter().map(|key| key.name);
        let keys: Vec<_> = version.chain(sections[1..].iter().map(Section::name)).collect();
        Self::with_keys(context, raw, "", "", &keys)
    }

    /// Opens a table of this section.
    pub(crate) fn open(context: &'c mut Context, raw: Raw<'d>, section: &Section, place: &str) -> Self {
        let keys: Vec<_> = section.keys.iter().map(|key| key.name).collect();
        Self::with_keys(context, raw, section.name(), place, &keys)
    }

    /// Reports all other keys as errors.
    fn with_keys(
        context: &'c mut Context,
        raw: Raw<'d>,
        label: &str,
        place: &str,
        keys: &[&'static str],
    ) -> Self {
        let mut misspelled = BTreeMap::new();
        for (key, _) in raw.table.into_iter().flatten() {
            if context.is_full() {
                break;
            }
            let (name, span) = (key.get_ref().as_ref(), key.span());
            if keys.contains(&name) {
                continue;
            }
            let free = keys
                .iter()
                .copied()
                .filter(|known| !raw.table.is_some_and(|table| table.contains_key(*known)));
            let meant = nearest(name, free);
            let help = meant
                .map_or_else(|| suggestion(name, keys.iter().copied()), |meant| format!("write `{meant}`"));
            context.error(Some(span), label, format!("unknown key `{name}`"), help);
            if let Some(known) = keys.iter().find(|known| Some(**known) == meant) {
                misspelled.insert(*known, name);
            }
        }
        context.record_place(place, raw.span.clone(), label);
        Self {
            context,
            table: raw.table,
            span: raw.span,
            label: label.to_owned(),
            place: place.to_owned(),
            misspelled,
        }
    }

    /// The place of a field of this table in the policy.
    pub(crate) fn place(&self, field: &str) -> String {
        if self.place.is_empty() { field.to_owned() } else { format!("{}.{field}", self.place) }
    }

    fn key(&self, key: &str) -> String {
        if self.label.is_empty() { key.to_owned() } else { format!("{}.{key}", self.label) }
    }

    /// The value of a key, which becomes `field` in the policy.
    fn find(&mut self, key: &'static str, field: &str) -> Option<&'d Spanned<DeValue<'d>>> {
        let name = self.misspelled.get(key).copied().unwrap_or(key);
        let value = self.table.and_then(|table| table.get(name));
        let span = value.map(Spanned::span).or_else(|| self.span.clone());
        self.context.record_place(self.place(field), span, self.key(key));
        value
    }

    pub(crate) fn value(&mut self, key: Key) -> Option<&'d Spanned<DeValue<'d>>> {
        self.find(key.name, key.field)
    }

    pub(crate) fn has(&mut self, key: Key) -> bool {
        self.value(key).is_some()
    }

    /// The value of a key that is read. If a required one is missing, this is an error.
    fn expect(&mut self, key: Key) -> Option<&'d DeValue<'d>> {
        let value = self.value(key);
        if value.is_none() && key.without == Without::Refused {
            self.missing(key);
        }
        value.map(Spanned::get_ref)
    }

    /// Reports an error, unless this place already has one.
    pub(crate) fn error(&mut self, field: &str, message: impl Into<String>, help: impl Into<String>) {
        let place = self.place(field);
        self.context.error_at(&place, message, help);
    }

    /// Suppresses the problems of a key that has only a placeholder.
    pub(crate) fn suppress(&mut self, key: Key) {
        let place = self.place(key.field);
        self.context.suppress(&place);
    }

    fn wrong_type(&mut self, key: Key, field: &str, value: &DeValue<'_>, expected: &str, example: &str) {
        let message = format!("expected {expected}, found {}", described(value));
        self.error(field, message, format!("write `{} = {example}`", key.name));
    }

    /// Reports a missing key.
    pub(crate) fn missing(&mut self, key: Key) {
        self.value(key);
        let message = format!("`{}` is missing", key.name);
        self.error(key.field, message, format!("add `{} = {}`", key.name, key.example()));
    }

    /// A string, without the spaces and invisible characters that a copy adds around it.
    pub(crate) fn text(&mut self, key: Key) -> Option<&'d str> {
        self.text_as_written(key).map(trimmed)
    }

    /// The same in another type. Empty if it is missing.
    pub(crate) fn name<T: From<&'d str>>(&mut self, key: Key) -> T {
        self.text(key).unwrap_or_default().into()
    }

    fn text_as_written(&mut self, key: Key) -> Option<&'d str> {
        let value = self.expect(key);
        if let Some(value) = value.filter(|value| value.as_str().is_none()) {
            self.wrong_type(key, key.field, value, "a string", &key.example());
        }
        let default = (key.without == Without::Default).then_some(key.example);
        value.and_then(DeValue::as_str).or(default)
    }

    /// A string in which every character counts, such as a path. Characters that are hard to see get a warning.
    pub(crate) fn exact_text(&mut self, key: Key) -> Option<&'d str> {
        let text = self.text_as_written(key)?;
        self.warn_of_invisible(key, text);
        Some(text)
    }

    /// Warns of characters that people don't see, in a value that has no form to check.
    pub(crate) fn warn_of_invisible(&mut self, key: Key, text: &str) {
        let shown = visible(text);
        if shown != text || trimmed(text) != text {
            let place = self.place(key.field);
            let message =
                format!("`{shown}` is used as it is written, with its spaces or invisible characters");
            self.context.warning_at(&place, message, "if that is not meant, type it again".to_owned());
        }
    }

    /// The name of a cluster, which may be any text.
    ///
    /// Nothing is removed, because the certificates of the cluster and the clusters that follow it have the same name.
    pub(crate) fn name_of_cluster(&mut self, key: Key) -> String {
        let text = self.text_as_written(key).unwrap_or_default();
        self.warn_of_invisible(key, text);
        text.to_owned()
    }

    /// A string of a certain form.
    pub(crate) fn parsed<T: FromStr>(&mut self, key: Key) -> Option<T> {
        let text = self.text(key)?;
        let parsed = text.parse().ok();
        if parsed.is_none() {
            let what = if let Holds::Form(what) = key.holds { what } else { "valid" };
            let help = format!("for example `{} = {}`", key.name, key.example());
            self.error(key.field, format!("`{text}` is not {what}"), help);
        }
        parsed
    }

    /// One of several words. Another one is an error, and gives the default.
    pub(crate) fn choice<T: Choice>(&mut self, key: Key) -> T {
        let text = self.text(key).unwrap_or_default();
        let chosen = T::ALL.iter().find(|(_, word, _)| *word == text);
        if chosen.is_none() {
            let known = T::ALL.iter().map(|(_, word, _)| *word);
            self.error(key.field, format!("unknown {} `{text}`", key.name), suggestion(text, known));
        }
        chosen.unwrap_or(&T::ALL[0]).0
    }

    pub(crate) fn flag(&mut self, key: Key) -> bool {
        self.number(key).unwrap_or(key.number) != 0
    }

    /// An integer. A wrong one is an error, and gives the default.
    pub(crate) fn integer<T: TryFrom<u64>>(&mut self, key: Key) -> Option<T> {
        let default = (key.without == Without::Default).then_some(key.number);
        self.number(key).or(default).and_then(|number| T::try_from(number).ok())
    }

    /// All numbers and flags of a section. Those that are not in the file get the defaults of the profile.
    pub(crate) fn numbers<T>(&mut self, numbers: &[Number<T>], profile: Profile, into: &mut T) {
        for number in numbers {
            let key = Key::of(number);
            (number.set)(into, self.number(key).unwrap_or_else(|| profile.default_of(key.name, key.number)));
        }
    }

    /// A flag, an integer or a duration in milliseconds, within its limits.
    fn number(&mut self, key: Key) -> Option<u64> {
        let value = self.expect(key)?;
        let number = match key.holds {
            Holds::Flag => self.given_flag(key, value),
            Holds::Duration => self.given_duration(key, value),
            _ => self.given_integer(key, value),
        }?;
        let outside =
            key.limits.and_then(|(least, most)| outside(&(least..=most), number, key.is_duration()));
        if let Some((message, help)) = outside {
            self.error(key.field, message, help);
            return None;
        }
        Some(number)
    }

    fn given_flag(&mut self, key: Key, value: &DeValue<'_>) -> Option<u64> {
        if value.as_bool().is_none() {
            let word = value.as_str().or_else(|| value.as_integer().map(|number| number.as_str()));
            let name = key.name;
            let help = match word.and_then(bare::flag) {
                Some(meant) => format!("write `{name} = {meant}`"),
                None => format!("write `{name} = true` or `{name} = false`"),
            };
            self.error(key.field, format!("expected `true` or `false`, found {}", described(value)), help);
        }
        value.as_bool().map(u64::from)
    }

    fn given_integer(&mut self, key: Key, value: &DeValue<'_>) -> Option<u64> {
        let Some(integer) = value.as_integer() else {
            let meant = value
                .as_str()
                .map(|text| trimmed(text).to_owned())
                .filter(|text| text.parse::<u64>().is_ok());
            self.wrong_type(key, key.field, value, "an integer", &meant.unwrap_or_else(|| key.example()));
            return None;
        };
        let number = u64::from_str_radix(integer.as_str(), integer.radix()).ok();
        if number.is_none() {
            let (least, most) = key.limits.unwrap_or((0, u64::MAX));
            let message = format!("{integer} is not between {least} and {most}");
            self.error(key.field, message, format!("for example `{} = {}`", key.name, key.example()));
        }
        number
    }

    fn given_duration(&mut self, key: Key, value: &DeValue<'_>) -> Option<u64> {
        let parsed = match value {
            DeValue::String(text) => duration::parse(text),
            DeValue::Integer(number) => match number.as_str().parse() {
                Ok(number) => Err(duration::without_unit(number)),
                Err(_) => duration::parse(number.as_str()),
            },
            DeValue::Float(number) => Err(duration::fraction_without_unit(number.as_str())),
            other => {
                self.wrong_type(key, key.field, other, "a duration", &key.example());
                return None;
            }
        };
        parsed.map_err(|bad| self.error(key.field, bad.message, bad.help)).ok()
    }

    /// A list of strings. Each becomes `field[i]` in the policy.
    pub(crate) fn texts(&mut self, key: Key) -> Option<Vec<&'d str>> {
        let value = self.expect(key)?;
        let Some(items) = value.as_array() else {
            let meant = value.as_str().map_or_else(|| key.example(), |text| bare::list(key.name, text));
            self.wrong_type(key, key.field, value, "a list of strings", &meant);
            return None;
        };
        if items.len() == 1
            && let Some(text) = items[0].get_ref().as_str().filter(|text| text.contains(", "))
        {
            let message = format!("`{text}` is one string with several entries");
            self.error(key.field, message, format!("write `{} = {}`", key.name, bare::list(key.name, text)));
            return None;
        }
        let label = self.key(key.name);
        let mut texts = Vec::new();
        if items.len() > TEXTS_MAX {
            self.error(
                key.field,
                format!("{} entries are too many: at most {TEXTS_MAX}", items.len()),
                "shorten the list",
            );
        }
        for (i, item) in items.iter().take(TEXTS_MAX).enumerate() {
            let field = format!("{}[{i}]", key.field);
            self.context.record_place(self.place(&field), Some(item.span()), label.clone());
            match item.get_ref().as_str() {
                Some(text) => texts.push(trimmed(text)),
                None => {
                    self.wrong_type(key, &field, item.get_ref(), "a list of strings", &key.example());
                    texts.push("");
                }
            }
        }
        Some(texts)
    }

    /// A table; empty if it is missing.
    pub(crate) fn table(&mut self, key: &'static str) -> Raw<'d> {
        let Some(value) = self.find(key, key) else {
            return Raw { table: None, span: self.span.clone() };
        };
        if value.get_ref().as_table().is_none() {
            let message = format!("expected a table, found {}", described(value.get_ref()));
            self.error(key, message, format!("write `[{key}]`, and its keys on the lines below"));
        }
        Raw { table: value.get_ref().as_table(), span: Some(value.span()) }
    }

    pub(crate) fn has_section(&mut self, key: &'static str) -> bool {
        self.find(key, key).is_some()
    }

    /// Repeated tables, `[[key]]`. Their place in the policy is the plural.
    pub(crate) fn tables(&mut self, key: &'static str) -> Vec<Raw<'d>> {
        let field = &format!("{key}s");
        let Some(value) = self.find(key, field) else { return vec![] };
        let raw = |value: &'d Spanned<DeValue<'d>>| Raw {
            table: value.get_ref().as_table(),
            span: Some(value.span()),
        };
        let items: &DeArray<'d> = match value.get_ref() {
            DeValue::Array(items) => items,
            other => {
                let message = format!("expected repeated tables, found {}", described(other));
                self.error(field, message, format!("write `[[{key}]]`, with two brackets"));
                return other.as_table().map(|_| raw(value)).into_iter().collect();
            }
        };
        if items.len() > TABLES_MAX {
            self.error(
                field,
                format!("{} tables are too many: at most {TABLES_MAX}", items.len()),
                "check that this is the right file",
            );
        }
        let items = || items.iter().take(TABLES_MAX);
        for item in items().filter(|item| !item.get_ref().is_table()) {
            let message = format!("expected a table, found {}", described(item.get_ref()));
            self.context.error(
                Some(item.span()),
                key,
                message,
                format!("write `[[{key}]]`, and its keys on the lines below"),
            );
        }
        items().filter(|item| item.get_ref().is_table()).map(raw).collect()
    }
}

/// Describes a value for a message.
pub(crate) fn described(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => format!("the string `{text}`"),
        DeValue::Integer(number) => format!("the number {number}"),
        DeValue::Float(number) => format!("the number {number}"),
        DeValue::Boolean(flag) => format!("`{flag}`"),
        DeValue::Datetime(date) => format!("the date {date}"),
        DeValue::Array(_) => "a list".to_owned(),
        DeValue::Table(_) => "a table".to_owned(),
    }
}
