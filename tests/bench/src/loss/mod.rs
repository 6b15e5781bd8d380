//! Measures false alarms: how often each detection method reports a working line with packet loss as Down, and how long each method needs
//! to detect a dead line. All of it runs in virtual time, with the real probe code.
//!
//! The defaults were chosen with these results: see [`TOLERATED_LINES`].

mod bad_lines;
mod detection;
mod network;

use arbiter_lab::fast;
use detection::{FalseAlarms, Method};
use network::{Bursts, Line};
use serde::Serialize;

/// The version of the JSON. It increases when a field changes its meaning or is removed.
const FORMAT: u32 = 1;

/// The number of cuts for each method and line.
const CUTS: u64 = 200;

const fn line(name: &'static str, loss_percent: f64, rtt_ms: u64) -> Line {
    Line { name, loss_percent, bursts: None, rtt_ms, jitter_ms: rtt_ms / 5 }
}

/// A line with a burst every ten seconds on average, which also loses 0.1 % of the other packets.
const fn bursty(name: &'static str, length_ms: f64) -> Line {
    let bursts = Some(Bursts { length_ms, apart_ms: 10_000.0 });
    Line { bursts, ..line(name, 0.1, 20) }
}

const LINES: [Line; 8] = [
    line("clean, 20 ms", 0.0, 20),
    line("1 % each way, 20 ms", 1.0, 20),
    line("3 % each way, 20 ms", 3.0, 20),
    line("1 % each way, 80 ms", 1.0, 80),
    line("3 % each way, 80 ms", 3.0, 80),
    bursty("bursts of 20 ms", 20.0),
    bursty("bursts of 50 ms", 50.0),
    bursty("bursts of 100 ms", 100.0),
];

const fn probe(interval_ms: u64, fall: u32, timeout_min_ms: u64, timeout_max_ms: u64) -> Method {
    Method::Probe { interval_ms, fall, timeout_min_ms, timeout_max_ms }
}

const METHODS: [(&str, Method); 6] = [
    (DEFAULTS, probe(100, 2, 20, 500)),
    ("100 ms, fall 1", probe(100, 1, 20, 500)),
    ("100 ms, fall 3", probe(100, 3, 20, 500)),
    ("200 ms, fall 2", probe(200, 2, 20, 500)),
    ("20 ms, fall 4 (`fast`)", probe(fast::INTERVAL_MS, fast::FALL, fast::TIMEOUT_MS.0, fast::TIMEOUT_MS.1)),
    ("three pings (the old script)", Method::ThreePings),
];

const DEFAULTS: &str = "100 ms, fall 2 (defaults)";

/// On these lines, the defaults must not cause a single false alarm in a hundred hours.
const TOLERATED_LINES: [&str; 4] =
    ["clean, 20 ms", "1 % each way, 20 ms", "3 % each way, 20 ms", "1 % each way, 80 ms"];

/// The result of a method on a line.
#[derive(Debug, Clone, PartialEq, Serialize)]
struct Cell {
    line: &'static str,
    way: &'static str,
    /// The number of unnecessary failovers per hour.
    false_alarms_per_hour: f64,
    /// The part of the time in which the working line is reported as Down.
    down_permille: f64,
    /// The mean and the longest time from a cut to Down.
    noticed_ms: u64,
    noticed_ms_longest: u64,
}

/// The result of the study.
#[derive(Debug, Serialize)]
pub(crate) struct Study {
    format: u32,
    suite: &'static str,
    hours: u64,
    cuts: u64,
    cells: Vec<Cell>,
    bad_lines: Vec<bad_lines::Row>,
    /// Whether the defaults cause no false alarm on the lines that they must tolerate, and leave degraded links within the bounds.
    pub ok: bool,
}

/// Simulates every method on every line for so many virtual hours.
pub(crate) fn study(hours: u64) -> anyhow::Result<Study> {
    let mut cells = Vec::new();
    for (number, line) in (1_u64..).zip(LINES) {
        for (name, method) in METHODS {
            cells.push(cell(line, name, method, number, hours));
        }
    }
    let bad_lines = bad_lines::study(hours)?;
    let ok = false_alarms_of_defaults(&cells).is_empty() && !bad_lines.iter().any(bad_lines::Row::is_missed);
    Ok(Study { format: FORMAT, suite: "loss", hours, cuts: CUTS, cells, bad_lines, ok })
}

fn cell(line: Line, name: &'static str, method: Method, seed: u64, hours: u64) -> Cell {
    let FalseAlarms { downs, down_ms } = method.false_alarms(line, seed, hours);
    let delays: Vec<u64> = (0..CUTS).map(|cut| method.delay(line, seed * CUTS + cut)).collect();
    let whole_ms = to_f64(hours * 3_600_000);
    Cell {
        line: line.name,
        way: name,
        false_alarms_per_hour: f64::from(downs) / to_f64(hours),
        down_permille: 1_000.0 * to_f64(down_ms) / whole_ms,
        noticed_ms: delays.iter().sum::<u64>() / CUTS,
        noticed_ms_longest: delays.iter().copied().max().unwrap_or(0),
    }
}

