//! `arbiter-lab net race`: measures one tool with one fault, in a lab of its own.

use super::cluster::{Pace, Pings};
use super::lab::{EC2_LATENCY_MS, ExtraFaults, Settings};
use super::peers::Peer;
use super::race::{RaceFault, RaceOrder};
use super::routers;
use super::sandbox::{self, Rights};
use super::serve;
use super::site::SiteSide;
use crate::programs;
use crate::reference::Node;
use anyhow::Context;
use clap::{Args, ValueEnum};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The options of a measurement.
#[derive(Debug, Clone, Args)]
pub(super) struct RaceArgs {
    /// The tool that controls the routes
    #[arg(long, value_enum)]
    peer: Peer,
    /// The fault
    #[arg(long, value_enum)]
    fault: RaceFault,
    /// What controls the return routes
    #[arg(long, value_enum, default_value_t)]
    site: SiteSide,
    /// Give the gateways a link, over which one sends its packets through the other one while its tunnel fails
    #[arg(long)]
    detours: bool,
    /// How long EC2 takes to change a route after the fault, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = EC2_LATENCY_MS, value_parser = clap::value_parser!(u64).range(EC2_LATENCY_MS..=4_000))]
    ec2_ms: u64,
    /// The number of runs
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
    /// Inject no fault. Each run must then fail, which shows that outages are really measured
    #[arg(long)]
    skip_faults: bool,
    /// The directory with `arbiterd` (default: the directory of this program)
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
}

impl RaceArgs {
    fn settings(&self, folder: &Path) -> anyhow::Result<Settings> {
        anyhow::ensure!(
            self.fault.is_for(self.peer, self.site),
            "the fault {} does not apply to {} with `--site {}`",
            word(&self.fault),
            word(&self.peer),
            self.site.name()
        );
        anyhow::ensure!(
            self.site != SiteSide::DirectConnect,
            "`scripts/lab run direct-connect` measures Direct Connect"
        );
        self.peer.check_programs()?;
        if self.site.bfd_ms().is_some() {
            routers::check()?;
        }
        let arbiterd = match self.peer.pace() {
            Some(_) => Some(programs::folder(self.bin_dir.as_deref())?.join("arbiterd")),
            None => None,
        };
        if let Some(program) = &arbiterd {
            anyhow::ensure!(
                program.is_file(),
                "{} is not there; `scripts/bench` builds it",
                program.display()
            );
        }
        Ok(Settings {
            folder: folder.to_owned(),
            arbiterd,
            nodes: &Node::ALL,
            peer: Some(self.peer),
            pace: self.peer.pace().unwrap_or(Pace::Default),
            pings: if self.fault.loss_percent().is_some() { Pings::One } else { Pings::Three },
            site: self.site,
            ikev1: false,
            accounts: false,
            detours: self.detours,
            extra_faults: ExtraFaults::default(),
            day: None,
            has_tokens: false,
            installation: None,
        })
    }

    fn order(&self) -> RaceOrder {
        RaceOrder {
            peer: self.peer,
            fault: self.fault,
            ec2_ms: self.ec2_ms,
            runs: self.runs,
            faults: !self.skip_faults,
        }
    }
}

fn word(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}

/// Replaces this process with the lab.
pub(super) fn start(race: &RaceArgs) -> anyhow::Result<ExitCode> {
    race.settings(Path::new("/"))?;
    let rights = Rights::of_this_machine()?;
    let folder = sandbox::new_folder_of_own()?;
    let words = ["net", "inside-race", "--folder"].map(str::to_owned).into_iter();
    let mut words: Vec<_> = words.chain([folder.display().to_string()]).collect();
    let runs = race.runs.to_string();
    let (peer, fault, site) = (word(&race.peer), word(&race.fault), race.site.name());
    words.extend(["--peer", &peer, "--fault", &fault, "--site", &site, "--runs", &runs].map(str::to_owned));
    words.push(format!("--ec2-ms={}", race.ec2_ms));
    words.extend(race.detours.then(|| "--detours".to_owned()));
    words.extend(race.skip_faults.then(|| "--skip-faults".to_owned()));
    if let Some(dir) = &race.bin_dir {
        let dir = dir.canonicalize().with_context(|| format!("{} is not there", dir.display()))?;
        words.extend(["--bin-dir".to_owned(), dir.display().to_string()]);
    }
    Err(rights.become_inside(&words))
}

/// Runs the measurements inside the lab's namespaces.
pub(super) async fn inside(folder: PathBuf, race: &RaceArgs) -> anyhow::Result<ExitCode> {
    serve::race(race.settings(&folder)?, race.order()).await
}
