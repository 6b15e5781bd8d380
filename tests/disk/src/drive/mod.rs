//! The recorded processes: three nodes on real disks that replicate entries, elect leaders, lose a disk and restart.

mod parts;
mod programs;
mod timeout;

use arbiter_lab::reference::Node;
use clap::ValueEnum;
use rustix::process::{Signal, set_parent_process_death_signal};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The two kinds of recordings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Recorded {
    /// Three processes of `arbiterd`.
    Programs,
    /// One process with the disk-related parts of `arbiterd`. Its log is compacted every few entries, which `arbiterd` can't be configured
    /// to do.
    Parts,
}

impl Recorded {
    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Programs => "programs",
            Self::Parts => "parts",
        }
    }

    pub fn folders(self, home: &Path) -> BTreeMap<u64, PathBuf> {
        match self {
            Self::Programs => {
                Node::ALL.into_iter().map(|node| (node.number(), home.join(node.name()))).collect()
            }
            Self::Parts => (1..=parts::NODES).map(|node| (node, parts::folder_of(home, node))).collect(),
        }
    }
}

/// Runs `rounds` rounds of entries and failures in the directory `home`.
///
/// # Errors
/// A step timed out.
pub(crate) async fn drive(recorded: Recorded, home: &Path, rounds: u64) -> anyhow::Result<()> {
    // The parent is `strace`. Without it, the processes are useless.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    match recorded {
        Recorded::Programs => programs::drive(home, rounds).await,
        Recorded::Parts => parts::drive(home, rounds).await,
    }
}
