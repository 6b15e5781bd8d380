//! `scripts/fuzz`: sends mutated inputs to every decoder of external data. Needs only the stable toolchain.

use anyhow::Context;
use arbiter_fuzz::driver::watch::{Settings, watch};
use arbiter_fuzz::driver::{Budget, TargetReport, child};
use arbiter_fuzz::targets::{TARGETS, named};
use arbiter_fuzz::{Decoded, Target};
use clap::{Args, Parser, Subcommand};
use serde::Serialize;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Sends mutated inputs to every decoder of external data
#[derive(Debug, Parser)]
#[command(name = "arbiter-fuzz", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run targets, each in its own process
    Run(RunArgs),
    /// Send one input from a file to a target
    Once {
        /// The target; `list` shows all
        #[arg(value_parser = target)]
        target: &'static Target,
        /// The file with the input
        input: PathBuf,
    },
    /// List the targets
    List,
    /// The process of one target, as `run` starts it
    #[command(hide = true)]
    Child(ChildArgs),
}

#[derive(Debug, Args)]
struct RunArgs {
    /// Run only this target; can be repeated. Default: all targets
    #[arg(long, value_name = "NAME", value_parser = target)]
    target: Vec<&'static Target>,
    /// The same seed gives the same inputs
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of inputs for each target; slow targets get fewer
    #[arg(long, conflicts_with = "seconds", value_parser = clap::value_parser!(u64).range(1..))]
    rounds: Option<u64>,
    /// How many seconds all targets take together
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// After this many seconds for one input, the target has failed
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    patience: u64,
    /// The directory for inputs that cause a failure
    #[arg(long, default_value = "target/fuzz")]
    out: PathBuf,
    /// Print one line of JSON at the end to standard output
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct ChildArgs {
    #[arg(value_parser = target)]
    target: &'static Target,
    progress: PathBuf,
    #[arg(long)]
    seed: u64,
    #[arg(long)]
    rounds: Option<u64>,
    #[arg(long, default_value_t = 0)]
    milliseconds: u64,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct Report<'a> {
    ok: bool,
    seed: u64,
    targets: &'a [TargetReport],
}

fn target(name: &str) -> Result<&'static Target, String> {
    let known = || TARGETS.iter().map(|target| target.name).collect::<Vec<_>>().join(", ");
    named(name).ok_or_else(|| format!("the targets are {}", known()))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<ExitCode> {
    match Cli::parse().command {
        Command::Run(args) => run(args).await,
        Command::Once { target, input } => {
            let bytes = std::fs::read(&input).with_context(|| format!("can't read {}", input.display()))?;
            // Some targets create their own runtime, which is not possible on a thread of this one.
            let seen = on_own_thread(move || child::run_once(target, &bytes)).await?;
            print(if seen == Decoded::Accepted { "accepted" } else { "refused" })?;
            Ok(ExitCode::SUCCESS)
        }
        Command::List => {
            for target in TARGETS {
                print(target.name)?;
            }
            Ok(ExitCode::SUCCESS)
        }
        Command::Child(args) => {
            let budget = match args.rounds {
                Some(rounds) => Budget::Rounds(rounds),
                None => Budget::Time(Duration::from_millis(args.milliseconds)),
            };
            let done =
                on_own_thread(move || child::run(args.target, args.seed, budget, &args.progress)).await?;
            print(&serde_json::to_string(&done)?)?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

async fn on_own_thread<T: Send + 'static>(
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    tokio::task::spawn_blocking(work).await.context("the target has panicked")?
}

async fn run(args: RunArgs) -> anyhow::Result<ExitCode> {
    let targets: Vec<&'static Target> =
        if args.target.is_empty() { TARGETS.iter().collect() } else { args.target };
    let settings = Settings {
        program: std::env::current_exe().context("can't find the path of this program")?,
        seed: args.seed,
        patience: Duration::from_secs(args.patience),
        out: args.out,
    };
    let share = Duration::from_secs(args.seconds) / u32::try_from(targets.len()).unwrap_or(u32::MAX);
    let mut all = Vec::new();
    for target in targets {
        let budget = match args.rounds {
            Some(rounds) => Budget::Rounds((rounds / target.cost).max(1)),
            None => Budget::Time(share),
        };
        let watched = watch(target, budget, &settings).await?;
        print_report(&watched, args.seed)?;
        all.push(watched);
    }
    let ok = all.iter().all(|watched| watched.crash.is_none());
    if args.json {
        print(&serde_json::to_string(&Report { ok, seed: args.seed, targets: &all })?)?;
    }
    Ok(if ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// A closed or full standard output is an error, not a panic.
fn print(line: &str) -> anyhow::Result<()> {
    writeln!(std::io::stdout(), "{line}").context("can't write to standard output")
}

/// Prints the result of a target to standard error.
fn print_report(watched: &TargetReport, seed: u64) -> std::io::Result<()> {
    let TargetReport { name, rounds, taken, crash } = watched;
    let mut err = std::io::stderr().lock();
    match crash {
        None => writeln!(err, "fuzz: {name}: {rounds} inputs, {taken} of them accepted"),
        Some(crash) => writeln!(
            err,
            "fuzz: {name}: FAILED in round {} of seed {seed}: {}\n\
             fuzz: the input is kept in {}\n\
             fuzz: to repeat it: scripts/fuzz once {name} {}",
            crash.round,
            crash.why,
            crash.input.display(),
            crash.input.display()
        ),
    }
}
