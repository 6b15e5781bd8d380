//! A small certificate authority, for clusters that have no other.
//!
//! It consists of two files in a directory: `ca.crt`, which every node and person needs, and `ca.key`, which must stay
//! secret. It issues certificates for nodes and people, each with its own ECDSA P-256 key. A key file is created once,
//! is readable only by its owner, and is never overwritten. A renewed certificate keeps the key.

mod authority;
mod folder;

pub use authority::{Authority, Issued, Validity, self_signed};
pub use folder::{Folder, Paths};

use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("{0} exists already, and is not overwritten: choose another directory, or move the file away")]
    Exists(PathBuf),
    #[error("{path}: {source}")]
    File {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The content of a file can't be used.
    #[error("{path}: {what}")]
    Unusable { path: PathBuf, what: String },
    /// The CA can't issue certificates any more. Contains for how long, in words.
    #[error(
        "the CA expired {0} ago, and issues no more certificates: create another one with `arbiterctl pki \
         init --cluster NAME --folder DIR`, and add its `ca.crt` to the `ca` file of every node and person"
    )]
    AuthorityExpired(String),
    /// The certificate can't be created.
    #[error("the certificate can't be made: {0}")]
    NotMade(String),
}
