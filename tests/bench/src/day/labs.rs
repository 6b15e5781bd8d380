//! Runs a lab for each row and column, and shows the progress.

use super::results::Results;
use super::table;
use anyhow::Context;
use arbiter_lab::net::{Column, Measured, Row};
use clap::ValueEnum;
use futures::StreamExt;
use std::cmp::Reverse;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::timeout;

/// A row lasts a minute. The lab itself gives up each of its three waits before that after a minute and a half.
const LIMIT: Duration = Duration::from_secs(360);

#[derive(Debug)]
pub(super) struct Labs {
    pub program: PathBuf,
    /// The options of each lab.
    pub options: Vec<String>,
    pub logs: PathBuf,
    pub at_once: usize,
}

impl Labs {
    /// Replaces these results. A lab that fails leaves none.
    pub async fn measure(
        &self,
        rows: &[Row],
        columns: &[Column],
        results: &mut Results,
    ) -> anyhow::Result<()> {
        std::fs::create_dir_all(&self.logs)
            .with_context(|| format!("{} can't be made", self.logs.display()))?;
        let mut cells: Vec<_> =
            rows.iter().flat_map(|row| columns.iter().map(|column| (*row, *column))).collect();
        // The short ones fill the gaps at the end.
        cells.sort_by_key(|(row, _)| Reverse(row.lasts()));

        let count = cells.len();
        eprintln!(
            "bench: {count} labs of about a minute, {} at a time. Their logs go to {}",
            self.at_once,
            self.logs.display()
        );
        let labs = cells.into_iter().map(async |(row, column)| (row, column, self.run(row, column).await));
        let mut ended = futures::stream::iter(labs).buffer_unordered(self.at_once).enumerate();

        while let Some((before, (row, column, result))) = ended.next().await {
            let progress = format!("bench: [{}/{count}] {}, {}", before + 1, word(&row), word(&column));
            match result {
                Ok(measured) => {
                    eprintln!("{progress}: {}", table::cell(&measured));
                    results.0.insert((row, column), measured);
                }
                Err(error) => {
                    eprintln!("{progress}: no result: {error:#}");
                    results.0.remove(&(row, column));
                }
            }
        }
        Ok(())
    }

    async fn run(&self, row: Row, column: Column) -> anyhow::Result<Measured> {
        let logs = self.logs.join(format!("{}.{}", word(&row), word(&column)));
        if logs.exists() {
            std::fs::remove_dir_all(&logs).with_context(|| format!("{} can't be removed", logs.display()))?;
        }

        let mut command = Command::new(&self.program);
        command
            .args(["net", "day", "--row", &word(&row), "--column", &word(&column)])
            .args(&self.options)
            .arg("--logs")
            .arg(&logs)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            // Killing the process ends its namespaces, and everything that runs in them.
            .kill_on_drop(true);
        let lab = command.spawn().with_context(|| format!("can't start {}", self.program.display()))?;

        let output = timeout(LIMIT, lab.wait_with_output()).await;
        let output = output.with_context(|| format!("the lab was stopped after {LIMIT:?}"))??;
        anyhow::ensure!(
            output.status.success(),
            "the lab has failed ({}). Its error is above",
            output.status
        );
        serde_json::from_slice(&output.stdout).context("the lab printed an invalid result")
    }
}

/// The name on the command line.
fn word(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}
