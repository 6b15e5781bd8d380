//! `arbiter-lab judge`: checks histories of partition tests against the guarantees in docs/safety.md.

mod authors;
mod calls;
mod coverage;
mod guarantees;
mod report;
mod run;

pub use arbiter_guarantees::Violation;
pub use calls::check_calls;
pub(crate) use calls::{ensure_changes, ensure_one_writer};
pub(crate) use report::Report;

use crate::history;
use anyhow::Context;
use clap::Args;
use run::Run;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The histories to check.
#[derive(Debug, Args)]
pub struct JudgeArgs {
    /// The history files, as written by `arbiter-lab net partition`
    #[arg(required = true)]
    histories: Vec<PathBuf>,
    /// Accept kinds of faults that had no effect, for short runs
    #[arg(long)]
    any_coverage: bool,
}

/// Checks histories. The exit code is 0 only if there is no violation, and every kind of fault had an effect.
///
/// # Errors
/// A history can't be read, or is not complete.
pub fn run(args: &JudgeArgs) -> anyhow::Result<ExitCode> {
    let reports: Vec<_> = args.histories.iter().map(|path| check(path)).collect::<Result<_, _>>()?;
    for report in &reports {
        eprint!("{}", report.describe(!args.any_coverage));
    }
    let ok = reports.iter().all(|report| report.passed(!args.any_coverage));
    Ok(ExitCode::from(u8::from(!ok)))
}

/// Checks one history.
pub(crate) fn check(path: &Path) -> anyhow::Result<Report> {
    let lines = history::read(path).context("can't read the history")?;
    let run = Run::of(lines).with_context(|| format!("the history {} is not complete", path.display()))?;
    Ok(Report::of(&run))
}
