//! The store on a real disk: sled, with a barrier that also flushes the disk's cache.

use super::barrier_file::{self, BarrierFile};
use super::folder::Folder;
use super::open_error::{OpenStoreError, damaged};
use super::{Batch, Store, StoreError, Visit};
use std::fs::{File, OpenOptions};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The size of sled's page cache in bytes. An idle daemon should use less than 20 MiB. The log, the vote and one
/// snapshot need much less than this cache.
const CACHE_BYTES: u64 = 2 * 1024 * 1024;

/// The store in a locked data directory.
///
/// sled's own `flush` waits until the data is written back, but flushes neither the length of the file nor the disk's
/// cache. So [`Store::sync`] calls sled's `flush` and then `fdatasync` on its own descriptor of the same file. The
/// number of the newest barrier shows whether sled has lost data when the store is opened again (see `barrier_file`).
pub struct SledStore {
    /// Must be the first field: sled writes once more when it is dropped, and the directory must still be locked then.
    db: sled::Db,
    barrier: File,
    barriers: AtomicU64,
    barrier_file: BarrierFile,
    folder: Folder,
}

/// The interval between two attempts to open a file that is still locked.
const RETRY_EVERY: Duration = Duration::from_millis(10);
/// The maximum number of attempts. sled's threads end within milliseconds, on a busy machine within tens of milliseconds.
const RETRIES: u32 = 500;

impl SledStore {
    /// Opens the store in a directory. Creates the directory if it does not exist.
    ///
    /// # Errors
    /// [`OpenStoreError`]: the directory is in use, unreadable or damaged.
    pub fn open(path: &Path) -> Result<Self, OpenStoreError> {
        Self::open_held(Folder::hold(path)?)
    }

    /// Opens the store in a directory that is already locked.
    ///
    /// # Errors
    /// As [`SledStore::open`].
    pub fn open_held(folder: Folder) -> Result<Self, OpenStoreError> {
        let path = folder.path();
        let io = |path: &Path| {
            let path = path.to_owned();
            move |source| OpenStoreError::Io { path, source }
        };
        let inner = path.join("store");
        clear_unfinished(path, &inner).map_err(io(&inner))?;
        let config = sled::Config::new()
            .path(&inner)
            .cache_capacity(CACHE_BYTES)
            // This mode uses less space and rewrites more. The data is small, and the disk of a gateway may be small too.
            .mode(sled::Mode::LowSpace)
            // Barriers are made explicitly. Errors of a background flush would only appear in the log.
            .flush_every_ms(None);
        let db = match open_released(&config) {
            Ok(Ok(db)) => db,
            Ok(Err(sled::Error::Io(source))) => return Err(OpenStoreError::Io { path: inner, source }),
            Ok(Err(error)) => return Err(open_error(path, &error)),
            Err(_) => return Err(damaged(path, "the store's own checks failed while reading it".to_owned())),
        };
        let data = inner.join("db");
        let barrier = OpenOptions::new().write(true).open(&data).map_err(io(&data))?;
        sync_names(path, &inner)?;
        let newest = newest_barrier(&db).map_err(|reason| damaged(path, reason))?;
        let barrier_file = BarrierFile::open(path, newest)?;
        let barriers = AtomicU64::new(newest);
        Ok(Self { db, barrier, barriers, barrier_file, folder })
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Opens sled. Its threads may hold the lock of its file slightly longer than the last user in this process. The directory
/// is locked by this process, so waiting is safe.
fn open_released(config: &sled::Config) -> std::thread::Result<sled::Result<sled::Db>> {
    // For some kinds of damage sled panics instead of returning an error.
    let open = || catch_unwind(AssertUnwindSafe(|| config.open()));
    let is_held = |opened: &std::thread::Result<sled::Result<sled::Db>>| matches!(opened, Ok(Err(sled::Error::Io(held))) if held.to_string().starts_with("could not acquire lock"));
    let mut opened = open();
    for _ in 0..RETRIES {
        if !is_held(&opened) {
            break;
        }
        pause();
        opened = open();
    }
    opened
}

#[expect(
    clippy::disallowed_methods,
    reason = "a store is opened once, before there is anything that could be blocked"
)]
fn pause() {
    std::thread::sleep(RETRY_EVERY);
}

/// The standard library's text for an error without a kind.
const NO_KIND: &str = "uncategorized error";

/// A readable text for an error of sled.
fn reason(error: &sled::Error) -> String {
    match error {
        sled::Error::Corruption { .. } => "it contains corrupt data".to_owned(),
        other => other.to_string(),
    }
}

/// Tells a store of another sled version from a damaged one. sled stores its version in `conf` and accepts no other.
fn open_error(path: &Path, error: &sled::Error) -> OpenStoreError {
    match error {
        sled::Error::Unsupported(words) if words.contains("pagecache version") => {
            OpenStoreError::OtherStore { path: path.to_owned(), reason: words.clone() }
        }
        other => damaged(path, reason(other)),
    }
}

