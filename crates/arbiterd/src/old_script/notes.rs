//! What root has found, for a node that may read neither the scripts nor root's crontab.

use super::host::{Host, Sighting, Start};
use super::script::Script;
use crate::small_file;
use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const FILE: &str = "old-scripts.json";

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Notes {
    sightings: Vec<Sighting>,
    /// Of the scripts, their starters, and the directories of those.
    stamps: BTreeMap<PathBuf, Stamp>,
}

/// Changes with a file. It can be read without the right to read the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Stamp {
    size: u64,
    changed_s: i64,
    changed_ns: i64,
}

impl Stamp {
    fn of(host: &Host, file: &Path) -> std::io::Result<Self> {
        let data = host.place_of(file).metadata()?;
        Ok(Self { size: data.len(), changed_s: data.mtime(), changed_ns: data.mtime_nsec() })
    }
}

impl Notes {
    pub fn take(host: &Host) -> Self {
        let sightings = [host.running(&[]), host.scheduled()].concat();

        let mut stamps = BTreeMap::new();
        for Sighting { script, start } in &sightings {
            let Start::By(starter) = start else { continue };
            for file in [script.file.as_path(), starter].into_iter().chain(starter.parent()) {
                stamps.extend(Stamp::of(host, file).map(|stamp| (file.to_owned(), stamp)));
            }
        }
        Self { sightings, stamps }
    }

    pub fn load(folder: &Path) -> anyhow::Result<Self> {
        Ok(small_file::read(&folder.join(FILE))?.unwrap_or_default())
    }

    /// The directory belongs to the node, so root follows no link in it.
    pub fn store(&self, folder: &Path) -> anyhow::Result<()> {
        let file = folder.join(FILE);
        if self.sightings.is_empty() && !file.exists() {
            return Ok(());
        }
        arbiter_config::replace_file(&file, &serde_json::to_string(self)?, 0o644, None)
            .with_context(|| format!("can't write {}", file.display()))
    }

    pub fn sightings(&self) -> impl Iterator<Item = &Sighting> {
        self.sightings.iter()
    }

    pub fn scripts(&self) -> Vec<&Script> {
        self.sightings.iter().map(|sighting| &sighting.script).collect()
    }

    /// The scheduled scripts of which neither the file nor the starter is known to have changed.
    pub fn still_scheduled(&self, host: &Host) -> Vec<Sighting> {
        let mut scheduled = Vec::new();
        for Sighting { script, start } in &self.sightings {
            let Start::By(starter) = start else { continue };
            // `crontab` replaces its file, which changes the directory.
            let of_starter =
                self.has_changed(host, starter).or_else(|| self.has_changed(host, starter.parent()?));
            if of_starter != Some(true) && self.has_changed(host, &script.file) != Some(true) {
                scheduled.push(Sighting { script: script.clone(), start: Start::NotedBy(starter.clone()) });
            }
        }
        scheduled
    }

    /// `None` if this user can't tell.
    fn has_changed(&self, host: &Host, file: &Path) -> Option<bool> {
        match Stamp::of(host, file) {
            Ok(stamp) => Some(self.stamps.get(file) != Some(&stamp)),
            Err(error) if error.kind() == ErrorKind::NotFound => Some(true),
            Err(_) => None,
        }
    }
}
