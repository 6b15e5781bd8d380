//! Ends the detours of a node that has ended or hangs. A kernel route has no lifetime, and nobody would notice when its reason is over.
//!
//! While a node has a detour, it runs a second process, and writes a byte to it at each decision.

use super::routes::{DetourRoutes, present_detours, set_detours};
use std::io;
use std::os::fd::AsFd;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::process::{Child, ChildStdin, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;

/// A node decides five times a second. One that is silent for this long is also silent for the leader.
const SILENT_AFTER: Duration = Duration::from_secs(3);

/// The node's end. If it is dropped, the detours end.
pub(super) struct Guard {
    process: Child,
    alive: pipe::Sender,
}

impl Guard {
    pub fn start() -> io::Result<Self> {
        // Also after an upgrade has replaced the file.
        let mut command = Command::new("/proc/self/exe");
        let mut process = command.arg0("arbiterd").arg("guard-detours").stdin(Stdio::piped()).spawn()?;
        let input =
            process.stdin.take().map(ChildStdin::into_owned_fd).ok_or(io::ErrorKind::BrokenPipe)??;
        Ok(Self { process, alive: pipe::Sender::from_owned_fd(input)? })
    }

    /// Says that the node runs. Returns whether the guard does.
    pub fn feed(&mut self) -> bool {
        // The first byte may find the runtime unprepared. The next one comes in time.
        let is_read =
            self.alive.try_write(&[0]).err().is_none_or(|error| error.kind() == io::ErrorKind::WouldBlock);
        is_read && matches!(self.process.try_wait(), Ok(None))
    }

    /// The detours have ended. It must not remove the next ones.
    pub async fn dismiss(mut self) {
        if let Err(error) = self.process.kill().await {
            tracing::warn!(%error, "the process that guards the detours does not end");
        }
    }
}

/// `arbiterd guard-detours`.
///
/// # Errors
/// The kernel refuses to remove a detour.
pub fn guard_detours() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        // They are for the node, which may need its detours until it has ended.
        let _ignored = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
        // If the input is no pipe, there is no node to wait for.
        if let Ok(mut alive) = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?) {
            while matches!(timeout(SILENT_AFTER, alive.read(&mut [0; 64])).await, Ok(Ok(1..))) {}
        }
        let present = present_detours().await.map_err(io::Error::other)?;
        set_detours(&present, &DetourRoutes::default()).await.map_err(io::Error::other)
    })
}
