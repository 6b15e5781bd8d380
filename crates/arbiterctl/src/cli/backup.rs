//! `backup` and `restore`.

use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct BackupArgs {
    /// The new file, or `-` for the standard output. An existing file is never overwritten. Only you can read it, because it has the
    /// whole policy
    pub file: PathBuf,
}

#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// A file that `backup` wrote
    pub file: PathBuf,
    /// Accept the backup of a cluster with another name
    #[arg(long)]
    pub other_cluster: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Show the steps, and what would change in the policy; change nothing
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Args)]
pub struct BundleArgs {
    /// The new file
    #[arg(default_value = "support-bundle.json")]
    pub file: PathBuf,
}
