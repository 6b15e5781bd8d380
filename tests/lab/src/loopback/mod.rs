//! Three real nodes of the reference case on loopback, with their EC2, their tunnels and the lines between them. The demo, the disk
//! test and the tests of `arbiterd` all start their clusters here.

mod addresses;
mod file;
mod launcher;
mod lines;
mod relay;
mod targets;

pub use addresses::{Addresses, node_address};
pub use file::{Layout, host_probes, probe};
pub use launcher::Launcher;
pub use lines::Lines;
pub use targets::Target;

use crate::endpoint::{Endpoint, EndpointHandle, EndpointSettings};
use anyhow::Context;
use std::path::Path;

/// Each part ends when it is dropped.
#[derive(Debug)]
pub struct Loopback {
    pub ec2: EndpointHandle,
    pub launcher: Launcher,
    pub addresses: Addresses,
    pub lines: Lines,
    /// The far end of each gateway's tunnel.
    pub tunnels: [Target; 2],
}

impl Loopback {
    /// Writes `cluster.toml` into `folder`, and starts everything except the nodes. The launcher takes those from `bin_dir`.
    ///
    /// # Errors
    /// `arbiterd` is missing, or a socket or a file can't be created.
    pub async fn prepare(
        layout: &Layout,
        ec2: EndpointSettings,
        bin_dir: &Path,
        folder: &Path,
    ) -> anyhow::Result<Self> {
        let tunnels = [Target::start()?, Target::start()?];
        let addresses = Addresses::new(tunnels.each_ref().map(Target::addr));
        let lines = if layout.relays { Lines::relayed(&addresses).await? } else { Lines::default() };

        let file = folder.join("cluster.toml");
        std::fs::write(&file, layout.cluster_toml(&addresses, &lines))
            .with_context(|| format!("{} can't be written", file.display()))?;

        let ec2 = Endpoint::start(ec2).await?;
        let launcher = Launcher::new(bin_dir, folder, ec2.url())?;
        Ok(Self { ec2, launcher, addresses, lines, tunnels })
    }
}
