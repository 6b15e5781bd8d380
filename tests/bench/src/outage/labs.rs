//! Runs the labs, each of which is a separate process that makes a few runs of one cell.

use super::cells::Cell;
use super::results::{self, Results, Run};
use anyhow::Context;
use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

/// The number of runs per lab. It is small, so that every cell soon has results, but large enough that starting labs takes little of the
/// time.
const RUNS_PER_LAB: u32 = 5;
/// The timeouts. A run takes at most half a minute, and starting a lab as long on a busy machine.
const LIMIT_FOR_LAB: Duration = Duration::from_secs(120);
const LIMIT_FOR_RUN: Duration = Duration::from_secs(150);
/// After so many failed labs, a cell is abandoned, because another attempt would not help.
const MAX_FAILURES: u32 = 3;

/// The settings of all labs.
#[derive(Debug)]
pub(super) struct RunSettings {
    pub bin_dir: PathBuf,
    pub labs: u8,
    pub skip_faults: bool,
    pub file: PathBuf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Job {
    cell: Cell,
    runs: u32,
    failures: u32,
}

/// The missing runs until each cell has `runs`, in rounds over all cells.
pub(super) fn missing(results: &Results, cells: &[Cell], runs: u32) -> VecDeque<Job> {
    let mut left: Vec<_> = cells
        .iter()
        .map(|cell| (*cell, runs.saturating_sub(u32::try_from(results.of(cell).len()).unwrap_or(u32::MAX))))
        .collect();
    let mut jobs = VecDeque::new();
    while left.iter().any(|(_, runs)| *runs > 0) {
        for (cell, runs) in left.iter_mut().filter(|(_, runs)| *runs > 0) {
            let now = RUNS_PER_LAB.min(*runs);
            jobs.push_back(Job { cell: *cell, runs: now, failures: 0 });
            *runs -= now;
        }
    }
    jobs
}

/// Runs all jobs.
pub(super) async fn run(settings: &RunSettings, jobs: VecDeque<Job>) -> anyhow::Result<()> {
    let jobs = Mutex::new(jobs);
    let next_job = || jobs.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
    let retry = |job| jobs.lock().unwrap_or_else(PoisonError::into_inner).push_back(job);
    let worker = async || {
        let mut failed = Vec::new();
        while let Some(job) = next_job() {
            let (done, result) = run_lab(settings, &job).await;
            let Err(error) = result else { continue };
            let Job { cell, runs, failures } = job;
            let name = format!("{} / {} / {}", cell.peer.name, cell.router.name, cell.condition());
            eprintln!("bench: {name}: {error:#}");
            if settings.skip_faults || failures + 1 >= MAX_FAILURES {
                failed.push(name);
            } else {
                retry(Job { cell, runs: runs.saturating_sub(done).max(1), failures: failures + 1 });
            }
        }
        failed
    };
    let failed: Vec<_> =
        futures::future::join_all((0..settings.labs.max(1)).map(|_| worker())).await.concat();
    anyhow::ensure!(failed.is_empty(), "these combinations failed repeatedly: {}", failed.join(", "));
    Ok(())
}

/// Runs one lab. Returns the number of finished runs, even if the lab failed.
async fn run_lab(settings: &RunSettings, job: &Job) -> (u32, anyhow::Result<()>) {
    let mut done = 0;
    let limit = LIMIT_FOR_LAB + LIMIT_FOR_RUN * job.runs;
    let result = match timeout(limit, run_races(settings, job, &mut done)).await {
        Ok(result) => result,
        Err(_) => Err(anyhow::anyhow!("the lab was stopped after {limit:?}")),
    };
    (done, result)
}

async fn run_races(settings: &RunSettings, job: &Job, done: &mut u32) -> anyhow::Result<()> {
    let (peer, fault) = (job.cell.peer.name, job.cell.fault.name);
    let router = job.cell.router.name;
    let program = settings.bin_dir.join("arbiter-lab");
    let mut command = Command::new(&program);
    command
        .args(["net", "race", "--peer", peer, "--fault", fault, "--runs", &job.runs.to_string()])
        .args((!job.cell.is_plain()).then_some(["--site", router]).into_iter().flatten())
        .args(["--ec2-ms", &job.cell.ec2_ms.to_string()])
        .args(
            (job.cell.is_ours() && !job.cell.is_plain() && !job.cell.has_one_tunnel()).then_some("--detours"),
        )
        .args(settings.skip_faults.then_some("--skip-faults"))
        .arg("--bin-dir")
        .arg(&settings.bin_dir)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        // Killing the process ends its namespaces, and everything that runs in them.
        .kill_on_drop(true);
    let mut child = command.spawn().with_context(|| format!("can't start {}", program.display()))?;
    let out = child.stdout.take().context("a pipe was asked for")?;
    let mut lines = BufReader::new(out).lines();
    while let Some(line) = lines.next_line().await? {
        let run: Run = serde_json::from_str(&line)
            .with_context(|| format!("the lab printed an invalid result: {line}"))?;
        anyhow::ensure!(
            run.peer == peer && run.fault == fault,
            "the lab printed the result of another run: {line}"
        );
        let there_and_back = run.round_trip_ms.unwrap_or(0);
        eprintln!(
            "bench: {peer} / {router} / {}: {there_and_back} ms there and back, {} ms there",
            job.cell.condition(),
            run.to_site_ms
        );
        results::append(&settings.file, &Run { labs: settings.labs, router: router.to_owned(), ..run })?;
        *done += 1;
    }
    let status = child.wait().await?;
    anyhow::ensure!(status.success(), "the lab exited with {status}");
    anyhow::ensure!(*done == job.runs, "the lab made only {done} of {} runs", job.runs);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::cells::chosen;
    use super::super::results::example;
    use super::*;

    #[test]
    fn runs_in_the_file_count_and_the_cells_take_turns() {
        let cells = chosen(&["ours", "mutual-pings"], &["plain"], &["tunnel-cut"]);
        let results = Results(vec![example("ours", "tunnel-cut", 400); 3]);
        let jobs = missing(&results, &cells, 10);
        let seen: Vec<_> = jobs.iter().map(|job| (job.cell.peer.name, job.runs)).collect();
        assert_eq!(seen, [("ours", 5), ("mutual-pings", 5), ("ours", 2), ("mutual-pings", 5)]);
        assert!(missing(&results, &cells[..1], 3).is_empty());
    }
}
