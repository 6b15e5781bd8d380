//! `tunnels render|secret`.

use super::values::name_or_id;
use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub enum TunnelsCommand {
    /// Write the IPsec configuration of both ends of the tunnels in cluster.toml
    ///
    /// For each `[[tunnel]]`, this writes a directory for the gateway and one for each kind of peer: strongSwan, and Cisco
    /// IOS XE. Some of the files contain the pre-shared key. Only their owner can read them.
    ///
    /// Files of an earlier run are replaced. Any other file stays as it is, and the command fails.
    Render(RenderArgs),
    /// Create a file with a new pre-shared key for a tunnel
    ///
    /// The key is not printed, and an existing file is never changed.
    Secret(SecretArgs),
}

#[derive(Debug, Args)]
pub struct RenderArgs {
    /// The cluster.toml with the tunnels
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The directory for the files
    #[arg(long, value_name = "DIR", default_value = "tunnels")]
    pub out: PathBuf,
    /// Write only the files of the tunnel of this path, and the link of its gateway for detours
    #[arg(long, value_name = "NAME", value_parser = name_or_id)]
    pub tunnel: Option<String>,
}

#[derive(Debug, Args)]
pub struct SecretArgs {
    /// The new file, as `secret` in `[[tunnel]]` names it
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
}
