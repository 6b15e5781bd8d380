//! JSON files in the data directory that only this node needs.

use anyhow::Context;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::Path;

/// `None` if there is no such file.
pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<Option<T>> {
    let text = match std::fs::read(path) {
        Ok(text) => text,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error).with_context(|| format!("can't read {}", path.display())),
    };
    serde_json::from_slice(&text).map(Some).with_context(|| format!("can't understand {}", path.display()))
}

/// Replaces the file as a whole, so that a crash leaves the old or the new one.
pub(crate) fn write(path: &Path, content: &impl Serialize) -> anyhow::Result<()> {
    let new = path.with_extension("new");
    std::fs::write(&new, serde_json::to_vec(content)?)
        .with_context(|| format!("can't write {}", new.display()))?;
    std::fs::rename(&new, path).with_context(|| format!("can't replace {}", path.display()))
}
