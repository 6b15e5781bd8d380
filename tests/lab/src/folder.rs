//! A directory for the files of one run. Only this user can read it, and it is removed at the end.

use anyhow::Context;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// How many names to try. The first one is free unless an earlier process with the same number left its directory.
const TRIES: u32 = 100;

/// A new directory below the directory for temporary files. It is removed when this is dropped, unless it is kept.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    keep: bool,
}

impl Folder {
    /// `what` is a part of its name.
    pub fn new(what: &str) -> anyhow::Result<Self> {
        let temporary = std::env::temp_dir();
        for n in 0..TRIES {
            let path = temporary.join(format!("route-arbiter-{what}-{}-{n}", std::process::id()));
            match std::fs::DirBuilder::new().mode(0o700).create(&path) {
                Ok(()) => return Ok(Self { path, keep: false }),
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(error) => {
                    return Err(error)
                        .with_context(|| format!("{} can't be made; set TMPDIR", path.display()));
                }
            }
        }
        anyhow::bail!(
            "{} has too many folders of earlier runs: remove route-arbiter-{what}-*",
            temporary.display()
        )
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Keeps the directory, so that somebody can examine it.
    pub const fn keep(&mut self) {
        self.keep = true;
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if !self.keep
            && let Err(error) = std::fs::remove_dir_all(&self.path)
        {
            tracing::warn!(%error, folder = %self.path.display(), "the directory can't be removed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn the_folder_is_private_and_is_removed_unless_kept() {
        let mut kept = Folder::new("test").unwrap();
        let other = Folder::new("test").unwrap();
        assert_ne!(kept.path(), other.path());
        assert_eq!(std::fs::metadata(kept.path()).unwrap().permissions().mode() & 0o777, 0o700);
        let (kept_path, other_path) = (kept.path().to_owned(), other.path().to_owned());
        kept.keep();
        drop((kept, other));
        assert!(kept_path.is_dir() && !other_path.exists());
        std::fs::remove_dir(kept_path).unwrap();
    }
}
