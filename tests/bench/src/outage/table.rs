//! The tables, one for each fault with a line for each tool, and the evaluation.

use super::bounds;
use super::cells::{BY_HAND, COMPARED_FAULTS, Cell, EC2_TIMES, OURS};
use super::results::{FORMAT, Results, Run};
use serde::Serialize;

/// The maximum number of cells with missing runs that are listed.
const NAMED_MOST: usize = 5;

/// The summary of all runs of a cell.
#[derive(Debug, Serialize)]
pub(super) struct Line {
    pub peer: &'static str,
    pub router: &'static str,
    pub fault: &'static str,
    pub ec2_ms: u64,
    #[serde(skip)]
    pub cell: Cell,
    pub runs: usize,
    /// The outages from a private subnet to the data centre and back, and the limit for their median.
    pub round_trip_ms: Option<Spread>,
    pub most_round_trip_ms: Option<u64>,
    /// The outages from a private subnet to the data centre.
    pub to_site_ms: Option<Spread>,
    /// The shortest possible outage with the settings, and the limit for the median. Only for Route Arbiter.
    pub least_ms: Option<u64>,
    pub most_ms: Option<u64>,
    /// The median of the other measurement, if this one differs too much.
    pub elsewhere_ms: Option<u64>,
    /// Runs whose outage had not ended at the end of the run. It counts with its duration until then.
    pub open: usize,
    /// The medians from the fault to the first call, and to its effect.
    pub called_after_ms: Option<u64>,
    pub moved_after_ms: Option<u64>,
    /// The sum of all runs.
    pub wrong_moves: u64,
    pub runs_with_wrong_moves: usize,
    pub healthy_stopped: u64,
    /// The highest number in any run.
    pub writers_at_once: u64,
    /// With one tunnel: the runs in which both gateways had keys at the same time.
    pub runs_with_keys_on_both: usize,
}

/// The median, the minimum and the maximum in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Spread {
    pub median: u64,
    pub shortest: u64,
    pub longest: u64,
}

/// The result of the study.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    format: u32,
    suite: &'static str,
    pub cells: Vec<Line>,
    /// Everything that is wrong or missing. Empty if all requirements are met.
    pub trouble: Vec<String>,
    /// Whether all requirements are met.
    pub ok: bool,
    judged: bool,
    /// The number of cells with which Route Arbiter was compared.
    compared: usize,
    /// The highest number of labs that ran at the same time.
    labs: u8,
}

/// The median. With an even number of values, the mean of the two in the middle.
fn median(mut values: Vec<u64>) -> Option<u64> {
    values.sort_unstable();
    let upper = values.get(values.len() / 2)?;
    let lower = values.get(values.len().saturating_sub(1) / 2)?;
    Some(lower.midpoint(*upper))
}

fn spread(values: Vec<u64>) -> Option<Spread> {
    let (shortest, longest) = (*values.iter().min()?, *values.iter().max()?);
    Some(Spread { median: median(values)?, shortest, longest })
}

impl Line {
    fn of(cell: Cell, runs: &[&Run]) -> Self {
        let all = |value: fn(&Run) -> u64| runs.iter().map(|run| value(run)).collect::<Vec<_>>();
        let some = |value: fn(&Run) -> Option<u64>| runs.iter().filter_map(|run| value(run)).collect();
        let to_site_ms = spread(all(|run| run.to_site_ms));
        Self {
            peer: cell.peer.name,
            router: cell.router.name,
            fault: cell.fault.name,
            ec2_ms: cell.ec2_ms,
            cell,
            runs: runs.len(),
            round_trip_ms: spread(some(|run| run.round_trip_ms)),
            most_round_trip_ms: bounds::most_round_trip_ms(cell),
            to_site_ms,
            least_ms: bounds::least_ms(cell),
            most_ms: bounds::most_ms(cell),
            elsewhere_ms: to_site_ms.and_then(|it| bounds::differs_from_elsewhere(cell, it.median)),
            open: runs.iter().filter(|run| run.to_site_open || run.round_trip_open).count(),
            called_after_ms: median(some(|run| run.called_after_ms)),
            moved_after_ms: median(some(|run| run.moved_after_ms)),
            wrong_moves: all(|run| run.wrong_moves).iter().sum(),
            runs_with_wrong_moves: runs.iter().filter(|run| run.wrong_moves > 0).count(),
            runs_with_keys_on_both: runs.iter().filter(|run| run.both_had_keys).count(),
            healthy_stopped: all(|run| run.healthy_stopped).iter().sum(),
            writers_at_once: all(|run| run.writers_at_once).into_iter().max().unwrap_or(0),
        }
    }

