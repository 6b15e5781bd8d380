//! Writes and reads the file of a backup.

use super::file;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::view::VERSION;
use arbiter_proto::json::Document;
use arbiter_proto::v1::Backup;
use serde::Deserialize;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Enough for a thousand events of some KiB and the largest policy.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Writes the whole file or none, and syncs it to the disk.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let failed = |what: &str, error: std::io::Error| {
        Failure::new(Exit::Failed, format!("can't {what} {}: {error}", path.display()))
    };
    let made = File::options().write(true).create_new(true).mode(0o600).open(path);
    let mut file = made.map_err(|error| {
        failed("create", error).hint("an existing file is never overwritten: choose another name")
    })?;
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
    written.map_err(|error| {
        // If the incomplete file can't be removed, `restore` refuses it.
        drop(std::fs::remove_file(path));
        failed("write", error)
    })
}

/// The fields that identify a backup.
#[derive(Deserialize)]
struct Head {
    version: u32,
    kind: String,
}

/// Reads a backup.
pub(super) fn read(path: &Path) -> Result<Backup, Failure> {
    let name = path.display();
    let wrong = |why: String| Failure::new(Exit::Usage, format!("{name} {why}; no node was asked"));
    let text = file::text(path, FILE_BYTES_MAX)?;
    let no_backup = |error: serde_json::Error| {
        let (why, hint) = why_unreadable(&text, &error);
        wrong(why).hint(hint)
    };
    let head: Head = serde_json::from_str(&text).map_err(no_backup)?;
    if head.kind != Backup::KIND {
        return Err(wrong(format!("is not a backup, but a document of kind `{}`", head.kind)));
    }
    if head.version != VERSION {
        let why = format!("has format version {}, and this arbiterctl reads version {VERSION}", head.version);
        return Err(wrong(why).hint("use the `arbiterctl` that wrote it, or a newer one"));
    }
    serde_json::from_str(&text).map_err(no_backup)
}

/// Why a text can't be read as a backup, and what to do.
fn why_unreadable(text: &str, error: &serde_json::Error) -> (String, &'static str) {
    if text.trim().is_empty() {
        return ("is empty".to_owned(), "copy the backup again, or use another one");
    }
    if error.is_eof() {
        let why = format!("is cut off: what follows line {} is missing", error.line());
        return (why, "copy the whole backup again, or use another one");
    }
    (format!("is not a backup: {error}"), "use a file as `arbiterctl backup` wrote it")
}
