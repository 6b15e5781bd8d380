//! Measures planned moves and partial faults under an office's traffic. Each case has a lab of its own (`arbiter-lab net office`).

mod findings;

use crate::document;
use crate::labs::{Job, Labs, chosen, word};
use arbiter_lab::net::{Case, Observed};
use arbiter_lab::output::{print, print_json};
use clap::{Args, ValueEnum};
use findings::Finding;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(crate) struct OfficeArgs {
    /// Measure only this case. Can be repeated
    #[arg(long, value_enum, conflicts_with = "write")]
    case: Vec<Case>,
    #[command(flatten)]
    labs: Labs,
    /// Print one line of JSON to standard output instead of the table
    #[arg(long)]
    json: bool,
    /// Write the table into this document, between its marks
    #[arg(long, value_name = "FILE")]
    write: Option<PathBuf>,
}

#[derive(Debug, Serialize)]
struct Report {
    ok: bool,
    findings: Vec<Finding>,
    /// `None` if the lab has failed.
    cases: BTreeMap<Case, Option<Observed>>,
}

/// The exit code is 0 only if each target is reached, and no result is missing.
///
/// # Errors
/// A file can't be written.
pub(crate) async fn office(args: &OfficeArgs) -> anyhow::Result<ExitCode> {
    // A transfer that fills a tunnel takes all processors, and would stall the nodes of other labs.
    let (alone, together): (Vec<_>, Vec<_>) = chosen(&args.case, Case::value_variants().to_vec())
        .into_iter()
        .map(job)
        .partition(|job| job.key == Case::Throughput);

    let mut cases = BTreeMap::new();
    for jobs in [together, alone].into_iter().filter(|jobs| !jobs.is_empty()) {
        cases.extend(args.labs.measure("office", jobs, words).await?);
    }

    let missing = cases.values().filter(|observed| observed.is_none()).count();
    let findings = findings::of(&cases.values().flatten().collect::<Vec<_>>());
    let missed = findings.iter().filter(|finding| !finding.is_reached).count();
    let table = markdown(&findings);

    let report = Report { ok: missing + missed == 0, findings, cases };
    if args.json {
        print_json(&report)?;
    } else {
        print(&table)?;
    }
    eprintln!("bench: missed targets: {missed}, missing results: {missing}");

    if let Some(path) = &args.write {
        anyhow::ensure!(missing == 0, "{} is not written, because results are missing", path.display());
        document::put(path, "office", &table)?;
    }
    Ok(if report.ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn job(case: Case) -> Job<Case> {
    Job { key: case, name: word(&case), options: vec![format!("--case={}", word(&case))] }
}

fn words(observed: &Observed) -> String {
    findings::of(&[observed]).into_iter().map(|finding| finding.happened).collect()
}

fn markdown(findings: &[Finding]) -> String {
    let mut text = "| input | what happened | to reach |\n|---|---|---|\n".to_owned();
    for Finding { input, happened, to_reach, is_reached } in findings {
        let missed = if *is_reached { "" } else { ". **Missed**" };
        text += &format!("| {input} | {happened} | {to_reach}{missed} |\n");
    }
    text
}
