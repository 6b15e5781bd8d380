//! Detects a store that has lost its newest writes.
//!
//! If sled can't read the end of its log, it assumes a write that was interrupted by a crash, and continues without it.
//! After a crash this is correct. After a bit error it is not: acknowledged votes and entries would be lost silently.
//! So each barrier has a number. It is written into the store before the barrier, and into a small file beside the
//! store after it. The file is never synced. After a power cut it may be behind the store, but never ahead of it. A
//! store that is behind the file has lost durable data.

use super::open_error::{OpenStoreError, damaged};
use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The key of the number in the store. It is outside of all key spaces of [`crate::record`].
pub(super) const KEY: &[u8] = b"~barrier";

pub(super) const FILE: &str = "barrier";

/// The number and its complement. They are short enough to be written completely or not at all.
const BYTES: usize = 16;

pub(super) struct BarrierFile {
    file: File,
}

/// Whether a directory has this file, which means that it once held durable data.
pub(super) fn exists(folder: &Path) -> bool {
    folder.join(FILE).exists()
}

impl BarrierFile {
    /// Compares the file with the number in the store, which must be durable.
    ///
    /// # Errors
    /// The file can't be opened or written, or the store is behind it.
    pub fn open(folder: &Path, in_store: u64) -> Result<Self, OpenStoreError> {
        let path = folder.join(FILE);
        let io = |source| OpenStoreError::Io { path: path.clone(), source };
        let file = OpenOptions::new().create(true).truncate(false).read(true).write(true).open(&path);
        let file = file.map_err(io)?;
        let mut bytes = [0; BYTES];
        // A new or unreadable file proves nothing.
        let noted = file.read_exact_at(&mut bytes, 0).ok().and_then(|()| number_in(bytes));
        if let Some(lost) = noted.and_then(|noted| noted.checked_sub(in_store)).filter(|lost| *lost > 0) {
            let reason = format!("data that its newest {lost} disk barriers had made durable is missing");
            return Err(damaged(folder, reason));
        }
        let barrier_file = Self { file };
        barrier_file.record(in_store).map_err(io)?;
        Ok(barrier_file)
    }

    /// Records the number of a completed barrier.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn record(&self, number: u64) -> std::io::Result<()> {
        let mut bytes = [0; BYTES];
        bytes[..BYTES / 2].copy_from_slice(&number.to_be_bytes());
        bytes[BYTES / 2..].copy_from_slice(&(!number).to_be_bytes());
        self.file.write_all_at(&bytes, 0)
    }
}

fn number_in(bytes: [u8; BYTES]) -> Option<u64> {
    let (number, complement) = bytes.split_first_chunk()?;
    let number = u64::from_be_bytes(*number);
    (complement == (!number).to_be_bytes()).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_store_that_is_behind_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let barrier_file = BarrierFile::open(folder.path(), 5).unwrap();
        barrier_file.record(7).unwrap();
        for (in_store, refused) in [(7, false), (8, false), (7, true), (0, true), (8, false)] {
            let opened = BarrierFile::open(folder.path(), in_store);
            assert_eq!(opened.is_err(), refused, "{in_store}");
        }
        // A file with invalid content is replaced.
        std::fs::write(folder.path().join(FILE), [1; BYTES]).unwrap();
        BarrierFile::open(folder.path(), 2).unwrap();
        let error = BarrierFile::open(folder.path(), 1).err().unwrap().to_string();
        assert!(error.contains("its newest 1 disk barriers") && error.contains("member replace"), "{error}");
    }
}