/// The cells with a false alarm of the defaults on a line that they must tolerate.
fn false_alarms_of_defaults(cells: &[Cell]) -> Vec<&Cell> {
    let judged = |cell: &&Cell| cell.way == DEFAULTS && TOLERATED_LINES.contains(&cell.line);
    cells.iter().filter(judged).filter(|cell| cell.false_alarms_per_hour > 0.0).collect()
}

/// Exact for all numbers of virtual hours.
fn to_f64(count: u64) -> f64 {
    f64::from(u32::try_from(count / 1_000).unwrap_or(u32::MAX)) * 1_000.0
        + f64::from(u32::try_from(count % 1_000).unwrap_or(0))
}

impl Study {
    /// The summary in one line.
    pub fn summary(&self) -> String {
        let of = format!("{} virtual hours a cell, {} cells", self.hours, self.cells.len());
        if let Some(missed) = self.bad_lines.iter().find(|row| row.is_missed()) {
            return format!("{of}: beyond its bound: {}: {}", missed.what, missed.value);
        }
        match false_alarms_of_defaults(&self.cells).first() {
            None => format!(
                "{of}: the defaults raise no false alarm on the {} lines that they must bear",
                TOLERATED_LINES.len()
            ),
            Some(cell) => format!(
                "{of}: on the line `{}` the defaults raise {:.2} false alarms an hour",
                cell.line, cell.false_alarms_per_hour
            ),
        }
    }

    /// Three tables: the false alarms, the time to detect a cut, and degraded links.
    pub fn markdown(&self) -> String {
        let mut text = format!("False alarms an hour, over {} virtual hours each:\n\n", self.hours);
        text += &self.table(|cell| match cell.false_alarms_per_hour {
            none if none <= 0.0 => "0".to_owned(),
            few if few < 10.0 => format!("{few:.2}"),
            many => format!("{many:.0}"),
        });
        text += &format!("\nFrom a cut to Down, in ms: the mean of {} cuts, and the longest:\n\n", self.cuts);
        text += &self.table(|cell| format!("{}, {}", cell.noticed_ms, cell.noticed_ms_longest));
        text += "\nA route with two lines, whose round trip is 20 ms:\n\n| case | result | bound |\n|---|---:|---:|\n";
        for bad_lines::Row { what, value, bound } in &self.bad_lines {
            text += &format!(
                "| {what} | {value} | {} |\n",
                bound.map(|it| format!("≤ {it}")).unwrap_or_default()
            );
        }
        text
    }

    fn table(&self, words: impl Fn(&Cell) -> String) -> String {
        let mut text = String::from("| line |");
        text += &METHODS.map(|(name, _)| format!(" {name} |")).concat();
        text += &format!("\n|---|{}\n", "---:|".repeat(METHODS.len()));
        for row in self.cells.chunks(METHODS.len()) {
            let name = row.first().map_or("", |cell| cell.line);
            let cells = row.iter().map(|cell| format!(" {} |", words(cell)));
            text += &format!("| {name} |{}\n", cells.collect::<String>());
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_false_alarms_of_the_defaults_fail_the_study() {
        let cell = |line, way, false_alarms_per_hour| Cell {
            line,
            way,
            false_alarms_per_hour,
            down_permille: 0.0,
            noticed_ms: 250,
            noticed_ms_longest: 300,
        };
        assert!(
            false_alarms_of_defaults(&[
                cell(TOLERATED_LINES[1], DEFAULTS, 0.0),
                cell(TOLERATED_LINES[1], "100 ms, fall 1", 9.0)
            ])
            .is_empty()
        );
        assert!(false_alarms_of_defaults(&[cell("bursts of 100 ms", DEFAULTS, 9.0)]).is_empty());
        assert_eq!(false_alarms_of_defaults(&[cell(TOLERATED_LINES[1], DEFAULTS, 0.01)]).len(), 1);
    }

    #[test]
    fn all_names_exist_and_the_table_has_a_row_for_each_line() {
        for name in TOLERATED_LINES {
            assert!(LINES.iter().any(|line| line.name == name), "{name}");
        }
        assert!(METHODS.iter().any(|(name, _)| *name == DEFAULTS));
        let study = study(1).unwrap();
        let text = study.markdown();
        for line in LINES {
            assert_eq!(text.matches(&format!("| {} |", line.name)).count(), 2, "{text}");
        }
        assert!(study.ok, "{text}");
        // A shorter window must cause more alarms. This shows that the simulation uses the settings.
        let alarms = |way: &str| -> f64 {
            study.cells.iter().filter(|cell| cell.way == way).map(|cell| cell.false_alarms_per_hour).sum()
        };
        assert!(alarms("100 ms, fall 1") > alarms(DEFAULTS), "{text}");
        assert!(alarms(DEFAULTS) > alarms("100 ms, fall 3"), "{text}");
    }
}
