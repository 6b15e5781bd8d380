//! The data directory of a node, with a lock that keeps out other processes.

use super::barrier_file;
use super::open_error::OpenStoreError;
use rustix::fs::{FlockOperation, flock};
use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A locked data directory. Clones share the lock.
#[derive(Debug, Clone)]
pub struct Folder {
    path: PathBuf,
    _lock: Arc<Lock>,
}

impl Folder {
    /// Locks the directory. Creates it if it does not exist.
    ///
    /// # Errors
    /// [`OpenStoreError`]: the directory is in use or can't be created.
    pub fn hold(path: &Path) -> Result<Self, OpenStoreError> {
        let io = |source| OpenStoreError::Io { path: path.to_owned(), source };
        std::fs::create_dir_all(path).map_err(io)?;
        Ok(Self { path: path.to_owned(), _lock: Arc::new(lock(path)?) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Moves the store into a directory of this name within the data directory, so that the next start finds none. The store must be closed.
    ///
    /// # Errors
    /// The store is still in its place, and this can be repeated.
    pub fn set_store_aside(&self, name: &str) -> std::io::Result<PathBuf> {
        let aside = self.path.join(name);
        std::fs::create_dir_all(&aside)?;

        // In this order: a store opens without the file of its barrier, but that file alone looks like lost data.
        for part in [barrier_file::FILE, "store"] {
            std::fs::rename(self.path.join(part), aside.join(part))?;
            File::open(&aside)?.sync_all()?;
            File::open(&self.path)?.sync_all()?;
        }
        Ok(aside)
    }

    /// Whether a directory contains a store.
    pub fn has_store(path: &Path) -> bool {
        path.join("store/db").exists()
    }
}

/// The locked file of a directory.
#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    /// Closing the file is not enough: a process that is just being started has a copy of it until it runs its program.
    fn drop(&mut self) {
        if let Err(error) = flock(&self.0, FlockOperation::Unlock) {
            tracing::warn!(%error, "the data directory can't be unlocked before its lock file is closed");
        }
    }
}

/// Locks the directory for this process. The kernel releases the lock when the process ends in any way.
fn lock(path: &Path) -> Result<Lock, OpenStoreError> {
    let file_path = path.join("lock");
    let io = |source| OpenStoreError::Io { path: file_path.clone(), source };
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(&file_path).map_err(io)?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Lock(file)),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(OpenStoreError::Locked { path: path.to_owned() }),
        Err(errno) => Err(OpenStoreError::Io { path: file_path.clone(), source: errno.into() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_lock_file_does_not_keep_the_folder_locked() {
        let folder = tempfile::tempdir().unwrap();
        let held = lock(folder.path()).unwrap();
        let _copy = held.0.try_clone().unwrap();
        assert!(matches!(lock(folder.path()), Err(OpenStoreError::Locked { .. })));
        drop(held);
        lock(folder.path()).unwrap();
    }
}
