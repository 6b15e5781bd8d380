//! The newest result of each row and column. Their file has a line of JSON for each.

use anyhow::Context;
use arbiter_lab::net::{Column, Measured, Row};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

#[derive(Debug, Default)]
pub(super) struct Results(pub BTreeMap<(Row, Column), Measured>);

impl Results {
    /// A file that does not exist has no results.
    pub fn read(file: &Path) -> anyhow::Result<Self> {
        let text = match std::fs::read_to_string(file) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.with_context(|| format!("{} can't be read", file.display()))?,
        };

        let mut results = BTreeMap::new();
        for (number, line) in (1..).zip(text.lines()) {
            let measured: Measured = serde_json::from_str(line)
                .with_context(|| format!("{}:{number} is no result", file.display()))?;
            results.insert((measured.row, measured.column), measured);
        }
        Ok(Self(results))
    }

    pub fn write(&self, file: &Path) -> anyhow::Result<()> {
        let mut text = String::new();
        for measured in self.0.values() {
            text += &serde_json::to_string(measured)?;
            text += "\n";
        }
        std::fs::write(file, text).with_context(|| format!("{} can't be written", file.display()))
    }
}
