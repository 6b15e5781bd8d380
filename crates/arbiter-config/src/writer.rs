//! Writes TOML tables key by key.

use crate::keys::{Holds, Key};
use crate::quote::quoted;
use arbiter_core::policy::Number;
use arbiter_core::time::ExactMs;
use std::fmt::Display;

/// A text in the form of `cluster.toml`.
#[derive(Default)]
pub(crate) struct Page(pub(crate) String);

impl Page {
    /// Begins a table.
    pub(crate) fn table(&mut self, header: &str) {
        self.0.push_str(&format!("\n{header}\n"));
    }

    pub(crate) fn raw(&mut self, key: Key, value: impl Display) {
        self.0.push_str(&format!("{} = {value}\n", key.name));
    }

    pub(crate) fn text(&mut self, key: Key, text: impl Display) {
        self.raw(key, quoted(&text.to_string()));
    }

    pub(crate) fn some(&mut self, key: Key, value: Option<impl Display>) {
        if let Some(value) = value {
            self.text(key, value);
        }
    }

    pub(crate) fn texts(&mut self, key: Key, texts: impl IntoIterator<Item = impl Display>) {
        let quoted: Vec<String> = texts.into_iter().map(|text| quoted(&text.to_string())).collect();
        self.raw(key, format!("[{}]", quoted.join(", ")));
    }

    pub(crate) fn numbers<T: 'static>(
        &mut self,
        numbers: impl IntoIterator<Item = &'static Number<T>>,
        of: &T,
    ) {
        for number in numbers {
            let (key, value) = (Key::of(number), (number.get)(of));
            match key.holds {
                Holds::Duration => self.text(key, ExactMs(value)),
                Holds::Flag => self.raw(key, value != 0),
                _ => self.raw(key, value),
            }
        }
    }
}
