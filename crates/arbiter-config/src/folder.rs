//! Paths in the file. They start at the directory of the file.

use crate::context::Context;
use std::path::Path;

/// Reports a path that begins with the home directory as it is written for a shell: `~/x`, `~anna/x` or `$HOME/x`. A directory with the name
/// `~` would be made.
///
/// If the path exists as it is written, a node uses it already, and this is only a warning.
pub(crate) fn check(context: &mut Context, place: &str, written: &Path, folder: &Path) {
    let text = written.to_string_lossy();
    if !text.starts_with(['~', '$']) {
        return;
    }
    let message = format!("`{text}` is used as it is written: only a shell replaces its beginning");
    let help = "write the whole path, beginning with `/`".to_owned();
    if folder.join(written).exists() {
        context.warning_at(place, message, help);
    } else {
        context.error_at(place, message, help);
    }
}
