//! The most important outages there and back, for `docs/benchmarks.md`.

use super::cells::{BAD_LINES, COMPARED_FAULTS, Cell, EC2_TIMES, PLANNED, SILENT_EC2};
use super::table::Line;

/// A fault, and the title of its column.
type Column = (&'static str, &'static str);

const CUT: Column = (COMPARED_FAULTS[0], "a tunnel is cut");
const SILENT: Column = (SILENT_EC2, "the same while EC2 answers nothing");
const CRASH: Column = (COMPARED_FAULTS[1], "a gateway dies");
const REBOOT: Column = (PLANNED[0], "a gateway reboots");
const CHANGES: Column = (PLANNED[1], "drain, switchover and back");
const LOSSES: [Column; 2] = [(BAD_LINES[0], "a tunnel loses 20 % each way"), (BAD_LINES[1], "10 % each way")];

/// A table for each time of EC2, and one for degraded links.
pub(super) fn tables(lines: &[Line]) -> String {
    let [quick, slow] = EC2_TIMES;
    [
        table(lines, "EC2 takes", quick, &[CUT, SILENT, CRASH, REBOOT, CHANGES]),
        table(lines, "EC2 takes", slow, &[CUT, CRASH, REBOOT, CHANGES]),
        table(lines, "until the last lost packet; EC2 takes", quick, &LOSSES),
    ]
    .join("\n")
}

/// A row for each tool and kind of router that was measured with the fault of the first column.
fn table(lines: &[Line], corner: &str, ec2_ms: u64, columns: &[Column]) -> String {
    let titles: String = columns.iter().map(|(_, title)| format!(" {title} |")).collect();
    let seconds = ec2_ms as f64 / 1_000.0;
    let mut text = format!("| {corner} {seconds} s |{titles}\n|---|{}\n", "---:|".repeat(columns.len()));
    let measured = |fault: &'static str| {
        let lines = lines.iter().filter(move |it| (it.fault, it.ec2_ms) == (fault, ec2_ms));
        lines
            .filter(|it| !it.cell.has_one_tunnel())
            .filter_map(|it| Some((it.cell, it.round_trip_ms?.median)))
    };
    for (row, _) in columns.iter().take(1).flat_map(|(fault, _)| measured(fault)) {
        let is_of_row = |(cell, _): &(Cell, u64)| (cell.peer, cell.router) == (row.peer, row.router);
        let median = |(fault, _): &Column| match measured(fault).find(is_of_row) {
            None => " – |".to_owned(),
            Some((_, 0)) => " 0 |".to_owned(),
            Some((_, ms)) => format!(" {:.2} s |", ms as f64 / 1_000.0),
        };
        text += &format!("| {} |{}\n", row.title(), columns.iter().map(median).collect::<String>());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::cells::chosen;
    use super::super::results::{Results, Run, example};
    use super::super::table::Report;
    use super::*;

    #[test]
    fn each_time_of_ec2_has_its_own_table_and_comparison() {
        let run = |(peer, ec2_ms, ms)| Run {
            router: "bfd-50".to_owned(),
            ec2_ms,
            round_trip_ms: Some(ms),
            ..example(peer, "tunnel-cut", ms)
        };
        let other = "keepalived-best";
        let runs = [("ours", 150, 200), (other, 150, 210), ("ours", 2_000, 240), (other, 2_000, 2_500)];
        let cells = chosen(&["ours", other], &["bfd-50"], &["tunnel-cut"]);
        let report = Report::of(&Results(runs.map(run).into()), &cells, 1, true);
        assert!(report.ok, "{:?}", report.trouble);
        let text = tables(&report.cells);
        let (quick, slow) = text.split_once("EC2 takes 2 s").unwrap();
        assert!(quick.contains("| keepalived at its best, routers with BFD at 50 ms | 0.21 s |"), "{text}");
        assert!(slow.contains("| Route Arbiter, routers with BFD at 50 ms | 0.24 s | – |"), "{text}");
    }
}
