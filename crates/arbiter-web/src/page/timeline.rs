//! The last minutes and the last 24 hours, as SVG in the page: when traffic flowed, when each path worked, what it carried, and when routes
//! moved.

use super::html::{Screen, note};
use super::picture::{fitting, whole};
use crate::day::{MINUTES, Minute, Moved, Past, Row, SECONDS, Seen, Today};
use arbiter_core::time::{HumanMs, Utc};
use arbiter_proto::words::{counted, printable, rate};
use maud::{Markup, html};

/// The most rows that are drawn: the traffic, and eight paths. If there are more, those with outages come first.
const ROWS_MAX: usize = 9;

/// A row that was unsure for longer than this was not known, rather than interrupted.
const MOMENTS_S: u64 = 5;

/// So many moves are written below the time line. All are on it.
const MOVES_LISTED: usize = 5;

/// The heights of one path: its name, its state and its traffic.
const NAME: i32 = 18;
const STATE: i32 = 16;
const TRAFFIC: i32 = 60;

/// The space above the first path, for the marks of the moves, and that below the last one, for the hours.
const TOP: i32 = 14;
const BOTTOM: i32 = 18;

struct Layout {
    screen: Screen,
    width: i32,
    /// So many minutes share a column.
    minutes: usize,
    /// The hours between two labels.
    hours: u64,
}

const LAYOUTS: [Layout; 2] = [
    Layout { screen: Screen::Wide, width: 960, minutes: 4, hours: 3 },
    Layout { screen: Screen::Narrow, width: 348, minutes: 10, hours: 6 },
];

/// The time line with its heading.
pub(super) fn draw(today: &Today) -> Markup {
    let mut paths: Vec<Past<'_>> = today.day.rows().collect();
    let more = paths.len().saturating_sub(ROWS_MAX);
    if more > 0 {
        paths.sort_by_key(|it| {
            let troubles = (seconds(&it.minutes, |it| it.down_s), seconds(&it.minutes, |it| it.impaired_s));
            (*it.row != Row::Traffic, std::cmp::Reverse(troubles))
        });
        paths.truncate(ROWS_MAX);
    }
    let rates = paths.iter().flat_map(|it| &it.minutes).map(|minute| minute.received.max(minute.sent));
    let most = rates.max().unwrap_or_default();
    html! {
        section.day {
            h2 { "Last 10 minutes " span.faint { "UTC" } }
            @for layout in &LAYOUTS { (layout.last_minutes(today, &paths)) }
            h2 { "Last 24 hours " span.faint { "UTC" } }
            @for layout in &LAYOUTS { (layout.day(today, &paths, most)) }
            @if most > 0 {
                p.faint { "traffic: above the line to the far end, below it from there; the highest is " (rate(most.into())) }
            }
            @if more > 0 { p.faint { "and " (more) " more paths with fewer outages" } }
            @if let Some(since) = recorded_since(today, &paths) {
                p.faint { "recorded since " (since) ", when this node was started" }
            }
            (moves(&today.moves))
        }
    }
}

