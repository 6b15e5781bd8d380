//! Starts nodes with fewer privileges than the test has.

use super::started_by;
use rustix::process::geteuid;
use tokio::process::Command;

/// The same command without one of root's capabilities. Other users don't have it anyway.
pub fn without(capability: &str, command: &Command) -> Command {
    if !geteuid().is_root() {
        return started_by("env", &[], command);
    }
    let less = format!("-{capability}");
    started_by("setpriv", &["--inh-caps", &less, "--bounding-set", &less, "--"], command)
}
