//! Writes the configuration to a new file, or to standard output.

use anyhow::{Context, ensure};
use std::fs::File;
use std::io::Write;
use std::path::Path;

/// Fails before EC2 is read, if the file exists already.
///
/// # Errors
/// It exists.
pub(super) fn must_be_new(file: &Path) -> anyhow::Result<()> {
    // A symbolic link to nothing counts, too.
    ensure!(
        file.symlink_metadata().is_err(),
        "{} exists already, and is not overwritten: give another name after `--out`",
        file.display()
    );
    Ok(())
}

/// Writes the whole text, or leaves no file.
///
/// # Errors
/// The file exists, or can't be written.
pub(super) fn write(text: &str, file: Option<&Path>, out: &mut dyn Write) -> anyhow::Result<()> {
    let Some(path) = file else {
        return out.write_all(text.as_bytes()).context("can't write the configuration to standard output");
    };
    must_be_new(path)?;
    let mut file = File::create_new(path).with_context(|| format!("can't create {}", path.display()))?;
    let Err(error) = file.write_all(text.as_bytes()).and_then(|()| file.sync_all()) else { return Ok(()) };
    let removed = std::fs::remove_file(path);
    let rest = if removed.is_err() { ", and a part of it may remain" } else { "" };
    Err(error).with_context(|| format!("can't write {}{rest}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_never_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cluster.toml");
        write("new", Some(&file), &mut Vec::new()).unwrap();
        let error = write("newer", Some(&file), &mut Vec::new()).unwrap_err().to_string();
        assert!(error.contains("cluster.toml exists already, and is not overwritten"), "{error}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "new");
        let link = folder.path().join("link");
        std::os::unix::fs::symlink(folder.path().join("nowhere"), &link).unwrap();
        assert!(must_be_new(&link).is_err());
        assert!(write("x", Some(&folder.path().join("no/folder")), &mut Vec::new()).is_err());
    }

    #[test]
    fn without_a_file_the_text_goes_to_standard_output() {
        let mut out = Vec::new();
        write("text", None, &mut out).unwrap();
        assert_eq!(out, b"text");
    }
}