    fn row(&self) -> String {
        let ms = |value: Option<u64>| value.map_or("–".to_owned(), |ms| ms.to_string());
        let spread = |spread: Option<Spread>| {
            spread.map_or("–".to_owned(), |it| format!("{} ({}–{})", it.median, it.shortest, it.longest))
        };
        let open = match self.open {
            0 => String::new(),
            open => format!(", {open} not ended"),
        };
        if self.cell.has_one_tunnel() {
            let Self { cell, runs, wrong_moves, runs_with_keys_on_both: both, .. } = self;
            let (fault, title, outage) = (cell.fault.title, cell.title(), spread(self.round_trip_ms));
            return format!("| {fault} | {title} | {runs} | {outage}{open} | {wrong_moves} | {both} |\n");
        }
        let least = self.least_ms.map_or(String::new(), |least| format!(", floor {least}"));
        let most = |most: Option<u64>| most.map_or(String::new(), |most| format!(", at most {most}"));
        let wrong_moves = match self.wrong_moves {
            0 => "0".to_owned(),
            count => format!("{count} in {} runs", self.runs_with_wrong_moves),
        };
        format!(
            "| {} | {} | {}{} | {}{open}{least}{} | {} | {} | {wrong_moves} | {} | {} |\n",
            self.cell.title(),
            self.runs,
            spread(self.round_trip_ms),
            most(self.most_round_trip_ms),
            spread(self.to_site_ms),
            most(self.most_ms),
            ms(self.called_after_ms),
            ms(self.moved_after_ms),
            self.healthy_stopped,
            self.writers_at_once,
        )
    }
}

impl Report {
    /// The report for these cells, each of which needs so many runs. If `judged` is false, only missing runs count: a single run on a busy
    /// machine proves nothing else.
    pub fn of(results: &Results, cells: &[Cell], runs: usize, judged: bool) -> Self {
        let lines: Vec<_> = cells.iter().map(|cell| Line::of(*cell, &results.of(cell))).collect();
        let mut trouble = Vec::new();
        let short: Vec<_> = lines.iter().filter(|line| line.runs < runs).collect();
        if short.len() > NAMED_MOST {
            trouble.push(format!("{} combinations have fewer than {runs} runs", short.len()));
        } else {
            let words = |line: &&Line| {
                format!(
                    "{} with {} has only {} of {runs} runs",
                    line.cell.title(),
                    line.cell.condition(),
                    line.runs
                )
            };
            trouble.extend(short.iter().map(words));
        }
        for line in lines.iter().filter(|line| judged && line.cell.is_ours()) {
            if line.wrong_moves + line.healthy_stopped > 0 {
                trouble.push(format!(
                    "{} made {} wrong moves and stopped {} healthy gateways with {}",
                    line.peer,
                    line.wrong_moves,
                    line.healthy_stopped,
                    line.cell.condition()
                ));
            }
            let limits = [(line.to_site_ms, line.most_ms), (line.round_trip_ms, line.most_round_trip_ms)];
            for (took, most_ms) in limits.into_iter().filter_map(|(took, most)| Some((took?.median, most?))) {
                if took > most_ms {
                    let (title, fault) = (line.cell.title(), line.cell.condition());
                    trouble.push(format!(
                        "{title}: {took} ms with {fault}, but at most {most_ms} ms are allowed"
                    ));
                }
            }
        }
        let (compared, behind) = if judged { behind(&lines) } else { (0, Vec::new()) };
        trouble.extend(behind);
        let labs = results.0.iter().map(|run| run.labs).max().unwrap_or(0);
        Self {
            format: FORMAT,
            suite: "outage",
            ok: trouble.is_empty(),
            trouble,
            cells: lines,
            judged,
            compared,
            labs,
        }
    }

