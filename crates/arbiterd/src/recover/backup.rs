//! Copies of the data directory: one to keep in case somebody wants to undo the recovery, one to read from.

use anyhow::Context;
use arbiter_access::wall_clock;
use arbiter_core::time::UnixMs;
use arbiter_raft::store::Folder;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The prefix of copies inside the data directory. They are there because the owner may not be able to write next to it.
const NAME: &str = "before-recovery-";

/// The directory for the copy.
pub(super) fn place(folder: &Path, wanted: Option<&Path>, now: UnixMs) -> PathBuf {
    wanted.map_or_else(|| folder.join(format!("{NAME}{}", now.0)), Path::to_owned)
}

/// Empties the store of a node that a recovery has left behind. Returns where its data are now.
///
/// # Errors
/// They are still in their place.
pub(crate) fn set_old_data_aside(folder: &Path) -> anyhow::Result<PathBuf> {
    let moved = Folder::hold(folder)?.set_store_aside(&format!("{NAME}{}", wall_clock().0));
    moved.with_context(|| {
        format!("can't set the old data in {} aside: move this directory away", folder.display())
    })
}

/// Whether the directory has data from before a recovery. Then a recovered cluster exists. If it can't be read, opening the store says so.
pub(crate) fn has_old_data(folder: &Path) -> bool {
    let mut entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with(NAME))
}

/// Copies the directory and syncs the copy to disk. The caller holds the lock, and the store is closed.
///
/// # Errors
/// A file could not be copied. Nothing else was changed.
pub(super) fn copy(folder: &Path, to: &Path) -> anyhow::Result<()> {
    copy_into(folder, to).with_context(|| {
        format!(
            "can't copy {} to {}; nothing was changed. Free some disk space, or choose another directory with \
             `--backup`",
            folder.display(),
            to.display()
        )
    })
}

/// A copy that is removed when this is dropped.
pub(super) struct TemporaryCopy(PathBuf);

impl TemporaryCopy {
    /// Copies the directory. The caller holds the lock.
    ///
    /// # Errors
    /// A file could not be copied.
    pub fn of(folder: &Path) -> anyhow::Result<Self> {
        let to = folder.join(format!("{NAME}examined"));
        if to.exists() {
            // Left behind by a process that was killed.
            std::fs::remove_dir_all(&to).with_context(|| format!("can't remove {}", to.display()))?;
        }
        let copied = Self(to);
        copy(folder, &copied.0).map(|()| copied)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TemporaryCopy {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            tracing::warn!(%error, copy = %self.0.display(), "can't remove a temporary copy: delete it");
        }
    }
}

fn copy_into(folder: &Path, to: &Path) -> io::Result<()> {
    // Must be new. Only for its owner, like the data directory.
    DirBuilder::new().mode(0o700).create(to)?;
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let (kind, name) = (entry.file_type()?, entry.file_name());
        if kind.is_dir() {
            if entry.path() != to && !name.to_string_lossy().starts_with(NAME) {
                copy_into(&entry.path(), &to.join(name))?;
            }
        } else if kind.is_file() && name != "lock" {
            let copy = to.join(name);
            std::fs::copy(entry.path(), &copy)?;
            File::open(&copy)?.sync_all()?;
        }
    }
    File::open(to)?.sync_all()?;
    to.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_holds_everything_but_the_lock_and_earlier_copies() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path();
        std::fs::create_dir(path.join("store")).unwrap();
        std::fs::write(path.join("store/db"), b"data").unwrap();
        std::fs::write(path.join("barrier"), b"7").unwrap();
        std::fs::write(path.join("lock"), b"").unwrap();
        drop(TemporaryCopy::of(path).unwrap());
        for now in [1, 2] {
            let to = place(path, None, UnixMs(now));
            copy(path, &to).unwrap();
            assert_eq!(std::fs::read(to.join("store/db")).unwrap(), b"data");
            assert_eq!(std::fs::read(to.join("barrier")).unwrap(), b"7");
            assert_eq!(std::fs::read_dir(&to).unwrap().count(), 2, "neither the lock nor a copy");
        }
        let error = copy(path, &place(path, None, UnixMs(2))).unwrap_err();
        assert!(format!("{error:#}").contains("--backup"), "another copy is never overwritten: {error:#}");
    }
}
