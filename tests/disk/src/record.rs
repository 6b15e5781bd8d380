//! Records three nodes with `strace`.

use crate::disk::Disk;
use crate::drive::Recorded;
use crate::messages::{Claim, Delivery, claims};
use crate::trace::{self, CALLS, Event};
use anyhow::Context;
use arbiter_lab::bound::bound;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// The maximum number of bytes recorded per call. A longer call can't be read, and makes the recording invalid. The store writes at most
/// half a MiB at once, and a connection less.
const CALL_BYTES: u32 = 4 * 1024 * 1024;

/// The delay of each `fdatasync` in microseconds. Code that does not wait for a sync then acts visibly before it ends.
const DELAY_US: u32 = 2_000;

/// The recorded calls of three nodes, and what they acknowledge.
pub(crate) struct Recording {
    pub events: Vec<Event>,
    pub claims: Vec<Claim>,
    pub deliveries: Vec<Delivery>,
    /// The directories of the nodes.
    pub folders: BTreeMap<u64, PathBuf>,
    pub disks: Vec<Disk>,
}

impl Recording {
    /// Runs three nodes with their directories in the empty directory `home`. They end with this process, or when the returned future is dropped.
    ///
    /// # Errors
    /// `strace` is missing, the nodes failed, or the trace can't be read.
    pub async fn create(recorded: Recorded, home: &Path, rounds: u64) -> anyhow::Result<Self> {
        let out = home.join("trace");
        let own = std::env::current_exe().context("the path of this program is unknown")?;
        let status = bound("strace")
            .args(["-f", "-yy", "-xx", "--seccomp-bpf", "-e", CALLS])
            .args(["-s", &CALL_BYTES.to_string()])
            .args(["-e", &format!("inject=fdatasync:delay_exit={DELAY_US}")])
            .arg("-o")
            .arg(&out)
            .arg(own)
            .arg("drive")
            .arg(recorded.name())
            .arg(home)
            .args(["--rounds", &rounds.to_string()])
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .status()
            .await
            .context("can't start strace. Install it with `scripts/lab packages`")?;
        anyhow::ensure!(status.success(), "the recorded nodes failed ({}, {status})", recorded.name());
        let folders = recorded.folders(home);
        // Reading takes seconds. Use another thread, so that signals are still handled.
        let read = move || {
            let text = std::fs::read_to_string(&out).context("the trace can't be read")?;
            Self::of(trace::read(&text)?, &folders)
        };
        tokio::task::spawn_blocking(read).await?
    }

    /// Finds the acknowledgements in the recorded calls.
    ///
    /// # Errors
    /// There are none.
    pub fn of(events: Vec<Event>, folders: &BTreeMap<u64, PathBuf>) -> anyhow::Result<Self> {
        let (claims, deliveries) = claims(&events);
        anyhow::ensure!(!claims.is_empty(), "the recording has no acknowledgements, so it proves nothing");
        let disks = Disk::all(&events, folders);
        Ok(Self { events, claims, deliveries, folders: folders.clone(), disks })
    }
}