/// The number of the newest barrier in the store; zero for a new store.
fn newest_barrier(db: &sled::Db) -> Result<u64, String> {
    let Some(bytes) = db.get(barrier_file::KEY).map_err(|error| reason(&error))? else {
        return Ok(0);
    };
    let bytes = bytes
        .as_ref()
        .try_into()
        .map_err(|_| "the number of its newest disk barrier is malformed".to_owned())?;
    Ok(u64::from_be_bytes(bytes))
}

/// Removes unfinished files of a crash that sled would report as damage.
///
/// At a start sled writes its index under a temporary name and then renames it. After a crash it would read the
/// temporary file as the newest index. If the power fails while a directory is created, there is neither data nor a
/// barrier, so nothing was acknowledged and the store can be created again.
fn clear_unfinished(path: &Path, inner: &Path) -> std::io::Result<()> {
    if !inner.is_dir() {
        return Ok(());
    }
    for entry in std::fs::read_dir(inner)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if name.starts_with("snap.") && name.ends_with(".generating") {
            std::fs::remove_file(entry.path())?;
        }
    }
    let no_data = inner.join("db").metadata().map_or(true, |data| data.len() == 0);
    if no_data && !barrier_file::exists(path) && inner.join("conf").exists() {
        std::fs::remove_file(inner.join("conf"))?;
    }
    Ok(())
}

/// Makes the directory entries durable: a file without its directory entry is lost with all synced data.
///
/// sled writes `conf` once without syncing it, creates `db`, and replaces its index `snap.*` at each start.
/// Acknowledged data depends on `db`, on `conf` and on the directories above them.
fn sync_names(path: &Path, inner: &Path) -> Result<(), OpenStoreError> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let files = [inner.join("conf"), inner.join("db"), inner.to_owned(), path.to_owned()];
    for name in files.iter().map(PathBuf::as_path).chain(parent) {
        File::open(name)
            .and_then(|file| file.sync_all())
            .map_err(|source| OpenStoreError::Io { path: name.to_owned(), source })?;
    }
    Ok(())
}

/// Restores a readable message. sled copies the error of an earlier write as debug text, and loses the message of
/// errors without a kind, such as ENXIO.
fn readable_error(error: std::io::Error) -> std::io::Error {
    match error.kind() {
        kind if error.raw_os_error().is_none() && kind.to_string() == NO_KIND => {
            std::io::Error::other("an earlier write failed, most likely by a device error")
        }
        kind if error.raw_os_error().is_none() && kind != std::io::ErrorKind::Other => kind.into(),
        _ => error,
    }
}

fn failed(verb: &'static str) -> impl Fn(sled::Error) -> StoreError {
    move |error| match error {
        sled::Error::Corruption { .. } => StoreError::Corrupt(reason(&error)),
        sled::Error::Io(error) => StoreError::io(verb, &readable_error(error)),
        other => StoreError::io(verb, &std::io::Error::other(other.to_string())),
    }
}

