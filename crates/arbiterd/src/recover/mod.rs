//! `arbiterd recover`: makes a survivor a new cluster when the majority of the nodes is lost for good.
//!
//! ```text
//!  lock the directory ─► read it ─► check the others ─► show ─► confirmed? ─► copy it ─► change it, in one step
//!                                EC2 and their ports           │ no
//!                                                              └─► nothing was changed
//! ```
//!
//! The directory is not changed before somebody has confirmed each node that EC2 does not show stopped. The module
//! [`arbiter_raft::recovery`] says what the change is, and why a crash can't damage the directory.

mod backup;
mod others;
mod show;

pub(crate) use backup::{has_old_data, set_old_data_aside};

use crate::trust::stored_list;
use anyhow::Context;
use arbiter_config::Config;
use arbiter_core::ids::NodeId;
use arbiter_raft::recovery::{Decision, Survivor};
use arbiter_raft::store::{Folder, SledStore};
use clap::Args;
use others::Other;
use std::io::{BufRead, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Options of `arbiterd recover`.
#[derive(Debug, Clone, Args)]
pub struct RecoverOptions {
    /// Show what the recovery would do, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Your name, for the history [default: the name of the user]
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
    /// Confirm the nodes that EC2 does not show stopped, without a prompt: exactly the phrase that `--dry-run` shows.
    #[arg(long, value_name = "PHRASE")]
    pub confirm: Option<String>,
    /// Copy the data directory to this new directory before the change [default: a new directory in the data directory]
    #[arg(long, value_name = "FOLDER")]
    pub backup: Option<PathBuf>,
}

/// How a recovery ended, unless it failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recovered {
    /// The node is a new cluster.
    Yes,
    /// Only shown (`--dry-run`).
    Shown,
    /// The operator did not confirm that the other nodes are gone. Nothing was changed.
    NotConfirmed,
    /// The disk failed during the change: the directory belongs to the old or to the new cluster.
    InDoubt,
}

impl Recovered {
    /// The exit code. 1 means a failure that changed nothing, 2 a wrong command line.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Yes | Self::Shown => 0,
            Self::NotConfirmed => 3,
            Self::InDoubt => 5,
        }
    }
}

/// Recovers this node's data directory. Reads the confirmation from `input`, if there is a terminal.
///
/// # Errors
/// The recovery is not possible. Nothing was changed.
pub fn recover(
    config: &Config,
    options: &RecoverOptions,
    runtime: &tokio::runtime::Runtime,
    out: &mut dyn Write,
    input: Option<&mut dyn BufRead>,
) -> anyhow::Result<Recovered> {
    let (local, cluster) = (&config.local, &config.policy.cluster);
    let path = &local.data_dir;
    check_owner(path)?;
    let folder = Folder::hold(path)?;
    let survivor = examine(path, local.id, cluster)?;
    let others = runtime.block_on(others::inspect(local, &survivor));
    show::found(out, path, &survivor, &others)?;
    if options.dry_run {
        if let Some(phrase) = phrase(cluster, &others) {
            writeln!(out, "\nWithout `--dry-run`, the command asks for this phrase:\n\n    {phrase}")?;
        }
        writeln!(out, "\nNothing was changed.")?;
        return Ok(Recovered::Shown);
    }
    if let Some(phrase) = phrase(cluster, &others)
        && !confirmed(&phrase, options.confirm.as_deref(), out, input)?
    {
        writeln!(out, "\nNot confirmed. Nothing was changed.")?;
        return Ok(Recovered::NotConfirmed);
    }
    let by = options.by.clone().unwrap_or_else(user);
    let mut decision = Decision::draw(&by, &local.address).context("can't get random numbers")?;
    decision.copy = local.tls.files.is_some().then(|| stored_list(local).list);
    decision.key = decision.copy.as_ref().and_then(|copy| copy.nodes.get(&local.id)).cloned();
    let copy = backup::place(path, options.backup.as_deref(), decision.wall_ms);
    backup::copy(path, &copy)?;
    writeln!(out, "\nCopy of the data directory before the change: {}", copy.display())?;
    change(&folder, survivor, &decision, out)
}

/// Reads the locked folder. Uses a temporary copy, because opening a store rewrites parts of it.
fn examine(path: &Path, node: NodeId, cluster: &str) -> anyhow::Result<Survivor> {
    let copy = backup::TemporaryCopy::of(path)?;
    let examined = SledStore::open(copy.path())
        .map_err(anyhow::Error::from)
        .and_then(|store| Ok(Survivor::examine(&store, node, cluster)?));
    examined.with_context(|| format!("can't recover the data directory {}", path.display()))
}

