//! The sessions on the speaker's disk. So a speaker that starts while the node does not run has them again.

use arbiter_core::policy::Probe;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use tokio::sync::watch;

const FILE: &str = "sessions.json";

/// The version of the file's format. A file of another version is ignored.
const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Kept {
    version: u32,
    probes: Vec<Probe>,
}

/// No sessions if the file is missing or can't be read: the node names its own again.
pub(crate) fn read(folder: &Path) -> Vec<Probe> {
    let path = folder.join(FILE);
    match std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice::<Kept>(&bytes)?)) {
        Ok(kept) if kept.version == VERSION => return kept.probes,
        Ok(kept) => {
            tracing::warn!(file = %path.display(), kept.version, "the file has an unknown version, and is ignored")
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => {
            tracing::warn!(file = %path.display(), %error, "the file can't be read: the sessions wait for the node")
        }
    }
    Vec::new()
}

/// Writes each new list, until its sender is gone. No packet waits for the disk.
pub(crate) async fn follow(folder: PathBuf, mut probes: watch::Receiver<Vec<Probe>>) {
    while probes.changed().await.is_ok() {
        let (path, kept) =
            (folder.join(FILE), Kept { version: VERSION, probes: probes.borrow_and_update().clone() });
        let written = tokio::task::spawn_blocking(move || write(&path, &kept)).await;
        if let Err(error) = written.map_err(io::Error::other).flatten() {
            tracing::warn!(folder = %folder.display(), %error, "after a restart, the BFD sessions will wait for the node");
        }
    }
}

fn write(path: &Path, kept: &Kept) -> io::Result<()> {
    let new = path.with_extension("new");
    std::fs::write(&new, serde_json::to_vec(kept)?)?;
    std::fs::File::open(&new)?.sync_all()?;
    std::fs::rename(new, path)
}
