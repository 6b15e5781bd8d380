//! `policy show|diff|edit|apply|rollback|write|history`.

use super::examples;
use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Print the active policy in the format of cluster.toml, with all default values
    Show,
    /// Show what would change if the policy in a file was applied
    #[command(after_help = examples::POLICY_DIFF)]
    Diff(DiffArgs),
    /// Change the active policy in your editor
    ///
    /// VISUAL or EDITOR names the editor. If changed probes of a working path get no answer, the cluster rolls the change back.
    Edit(PolicyChangeArgs),
    /// Undo the last change that a person has made to the policy
    ///
    /// This makes a new version. So a second rollback undoes the first one. Instances that have been replaced
    /// since stay replaced.
    Rollback(PolicyChangeArgs),
    /// Apply the policy in a file
    ///
    /// It is active at once, without restarts. Hosts with the package then write it into their cluster.toml. On other
    /// hosts, use `policy write`.
    Apply(ApplyArgs),
    /// Write the policy in a file into the cluster.toml of this host; asks no node
    ///
    /// Comments, the settings of single nodes, and edits that nobody has applied yet stay. The previous text is kept in
    /// cluster.toml.previous. A policy with other nodes is refused, because it does not have their addresses.
    Write(WriteArgs),
    /// Show which versions were made, when, and by whom
    ///
    /// A version is made by `policy apply`, and by `gateway replace`.
    History(PolicyHistoryArgs),
}

#[derive(Debug, Args)]
pub struct DiffArgs {
    /// A file in the format of cluster.toml. Settings of single nodes are ignored
    pub file: PathBuf,
}

#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// A file in the format of cluster.toml. Settings of single nodes are ignored
    pub file: PathBuf,
    /// The active version plus one. It keeps you from overwriting somebody else's change
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub version: u64,
    #[command(flatten)]
    pub change: PolicyChangeArgs,
}

#[derive(Debug, Clone, Copy, Default, Args)]
pub struct PolicyChangeArgs {
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Show what would change, whether the cluster would accept it and what would follow; change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Wait until every node has applied it
    #[arg(long, conflicts_with = "dry_run")]
    pub wait: bool,
    /// Keep it even if it leaves a working path unwatched, or undoes a newer version
    #[arg(long)]
    pub force: bool,
}

#[derive(Debug, Args)]
pub struct WriteArgs {
    /// A file in the format of cluster.toml. Settings of single nodes are ignored
    pub file: PathBuf,
    /// The file to change
    #[arg(long, value_name = "FILE", default_value = "/etc/arbiter/cluster.toml")]
    pub into: PathBuf,
    /// Drop the edits of the policy that only this file has
    #[arg(long)]
    pub replace: bool,
}

#[derive(Debug, Args)]
pub struct PolicyHistoryArgs {
    /// Show this many versions, the newest ones. At most 1000
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub limit: u32,
}
