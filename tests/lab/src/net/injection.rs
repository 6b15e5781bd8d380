//! The interface for a gateway's forwarded probes. The package's own script makes it.

use super::machine::Machine;
use super::topology::{Host, SIDES};

const SCRIPT: &str = include_str!("../../../../deploy/package/inject.sh");

/// The section of `cluster.toml`.
pub(super) const SECTION: &str = "\n[forwarded_probes]\nhosts = [\"10.10.3.10\"]\n";

/// Does nothing on other hosts. It can run again at any time.
pub(super) async fn prepare(host: Host, machine: &Machine) -> anyhow::Result<()> {
    if SIDES.iter().any(|side| side.gateway == host) {
        machine.run(&["sh", "-c", "ip link show arbiter-inject || sh -c \"$0\"", SCRIPT], "").await?;
    }
    Ok(())
}
