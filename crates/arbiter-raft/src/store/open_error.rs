//! Why a data directory can't be opened, and what to do.

use super::{INSTALL_NEWER, REPLACE_DISK};
use std::path::{Path, PathBuf};

/// Why a data directory can't be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenStoreError {
    #[error(
        "the data directory {path} is in use by another process: stop the other `arbiterd` \
         (`fuser {path}/lock` names it), or configure another directory"
    )]
    Locked { path: PathBuf },
    /// The directory can't be created, read or written.
    #[error("the data directory {path} can't be opened: check that it exists, its owner and its free space")]
    Io {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The files were written by another version of sled.
    #[error("the data directory {path} can't be used ({reason}): {INSTALL_NEWER}")]
    OtherStore {
        path: PathBuf,
        /// sled's message with both versions.
        reason: String,
    },
    #[error("the data directory {path} is damaged ({reason}): {REPLACE_DISK}")]
    Damaged { path: PathBuf, reason: String },
}

pub(super) fn damaged(path: &Path, reason: String) -> OpenStoreError {
    OpenStoreError::Damaged { path: path.to_owned(), reason }
}
