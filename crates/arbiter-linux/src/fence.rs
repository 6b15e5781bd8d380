//! The fence: the last log entry that was set for each kernel route, stored on the disk.
//!
//! After a restart a node may begin with an old snapshot and apply old log entries again. Without the fence it would
//! set these old assignments for a moment.

use arbiter_core::ids::{ClusterId, LogIndex, RouteId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The file is in the data directory, beside Raft's data.
const FILE: &str = "kernel-routes.json";

/// The format version of the file.
const VERSION: u32 = 1;

#[derive(Debug, thiserror::Error)]
pub enum FenceError {
    #[error("{path} can't be {done}: {source}")]
    Disk {
        path: PathBuf,
        /// `read` or `written`.
        done: &'static str,
        source: io::Error,
    },
    /// A later version of this program has written the file.
    #[error(
        "{path} has version {found}, this program reads version {VERSION}: install the version of the program that wrote it, \
         or a later one; keep the file, nothing was changed"
    )]
    Newer { path: PathBuf, found: u64 },
    #[error(
        "{path} is damaged ({why}), so it is unknown which routes this host has set last. If the node's Raft data is intact, \
         no older assignment can return: remove the file"
    )]
    Damaged { path: PathBuf, why: String },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct FenceFile {
    version: u32,
    cluster: ClusterId,
    routes: BTreeMap<RouteId, LogIndex>,
}

/// The last log entry of each route.
#[derive(Debug)]
pub struct Fence {
    folder: PathBuf,
    written: FenceFile,
}

impl Fence {
    /// Reads the fence from a node's data directory. Without a file, no route has been set yet.
    ///
    /// # Errors
    /// The file exists and can't be read.
    pub fn open(folder: &Path) -> Result<Self, FenceError> {
        let path = folder.join(FILE);
        let text = match std::fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Self { folder: folder.to_owned(), written: FenceFile::default() });
            }
            Err(source) => return Err(FenceError::Disk { path, done: "read", source }),
        };
        let damaged = |why: String| FenceError::Damaged { path: path.clone(), why };
        // The version first: the rest of a later version's file may have another form.
        let version =
            serde_json::from_slice(&text).ok().and_then(|whole: serde_json::Value| whole["version"].as_u64());
        if let Some(found) = version.filter(|found| *found > u64::from(VERSION)) {
            return Err(FenceError::Newer { path, found });
        }
        let written: FenceFile = serde_json::from_slice(&text).map_err(|error| damaged(error.to_string()))?;
        if written.version != VERSION {
            return Err(damaged(format!("it has version {}, this program reads {VERSION}", written.version)));
        }
        Ok(Self { folder: folder.to_owned(), written })
    }

    /// The log entry that was last set for a route; `None` if this cluster has not set it on this host.
    pub fn last(&self, cluster: &ClusterId, route: &RouteId) -> Option<LogIndex> {
        self.written.routes.get(route).copied().filter(|_| self.written.cluster == *cluster)
    }

    /// Whether an assignment of this entry may be set: it must not be older than the last one.
    pub fn admits(&self, cluster: &ClusterId, route: &RouteId, index: LogIndex) -> bool {
        self.last(cluster, route).is_none_or(|last| index >= last)
    }

    /// Records durably that this entry is set for the route. This happens before the kernel is changed: after a crash
    /// in between, an older assignment must not be accepted.
    ///
    /// # Errors
    /// The record is not on the disk. Then the route must not be set.
    pub fn advance(
        &mut self,
        cluster: &ClusterId,
        route: &RouteId,
        index: LogIndex,
    ) -> Result<(), FenceError> {
        if self.last(cluster, route) == Some(index) {
            return Ok(());
        }
        let mut next = match self.written.cluster == *cluster {
            true => self.written.clone(),
            // Another cluster has used this data directory before, and its log indexes mean nothing here.
            false => FenceFile { version: VERSION, cluster: cluster.clone(), routes: BTreeMap::new() },
        };
        next.routes.insert(route.clone(), index);
        self.store(&next)?;
        self.written = next;
        Ok(())
    }

    fn store(&self, next: &FenceFile) -> Result<(), FenceError> {
        let path = self.folder.join(FILE);
        let failed = |source| FenceError::Disk { path: path.clone(), done: "written", source };
        let text = serde_json::to_vec(next).map_err(|error| failed(error.into()))?;
        let new = self.folder.join(format!("{FILE}.new"));
        let mut file = File::create(&new).map_err(failed)?;
        file.write_all(&text).map_err(failed)?;
        file.sync_all().map_err(failed)?;
        std::fs::rename(&new, &path).map_err(failed)?;
        File::open(&self.folder).and_then(|folder| folder.sync_all()).map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::rules::proves;

    #[test]
    fn it_admits_the_last_and_newer_entries_also_after_a_restart() {
        proves("kernel.never-older");
        let folder = tempfile::tempdir().unwrap();
        let (cluster, route) = (ClusterId::from("c"), RouteId::from("private-1"));
        let mut fence = Fence::open(folder.path()).unwrap();
        assert!(fence.admits(&cluster, &route, LogIndex(1)));
        fence.advance(&cluster, &route, LogIndex(7)).unwrap();
        let check = |fence: &Fence| [6, 7, 8].map(|index| fence.admits(&cluster, &route, LogIndex(index)));
        assert_eq!(check(&fence), [false, true, true]);
        drop(fence);
        let again = Fence::open(folder.path()).unwrap();
        assert_eq!(check(&again), [false, true, true]);
        assert!(again.admits(&cluster, &"private-2".into(), LogIndex(1)), "each route by itself");
        assert!(again.admits(&"another".into(), &route, LogIndex(1)), "each cluster by itself");
    }

    #[test]
    fn a_failed_write_does_not_advance_the_fence_and_damage_is_reported() {
        proves("kernel.never-older");
        let folder = tempfile::tempdir().unwrap();
        let (cluster, route) = (ClusterId::from("c"), RouteId::from("private-1"));
        let mut fence = Fence::open(folder.path()).unwrap();
        fence.folder = folder.path().join("gone");
        let error = fence.advance(&cluster, &route, LogIndex(7)).unwrap_err().to_string();
        assert!(error.contains("kernel-routes.json can't be written"), "{error}");
        assert_eq!(fence.last(&cluster, &route), None);
        std::fs::write(folder.path().join(FILE), "{\"version\":1").unwrap();
        let error = Fence::open(folder.path()).unwrap_err().to_string();
        assert!(error.contains("is damaged") && error.contains("remove the file"), "{error}");
        for later in ["{\"version\":2,\"cluster\":\"c\",\"routes\":{}}", "{\"version\":2}"] {
            std::fs::write(folder.path().join(FILE), later).unwrap();
            let error = Fence::open(folder.path()).unwrap_err().to_string();
            assert!(error.contains("has version 2") && error.contains("install the version"), "{error}");
            assert!(!error.contains("damaged") && !error.contains("remove the file"), "{error}");
            assert_eq!(std::fs::read_to_string(folder.path().join(FILE)).unwrap(), later);
        }
    }
}
