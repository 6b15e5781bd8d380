//! The sessions on the speaker's disk. So a speaker that starts while the node does not run has them again, and a gateway that is
//! drained attracts no answers when it boots.

use arbiter_core::policy::Probe;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use tokio::sync::watch;

const FILE: &str = "sessions.json";

/// The version of the file's format. A file of another version is ignored.
const VERSION: u32 = 1;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sessions {
    pub probes: Vec<Probe>,
    /// The peers whose sessions are held down.
    #[serde(default)]
    pub withdrawn: BTreeSet<IpAddr>,
}

#[derive(Serialize, Deserialize)]
struct Kept {
    version: u32,
    #[serde(flatten)]
    sessions: Sessions,
}

/// No sessions if the file is missing or can't be read: the node names its own again.
pub(crate) fn read(folder: &Path) -> Sessions {
    let path = folder.join(FILE);
    match std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice::<Kept>(&bytes)?)) {
        Ok(kept) if kept.version == VERSION => return kept.sessions,
        Ok(kept) => {
            tracing::warn!(file = %path.display(), kept.version, "the file has an unknown version, and is ignored")
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => {
            tracing::warn!(file = %path.display(), %error, "the file can't be read: the sessions wait for the node")
        }
    }
    Sessions::default()
}

/// Writes each new list, until its sender is gone. No packet waits for the disk.
pub(crate) async fn follow(folder: PathBuf, mut sessions: watch::Receiver<Sessions>) {
    while sessions.changed().await.is_ok() {
        let (path, kept) =
            (folder.join(FILE), Kept { version: VERSION, sessions: sessions.borrow_and_update().clone() });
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

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::policy::Subject;
    use arbiter_reference::{probe, tunnel};

    #[test]
    fn withdrawals_outlast_a_restart_and_an_older_file_has_none() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE);
        let probes = vec![probe("bfd-1", Subject::Path(tunnel(1)), &[1], "169.254.100.1")];
        let sessions = Sessions { withdrawn: [probes[0].target].into(), probes };
        write(&path, &Kept { version: VERSION, sessions: sessions.clone() }).unwrap();
        assert!(read(folder.path()) == sessions);

        std::fs::write(&path, serde_json::json!({ "version": 1, "probes": sessions.probes }).to_string())
            .unwrap();
        assert!(read(folder.path()) == Sessions { withdrawn: BTreeSet::new(), ..sessions });
    }
}
