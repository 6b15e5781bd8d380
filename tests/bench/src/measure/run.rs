//! What all measurements of a run have in common.

use crate::reference::ProbeTarget;
use arbiter_lab::loopback::Target;
use std::path::PathBuf;
use std::time::Duration;

/// The settings of a run.
#[derive(Debug)]
pub(crate) struct Run {
    /// Whether to make only few and small measurements.
    pub quick: bool,
    /// The directory of the programs.
    pub bin_dir: PathBuf,
    /// The directory for data, on the measured disk.
    pub scratch: PathBuf,
    /// Whether this process may send ICMP.
    pub icmp: bool,
}

impl Run {
    /// How long nodes at rest are measured: twice the time after which they read the route tables again.
    pub(super) const fn window(&self) -> Duration {
        Duration::from_secs(if self.quick { 1 } else { 20 })
    }

    /// The probe target if no line will be cut: ICMP if possible, as in the reference case.
    pub(super) fn probe_target(&self, tcp: &Target) -> ProbeTarget {
        if self.icmp { ProbeTarget::Icmp } else { ProbeTarget::Tcp(tcp.addr()) }
    }
}