impl Store for SledStore {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.db.get(key).map_err(failed("read"))?.map(|value| value.to_vec()))
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: &mut Visit<'_>) -> Result<(), StoreError> {
        if from >= to {
            return Ok(());
        }
        for record in self.db.range(from.to_vec()..to.to_vec()) {
            let (key, value) = record.map_err(failed("read"))?;
            if visit(&key, &value).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn apply(&self, batch: &Batch) -> Result<(), StoreError> {
        // A single change needs no batch. For a batch sled writes a manifest, which costs another round trip to the
        // disk, and almost all writes of Raft are single changes.
        if let [(key, value)] = batch.changes() {
            let changed = match value {
                Some(value) => self.db.insert(key.as_slice(), value.as_slice()),
                None => self.db.remove(key.as_slice()),
            };
            return changed.map(drop).map_err(failed("written"));
        }
        let mut changes = sled::Batch::default();
        for (key, value) in batch.changes() {
            match value {
                Some(value) => changes.insert(key.as_slice(), value.as_slice()),
                None => changes.remove(key.as_slice()),
            }
        }
        self.db.apply_batch(changes).map_err(failed("written"))
    }

    fn sync(&self) -> Result<(), StoreError> {
        let number = self.barriers.fetch_add(1, Ordering::Relaxed) + 1;
        self.db.insert(barrier_file::KEY, &number.to_be_bytes()).map_err(failed("written"))?;
        self.db.flush().map_err(failed("synced"))?;
        self.barrier.sync_data().map_err(|error| StoreError::io("synced", &error))?;
        self.barrier_file.record(number).map_err(|error| StoreError::io("written", &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::MAX_VALUE_BYTES;
    use std::ops::ControlFlow;

    fn value_of(number: u32) -> Vec<u8> {
        (0..MAX_VALUE_BYTES).map(|at| (at as u32).wrapping_mul(number) as u8).collect()
    }

    #[test]
    fn a_folder_in_use_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let _held = SledStore::open(folder.path()).unwrap();
        let error = SledStore::open(folder.path()).err().unwrap();
        assert!(matches!(error, OpenStoreError::Locked { .. }), "{error}");
    }

    #[test]
    fn opening_waits_for_a_file_that_is_still_locked() {
        let folder = tempfile::tempdir().unwrap();
        drop(SledStore::open(folder.path()).unwrap());
        let held = File::open(folder.path().join("store/db")).unwrap();
        rustix::fs::flock(&held, rustix::fs::FlockOperation::LockExclusive).unwrap();
        let releases = std::thread::spawn(move || {
            (0..10).for_each(|_| pause());
            drop(held);
        });
        SledStore::open(folder.path()).unwrap();
        releases.join().unwrap();
    }

    #[test]
    fn records_are_read_back_in_order_after_reopening() {
        let folder = tempfile::tempdir().unwrap();
        let store = SledStore::open(folder.path()).unwrap();
        let mut batch = Batch::default();
        for number in [3_u32, 1, 2] {
            batch.put(number.to_be_bytes().to_vec(), value_of(number));
        }
        store.apply(&batch).unwrap();
        store.sync().unwrap();
        drop(store);
        let store = SledStore::open(folder.path()).unwrap();
        let mut seen = Vec::new();
        store
            .scan(&1_u32.to_be_bytes(), &3_u32.to_be_bytes(), &mut |key, value| {
                assert_eq!(value.len(), MAX_VALUE_BYTES);
                seen.push(key.to_vec());
                ControlFlow::Continue(())
            })
            .unwrap();
        assert_eq!(seen, [1_u32.to_be_bytes().to_vec(), 2_u32.to_be_bytes().to_vec()]);
    }

    #[test]
    fn all_records_stay_in_the_synced_file() {
        let folder = tempfile::tempdir().unwrap();
        let store = SledStore::open(folder.path()).unwrap();
        // Values of the maximum size, in batches, some overwritten and some removed, so that pages split and merge.
        for round in 0..30_u32 {
            let mut batch = Batch::default();
            for number in 0..40_u32 {
                let key = (round * 25 + number).to_be_bytes().to_vec();
                if number % 7 == 3 { batch.delete(key) } else { batch.put(key, value_of(number)) }
            }
            store.apply(&batch).unwrap();
            store.sync().unwrap();
        }
        let blobs = std::fs::read_dir(folder.path().join("store/blobs")).unwrap().count();
        assert_eq!(blobs, 0, "sled never syncs its blob files, so there must be none");
    }

    #[test]
    fn unfinished_files_of_a_crash_are_not_damage() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("store")).unwrap();
        std::fs::write(folder.path().join("store/conf"), [7; 58]).unwrap();
        let store = SledStore::open(folder.path()).unwrap();
        let mut batch = Batch::default();
        batch.put(b"key".to_vec(), value_of(1));
        store.apply(&batch).unwrap();
        store.sync().unwrap();
        drop(store);
        std::fs::write(folder.path().join("store/snap.7FFFFFFFFFFFFFFF.generating"), b"half").unwrap();
        let store = SledStore::open(folder.path()).unwrap();
        assert_eq!(store.get(b"key").unwrap(), Some(value_of(1)));
        drop(store);
        // If there is data or a completed barrier, a broken file is damage.
        std::fs::write(folder.path().join("store/conf"), [7; 58]).unwrap();
        assert!(matches!(SledStore::open(folder.path()), Err(OpenStoreError::Damaged { .. })));
        std::fs::remove_file(folder.path().join("store/db")).unwrap();
        assert!(matches!(SledStore::open(folder.path()), Err(OpenStoreError::Damaged { .. })));
    }

    #[test]
    fn errors_have_readable_messages() {
        // The error as sled copies it.
        let copied = |errno: rustix::io::Errno| {
            let kind = std::io::Error::from(errno).kind();
            readable_error(std::io::Error::new(kind, "io error: Custom { .. }")).to_string()
        };
        assert!(copied(rustix::io::Errno::NXIO).contains("a device error"));
        assert!(copied(rustix::io::Errno::IO).contains("input/output error"));
        assert!(copied(rustix::io::Errno::ROFS).contains("read-only"));
        assert!(readable_error(rustix::io::Errno::IO.into()).to_string().contains("Input/output error"));
    }

    #[test]
    fn damage_is_reported_with_a_remedy() {
        let folder = tempfile::tempdir().unwrap();
        // sled writes its index when it opens a store that contains data.
        for _ in 0..2 {
            let store = SledStore::open(folder.path()).unwrap();
            let mut batch = Batch::default();
            batch.put(b"key".to_vec(), value_of(1));
            store.apply(&batch).unwrap();
            store.sync().unwrap();
        }
        let mut damaged = 0;
        for entry in std::fs::read_dir(folder.path().join("store")).unwrap() {
            let path = entry.unwrap().path();
            if path.file_name().unwrap().to_string_lossy().starts_with("snap.") {
                std::fs::write(path, b"this is not an index of the store").unwrap();
                damaged += 1;
            }
        }
        assert!(damaged > 0);
        let error = SledStore::open(folder.path()).err().unwrap();
        assert!(matches!(&error, OpenStoreError::Damaged { .. }), "{error}");
        assert!(error.to_string().contains("arbiterctl member replace"), "{error}");
    }
}
