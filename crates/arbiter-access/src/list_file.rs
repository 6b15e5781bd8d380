//! The copy of the access list on a host. It is needed before any connection, and so before the log can bring a newer one.

use anyhow::{Context, ensure};
use arbiter_core::access::AccessList;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;

const NAME: &str = "access.json";
const VERSION: u32 = 1;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListFile {
    /// This node is the founder, and has not seen its cluster form yet. Until then it changes the list alone.
    pub is_founding: bool,
    /// This node has used a token of a formed cluster, and has not got its log yet. Until then it helps to form no other cluster.
    #[serde(default)]
    pub is_joining: bool,
    /// The list is from the log of a cluster, which may have revoked anybody since. Another cluster must not take it on trust.
    #[serde(default)]
    pub was_in_log: bool,
    pub list: AccessList,
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    content: T,
}

impl ListFile {
    /// `None` if the directory has none.
    ///
    /// # Errors
    /// It can't be read, or is of a later version.
    pub fn read(folder: &Path) -> anyhow::Result<Option<Self>> {
        let path = folder.join(NAME);
        let unreadable = || format!("can't read the access list {}", path.display());
        let bytes = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.with_context(unreadable)?,
        };

        let Versioned { version, content } = serde_json::from_slice(&bytes).with_context(unreadable)?;
        ensure!(
            version == VERSION,
            "{}: it has version {version}, and this program knows {VERSION}",
            unreadable()
        );
        serde_json::from_value(content).map(Some).with_context(unreadable)
    }

    /// # Errors
    /// The old file is unchanged.
    pub fn write(&self, folder: &Path) -> anyhow::Result<()> {
        let (path, text) =
            (folder.join(NAME), serde_json::to_string(&Versioned { version: VERSION, content: self })?);
        arbiter_config::replace_file(&path, &text, 0o600, None)
            .with_context(|| format!("can't write the access list {}", path.display()))
    }
}
