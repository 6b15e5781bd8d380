//! Notifies systemd that the node has started and that its control loop responds. Also says what the node's unit prevents.

use arbiter_control::Control;
use sd_notify::{NotifyState, watchdog_enabled};
use std::io::ErrorKind;
use std::path::Path;

/// The directory that the unit of the package makes writable. Everything else is read-only there.
pub(crate) const STATE_DIRECTORY: &str = "/var/lib/route-arbiter";

/// Whether this process is the main process of a unit. Its children inherit the variable, but have other process ids.
pub(crate) fn is_a_unit() -> bool {
    std::env::var("SYSTEMD_EXEC_PID").is_ok_and(|pid| pid == std::process::id().to_string())
}

/// Tells systemd that the node has started, if the unit has `Type=notify`.
///
/// Started does not mean ready: a node that starts alone has no majority and waits for the others, and systemd must not
/// stop it for that. The log says `ready` when the node has joined the others.
pub(crate) fn notify_started() {
    notify(NotifyState::Ready);
    if is_a_unit() && (std::env::var_os("NOTIFY_SOCKET").is_none() || watchdog_enabled().is_none()) {
        tracing::warn!(
            "systemd does not restart this node if it hangs: set `Type=notify` and `WatchdogSec=30s` in its unit, or install the unit of \
             the package"
        );
    }
}

/// Resets the watchdog of systemd (`WatchdogSec=`) while the control loop responds. systemd restarts a node whose loop
/// hangs: such a node neither decides nor reports.
pub(crate) async fn feed_watchdog(control: Control) {
    let Some(limit) = watchdog_enabled() else { return };
    loop {
        // Three times per limit, so that one slow answer does not trigger the watchdog.
        tokio::time::sleep(limit / 3).await;
        match tokio::time::timeout(limit, control.snapshot_in_turn()).await {
            Ok(Some(_)) => notify(NotifyState::Watchdog),
            Ok(None) => return,
            Err(_) => tracing::error!(?limit, "the control loop hangs: systemd will restart this node"),
        }
    }
}

/// Resets the watchdog as long as this task gets its turn.
pub(crate) async fn feed_watchdog_while_running() {
    let Some(limit) = watchdog_enabled() else { return };
    loop {
        notify(NotifyState::Watchdog);
        tokio::time::sleep(limit / 3).await;
    }
}

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(std::slice::from_ref(&state)) {
        tracing::warn!(%error, %state, "can't notify systemd");
    }
}

/// Adds to the error of a start how to make the data directory writable, if the unit of the package has made it read-only.
pub(crate) fn explain_read_only(error: anyhow::Error, data_folder: &Path) -> anyhow::Error {
    let is_read_only = |cause: &(dyn std::error::Error + 'static)| {
        cause
            .downcast_ref::<std::io::Error>()
            .is_some_and(|cause| cause.kind() == ErrorKind::ReadOnlyFilesystem)
    };
    if data_folder.starts_with(STATE_DIRECTORY) || !error.chain().any(is_read_only) {
        return error;
    }
    let folder = data_folder.display();
    error.context(format!(
        "the unit of systemd lets the node write only to {STATE_DIRECTORY}. For another `data_dir`, create the directory with \
         `sudo install -d -o arbiter -g arbiter -m 700 {folder}`, run `sudo systemctl edit arbiterd`, and add the lines `[Service]` and \
         `ReadWritePaths={folder}`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::Context;

    #[test]
    fn the_error_for_a_read_only_data_folder_says_what_to_add_to_the_unit() {
        let said = |kind: ErrorKind, folder: &str| {
            let error = Err::<(), _>(std::io::Error::from(kind)).context("it can't be opened").unwrap_err();
            format!("{:#}", explain_read_only(error, Path::new(folder)))
        };
        let helped = said(ErrorKind::ReadOnlyFilesystem, "/srv/arbiter");
        assert!(helped.contains("`ReadWritePaths=/srv/arbiter`: it can't be opened: "), "{helped}");
        // Something else is wrong: a full disk, or a disk with errors that the kernel has made read-only.
        for (kind, folder) in [
            (ErrorKind::StorageFull, "/srv/arbiter"),
            (ErrorKind::ReadOnlyFilesystem, "/var/lib/route-arbiter/vpn"),
        ] {
            assert!(said(kind, folder).starts_with("it can't be opened: "));
        }
    }
}
