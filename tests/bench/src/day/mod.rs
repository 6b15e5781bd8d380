//! Measures an ordinary day in the lab's network: each row with static routes, with Route Arbiter and with keepalived.
//!
//! Each lab is a separate process (`arbiter-lab net day`), and several run at the same time.

mod results;
mod table;
mod targets;

use crate::document;
use crate::labs::{Job, Labs, chosen, word};
use arbiter_lab::net::{Column, Row};
use arbiter_lab::output::{print, print_json};
use clap::{Args, ValueEnum};
use results::Results;
use std::cmp::Reverse;
use std::path::PathBuf;
use std::process::ExitCode;
use table::Report;
pub(crate) use table::{counted, seconds};

#[derive(Debug, Args)]
pub(crate) struct DayArgs {
    /// Measure the table of BGP: its two columns, and some more rows
    #[arg(long)]
    bgp: bool,
    /// Measure only this row. Can be repeated
    #[arg(long, value_enum)]
    row: Vec<Row>,
    /// Measure only this column. Can be repeated
    #[arg(long, value_enum)]
    column: Vec<Column>,
    #[command(flatten)]
    labs: Labs,
    /// Give the routers stateful firewalls in all rows
    #[arg(long, conflicts_with = "write")]
    firewalls: bool,
    /// Leave `subnets` out of the routes, as in a policy from an earlier release
    #[arg(long, conflicts_with = "write")]
    without_subnets: bool,
    /// Print one line of JSON to standard output instead of the table
    #[arg(long)]
    json: bool,
    /// Write the table of all results in the file into this document, between its marks
    #[arg(long, value_name = "FILE", requires = "results")]
    write: Option<PathBuf>,
    /// Keep the results in this file. A new result replaces that of the same row and column
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Run nothing; show and evaluate the results in the file
    #[arg(long, requires = "results")]
    no_runs: bool,
}

impl DayArgs {
    fn job(&self, row: Row, column: Column) -> Job<(Row, Column)> {
        let mut options = vec![format!("--row={}", word(&row)), format!("--column={}", word(&column))];
        options.extend(self.firewalls.then(|| "--firewalls".to_owned()));
        options.extend(self.without_subnets.then(|| "--without-subnets".to_owned()));
        Job { key: (row, column), name: format!("{}.{}", word(&row), word(&column)), options }
    }

    /// Replaces these results. A lab that fails leaves none.
    async fn measure(&self, rows: &[Row], columns: &[Column], results: &mut Results) -> anyhow::Result<()> {
        let mut jobs: Vec<_> =
            rows.iter().flat_map(|row| columns.iter().map(|column| self.job(*row, *column))).collect();
        // The short ones fill the gaps at the end.
        jobs.sort_by_key(|job| Reverse(job.key.0.lasts()));

        for (cell, measured) in self.labs.measure("day", jobs, table::cell).await? {
            match measured {
                Some(measured) => results.0.insert(cell, measured),
                None => results.0.remove(&cell),
            };
        }
        Ok(())
    }
}

/// Measures, shows and evaluates the chosen rows. The exit code is 0 only if Route Arbiter has reached each target, and no result is missing.
///
/// # Errors
/// A file can't be read or written.
pub(crate) async fn day(args: &DayArgs) -> anyhow::Result<ExitCode> {
    let rows = chosen(&args.row, all_rows(args.bgp));
    let columns = chosen(&args.column, all_columns(args.bgp));
    let mut results = match &args.results {
        Some(file) => Results::read(file)?,
        None => Results::default(),
    };

    if !args.no_runs {
        args.measure(&rows, &columns, &mut results).await?;
        if let Some(file) = &args.results {
            results.write(file)?;
        }
    }

    let report = Report::of(&results, &rows, &columns);
    if args.json {
        print_json(&report)?;
    } else {
        print(&report.markdown())?;
    }
    eprintln!("bench: {}", report.summary());

    if let Some(path) = &args.write {
        document::put(path, if args.bgp { "day --bgp" } else { "day" }, &whole_table(&results, args.bgp))?;
    }
    Ok(if report.ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn all_rows(bgp: bool) -> Vec<Row> {
    Row::value_variants().iter().copied().filter(|row| bgp || !row.needs_bgp()).collect()
}

fn all_columns(bgp: bool) -> Vec<Column> {
    Column::value_variants().iter().copied().filter(|column| column.is_bgp() == bgp).collect()
}

fn whole_table(results: &Results, bgp: bool) -> String {
    Report::of(results, &all_rows(bgp), &all_columns(bgp)).markdown()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn the_published_table_is_that_of_the_published_results() {
        let docs = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs"));
        let results = Results::read(&docs.join("../tests/bench/results/day.jsonl")).unwrap();

        for (bgp, page) in [(false, "benchmarks.md"), (true, "internals/results.md")] {
            let page = std::fs::read_to_string(docs.join(page)).unwrap();
            assert_eq!(Report::of(&results, &all_rows(bgp), &all_columns(bgp)).missing, 0);
            assert!(
                page.contains(&whole_table(&results, bgp)),
                "run `scripts/bench day --no-runs --write`, also with `--bgp`"
            );
        }
    }
}
