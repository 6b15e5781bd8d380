//! Writes a file so that a crash leaves the old one or the new one.

use std::fs::{OpenOptions, Permissions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, fchown};
use std::path::Path;

/// Replaces a file at once. A file with a secret is never readable by others, not even for a moment. `owner` is a user and a group.
///
/// # Errors
/// The old file is unchanged.
pub fn replace_file(path: &Path, text: &str, mode: u32, owner: Option<(u32, u32)>) -> std::io::Result<()> {
    let new = path.with_added_extension("new");
    // An interrupted run can have left it.
    if let Err(error) = std::fs::remove_file(&new)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(error);
    }
    let mut open = OpenOptions::new().write(true).create_new(true).mode(mode).open(&new)?;
    open.set_permissions(Permissions::from_mode(mode))?;
    if let Some((user, group)) = owner {
        fchown(&open, Some(user), Some(group))?;
    }
    open.write_all(text.as_bytes())?;
    open.sync_all()?;
    std::fs::rename(&new, path)
}
