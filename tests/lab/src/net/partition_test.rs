//! `arbiter-lab net partition-test`: partition tests of Route Arbiter, and of the tools that it replaces.
//!
//! A check that never finds a violation proves nothing. So the older tools get the same faults, and the check must find harmful actions of
//! each. Every test is a process of its own, because it becomes the first process of its namespaces.

use super::cluster::Pace;
use super::partition::Kind;
use super::partition_cli::{PartitionArgs, nodes};
use super::peers::Peer;
use crate::bound::bound;
use crate::folder::Folder;
use crate::judge::{self, Report};
use crate::output::print_json;
use crate::signals::{INTERRUPTED, Signals};
use anyhow::Context;
use clap::Args;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};

/// The shortest test, in seconds.
const SHORTEST_S: u64 = 5;

/// The options of `scripts/partition-test`.
#[derive(Debug, Clone, Args)]
pub(super) struct TestArgs {
    /// How many minutes to inject faults
    #[arg(long = "minutes", value_name = "M", default_value = "10", value_parser = seconds)]
    seconds: u64,
    /// The number of nodes: 3 or 5
    #[arg(long, default_value_t = 3, value_parser = nodes)]
    nodes: u8,
    /// Only this kind of fault. Can be repeated (default: all kinds)
    #[arg(long, value_enum, value_name = "KIND")]
    nemesis: Vec<Kind>,
    /// The seed for all random choices; the exact times differ from run to run
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How fast the nodes detect failures
    #[arg(long, value_enum, default_value_t)]
    pace: Pace,
    /// How many minutes to test each of the older tools; 0 leaves them out
    #[arg(long = "old-minutes", value_name = "M", default_value = "2", value_parser = seconds)]
    old_seconds: u64,
    /// Only this kind of fault for the older tools. Can be repeated
    #[arg(long, value_enum, value_name = "KIND", default_values_t = [Kind::Bridge])]
    old_nemesis: Vec<Kind>,
    /// An older tool. Can be repeated
    #[arg(long, value_enum, value_name = "WHO", default_values_t = [Peer::MutualPings, Peer::KeepalivedDefault])]
    old: Vec<Peer>,
    /// Keep the histories in this directory (default: delete them after a successful test)
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Accept kinds of faults that had no effect, for short tests
    #[arg(long)]
    any_coverage: bool,
    /// The directory with `arbiterd` (default: the directory of this program)
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
    /// Print one line of JSON at the end to standard output. All other output goes to standard error
    #[arg(long)]
    json: bool,
}

/// Reads minutes, such as `0.5`.
fn seconds(minutes: &str) -> Result<u64, String> {
    let minutes = minutes.parse().ok().filter(|minutes| (0.0..=1_440.0).contains(minutes));
    minutes.map(|minutes: f64| (minutes * 60.0).round() as u64).ok_or("must be 0 to 1440".to_owned())
}

/// The results of all tests.
#[derive(Debug, Serialize)]
struct Summary {
    ok: bool,
    ours: Report,
    /// The number of violations of each guarantee by each of the older tools.
    convicted: BTreeMap<String, BTreeMap<&'static str, usize>>,
}

impl Summary {
    fn of(ours: Report, older: Vec<Report>, all_must_land: bool) -> Self {
        let convicted: BTreeMap<_, _> = older.into_iter().map(|test| (test.who, test.broken)).collect();
        // A tool can also leave a wrong state (L1) without a harmful action.
        let did_harm = |broken: &BTreeMap<_, _>| broken.contains_key("S4") || broken.contains_key("S5");
        Self { ok: ours.passed(all_must_land) && convicted.values().all(did_harm), ours, convicted }
    }
}

/// Runs all tests. The exit code is 0 only if Route Arbiter keeps all guarantees, and each older tool does harm.
pub(super) async fn run(args: &TestArgs) -> anyhow::Result<ExitCode> {
    let mut ended = Signals::new()?;
    let mut folder = Folder::new("partition-test")?;
    let histories = args.keep.clone().unwrap_or_else(|| folder.path().to_owned());
    std::fs::create_dir_all(&histories).with_context(|| format!("{} can't be made", histories.display()))?;
    let result = tokio::select! {
        result = test_all(args, &histories) => result,
        () = ended.wait() => return Ok(ExitCode::from(INTERRUPTED)),
    };
    if !matches!(&result, Ok(summary) if summary.ok) {
        eprintln!("FAILED. The histories are in {}", histories.display());
        folder.keep();
    }
    let summary = result?;
    if args.json {
        print_json(&summary)?;
    }
    Ok(ExitCode::from(u8::from(!summary.ok)))
}

async fn test_all(args: &TestArgs, histories: &Path) -> anyhow::Result<Summary> {
    let ours = test(args, histories, Peer::Ours, args.seconds, &args.nemesis).await?;
    if !ours.passed(!args.any_coverage) {
        // The expected violations of the older tools would hide these.
        return Ok(Summary::of(ours, Vec::new(), !args.any_coverage));
    }

    let mut older = Vec::new();
    for who in args.old.iter().filter(|_| args.old_seconds > 0) {
        eprintln!("The check must find harmful actions of {}", who.name());
        older.push(test(args, histories, *who, args.old_seconds, &args.old_nemesis).await?);
    }
    Ok(Summary::of(ours, older, !args.any_coverage))
}

/// Runs one test, and checks its history.
async fn test(
    args: &TestArgs,
    histories: &Path,
    who: Peer,
    seconds: u64,
    kinds: &[Kind],
) -> anyhow::Result<Report> {
    let history = histories.join(format!("{}.jsonl", who.name()));
    let partition = PartitionArgs {
        who,
        nodes: args.nodes,
        seconds: seconds.max(SHORTEST_S),
        seed: args.seed,
        nemesis: kinds.to_vec(),
        history: history.clone(),
        pace: args.pace,
        bin_dir: args.bin_dir.clone(),
    };
    let myself = std::env::current_exe().context("the path of this program is unknown")?;
    let mut command = bound(myself);
    command.args(["net", "partition"]).args(partition.words()?);
    let status = command.stdin(Stdio::null()).kill_on_drop(true).status().await?;
    anyhow::ensure!(status.success(), "the test of {} could not be run ({status})", who.name());
    let report = judge::check(&history)?;
    eprint!("{}", report.describe(!args.any_coverage));
    Ok(report)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minutes_become_seconds() {
        assert_eq!(["0", "0.4", "10"].map(seconds), [Ok(0), Ok(24), Ok(600)]);
        assert!(["", "-1", "NaN", "inf", "1441"].into_iter().all(|wrong| seconds(wrong).is_err()));
    }

    #[test]
    fn only_harmful_actions_convict_an_older_tool() {
        let report = |who: &str, broken: &[&'static str]| Report {
            who: who.to_owned(),
            broken: broken.iter().map(|invariant| (*invariant, 1)).collect(),
            ..Report::default()
        };
        let check = |broken: &[&'static str]| {
            let older = vec![report("old", &["S4"]), report("older", broken)];
            Summary::of(report("ours", &[]), older, true).ok
        };
        assert_eq!([&["S5", "L1"][..], &["L1"], &[]].map(check), [true, false, false]);
    }
}
