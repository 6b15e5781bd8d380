//! A policy as a list of tables with their keys, all in one form. Policies are compared and merged in this form.

use crate::render_policy;
use arbiter_core::policy::Policy;

/// One table of [`render_policy`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RenderedTable {
    pub header: String,
    /// The header, with the name if there can be several: `[[route]] private-1`.
    pub title: String,
    /// Keys and values as in the text, in its order.
    pub keys: Vec<(String, String)>,
}

impl RenderedTable {
    pub fn all_of(policy: &Policy) -> Vec<Self> {
        let mut tables: Vec<Self> = Vec::new();
        for line in render_policy(policy).lines() {
            if line.starts_with('[') {
                tables.push(Self { header: line.to_owned(), title: line.to_owned(), keys: Vec::new() });
            } else if let (Some((key, value)), Some(table)) = (line.split_once(" = "), tables.last_mut()) {
                if key == "name" && table.header.starts_with("[[") {
                    table.title = format!("{} {}", table.header, value.trim_matches('"'));
                }
                table.keys.push((key.to_owned(), value.to_owned()));
            }
        }
        tables
    }

    pub fn value(&self, key: &str) -> Option<&String> {
        self.keys.iter().find(|(known, _)| known == key).map(|(_, value)| value)
    }
}