fn change(
    folder: &Folder,
    survivor: Survivor,
    decision: &Decision,
    out: &mut dyn Write,
) -> anyhow::Result<Recovered> {
    let store = SledStore::open_held(folder.clone())?;
    match survivor.recover(&store, decision) {
        Ok(state) => {
            show::done(out, &state)?;
            Ok(Recovered::Yes)
        }
        Err(error) => {
            writeln!(
                out,
                "\nWriting to the data directory {} failed: {error}\nThe directory is unchanged or completely \
                 recovered: `arbiterd recover --dry-run` says which. The copy is unchanged.",
                folder.path().display()
            )?;
            Ok(Recovered::InDoubt)
        }
    }
}

/// Fails unless this user owns the directory: `arbiterd` could not read files that another user writes here.
fn check_owner(path: &Path) -> anyhow::Result<()> {
    let there = Folder::has_store(path);
    let folder = path.display();
    anyhow::ensure!(there, "{folder} has no data of a node: check `data_dir`, `--config` and `--node`");
    let owner = std::fs::metadata(path).with_context(|| format!("can't read {folder}"))?.uid();
    let me = rustix::process::geteuid().as_raw();
    anyhow::ensure!(
        owner == me,
        "{folder} belongs to user {owner}, but you are user {me}: run this as the owner \
         (`sudo -u '#{owner}' arbiterd …`)"
    );
    Ok(())
}

/// The phrase that confirms the nodes that EC2 does not show stopped. `None` if it shows all of them stopped.
fn phrase(cluster: &str, others: &[Other]) -> Option<String> {
    let unconfirmed: Vec<String> = others.iter().filter_map(Other::unconfirmed).collect();
    (!unconfirmed.is_empty()).then(|| format!("recover {cluster} without {}", unconfirmed.join(" and ")))
}

fn confirmed(
    phrase: &str,
    given: Option<&str>,
    out: &mut dyn Write,
    input: Option<&mut dyn BufRead>,
) -> anyhow::Result<bool> {
    if let Some(given) = given {
        if given != phrase {
            writeln!(out, "\n`--confirm` is `{given}`, but this phrase is required:\n\n    {phrase}")?;
        }
        return Ok(given == phrase);
    }
    writeln!(
        out,
        "\nEC2 does not show all other nodes stopped. If one of them still runs, two clusters will move the same\n\
         routes. If they are gone for good, and nobody will start them with their old disks, type exactly:\n\n    \
         {phrase}\n"
    )?;
    let Some(input) = input else {
        writeln!(out, "There is no terminal to read from: give the phrase with `--confirm`.")?;
        return Ok(false);
    };
    write!(out, "> ")?;
    out.flush()?;
    let mut typed = String::new();
    input.read_line(&mut typed).context("can't read from the terminal")?;
    Ok(typed.trim() == phrase)
}

/// The name of the user, also behind `sudo`.
fn user() -> String {
    let named = ["SUDO_USER", "USER", "LOGNAME"].into_iter().find_map(|name| std::env::var(name).ok());
    named.unwrap_or_else(|| format!("user {}", rustix::process::getuid().as_raw()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::evidence::InstanceState;
    use others::Ec2Answer;

    fn other(name: &str, ec2: Ec2Answer) -> Other {
        Other { name: name.to_owned(), ec2, port: None }
    }

    #[test]
    fn stopped_instances_need_no_confirmation() {
        let stopped = other("two", Ec2Answer::Instance("i-2".to_owned(), InstanceState::Stopped));
        assert_eq!(phrase("vpn", std::slice::from_ref(&stopped)), None);
        let asked = phrase("vpn", &[stopped, other("witness", Ec2Answer::NoInstance)]);
        assert_eq!(asked.as_deref(), Some("recover vpn without witness (not in EC2)"));
    }

    #[test]
    fn only_the_exact_phrase_confirms_from_the_terminal_or_the_command_line() {
        let try_with = |given: Option<&str>, typed: Option<&str>| {
            let mut typed = typed.map(str::as_bytes);
            let input = typed.as_mut().map(|typed| typed as &mut dyn BufRead);
            confirmed("recover vpn", given, &mut Vec::new(), input).unwrap()
        };
        assert!(try_with(Some("recover vpn"), None) && try_with(None, Some("recover vpn\n")));
        for wrong in ["", "y", "yes", "recover", "RECOVER VPN", "recover vpn2"] {
            assert!(!try_with(Some(wrong), Some("recover vpn\n")), "{wrong}");
            assert!(!try_with(None, Some(wrong)), "{wrong}");
        }
        assert!(!try_with(None, None), "no phrase and no terminal");
    }
}