    pub fn markdown(&self) -> String {
        let mut text = String::new();
        let mut fault = String::new();
        let (shared, others): (Vec<_>, Vec<_>) =
            self.cells.iter().partition(|line| line.cell.has_one_tunnel());
        for line in others {
            if line.cell.condition() != fault {
                fault = line.cell.condition();
                let slow = if line.cell.has_slow_ec2() { ", with a slow EC2" } else { "" };
                text += &format!(
                    "\n**{}{slow}** (`{fault}`)\n\n\
                     | | runs | there and back, ms | to the data centre, ms | first call after, ms | route moved after, ms \
                     | wrong moves | healthy gateways stopped | writers at once |\n\
                     |---|---:|---:|---:|---:|---:|---:|---:|---:|\n",
                    line.cell.fault.title
                );
            }
            text += &line.row();
        }
        if !shared.is_empty() {
            text += "\n**One tunnel and one address** (`one-tunnel`, `one-tunnel-late`, `one-tunnel-private`)\n\n\
                     | | | runs | there and back, ms | needless moves | runs with keys on both gateways |\n\
                     |---|---|---:|---:|---:|---:|\n";
            text.extend(shared.into_iter().map(Line::row));
        }
        let apart =
            self.cells.iter().filter_map(|line| Some((line, line.to_site_ms?.median, line.elsewhere_ms?)));
        let apart: Vec<_> = apart
            .map(|(line, median, elsewhere)| {
                format!("{} / `{}` ({median} ms here, {elsewhere} there)", line.cell.peer.title, line.fault)
            })
            .collect();
        if !apart.is_empty() {
            text += &format!("\nFar from what was measured elsewhere: {}.\n", apart.join("; "));
        }
        text.trim_start().to_owned()
    }

    /// The text for the document.
    pub fn page(&self) -> String {
        format!("{}\n{}", self.markdown(), self.summary())
    }

    /// The summary in one line.
    pub fn summary(&self) -> String {
        let runs: usize = self.cells.iter().map(|line| line.runs).sum();
        let how = format!("{runs} runs in {} cells, up to {} labs side by side", self.cells.len(), self.labs);
        if self.ok && !self.judged {
            format!("{how}, not evaluated.")
        } else if self.ok {
            let ahead = match self.compared {
                0 => "no other tool ran with two tunnels".to_owned(),
                peers => format!("it was ahead in each of {peers} comparisons with two tunnels"),
            };
            format!("{how}: Route Arbiter moved nothing wrongly; {ahead}.")
        } else {
            format!("{how}. FAILED: {}.", self.trouble.join("; "))
        }
    }
}

/// Finds other tools that are not slower than Route Arbiter with its defaults. A manual call does not count. Also returns the number of
/// compared cells.
fn behind(lines: &[Line]) -> (usize, Vec<String>) {
    let (mut compared, mut trouble) = (0, Vec::new());
    for compared_with in COMPARED_FAULTS.into_iter().flat_map(|fault| EC2_TIMES.map(|ms| (fault, ms))) {
        let of_fault = || {
            lines
                .iter()
                .filter(|line| (line.fault, line.ec2_ms) == compared_with && !line.cell.has_one_tunnel())
        };
        let Some(ours) = of_fault().find(|line| line.peer == OURS).and_then(|line| line.to_site_ms) else {
            continue;
        };
        for line in of_fault().filter(|line| !line.cell.is_ours() && line.peer != BY_HAND) {
            let Some(theirs) = line.to_site_ms else { continue };
            compared += 1;
            if theirs.median <= ours.median {
                let (theirs, ours, fault) = (theirs.median, ours.median, line.cell.condition());
                trouble.push(format!(
                    "{} is not slower than Route Arbiter with {fault}: {theirs} ms, compared with {ours} ms",
                    line.peer
                ));
            }
        }
    }
    (compared, trouble)
}

