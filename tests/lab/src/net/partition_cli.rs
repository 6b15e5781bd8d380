//! `arbiter-lab net partition`: one partition test, in a lab of its own.

use super::cluster::{Pace, Pings};
use super::lab::{ExtraFaults, Settings};
use super::partition::{Kind, Order};
use super::peers::Peer;
use super::sandbox::{self, Rights};
use super::serve;
use super::site::SiteSide;
use super::wall_clock;
use crate::programs;
use crate::reference::Node;
use anyhow::Context;
use clap::{Args, ValueEnum};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The options of a partition test.
#[derive(Debug, Clone, Args)]
pub(super) struct PartitionArgs {
    /// The tool that controls the routes
    #[arg(long, value_enum, default_value_t = Peer::Ours)]
    pub who: Peer,
    /// The number of nodes: 3 or 5
    #[arg(long, default_value_t = 3, value_parser = nodes)]
    pub nodes: u8,
    /// How many seconds to inject faults
    #[arg(long, value_name = "N", default_value_t = 60, value_parser = clap::value_parser!(u64).range(5..=86_400))]
    pub seconds: u64,
    /// The seed for all random choices; the exact times differ from run to run
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Only this kind of fault. Can be repeated (default: all kinds)
    #[arg(long, value_enum, value_name = "KIND")]
    pub nemesis: Vec<Kind>,
    /// The file for the history
    #[arg(long, value_name = "FILE")]
    pub history: PathBuf,
    /// How fast the nodes detect failures
    #[arg(long, value_enum, default_value_t)]
    pub pace: Pace,
    /// The directory with `arbiterd` (default: the directory of this program)
    #[arg(long, value_name = "DIR")]
    pub bin_dir: Option<PathBuf>,
}

pub(super) fn nodes(text: &str) -> Result<u8, String> {
    match text {
        "3" => Ok(3),
        "5" => Ok(5),
        _ => Err("must be 3 or 5".to_owned()),
    }
}

impl PartitionArgs {
    fn settings(&self, folder: &Path) -> anyhow::Result<Settings> {
        self.who.check_programs()?;
        let arbiterd = match self.who.pace() {
            Some(_) => Some(programs::folder(self.bin_dir.as_deref())?.join("arbiterd")),
            None => None,
        };
        if let Some(program) = &arbiterd {
            anyhow::ensure!(program.is_file(), "{} not found. `scripts/lab` builds it", program.display());
        }
        Ok(Settings {
            folder: folder.to_owned(),
            has_tokens: arbiterd.is_some(),
            arbiterd,
            nodes: if self.nodes == 5 { &Node::FIVE } else { &Node::ALL },
            peer: Some(self.who),
            pace: self.pace,
            pings: Pings::Three,
            site: SiteSide::IpSla,
            ikev1: false,
            accounts: false,
            day: None,
            installation: None,
            detours: false,
            extra_faults: self.extra_faults()?,
        })
    }

    fn kinds(&self) -> Vec<Kind> {
        if self.nemesis.is_empty() { Kind::all() } else { self.nemesis.clone() }
    }

    /// What must be prepared on the nodes' hosts for these faults. Other tools have no node.
    fn extra_faults(&self) -> anyhow::Result<ExtraFaults> {
        let (ours, kinds) = (self.who.pace().is_some(), self.kinds());
        let clocks = ours && kinds.contains(&Kind::ClockJumps);
        Ok(ExtraFaults {
            clocks: clocks.then(wall_clock::library).transpose()?,
            small_disks: ours && kinds.contains(&Kind::DiskFull),
        })
    }

    fn order(&self) -> Order {
        let (kinds, history) = (self.kinds(), self.history.clone());
        Order { who: self.who, seed: self.seed, seconds: self.seconds, kinds, history }
    }

    /// The same options, for another process.
    pub fn words(&self) -> anyhow::Result<Vec<String>> {
        let name = |value: Option<clap::builder::PossibleValue>| {
            value.map_or_else(String::new, |it| it.get_name().to_owned())
        };
        let absolute = |path: &Path| std::path::absolute(path).map(|path| path.display().to_string());
        let mut words = vec![
            "--who".to_owned(),
            name(self.who.to_possible_value()),
            format!("--nodes={}", self.nodes),
            format!("--seconds={}", self.seconds),
            format!("--seed={}", self.seed),
            "--history".to_owned(),
            absolute(&self.history)?,
            "--pace".to_owned(),
            name(self.pace.to_possible_value()),
        ];
        for kind in &self.nemesis {
            words.extend(["--nemesis".to_owned(), kind.name()]);
        }
        if let Some(dir) = &self.bin_dir {
            words.extend(["--bin-dir".to_owned(), absolute(dir)?]);
        }
        Ok(words)
    }
}

/// Replaces this process with the lab.
pub(super) fn start(partition: &PartitionArgs) -> anyhow::Result<ExitCode> {
    partition.settings(Path::new("/"))?;
    let rights = Rights::of_this_machine()?;
    let folder = sandbox::new_folder_of_own()?;
    let words = ["net", "inside-partition", "--folder"].map(str::to_owned).into_iter();
    let words = words.chain([folder.display().to_string()]).chain(partition.words()?);
    Err(rights.become_inside(&words.collect::<Vec<_>>()))
}

/// Runs the test inside the lab's namespaces.
pub(super) async fn inside(folder: PathBuf, partition: &PartitionArgs) -> anyhow::Result<ExitCode> {
    let settings = partition.settings(&folder).context("the programs have disappeared")?;
    serve::partition(settings, &partition.order()).await
}
