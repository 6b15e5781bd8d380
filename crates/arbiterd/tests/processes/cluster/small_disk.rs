//! A disk that a test can fill: a small tmpfs in the namespaces of the test.

use arbiter_isolation::execute;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Enough for a store, its newest snapshot and what sled needs to start.
const SIZE: &str = "size=6m";

/// The disk is mounted until this is dropped.
pub struct SmallDisk {
    folder: PathBuf,
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // A mounted folder could not be removed. Lazily, because a node may still run on it.
        execute("umount", &["--lazy", self.folder.to_str().unwrap()]);
    }
}

impl SmallDisk {
    /// Mounts the disk over `folder`.
    pub fn over(folder: &Path) -> Self {
        std::fs::create_dir_all(folder).unwrap();
        execute("mount", &["-t", "tmpfs", "-o", SIZE, "small", folder.to_str().unwrap()]);
        Self { folder: folder.to_owned() }
    }

    /// Makes it read-only (`ro`), or writable again (`rw`). No file of it may be open for writing.
    pub fn remount(&self, how: &str) {
        // With a source, `mount` does not repeat the present options. They name an owner that a user namespace does not have.
        execute("mount", &["-o", &format!("remount,{how}"), "small", self.folder.to_str().unwrap()]);
    }

    /// Leaves a twentieth of the space.
    pub fn fill_nearly(&self) {
        let system = rustix::fs::statvfs(&self.folder).unwrap();
        let bytes = (system.f_bavail - system.f_blocks / 20) * system.f_frsize;
        std::fs::write(self.filler(), vec![0; usize::try_from(bytes).unwrap()]).unwrap();
    }

    fn filler(&self) -> PathBuf {
        self.folder.join("filler")
    }

    /// Fills it completely.
    pub fn fill(&self) {
        let mut filler = File::options().create(true).append(true).open(self.filler()).unwrap();
        for block in [[0; 4_096].as_slice(), &[0]] {
            let full = loop {
                if let Err(error) = filler.write_all(block) {
                    break error;
                }
            };
            assert_eq!(full.kind(), std::io::ErrorKind::StorageFull, "{full}");
        }
    }

    /// Frees the space again.
    pub fn free(&self) {
        std::fs::remove_file(self.filler()).unwrap();
    }
}
