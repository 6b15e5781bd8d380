//! `arbiter-lab net day`: measures one row of an ordinary day with one tool, in a lab of its own.

use super::cluster::{Pace, Pings};
use super::day::{Column, Day, Row};
use super::lab::{ExtraFaults, Settings};
use super::ospf;
use super::peers::Peer;
use super::sandbox::{self, Rights};
use super::serve;
use super::site::SiteSide;
use crate::programs;
use crate::reference::Node;
use clap::Args;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The options of a measurement.
#[derive(Debug, Clone, Args)]
pub(super) struct DayArgs {
    /// What happens
    #[arg(long, value_enum)]
    row: Row,
    /// What controls the routes
    #[arg(long, value_enum)]
    column: Column,
    /// Give the routers stateful firewalls, also if the row has none
    #[arg(long)]
    firewalls: bool,
    /// Leave `subnets` out of the routes, as in a policy from an earlier release
    #[arg(long)]
    without_subnets: bool,
    /// The folder with `arbiterd` and `arbiterctl` (default: the folder of this program)
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
    /// Copy the configuration, the logs and `timeline.log` into this folder, which must not exist
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// The lab's folder. It is given to the process inside the namespaces.
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

impl DayArgs {
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let day = self.day()?;
        if let Some(folder) = &self.inside {
            return serve::day(self.settings(&day, folder)?, &day, self.logs.as_deref()).await;
        }

        self.settings(&day, Path::new("/"))?;
        if let Some(logs) = &self.logs {
            anyhow::ensure!(!logs.exists(), "{} exists. Name a new folder for the logs", logs.display());
        }

        let rights = Rights::of_this_machine()?;
        let folder = sandbox::new_folder_of_own()?;
        let mut words: Vec<_> = std::env::args().skip(1).collect();
        words.push(format!("--inside={}", folder.display()));
        Err(rights.become_inside(&words))
    }

    fn day(&self) -> anyhow::Result<Day> {
        Ok(Day {
            row: self.row,
            column: self.column,
            arbiterctl: self.program("arbiterctl")?,
            subnets: !self.without_subnets,
            firewalls: self.firewalls || self.row.has_firewalls(),
        })
    }

    fn program(&self, name: &str) -> anyhow::Result<PathBuf> {
        let program = std::path::absolute(programs::folder(self.bin_dir.as_deref())?.join(name))?;
        anyhow::ensure!(program.is_file(), "{} is not there; `scripts/bench` builds it", program.display());
        Ok(program)
    }

    fn settings(&self, day: &Day, folder: &Path) -> anyhow::Result<Settings> {
        let is_ours = self.column.is_ours();
        anyhow::ensure!(self.column.is_bgp() || !self.row.needs_bgp(), "this row needs a column with BGP");

        let site = match self.column {
            Column::Static => SiteSide::None,
            Column::Ours | Column::Keepalived => SiteSide::Ospf,
            Column::BgpBird | Column::BgpFrr => SiteSide::Bgp,
        };
        if site != SiteSide::None {
            ospf::check()?;
        }

        let peer = (self.column == Column::Keepalived).then_some(Peer::KeepalivedBest);
        if let Some(peer) = peer {
            peer.check_programs()?;
        }

        Ok(Settings {
            folder: folder.to_owned(),
            arbiterd: is_ours.then(|| self.program("arbiterd")).transpose()?,
            nodes: &Node::ALL,
            peer,
            pace: Pace::Default,
            pings: Pings::One,
            site,
            ikev1: false,
            accounts: false,
            detours: is_ours,
            extra_faults: ExtraFaults::default(),
            day: Some(day.clone()),
        })
    }
}
