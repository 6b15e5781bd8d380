//! The results beside their targets, as a table and as JSON.

use super::results::Results;
use super::targets::{self, LINE_FULL, Miss, UNTOUCHED_MS, worst_connections, worst_loss_ms};
use arbiter_lab::net::{Column, Connections, Measured, Row, Severity};
use clap::ValueEnum;
use serde::Serialize;
use std::collections::BTreeSet;

/// A line that loses 20 % loses a packet of the call within this time. So a loss so close to the end has not ended.
const STILL_LOSING_MS: u64 = 1_000;

#[derive(Debug, Serialize)]
pub(super) struct Report<'a> {
    pub ok: bool,
    /// The number of results that were asked for, and are not there.
    pub missing: usize,
    columns: &'a [Column],
    rows: Vec<OfRow<'a>>,
}

#[derive(Debug, Serialize)]
struct OfRow<'a> {
    row: Row,
    to_reach: &'static str,
    /// What Route Arbiter has not reached.
    misses: BTreeSet<Miss>,
    /// One for each column.
    results: Vec<Option<&'a Measured>>,
}

impl<'a> OfRow<'a> {
    fn of(results: &'a Results, row: Row, columns: &[Column]) -> Self {
        let results: Vec<_> = columns.iter().map(|column| results.0.get(&(row, *column))).collect();
        let ours = results.iter().flatten().filter(|measured| measured.column.is_ours());
        let misses = ours.flat_map(|measured| targets::misses(measured)).collect();
        Self { row, to_reach: targets::words(row), misses, results }
    }

    fn markdown(&self) -> String {
        let input = self.row.to_possible_value().and_then(|value| value.get_help().map(ToString::to_string));
        let cells: Vec<_> =
            self.results.iter().map(|result| result.map_or_else(|| "–".to_owned(), cell)).collect();

        let mut target = self.to_reach.to_owned();
        if !self.misses.is_empty() {
            let misses: Vec<_> = self.misses.iter().map(|miss| miss.words()).collect();
            target += &format!(". **Missed**: {}", misses.join(", "));
        }
        format!("| {} | {} | {target} |\n", input.unwrap_or_default(), cells.join(" | "))
    }
}

impl<'a> Report<'a> {
    pub fn of(results: &'a Results, rows: &[Row], columns: &'a [Column]) -> Self {
        let rows: Vec<_> = rows.iter().map(|row| OfRow::of(results, *row, columns)).collect();
        let missing = rows.iter().flat_map(|row| &row.results).filter(|result| result.is_none()).count();
        let ok = missing == 0 && rows.iter().all(|row| row.misses.is_empty());
        Self { ok, missing, columns, rows }
    }

    pub fn markdown(&self) -> String {
        let titles: Vec<_> = self.columns.iter().map(|column| title(*column)).collect();
        let mut text = format!("| input | {} | to reach |\n", titles.join(" | "));
        text += &format!("|{}\n", "---|".repeat(titles.len() + 2));
        text.extend(self.rows.iter().map(OfRow::markdown));
        text
    }

    pub fn summary(&self) -> String {
        let missed = self.rows.iter().filter(|row| !row.misses.is_empty()).count();
        format!(
            "rows: {}, targets that Route Arbiter has missed: {missed}, missing results: {}",
            self.rows.len(),
            self.missing
        )
    }
}

const fn title(column: Column) -> &'static str {
    match column {
        Column::Static => "static routes",
        Column::Ours => "Route Arbiter",
        Column::Keepalived => "keepalived",
        Column::BgpBird => "routers with BIRD",
        Column::BgpFrr => "routers with FRR",
    }
}

/// A result in words: the traffic, the moves, and what people were told.
pub(super) fn cell(measured: &Measured) -> String {
    let mut parts = vec![traffic(measured)];
    if measured.moves > 0 {
        parts.push(counted(measured.moves, "move"));
    }
    if !measured.pages.is_empty() {
        let is_critical = measured.pages.iter().any(|page| page.urgency == Severity::Critical);
        parts.push(counted(measured.pages.len(), "page") + if is_critical { " (critical)" } else { "" });
    }
    if matches!(measured.row, Row::Backup | Row::Flood | Row::LimitedPings | Row::FarSite) {
        let shown =
            measured.alarms.iter().filter(|alarm| alarm.urgency > Severity::Info || alarm.code == LINE_FULL);
        parts.extend(shown.map(|alarm| format!("`{}`", alarm.code)));
    }
    parts.join("; ")
}

fn traffic(measured: &Measured) -> String {
    let Measured { private_1, private_2, counted_ms, .. } = measured;
    let Connections { new_ones_fail_ms, open_one_waits_ms } = worst_connections(measured);

    match measured.row {
        Row::Firewalls if new_ones_fail_ms <= UNTOUCHED_MS => "both subnets work".to_owned(),
        Row::Firewalls
        | Row::FirewallsBlip
        | Row::Pinned
        | Row::NodeKilled
        | Row::BirdKilled
        | Row::RouterShutsDown
        | Row::Damping => format!(
            "new connections fail for {}; the open one waits {}",
            seconds(new_ones_fail_ms),
            seconds(open_one_waits_ms)
        ),
        Row::SharedUplink | Row::LimitedPings | Row::FarSite | Row::Maintenance => {
            format!("{} lost", seconds(worst_loss_ms(measured)))
        }
        Row::FlappingLine => format!(
            "private-1 loses {} at the first, then {}; private-2 {}",
            seconds(private_1.lost_ms.saturating_sub(private_1.lost_later_ms)),
            seconds(private_1.lost_later_ms),
            seconds(private_2.lost_ms)
        ),
        Row::Backup | Row::Flood => {
            let share = (private_2.lost_ms + private_2.late_ms) as f64 / *counted_ms as f64;
            format!("{:.1} % of private-2's call lost or late", share * 100.0)
        }
        Row::IdleCut | Row::FullCut | Row::LanLost
            if private_1.longest_silence_ms + UNTOUCHED_MS >= *counted_ms =>
        {
            "private-1 stays cut off".to_owned()
        }
        Row::IdleCut | Row::FullCut | Row::LanLost => {
            format!("{} without a reply", seconds(private_1.longest_silence_ms))
        }
        Row::LossyLine | Row::LossyWithoutBfd if private_1.last_loss_ms + STILL_LOSING_MS >= *counted_ms => {
            "the loss goes on".to_owned()
        }
        Row::LossyLine | Row::LossyWithoutBfd => {
            format!("the last loss after {}", seconds(private_1.last_loss_ms))
        }
    }
}

pub(crate) fn seconds(ms: u64) -> String {
    let decimals = match ms {
        0 => 0,
        1..1_000 => 2,
        _ => 1,
    };
    format!("{:.decimals$} s", ms as f64 / 1_000.0)
}

pub(crate) fn counted(count: usize, thing: &str) -> String {
    format!("{count} {thing}{}", if count == 1 { "" } else { "s" })
}
