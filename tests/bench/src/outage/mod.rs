//! Measures outages in the lab's network: Route Arbiter and other tools get the same faults, and packets there and back show how long each
//! outage is.
//!
//! Each lab is a separate process (`arbiter-lab net race`), and several can run at the same time. Every result is written to a file, so
//! that a long study can be interrupted and continued.

mod bounds;
mod cells;
mod labs;
mod results;
mod summary;
mod table;

use crate::document;
use anyhow::Context;
use arbiter_lab::output::{print, print_json};
use arbiter_lab::programs;
use clap::Args;
use results::Results;
use std::path::PathBuf;
use std::process::ExitCode;

/// The fewest runs of a published median.
const RUNS: u32 = 5;
/// The scope of a quick run: Route Arbiter and one other tool, with BFD and without it, with one fault.
const QUICK_PEERS: [&str; 2] = ["ours", "keepalived-best"];
const QUICK_ROUTERS: [&str; 2] = ["bfd-50", cells::PLAIN];
const QUICK_FAULT: &str = "tunnel-cut";

#[derive(Debug, Args)]
pub(crate) struct OutageArgs {
    /// The runs of each tool with each fault, including those in the results file
    #[arg(long, value_name = "N", default_value_t = RUNS, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
    /// Measure only this tool. Can be repeated
    #[arg(long, value_name = "PEER", value_parser = cells::peer)]
    peer: Vec<&'static str>,
    /// Use only this kind of router on premises. Can be repeated
    #[arg(long, value_name = "ROUTER", value_parser = cells::router)]
    router: Vec<&'static str>,
    /// Use only this fault. Can be repeated
    #[arg(long, value_name = "FAULT", value_parser = cells::fault)]
    fault: Vec<&'static str>,
    /// Use only this time that EC2 takes to change a route: 150 or 2000
    #[arg(long, value_name = "MS", value_parser = cells::ec2_ms)]
    ec2_ms: Option<u64>,
    /// The number of labs that run at the same time. Most of a run is waiting, but too many labs on a small machine make every tool slower
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=16))]
    labs: u8,
    /// Make one run with one fault, of Route Arbiter and of one other tool, to show that everything can be measured. The results are not
    /// kept, and their times are not evaluated
    #[arg(long)]
    quick: bool,
    /// Inject no faults. Every run must then fail, which shows that the measurement works
    #[arg(long)]
    skip_faults: bool,
    /// Print one line of JSON to standard output instead of the tables
    #[arg(long)]
    json: bool,
    /// Write all medians into this document, between its marks
    #[arg(long, value_name = "FILE")]
    write: Option<PathBuf>,
    /// Write the most important medians into this document, between its marks
    #[arg(long, value_name = "FILE")]
    write_summary: Option<PathBuf>,
    /// The results file, with a line of JSON for each run [default: `outage.jsonl` in the directory of this program]
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Run nothing; show and evaluate the results file
    #[arg(long)]
    no_runs: bool,
    /// The directory of `arbiter-lab` and `arbiterd` [default: the directory of this program]
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
}

/// Makes the missing runs, and shows and evaluates all results. The exit code is 0 only if Route Arbiter is faster than all other tools, is
/// within its limits and made no wrong move, and no run is missing.
///
/// # Errors
/// A run failed, or a file can't be read or written.
pub(crate) async fn outage(args: &OutageArgs) -> anyhow::Result<ExitCode> {
    let bin_dir = programs::folder(args.bin_dir.as_deref())?;
    anyhow::ensure!(!(args.quick && args.write.is_some()), "the results of a quick run can't be published");
    let scratch = tempfile::tempdir()?;
    // Don't keep the results of quick runs and of runs without faults.
    let file = match &args.results {
        _ if args.quick || args.skip_faults => scratch.path().join("outage.jsonl"),
        Some(file) => file.clone(),
        None => bin_dir.join("outage.jsonl"),
    };
    let (mut peers, mut routers, mut faults) = (args.peer.clone(), args.router.clone(), args.fault.clone());
    let mut runs = args.runs;
    if args.quick {
        peers = if peers.is_empty() { QUICK_PEERS.to_vec() } else { peers };
        routers = if routers.is_empty() { QUICK_ROUTERS.to_vec() } else { routers };
        faults = if faults.is_empty() { vec![QUICK_FAULT] } else { faults };
        runs = 1;
    }
    let mut cells = cells::chosen(&peers, &routers, &faults);
    if let Some(ec2_ms) = args.ec2_ms.or(args.quick.then_some(cells::EC2_TIMES[0])) {
        cells.retain(|cell| cell.ec2_ms == ec2_ms);
    }
    if !args.no_runs {
        let labs = if args.quick { 2 } else { args.labs };
        let settings = labs::RunSettings { bin_dir, labs, skip_faults: args.skip_faults, file: file.clone() };
        let missing = labs::missing(&Results::read(&file)?, &cells, runs);
        labs::run(&settings, missing).await.context("some runs failed")?;
    }
    let results = Results::read(&file)?;
    let report = table::Report::of(&results, &cells, usize::try_from(runs)?, !args.quick);
    if args.json {
        print_json(&report)?;
    } else {
        print(&report.markdown())?;
    }
    eprintln!("bench: {}", report.summary());
    if let Some(path) = &args.write {
        document::put(path, "outage", &report.page())?;
    }
    if let Some(path) = &args.write_summary {
        document::put(path, "outage", &summary::tables(&report.cells))?;
    }
    Ok(if report.ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    /// The published tables must match the published runs: writing them again changes nothing.
    #[test]
    fn the_documents_match_the_published_runs() {
        let top = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let results = Results::read(&top.join("tests/bench/results/outage.jsonl")).unwrap();
        let report = table::Report::of(&results, &cells::chosen(&[], &[], &[]), RUNS as usize, true);
        let folder = tempfile::tempdir().unwrap();
        let again = folder.path().join("page.md");
        for (page, text) in [
            ("docs/internals/results.md", report.page()),
            ("docs/benchmarks.md", summary::tables(&report.cells)),
        ] {
            let published = std::fs::read_to_string(top.join(page)).unwrap();
            std::fs::write(&again, &published).unwrap();
            document::put(&again, "outage", &text).unwrap();
            let written = std::fs::read_to_string(&again).unwrap();
            assert_eq!(
                published, written,
                "write {page} again: see docs/internals/benchmarks.md, \"Outages\""
            );
        }
    }
}
