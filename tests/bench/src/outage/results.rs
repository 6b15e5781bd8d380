//! The results file, with a line of JSON for each run.

use super::cells::{Cell, PLAIN};
use crate::nodes::EC2_LATENCY_MS;
use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::io::Write;
use std::path::Path;

/// The version of the JSON. It increases when a field changes its meaning or is removed.
pub(super) const FORMAT: u32 = 1;

/// The result of a run as printed by `arbiter-lab net race`, with the conditions of the run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run {
    #[serde(default = "format")]
    pub format: u32,
    /// The number of labs that ran at the same time.
    #[serde(default)]
    pub labs: u8,
    pub peer: String,
    #[serde(default = "plain")]
    pub router: String,
    pub fault: String,
    /// How long EC2 took to change a route.
    #[serde(default = "quick_ec2")]
    pub ec2_ms: u64,
    /// Older runs did not measure it.
    pub round_trip_ms: Option<u64>,
    #[serde(default)]
    pub round_trip_open: bool,
    pub to_site_ms: u64,
    pub to_site_open: bool,
    pub to_vpc_ms: u64,
    pub to_vpc_open: bool,
    pub called_after_ms: Option<u64>,
    pub moved_after_ms: Option<u64>,
    pub wrong_moves: u64,
    pub healthy_stopped: u64,
    pub writers_at_once: u64,
    pub away_at_end: u64,
    #[serde(default)]
    pub both_had_keys: bool,
    pub calls: Vec<String>,
}

const fn format() -> u32 {
    FORMAT
}

const fn quick_ec2() -> u64 {
    EC2_LATENCY_MS
}

fn plain() -> String {
    PLAIN.to_owned()
}

/// All runs in a file.
#[derive(Debug, Default)]
pub(super) struct Results(pub Vec<Run>);

impl Results {
    /// Reads the file. If it doesn't exist, there are no runs.
    pub fn read(file: &Path) -> anyhow::Result<Self> {
        let text = match std::fs::read_to_string(file) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Self::default()),
            Err(error) => return Err(error).with_context(|| format!("{} can't be read", file.display())),
        };
        let mut runs = Vec::new();
        for (number, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            let run: Run = serde_json::from_str(line)
                .with_context(|| format!("{}:{} is not a valid result", file.display(), number + 1))?;
            anyhow::ensure!(run.format == FORMAT, "{} has format {}", file.display(), run.format);
            runs.push(run);
        }
        Ok(Self(runs))
    }

    pub fn of(&self, cell: &Cell) -> Vec<&Run> {
        let of_cell = [cell.peer.name, cell.router.name, cell.fault.name];
        let mine = |run: &&Run| [&run.peer, &run.router, &run.fault].map(String::as_str) == of_cell;
        self.0.iter().filter(mine).filter(|run| run.ec2_ms == cell.ec2_ms).collect()
    }
}

/// Appends a run with a single write, because several processes may do so.
pub(super) fn append(file: &Path, run: &Run) -> anyhow::Result<()> {
    let line = serde_json::to_string(run)? + "\n";
    let mut file = std::fs::File::options()
        .create(true)
        .append(true)
        .open(file)
        .with_context(|| format!("{} can't be written", file.display()))?;
    Ok(file.write_all(line.as_bytes())?)
}

#[cfg(test)]
pub(super) fn example(peer: &str, fault: &str, to_site_ms: u64) -> Run {
    Run {
        format: FORMAT,
        labs: 1,
        peer: peer.to_owned(),
        router: plain(),
        fault: fault.to_owned(),
        ec2_ms: quick_ec2(),
        round_trip_ms: Some(7_000),
        round_trip_open: false,
        to_site_ms,
        to_site_open: false,
        to_vpc_ms: 7_000,
        to_vpc_open: false,
        called_after_ms: Some(to_site_ms.saturating_sub(120)),
        moved_after_ms: Some(to_site_ms.saturating_sub(45)),
        wrong_moves: 0,
        healthy_stopped: 0,
        writers_at_once: 1,
        away_at_end: 1,
        both_had_keys: false,
        calls: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::cells::chosen;
    use super::*;

    #[test]
    fn appended_runs_can_be_read_and_errors_have_line_numbers() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("x.jsonl");
        assert!(Results::read(&file).unwrap().0.is_empty());
        append(&file, &example("ours", "tunnel-cut", 400)).unwrap();
        append(&file, &example("ours", "line-cut", 0)).unwrap();
        let results = Results::read(&file).unwrap();
        assert_eq!(results.of(&chosen(&["ours"], &[PLAIN], &["tunnel-cut"])[0]).len(), 1);
        std::fs::write(&file, "{\"format\":1}\n").unwrap();
        assert!(format!("{:#}", Results::read(&file).unwrap_err()).contains("x.jsonl:1"));
    }
}
