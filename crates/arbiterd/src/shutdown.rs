//! The signals that end a node. A node also finds out whether its host shuts down.

use std::time::Duration;
use tokio::process::Command;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// How long to wait for `systemctl`. It normally answers in a few milliseconds.
const SYSTEMCTL_TIMEOUT: Duration = Duration::from_millis(500);

/// Why the process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    /// Only this process ends, for an upgrade or a restart. The host continues to forward packets.
    Process,
    /// The host shuts down.
    Host,
}

/// The signals that end a node. Once this exists, they no longer end the process by themselves.
///
/// SIGINT and SIGTERM end the process. Whether the host shuts down too, [`crate::logind`] knows or `systemctl` says. SIGPWR means that
/// the host shuts down, for hosts without systemd.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    power: Signal,
}

impl Signals {
    pub fn listen() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            // SIGPWR is 30 on Linux.
            power: signal(SignalKind::from_raw(30))?,
        })
    }

    /// Waits for a signal. `host_ends` says whether the host is known to shut down.
    pub async fn reason(&mut self, host_ends: impl Fn() -> bool) -> Reason {
        tokio::select! {
            _ = self.interrupt.recv() => Reason::Process,
            _ = self.power.recv() => Reason::Host,
            _ = self.terminate.recv() => {
                if host_ends() || host_is_stopping().await { Reason::Host } else { Reason::Process }
            }
        }
    }
}

async fn host_is_stopping() -> bool {
    let asked = Command::new("systemctl").arg("is-system-running").kill_on_drop(true).output();
    match tokio::time::timeout(SYSTEMCTL_TIMEOUT, asked).await {
        Ok(Ok(output)) => output.stdout.starts_with(b"stopping"),
        // No systemd, or no answer: the node does not announce that the host shuts down, and the other nodes notice
        // when it is silent.
        Ok(Err(_)) | Err(_) => false,
    }
}

/// Lets the process go on after the signals with which logrotate, a closed terminal or a habit ask other services to reload.
pub(crate) fn survive_reload_signals() -> std::io::Result<()> {
    let kinds = [
        ("SIGHUP", SignalKind::hangup()),
        ("SIGUSR1", SignalKind::user_defined1()),
        ("SIGUSR2", SignalKind::user_defined2()),
    ];
    for (name, kind) in kinds {
        let mut signals = signal(kind)?;
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                tracing::info!(
                    "{name} changes nothing: new certificates and secrets are used by themselves, `arbiterctl policy edit` changes the \
                     policy, and other settings need a restart"
                );
            }
        });
    }
    Ok(())
}
