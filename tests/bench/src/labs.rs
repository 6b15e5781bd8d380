//! Runs labs side by side, each as a process of its own that prints one result.

use anyhow::Context;
use arbiter_lab::programs;
use clap::{Args, ValueEnum};
use futures::StreamExt;
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::timeout;

/// A measurement lasts up to four minutes. The lab itself gives up each of its three waits before that after a minute and a half.
const LIMIT: Duration = Duration::from_secs(600);

#[derive(Debug, Args)]
pub(crate) struct Labs {
    /// The number of labs that run at the same time [default: one for each core]
    #[arg(long = "labs", value_name = "N", value_parser = clap::value_parser!(u8).range(1..=33))]
    at_once: Option<u8>,
    /// The directory of the `arbiterd` and the `arbiterctl` to measure [default: the directory of this program]
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
    /// The directory for the logs of each lab [default: the name of the suite, in the directory of this program]
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
}

/// The order for one lab.
pub(crate) struct Job<K> {
    pub key: K,
    /// For the progress, and for the directory of its logs.
    pub name: String,
    pub options: Vec<String>,
}

impl Labs {
    /// Runs `arbiter-lab net SUITE` for each job, and shows each result in its `words`. A lab that fails has none.
    pub async fn measure<K, T: DeserializeOwned>(
        &self,
        suite: &str,
        jobs: Vec<Job<K>>,
        words: impl Fn(&T) -> String,
    ) -> anyhow::Result<Vec<(K, Option<T>)>> {
        let own = programs::folder(None)?;
        let logs = self.logs.clone().unwrap_or_else(|| own.join(suite));
        std::fs::create_dir_all(&logs).with_context(|| format!("{} can't be made", logs.display()))?;

        // With more labs than cores, nodes stall for so long that they count as silent.
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let at_once = self.at_once.map_or(cores, usize::from);
        let count = jobs.len();
        eprintln!("bench: {count} labs, {at_once} at a time. Their logs go to {}", logs.display());

        let labs = jobs.into_iter().map(async |job| {
            let mut command = Command::new(own.join("arbiter-lab"));
            command.args(["net", suite]).args(&job.options);
            command.arg("--bin-dir").arg(self.bin_dir.as_ref().unwrap_or(&own));
            let result = run(command, logs.join(&job.name)).await;
            (job, result)
        });
        let mut ended = futures::stream::iter(labs).buffer_unordered(at_once);

        let mut results = Vec::new();
        while let Some((job, result)) = ended.next().await {
            let said = result.as_ref().map_or_else(|error| format!("no result: {error:#}"), &words);
            eprintln!("bench: [{}/{count}] {}: {said}", results.len() + 1, job.name);
            results.push((job.key, result.ok()));
        }
        Ok(results)
    }
}

async fn run<T: DeserializeOwned>(mut command: Command, logs: PathBuf) -> anyhow::Result<T> {
    if logs.exists() {
        std::fs::remove_dir_all(&logs).with_context(|| format!("{} can't be removed", logs.display()))?;
    }

    // Killing the process ends its namespaces, and everything that runs in them.
    command.arg("--logs").arg(&logs).stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
    let lab = command
        .spawn()
        .with_context(|| format!("can't start {}", command.as_std().get_program().display()))?;

    let output = timeout(LIMIT, lab.wait_with_output()).await;
    let output = output.with_context(|| format!("the lab was stopped after {LIMIT:?}"))??;
    anyhow::ensure!(output.status.success(), "the lab has failed ({}). Its error is above", output.status);
    serde_json::from_slice(&output.stdout).context("the lab printed an invalid result")
}

/// The name on the command line.
pub(crate) fn word(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}

/// `all` if none is named.
pub(crate) fn chosen<T: ValueEnum + PartialEq>(named: &[T], all: Vec<T>) -> Vec<T> {
    if named.is_empty() {
        all
    } else {
        T::value_variants().iter().filter(|value| named.contains(value)).cloned().collect()
    }
}
