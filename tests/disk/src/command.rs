//! The command line.

use crate::drive::{self, Recorded};
use crate::record::Recording;
use crate::replay::{RebuildDir, Scope};
use crate::report::{CheckedRecording, Report};
use anyhow::Context;
use arbiter_lab::bound::{BoundArgs, become_bound};
use arbiter_lab::output::{print, print_json};
use arbiter_lab::signals::{INTERRUPTED, Signals};
use clap::{Args, Parser, Subcommand};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

/// A killed process has ended within this time, and creates no more files.
const GONE_WITHIN: Duration = Duration::from_secs(5);

/// The time between two attempts to delete a directory.
const TRY_EVERY: Duration = Duration::from_millis(20);

/// Verify that everything a node acknowledges is on its disk.
#[derive(Debug, Parser)]
#[command(version)]
pub(crate) struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Record three processes of `arbiterd` and one with its disk-related parts, and check the recordings. The exit code is 1 if
    /// acknowledged data can be lost, or if a check misses a deliberately added bug.
    Judge(CheckArgs),
    /// Run the three nodes that `judge` records.
    #[command(hide = true)]
    Drive(DriveArgs),
    /// Execute another program, which ends with its parent process.
    #[command(hide = true)]
    Bound(BoundArgs),
}

#[derive(Debug, Clone, Args)]
struct CheckArgs {
    /// Print one line of JSON to standard output, and everything else to standard error
    #[arg(long)]
    json: bool,
    /// The number of rounds with entries, elections and restarts in the recording of the parts. The processes of `arbiterd` run a quarter
    /// of it
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    rounds: u64,
    /// Simulate a power failure only at every Nth moment. For the parts, moments with many unsynced changes are always included
    #[arg(long, default_value_t = 1, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..=1_000))]
    every: usize,
}

#[derive(Debug, Args)]
struct DriveArgs {
    what: Recorded,
    home: PathBuf,
    #[arg(long)]
    rounds: u64,
}

pub(crate) fn run(cli: Cli) -> anyhow::Result<ExitCode> {
    match cli.what {
        What::Drive(args) => {
            let runtime =
                tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
            runtime.block_on(drive::drive(args.what, &args.home, args.rounds))?;
            Ok(ExitCode::SUCCESS)
        }
        What::Judge(args) => check(&args),
        What::Bound(args) => become_bound(&args).map(|never| match never {}),
    }
}

/// The temporary folders for recordings and for rebuilt disks.
struct Scratch {
    homes: TempDir,
    place: Arc<RebuildDir>,
}

fn check(args: &CheckArgs) -> anyhow::Result<ExitCode> {
    let homes = tempfile::tempdir().context("can't create a directory for the nodes")?;
    let scratch = Scratch { homes, place: Arc::new(RebuildDir::create()?) };
    // The processes end with the thread that starts them. This runtime has only this thread.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let report = runtime.block_on(async {
        let mut ended = Signals::new()?;
        tokio::select! {
            report = record_and_check(args, &scratch) => report.map(Some),
            () = ended.wait() => Ok(None),
        }
    });
    runtime.block_on(scratch.clear());
    // Another thread may still have a disk open. Don't wait for it.
    runtime.shutdown_background();
    let Some(report) = report? else { return Ok(ExitCode::from(INTERRUPTED)) };
    if args.json {
        eprintln!("{}", report.text());
        print_json(&report)?;
    } else {
        print(&report.text())?;
    }
    Ok(ExitCode::from(u8::from(!report.ok)))
}

/// Checks the parts while the processes are recorded, because those mostly wait.
async fn record_and_check(args: &CheckArgs, scratch: &Scratch) -> anyhow::Result<Report> {
    let parts_scope = Scope { stride: args.every, stride_of_many: 1 };
    // A recording of the processes has several times as many moments, and larger disks.
    let programs_scope = Scope { stride: args.every * 4, stride_of_many: args.every.max(4) };
    let home = |recorded: Recorded| {
        let home = scratch.homes.path().join(recorded.name());
        std::fs::create_dir(&home).context("can't create a directory for the nodes")?;
        anyhow::Ok(home)
    };
    let check_recording = async |recording: Recording, scope: Scope| {
        let place = Arc::clone(&scratch.place);
        tokio::task::spawn_blocking(move || CheckedRecording::check(&recording, &place, scope)).await?
    };
    let (parts_home, programs_home) = (home(Recorded::Parts)?, home(Recorded::Programs)?);
    let parts = async {
        let recording = Recording::create(Recorded::Parts, &parts_home, args.rounds).await?;
        check_recording(recording, parts_scope).await
    };
    let programs = Recording::create(Recorded::Programs, &programs_home, args.rounds.div_ceil(4));
    let (parts, programs) = tokio::try_join!(parts, programs)?;
    Ok(Report::of(parts, check_recording(programs, programs_scope).await?))
}

impl Scratch {
    /// Deletes the directories. Retries while killed processes still end.
    async fn clear(self) {
        let deadline = Instant::now() + GONE_WITHIN;
        for folder in [self.homes.path(), self.place.path()] {
            while let Err(error) = std::fs::remove_dir_all(folder) {
                if error.kind() == std::io::ErrorKind::NotFound {
                    break;
                }
                if Instant::now() >= deadline {
                    eprintln!("disk: can't delete {}, delete it yourself: {error}", folder.display());
                    break;
                }
                sleep(TRY_EVERY).await;
            }
        }
    }
}
