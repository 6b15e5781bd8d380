//! Starts the unit of a node that has just joined.

use anyhow::{Context, ensure};
use arbiter_access::IdentityFolder;
use std::path::Path;
use std::process::Command;

/// The file beside the configuration from which the unit takes the node's name.
pub(super) const VARIABLES: &str = "node.env";

pub(super) const START_AFRESH: &str =
    "To replace it, first remove it with its data: `sudo apt purge route-arbiter`";

/// The configuration that the unit names.
const UNIT_READS: &str = "/etc/arbiter/cluster.toml";

/// Before the token is used up.
pub(super) fn check_host(file: &Path) -> anyhow::Result<()> {
    ensure!(rustix::process::geteuid().is_root(), "this needs root: `sudo arbiterd join`");
    ensure!(
        file == Path::new(UNIT_READS),
        "the service reads {UNIT_READS}: leave out `--config`, or add `--files-only`"
    );
    run(Command::new("systemctl").args(["cat", "arbiterd"]))
        .context("install the package first, or add `--files-only`")
}

pub(super) fn start(folder: &IdentityFolder) -> anyhow::Result<()> {
    run(Command::new("chown").args(["-R", "arbiter:arbiter"]).arg(folder.path()))?;
    run(Command::new("systemctl").args(["enable", "--now", "arbiterd"]))
        .context("the node has joined, but does not start. `journalctl -u arbiterd -p err` says why; systemd keeps trying")
}

pub(super) fn start_bgp() -> anyhow::Result<()> {
    run(Command::new("bird").arg("--version")).context("install the package bird2")?;
    run(Command::new("systemctl").args(["enable", "--now", "arbiterd-bgp"]))
}

pub(super) fn start_injection() -> anyhow::Result<()> {
    run(Command::new("systemctl").args(["enable", "--now", "arbiterd-inject"]))
}

pub(super) fn run(command: &mut Command) -> anyhow::Result<()> {
    let program = command.get_program().display().to_string();
    let output = command.output().with_context(|| format!("can't run {program}"))?;
    ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
