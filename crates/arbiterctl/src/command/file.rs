//! Reads files that are named on the command line.

use crate::exit::Exit;
use crate::failure::Failure;
use std::path::Path;

/// Reads a text file of at most `bytes_max` bytes.
pub(super) fn text(path: &Path, bytes_max: u64) -> Result<String, Failure> {
    arbiter_config::read_text(path, bytes_max).map_err(|error| {
        let what = format!("can't read {}: {}; no node was asked", path.display(), error.reason());
        Failure::new(Exit::Usage, what)
    })
}
