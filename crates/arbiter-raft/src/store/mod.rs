//! The interface to the disk: an ordered map of small records, with atomic batches and a barrier.
//!
//! Writing and syncing are separate steps. [`Store::apply`] makes a whole batch visible to readers. [`Store::sync`] is
//! the *barrier* (an fsync): after it everything that was applied before survives a power cut. A node acknowledges
//! nothing to a peer before the barrier for it has succeeded. After a crash a batch is never present without all
//! batches before it, so votes and log entries stay in order.

mod barrier_file;
mod fail_point;
mod folder;
mod mem;
mod open_error;
mod sled_store;

pub use fail_point::{FailPoint, Moment, Written};
pub use folder::Folder;
pub use mem::MemStore;
pub use open_error::OpenStoreError;
pub use sled_store::SledStore;

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::time::Duration;

/// The maximum size of a value, in bytes.
///
/// sled keeps up to 17 records (19 after a merge) on one page. It moves a page above 128 KiB to a separate file, which
/// it never syncs. 19 × 6 KiB stays below this limit, so longer records are split into parts (see [`crate::record`]).
pub const MAX_VALUE_BYTES: usize = 6 * 1024;

/// Called for each record of a scan. Returns whether to continue.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// What to do about a damaged store.
pub(crate) const REPLACE_DISK: &str = "stop the node, move the directory away, start with an empty one, and admit the new \
     disk with `arbiterctl member replace NAME` from another node";

/// What to do about data of a later version of this program.
pub(crate) const INSTALL_NEWER: &str = "install the version of the program that wrote it, or a later one; the data \
     directory stays as it is";

/// What to do if the error gives no better advice.
const CHECK_DISK: &str =
    "check the kernel log for disk errors (`dmesg`), then start the node again if systemd does not";

/// Why the disk failed. In each message `it` is the data directory; the caller adds the path.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    #[error("it can't be {verb}: {message}; {remedy}")]
    Io {
        /// `read`, `written` or `synced`.
        verb: &'static str,
        /// The system's error message.
        message: String,
        remedy: &'static str,
    },
    /// The data is damaged.
    #[error("it is damaged ({0}): {REPLACE_DISK}")]
    Corrupt(String),
    #[error("{what} has format {found}, this program knows formats up to {known}: {INSTALL_NEWER}")]
    Newer { what: String, found: u8, known: u8 },
    /// A record is valid but contains a value that this program does not know, for example a command or an event.
    #[error("{what} contains data that this program does not know ({found}): {INSTALL_NEWER}")]
    Unknown { what: String, found: String },
    /// The cluster uses rules for `apply` that this program does not know, so it would compute another state than the
    /// other nodes.
    #[error(
        "{what} follows rules version {found}, this program knows rules up to version {known}: {INSTALL_NEWER}"
    )]
    NewerRules { what: String, found: u32, known: u32 },
    /// An earlier write failed. Nothing is written or acknowledged until the process is restarted.
    #[error("it accepts no writes after an earlier failure: {0}")]
    Poisoned(String),
    /// The writer has stopped.
    #[error("the data directory is closed")]
    Stopped,
}

/// openraft's storage returns this type of error.
impl From<StoreError> for std::io::Error {
    fn from(error: StoreError) -> Self {
        Self::other(error)
    }
}

impl StoreError {
    /// Converts a system error. `verb` is `read`, `written` or `synced`.
    pub fn io(verb: &'static str, error: &std::io::Error) -> Self {
        let remedy = match error.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                "free space on its file system, then start the node again if systemd does not"
            }
            _ => CHECK_DISK,
        };
        Self::Io { verb, message: error.to_string(), remedy }
    }

    /// The error for a write that has not finished for this time.
    pub(crate) fn hung_write(lasts: Duration) -> Self {
        let message = format!("a write has not finished for {lasts:?}");
        Self::Io { verb: "written", message, remedy: CHECK_DISK }
    }
}

/// How the writer of a store runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Driver {
    /// As a thread, because the calls of a real disk block.
    Thread,
    /// As a task of the async runtime, because the store is in memory. A barrier takes this much virtual time.
    Task { sync_latency: Duration },
}

pub trait Store: Send + Sync + 'static {
    /// The value of `key`, if there is one.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Visits the records with `from <= key < to` in the order of their keys.
    fn scan(&self, from: &[u8], to: &[u8], visit: &mut Visit<'_>) -> Result<(), StoreError>;

    /// Applies a batch: all of it becomes visible, or nothing. It is *not* durable yet.
    fn apply(&self, batch: &Batch) -> Result<(), StoreError>;

    /// Returns when everything that was applied before is durable. After an error it must not be called again: the
    /// kernel may have dropped the unwritten pages, and a second call would report success for lost data.
    fn sync(&self) -> Result<(), StoreError>;

    fn driver(&self) -> Driver {
        Driver::Thread
    }
}

/// Changes that are applied together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    changes: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Batch {
    /// Sets a key. The value must not be longer than [`MAX_VALUE_BYTES`].
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        debug_assert!(
            value.len() <= MAX_VALUE_BYTES,
            "a value of {} bytes must be split into parts",
            value.len()
        );
        self.changes.push((key, Some(value)));
    }

    pub fn delete(&mut self, key: Vec<u8>) {
        self.changes.push((key, None));
    }

    pub fn changes(&self) -> &[(Vec<u8>, Option<Vec<u8>>)] {
        &self.changes
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }
}
