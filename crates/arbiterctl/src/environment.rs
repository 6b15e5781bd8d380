//! The settings that do not come from the command line.

use arbiter_tls::{Files, Holder};
use std::path::PathBuf;

/// What the process gets from environment variables and its host.
#[derive(Debug, Clone, Default)]
pub struct Environment {
    /// The endpoints, separated by commas.
    pub endpoint: Option<String>,
    /// The file with the trusted authorities.
    pub ca: Option<PathBuf>,
    /// The file with the operator's certificate.
    pub certificate: Option<PathBuf>,
    /// The file with the key of this certificate.
    pub key: Option<PathBuf>,
    /// The certificate of this host's node, if the operator may read its key. It counts if no other one is named.
    pub own_node: Option<(Files, Holder)>,
    /// The file with the contexts.
    pub contexts: PathBuf,
    pub user: Option<String>,
    pub host: Option<String>,
    /// The command that opens a file for the operator.
    pub editor: Option<String>,
}