/// When the record begins, if that is less than a day ago.
fn recorded_since(today: &Today, paths: &[Past<'_>]) -> Option<String> {
    let first = |past: &Past<'_>| past.minutes.iter().position(|minute| minute.seen > Seen::Nothing);
    let missing =
        u64::try_from(paths.iter().filter(|it| *it.row != Row::Traffic).filter_map(first).min()?).ok()?;
    (missing > 0).then(|| clock(today.end.0.saturating_sub((MINUTES - 1 - missing) * 60_000)))
}

/// The hour and the minute of a time.
fn clock(wall_ms: u64) -> String {
    Utc(wall_ms).to_string().chars().skip("2026-01-01 ".len()).take("00:00".len()).collect()
}

fn seconds(minutes: &[Minute], of: impl Fn(&Minute) -> u16) -> u64 {
    minutes.iter().map(|minute| u64::from(of(minute))).sum()
}

/// What happened to a row, in words. `is_whole`: this process has seen its beginning.
fn outages(row: &Row, is_whole: bool, down_s: u64, unsure_s: u64, impaired_s: u64) -> String {
    let time = |s: u64| if s < 60 { format!("{s}s") } else { HumanMs(s * 1_000).to_string() };
    let impaired = format!("{} {}", time(impaired_s), if *row == Row::Traffic { "impaired" } else { "bad" });
    let end = if impaired_s == 0 { " in total".to_owned() } else { format!(", {impaired}") };
    match (down_s, unsure_s) {
        (0, ..=MOMENTS_S) if impaired_s > 0 => format!("{impaired} in total"),
        (0, 0) if is_whole => "no outage".to_owned(),
        (0, 0) => "up while recorded".to_owned(),
        (0, ..=MOMENTS_S) => "unknown for moments".to_owned(),
        (0, _) => format!("{} unknown{end}", time(unsure_s)),
        _ if *row == Row::Traffic => format!("{} stopped{end}", time(down_s)),
        _ => format!("{} down{end}", time(down_s)),
    }
}

fn outages_of_day(past: &Past<'_>) -> String {
    let sum = |of: fn(&Minute) -> u16| seconds(&past.minutes, of);
    let is_whole = past.minutes.first().is_some_and(|it| it.seen > Seen::Nothing);
    outages(past.row, is_whole, sum(|it| it.down_s), sum(|it| it.unsure_s), sum(|it| it.impaired_s))
}

fn outages_of_last_minutes(past: &Past<'_>) -> String {
    let count = |seen| past.seconds.iter().filter(|it| **it == seen).count() as u64;
    let is_whole = past.seconds.first().is_some_and(|it| *it > Seen::Nothing);
    outages(past.row, is_whole, count(Seen::Down), count(Seen::Unsure), count(Seen::Impaired))
}

fn moves(moves: &[Moved]) -> Markup {
    if moves.is_empty() {
        return note("no route has moved");
    }
    html! {
        ul.moves {
            @for moved in moves.iter().rev().take(MOVES_LISTED) {
                li { span.faint { (clock(moved.wall_ms.0)) } " " (printable(&moved.what)) " " span.faint { (printable(&moved.cause)) } }
            }
        }
        @if moves.len() > MOVES_LISTED { p.faint { "and " (counted(moves.len() - MOVES_LISTED, "move")) " before" } }
    }
}

impl Layout {
    /// `most`: the highest rate, which has the whole height.
    fn day(&self, today: &Today, paths: &[Past<'_>], most: u32) -> Markup {
        let has_curve = |past: &Past<'_>| most > 0 && *past.row != Row::Traffic;
        let height = |past: &Past<'_>| NAME + STATE + if has_curve(past) { TRAFFIC } else { 0 };
        let top_of = |row: usize| TOP + paths[..row].iter().map(height).sum::<i32>();
        let bottom = top_of(paths.len());
        let worst = |column: &&[Minute]| column.iter().map(|minute| minute.seen).max().unwrap_or_default();
        let content = html! {
            (self.hours(today, bottom))
            (self.moves(today, bottom))
            @for (row, past) in paths.iter().enumerate() {
                @let top = top_of(row);
                @let columns: Vec<&[Minute]> = past.minutes.chunks(self.minutes).collect();
                (self.caption(past.row, &outages_of_day(past), top))
                (self.states(&columns.iter().map(worst).collect::<Vec<_>>(), top + NAME))
                @if has_curve(past) {
                    @let middle = top + NAME + STATE + TRAFFIC / 2 - 2;
                    (self.curve(&columns, middle, most, |minute| minute.sent, -1))
                    (self.curve(&columns, middle, most, |minute| minute.received, 1))
                }
            }
        };
        self.drawing(paths, bottom, outages_of_day, &content)
    }

    /// In a day, a fresh outage is a few pixels wide.
    fn last_minutes(&self, today: &Today, paths: &[Past<'_>]) -> Markup {
        let bottom = (NAME + STATE) * whole(paths.len());
        let (now_s, kept_s) = (today.end.0 / 1_000, SECONDS as u64);
        let labelled = (now_s.saturating_sub(kept_s)..=now_s).filter(|second| second.is_multiple_of(120));
        let content = html! {
            @for second in labelled {
                @let passed = usize::try_from(second + kept_s - now_s).unwrap_or_default();
                (self.label(self.edge(passed, SECONDS), [0, bottom], second * 1_000))
            }
            @for (row, past) in paths.iter().enumerate() {
                @let top = (NAME + STATE) * whole(row);
                (self.caption(past.row, &outages_of_last_minutes(past), top))
                (self.states(&past.seconds, top + NAME))
            }
        };
        self.drawing(paths, bottom, outages_of_last_minutes, &content)
    }

    fn drawing(
        &self,
        paths: &[Past<'_>],
        bottom: i32,
        outages: fn(&Past<'_>) -> String,
        content: &Markup,
    ) -> Markup {
        let words: Vec<_> =
            paths.iter().map(|past| format!("{}: {}", past.row.name(), outages(past))).collect();
        self.screen.drawing(bottom + BOTTOM, &words.join("; "), content)
    }

    /// Half of the width is for the name. The other half is for what happened.
    fn caption(&self, row: &Row, outages: &str, top: i32) -> Markup {
        html! {
            text.name x="0" y=(top + 12) { (printable(&fitting(row.name(), 13, self.width / 2))) }
            text.end x=(self.width) y=(top + 12) { (outages) }
        }
    }

    /// A vertical line, with its time below it.
    fn label(&self, x: i32, [top, bottom]: [i32; 2], wall_ms: u64) -> Markup {
        html! {
            path.hour d=(format!("M{x} {top}V{bottom}")) {}
            // A label at the edge would be cut.
            @if (20..self.width - 20).contains(&x) { text.middle x=(x) y=(bottom + 13) { (clock(wall_ms)) } }
        }
    }

    /// A line at each labelled hour.
    fn hours(&self, today: &Today, bottom: i32) -> Markup {
        let newest = today.end.0 / 60_000;
        let is_labelled = |minute: &u64| minute.is_multiple_of(self.hours * 60);
        html! {
            @for minute in (newest.saturating_sub(MINUTES - 1)..=newest).filter(is_labelled) {
                (self.label(self.place(today, minute * 60_000), [TOP, bottom], minute * 60_000))
            }
        }
    }

    /// The place of a time, from the left edge.
    fn place(&self, today: &Today, wall_ms: u64) -> i32 {
        let ago = today.end.0.saturating_sub(wall_ms) / 60_000;
        let passed = i32::try_from(MINUTES.saturating_sub(ago)).unwrap_or_default();
        passed * self.width / i32::try_from(MINUTES).unwrap_or(i32::MAX)
    }

    /// The left edge of one of so many columns.
    fn edge(&self, column: usize, columns: usize) -> i32 {
        whole(column) * self.width / whole(columns).max(1)
    }

    /// One bar for each time in which the state stays the same. An outage is higher than the rest, so that it is also seen without colours.
    fn states(&self, states: &[Seen], top: i32) -> Markup {
        let mut column = 0;
        let bars = states.chunk_by(|a, b| a == b).filter_map(|same| {
            let left = self.edge(column, states.len());
            column += same.len();
            let (class, y, height) = match same[0] {
                Seen::Nothing => return None,
                Seen::Up => ("up", 4, 4),
                Seen::Impaired => ("impaired", 3, 6),
                Seen::Unsure => ("unsure", 2, 8),
                Seen::Down => ("down", 0, 12),
            };
            // A short outage must be seen, too.
            let width = (self.edge(column, states.len()) - left).max(3);
            Some(html! { rect class=(class) x=(left.min(self.width - width)) y=(top + y) width=(width) height=(height) {} })
        });
        html! { @for bar in bars { (bar) } }
    }

    /// The area between the middle and the highest rate of each column, above it or below it.
    fn curve(
        &self,
        columns: &[&[Minute]],
        middle: i32,
        most: u32,
        of: impl Fn(&Minute) -> u32,
        side: i32,
    ) -> Markup {
        let room = i64::from(TRAFFIC / 2 - 3);
        let (mut steps, mut drawn) = (String::new(), middle);
        for (number, column) in columns.iter().enumerate() {
            let highest = column.iter().map(&of).max().unwrap_or_default();
            let height = i32::try_from(i64::from(highest) * room / i64::from(most)).unwrap_or_default();
            let y = middle + side * height;
            if y != drawn {
                steps += &format!("H{}V{y}", self.edge(number, columns.len()));
                drawn = y;
            }
        }
        html! { path.traffic d=(format!("M0 {middle}{steps}H{}V{middle}z", self.width)) {} }
    }

    /// A mark for each move. Moves at the same place share one.
    fn moves(&self, today: &Today, bottom: i32) -> Markup {
        let place = |moved: &Moved| self.place(today, moved.wall_ms.0);
        html! {
            @for together in today.moves.chunk_by(|a, b| place(a) == place(b)) {
                @let x = place(&together[0]).clamp(5, self.width - 5);
                g class="move" {
                    title {
                        @for moved in together.iter().take(MOVES_LISTED) { (clock(moved.wall_ms.0)) " " (printable(&moved.what)) "\n" }
                    }
                    path d=(format!("M{x} 8V{bottom}")) {}
                    path.mark d=(format!("M{} 0h10l-5 8z", x - 5)) {}
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::time::UnixMs;

    #[test]
    fn a_start_is_no_interruption_and_an_outage_has_its_seconds() {
        let mut today = Today { end: UnixMs(1_767_225_600_000), ..Today::default() };
        let mut after = |seen, seconds| {
            let rows = [Row::Traffic, Row::Path("tunnel-1".into())].map(|row| (row, (seen, None)));
            today.day.add(today.end, seconds, &rows.into());
            draw(&today).into_string()
        };
        after(Seen::Unsure, 2);
        assert_eq!(
            after(Seen::Up, 30)
                .matches("\"traffic: up while recorded; tunnel-1: up while recorded\"")
                .count(),
            4
        );
        let page = after(Seen::Down, 12);
        assert_eq!(page.matches("\"traffic: 12s stopped in total; tunnel-1: 12s down in total\"").count(), 4);
        assert!(page.contains("<rect class=\"down\" x=\"940\" y=\"18\" width=\"20\""), "{page}");
    }

    #[test]
    fn a_time_has_its_place_and_its_words() {
        let today = Today { end: UnixMs(1_767_225_600_000), ..Today::default() };
        let place = |hours: u64| LAYOUTS[0].place(&today, today.end.0 - hours * 3_600_000);
        assert_eq!([0, 12, 24, 30].map(place), [960, 480, 0, 0]);
        assert_eq!(clock(today.end.0 - 60_000), "23:59");
    }
}
