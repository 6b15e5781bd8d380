//! Small file systems for the data directories of nodes, so that a test can fill them.

use super::exec;
use anyhow::Context;
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

/// Enough for the store of several hours with faults.
const OPTIONS: &str = "size=48m,mode=0700";
/// The file that fills the disk.
const FILLER: &str = "filler";

fn data(home: &Path) -> PathBuf {
    home.join("data")
}

/// Mounts a file system for the node whose host has this directory. Must be called before the host is switched on: a host sees only
/// the mounts of that moment.
pub(super) async fn mount(home: &Path) -> anyhow::Result<()> {
    let data = data(home);
    std::fs::create_dir_all(&data).with_context(|| format!("{} can't be created", data.display()))?;
    exec::run(&["mount", "-t", "tmpfs", "-o", OPTIONS, "small", &data.display().to_string()], "").await?;
    Ok(())
}

/// Unmounts the file system, if there is one.
pub(super) async fn unmount(home: &Path) -> anyhow::Result<()> {
    let data = data(home);
    let mounts = std::fs::read_to_string("/proc/self/mounts").context("/proc/self/mounts can't be read")?;
    let path = data.display().to_string();
    if mounts.lines().any(|line| line.split(' ').nth(1) == Some(path.as_str())) {
        exec::run(&["umount", "--lazy", &path], "").await?;
    }
    Ok(())
}

/// Deletes everything on the disk, as if it were replaced.
pub(super) fn empty(home: &Path) -> anyhow::Result<()> {
    let data = data(home);
    let entries = std::fs::read_dir(&data).with_context(|| format!("{} can't be read", data.display()))?;
    for entry in entries {
        let path = entry?.path();
        let gone = if path.is_dir() { std::fs::remove_dir_all(&path) } else { std::fs::remove_file(&path) };
        gone.with_context(|| format!("{} can't be removed", path.display()))?;
    }
    Ok(())
}

/// Fills the disk to the last byte.
pub(super) fn fill(home: &Path) -> anyhow::Result<()> {
    let path = data(home).join(FILLER);
    let filler = File::options().create(true).append(true).open(&path);
    // The disk may be too full to create a file.
    let mut filler = match filler {
        Ok(filler) => filler,
        Err(error) if error.kind() == ErrorKind::StorageFull => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("{} can't be created", path.display())),
    };
    for block in [[0; 65_536].as_slice(), &[0; 512], &[0]] {
        loop {
            match filler.write_all(block) {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::StorageFull => break,
                Err(error) => {
                    return Err(error).with_context(|| format!("{} can't be written", path.display()));
                }
            }
        }
    }
    Ok(())
}

/// Deletes the filler again.
pub(super) fn free(home: &Path) -> anyhow::Result<()> {
    let path = data(home).join(FILLER);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(error).with_context(|| format!("{} can't be removed", path.display()))
        }
        _ => Ok(()),
    }
}
