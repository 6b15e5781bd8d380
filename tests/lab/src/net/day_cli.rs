//! `arbiter-lab net day`, `net office` and `net harm`: each makes one measurement in a lab of its own.

use super::day::{self, Column, Day, Row};
use super::installation::harm::{self, Event};
use super::lab::{Lab, Settings};
use super::office::{self, Case};
use super::sandbox::{self, Rights};
use super::serve::{self, say};
use crate::programs;
use clap::Args;
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The options of one row of an ordinary day.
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
    #[command(flatten)]
    lab: LabArgs,
}

impl DayArgs {
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let mut day = Day::new(self.row, self.column, &self.lab.programs()?);
        day.subnets = !self.without_subnets;
        day.firewalls |= self.firewalls;

        let settings = day.clone().settings(self.lab.folder())?;
        self.lab.measure(settings, async |lab: &Lab| day::measure(lab, &day, &say).await).await
    }
}

/// The options of one case of an office.
#[derive(Debug, Clone, Args)]
pub(super) struct OfficeArgs {
    /// What happens
    #[arg(long, value_enum)]
    case: Case,
    #[command(flatten)]
    lab: LabArgs,
}

impl OfficeArgs {
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let settings = self.case.settings(self.lab.folder(), &self.lab.programs()?)?;
        self.lab.measure(settings, async |lab: &Lab| office::measure(lab, self.case, &say).await).await
    }
}

/// The options of one cell of the scoreboard.
#[derive(Debug, Clone, Args)]
pub(super) struct HarmArgs {
    /// What happens
    #[arg(value_enum)]
    event: Event,
    #[command(flatten)]
    lab: LabArgs,
}

impl HarmArgs {
    pub async fn run(&self) -> anyhow::Result<ExitCode> {
        let settings = self.event.settings(self.lab.folder(), self.lab.programs()?)?;
        self.lab.measure(settings, async |lab: &Lab| harm::measure(lab, self.event).await).await
    }
}

#[derive(Debug, Clone, Args)]
struct LabArgs {
    /// The directory with `arbiterd` and `arbiterctl` (default: the directory of this program)
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
    /// Copy the configuration, the logs and any `timeline.log` into this directory, which must not exist
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// The lab's folder. It is given to the process inside the namespaces.
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

impl LabArgs {
    fn programs(&self) -> anyhow::Result<PathBuf> {
        Ok(std::path::absolute(programs::folder(self.bin_dir.as_deref())?)?)
    }

    /// The process outside only checks the settings, and needs no directory.
    fn folder(&self) -> &Path {
        self.inside.as_deref().unwrap_or(Path::new("/"))
    }

    /// Measures, or replaces this process with one that does so inside new namespaces.
    async fn measure<T: Serialize>(
        &self,
        settings: Settings,
        measure: impl AsyncFnOnce(&Lab) -> anyhow::Result<T>,
    ) -> anyhow::Result<ExitCode> {
        if self.inside.is_some() {
            return serve::measure(settings, self.logs.as_deref(), measure).await;
        }

        if let Some(logs) = &self.logs {
            anyhow::ensure!(!logs.exists(), "{} exists. Name a new directory for the logs", logs.display());
        }

        let rights = Rights::of_this_machine()?;
        let folder = sandbox::new_folder_of_own()?;
        let mut words: Vec<_> = std::env::args().skip(1).collect();
        words.push(format!("--inside={}", folder.display()));
        Err(rights.become_inside(&words))
    }
}