#[cfg(test)]
mod tests {
    use super::super::cells::{PLAIN, chosen};
    use super::super::results::example;
    use super::*;

    fn report(runs: Vec<Run>) -> Report {
        let cells = chosen(&["ours", "keepalived-best", "by-hand"], &[PLAIN], &["tunnel-cut"]);
        Report::of(&Results(runs), &cells, 1, true)
    }

    fn runs(ours: u64, theirs: u64) -> Vec<Run> {
        let all = [("ours", ours), ("keepalived-best", theirs), ("by-hand", 180)];
        all.map(|(peer, ms)| example(peer, "tunnel-cut", ms)).to_vec()
    }

    #[test]
    fn being_faster_than_every_other_tool_is_ok_and_a_manual_call_does_not_count() {
        let report = report(runs(400, 600));
        assert!(report.ok, "{:?}", report.trouble);
        assert!(report.summary().contains("in each of 1 comparisons"), "{}", report.summary());
        let text = report.markdown();
        assert!(
            text.contains("| Route Arbiter, without detours | 1 | 7000 (7000–7000) | 400 (400–400), floor 350, at most 500 | 280"),
            "{text}"
        );
    }

    #[test]
    fn a_quick_run_needs_only_its_measurements() {
        let cells = chosen(&["ours", "by-hand"], &[PLAIN], &["tunnel-cut"]);
        let slow = Run { wrong_moves: 1, ..example("ours", "tunnel-cut", 900) };
        assert!(!Report::of(&Results(vec![slow.clone()]), &cells, 1, false).ok);
        assert!(Report::of(&Results(vec![slow, example("by-hand", "tunnel-cut", 180)]), &cells, 1, false).ok);
    }

    #[test]
    fn a_faster_tool_a_missing_run_and_a_wrong_move_are_failures() {
        assert!(report(runs(490, 480)).trouble[0].contains("keepalived-best is not slower"));
        assert!(
            report(runs(501, 600)).trouble[0]
                .contains("Route Arbiter, without detours: 501 ms with tunnel-cut, but at most 500 ms")
        );
        let mut without = runs(400, 600);
        without.remove(1);
        assert!(
            report(without).trouble[0]
                .contains("keepalived at its best with tunnel-cut has only 0 of 1 runs")
        );
        let none = Report::of(&Results::default(), &chosen(&[], &[PLAIN], &[]), 20, true);
        assert_eq!(none.trouble, ["41 combinations have fewer than 20 runs"]);
        for spoil in [|run: &mut Run| run.wrong_moves = 1, |run: &mut Run| run.healthy_stopped = 1] {
            let mut wrong = runs(400, 600);
            spoil(&mut wrong[0]);
            assert!(!report(wrong).ok);
            // Wrong moves of other tools are only shown.
            let mut theirs = runs(400, 600);
            spoil(&mut theirs[1]);
            assert!(report(theirs).ok);
        }
    }

    #[test]
    fn the_median_of_an_even_number_of_values_is_between_the_middle_two() {
        assert_eq!(median(vec![4, 1, 3, 2]), Some(2));
        assert_eq!(median(vec![9, 1, 5]), Some(5));
        assert_eq!(median(Vec::new()), None);
        assert_eq!(spread(vec![3, 1]), Some(Spread { median: 2, shortest: 1, longest: 3 }));
    }
}
