//! `arbiter-model`, the model checker. `scripts/sim --model` builds and runs it.

use anyhow::Context;
use arbiter_model::clause::CLAUSES;
use arbiter_model::report::{Report, leave_out};
use arbiter_model::sound::{PARTS, Size};
use clap::Parser;
use std::io::Write;
use std::process::ExitCode;

/// Explores every interleaving of steps in small clusters, with all clauses of the rules and with each clause left out
/// (docs/safety.md).
#[derive(Debug, Parser)]
#[command(name = "arbiter-model", version)]
struct Cli {
    /// Print one line of JSON at the end to standard output, and everything else to standard error
    #[arg(long)]
    json: bool,
    /// How many clusters to explore
    #[arg(long, value_enum, default_value_t = Size::Slice)]
    size: Size,
    /// Explore only this third of the larger clusters of `--size full`
    #[arg(long, requires = "size", value_parser = clap::value_parser!(u8).range(1..=i64::from(PARTS)))]
    part: Option<u8>,
    /// Leave out only this clause, and show the steps that violate a guarantee
    #[arg(long, value_name = "NAME", conflicts_with_all = ["json", "size"])]
    clause: Option<String>,
    /// List the clauses and their meaning
    #[arg(long, conflicts_with_all = ["json", "size", "clause"])]
    list: bool,
}

fn main() -> anyhow::Result<ExitCode> {
    let cli = Cli::parse();
    anyhow::ensure!(
        arbiter_core::planted::POSSIBLE,
        "a release build can't leave out guards: use `scripts/sim`"
    );
    if cli.list {
        let lines = CLAUSES.iter().map(|clause| format!("{:42} {}", clause.name, clause.says));
        print(&lines.collect::<Vec<_>>().join("\n"))?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(name) = &cli.clause {
        return show_clause(name);
    }
    let report = Report::make(cli.size, cli.part, |line| eprintln!("{line}"));
    if cli.json {
        eprintln!("{}", report.summary());
        print(&serde_json::to_string(&report)?)?;
    } else {
        for result in &report.clauses {
            print(&format!("{}\n", result.details()))?;
        }
        print(&report.summary())?;
    }
    Ok(ExitCode::from(u8::from(!report.ok)))
}

fn show_clause(name: &str) -> anyhow::Result<ExitCode> {
    let clause = CLAUSES.iter().find(|clause| clause.name == name);
    let clause = clause.with_context(|| {
        format!("unknown clause `{name}`: `scripts/sim --model --list` shows all clauses")
    })?;
    let result = leave_out(clause);
    print(&result.details())?;
    Ok(ExitCode::from(u8::from(result.counterexample_steps.is_none())))
}

/// A closed or full standard output is an error, not a panic.
fn print(text: &str) -> anyhow::Result<()> {
    writeln!(std::io::stdout(), "{text}").context("can't write to standard output")
}
