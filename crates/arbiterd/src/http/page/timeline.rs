//! The last 24 hours on one time line, as SVG in the page: when each path worked, what it carried, and when routes moved.

use super::html::Html;
use super::picture::whole;
use crate::day::{MINUTES, Minute, Moved, Seen, Today};
use arbiter_core::ids::PathId;
use arbiter_core::time::Utc;
use arbiter_proto::words::{counted, rate};

/// The most paths that are drawn. If there are more, those with outages come first.
const PATHS_MAX: usize = 8;

/// So many moves are written below the time line. All are on it.
const MOVES_LISTED: usize = 5;

/// The heights of one path: its name, its state and its traffic.
const NAME: i32 = 18;
const STATE: i32 = 16;
const TRAFFIC: i32 = 60;

/// The space above the first path, for the marks of the moves, and that below the last one, for the hours.
const TOP: i32 = 14;
const BOTTOM: i32 = 18;

/// The widths of the two drawings. The style sheet shows one of them.
struct Layout {
    open: &'static str,
    width: i32,
    /// So many minutes share a column.
    minutes: usize,
    /// The hours between two labels.
    hours: u64,
}

const LAYOUTS: [Layout; 2] = [
    Layout {
        open: "<svg class=\"wide\" viewBox=\"-1 0 962 #\" role=\"img\" aria-label=\"",
        width: 960,
        minutes: 4,
        hours: 3,
    },
    Layout {
        open: "<svg class=\"narrow\" viewBox=\"-1 0 350 #\" role=\"img\" aria-label=\"",
        width: 348,
        minutes: 10,
        hours: 6,
    },
];

/// The time line with its heading.
pub(super) fn draw(html: &mut Html, today: &Today) {
    let mut paths: Vec<(&PathId, Vec<Minute>)> = today.day.paths().collect();
    let more = paths.len().saturating_sub(PATHS_MAX);
    if more > 0 {
        paths.sort_by_key(|(_, minutes)| std::cmp::Reverse(down_minutes(minutes)));
        paths.truncate(PATHS_MAX);
    }
    html.raw("<section class=\"day\">\n<h2>Last 24 hours <span class=\"faint\">UTC</span></h2>\n");
    let rates = paths.iter().flat_map(|(_, minutes)| minutes).map(|minute| minute.received.max(minute.sent));
    let most = rates.max().unwrap_or_default();
    for layout in &LAYOUTS {
        layout.draw(html, today, &paths, most);
    }
    if most > 0 {
        let highest = rate(most.into());
        let text =
            format!("traffic: above the line to the far end, below it from there; the highest is {highest}");
        html.raw("<p class=\"faint\">").text(&text).raw("</p>\n");
    }
    if more > 0 {
        html.raw("<p class=\"faint\">")
            .text(&format!("and {more} more paths with fewer outages"))
            .raw("</p>\n");
    }
    if let Some(since) = recorded_since(today, &paths) {
        html.raw("<p class=\"faint\">")
            .text(&format!("recorded since {since}, when this node was started"))
            .raw("</p>\n");
    }
    moves(html, &today.moves);
    html.raw("</section>\n");
}

/// When the record begins, if that is less than a day ago.
fn recorded_since(today: &Today, paths: &[(&PathId, Vec<Minute>)]) -> Option<String> {
    let first =
        |(_, minutes): &(&PathId, Vec<Minute>)| minutes.iter().position(|minute| minute.seen > Seen::Nothing);
    let missing = u64::try_from(paths.iter().filter_map(first).min()?).ok()?;
    (missing > 0).then(|| clock(today.end.0.saturating_sub((MINUTES - 1 - missing) * 60_000)))
}

/// The hour and the minute of a time.
fn clock(wall_ms: u64) -> String {
    Utc(wall_ms).to_string().chars().skip("2026-01-01 ".len()).take("00:00".len()).collect()
}

fn down_minutes(minutes: &[Minute]) -> usize {
    minutes.iter().filter(|minute| minute.seen == Seen::Down).count()
}

/// What happened to a path, in words.
fn outages(minutes: &[Minute]) -> String {
    match down_minutes(minutes) {
        0 if minutes.iter().any(|minute| minute.seen == Seen::Unsure) => "interrupted for moments".to_owned(),
        0 => "no outage".to_owned(),
        down => format!("{} down in total", counted(down, "minute")),
    }
}

fn moves(html: &mut Html, moves: &[Moved]) {
    if moves.is_empty() {
        html.raw("<p class=\"faint\">no route has moved</p>\n");
        return;
    }
    html.raw("<ul class=\"moves\">\n");
    for moved in moves.iter().rev().take(MOVES_LISTED) {
        html.raw("<li><span class=\"faint\">")
            .text(&clock(moved.wall_ms.0))
            .raw("</span> ")
            .text(&moved.what);
        html.raw(" <span class=\"faint\">").text(&moved.cause).raw("</span></li>\n");
    }
    html.raw("</ul>\n");
    if let Some(more) = moves.len().checked_sub(MOVES_LISTED).filter(|more| *more > 0) {
        html.raw("<p class=\"faint\">").text(&format!("and {} before", counted(more, "move"))).raw("</p>\n");
    }
}

impl Layout {
    /// `most`: the highest rate, which has the whole height.
    fn draw(&self, html: &mut Html, today: &Today, paths: &[(&PathId, Vec<Minute>)], most: u32) {
        let height = NAME + STATE + if most > 0 { TRAFFIC } else { 0 };
        let bottom = TOP + height * whole(paths.len());
        let words: Vec<_> = paths.iter().map(|(id, minutes)| format!("{id}: {}", outages(minutes))).collect();
        html.drawn(self.open, &[bottom + BOTTOM]).text(&words.join("; ")).raw("\">\n");
        self.hours(html, today, bottom);
        self.moves(html, today, bottom);
        for (row, (id, minutes)) in (0..).zip(paths) {
            let top = TOP + height * row;
            html.drawn("<text class=\"name\" x=\"0\" y=\"#\">", &[top + 12])
                .text(&self.name(id))
                .raw("</text>");
            html.drawn("<text class=\"end\" x=\"#\" y=\"#\">", &[self.width, top + 12])
                .text(&outages(minutes))
                .raw("</text>\n");
            let columns: Vec<&[Minute]> = minutes.chunks(self.minutes).collect();
            self.states(html, &columns, top + NAME);
            if most > 0 {
                let middle = top + NAME + STATE + TRAFFIC / 2 - 2;
                self.curve(html, &columns, middle, most, |minute| minute.sent, -1);
                self.curve(html, &columns, middle, most, |minute| minute.received, 1);
            }
        }
        html.raw("</svg>\n");
    }

    /// Half of the width is for the name. The other half is for what happened.
    fn name(&self, id: &PathId) -> String {
        super::picture::fitting(id.as_str(), 13, self.width / 2).into_owned()
    }

    /// A line at each labelled hour.
    fn hours(&self, html: &mut Html, today: &Today, bottom: i32) {
        let newest = today.end.0 / 60_000;
        let is_labelled = |minute: &u64| minute.is_multiple_of(self.hours * 60);
        for minute in (newest.saturating_sub(MINUTES - 1)..=newest).filter(is_labelled) {
            let x = self.place(today, minute * 60_000);
            html.drawn("<path class=\"hour\" d=\"M# #V#\"/>", &[x, TOP, bottom]);
            // A label at the edge would be cut.
            if (20..self.width - 20).contains(&x) {
                html.drawn("<text class=\"middle\" x=\"#\" y=\"#\">", &[x, bottom + 13]);
                html.text(&clock(minute * 60_000)).raw("</text>\n");
            }
        }
    }

    /// The place of a time, from the left edge.
    fn place(&self, today: &Today, wall_ms: u64) -> i32 {
        let ago = today.end.0.saturating_sub(wall_ms) / 60_000;
        let passed = i32::try_from(MINUTES.saturating_sub(ago)).unwrap_or_default();
        passed * self.width / i32::try_from(MINUTES).unwrap_or(i32::MAX)
    }

    /// The left edge of a column.
    fn edge(&self, column: usize) -> i32 {
        let minutes = i64::try_from(column * self.minutes).unwrap_or_default();
        i32::try_from(minutes * i64::from(self.width) / 1_440).unwrap_or(self.width).min(self.width)
    }

    /// One bar for each time in which the state stays the same. An outage is higher than the rest, so that it is also seen without colours.
    fn states(&self, html: &mut Html, columns: &[&[Minute]], top: i32) {
        let worst = |column: &&[Minute]| column.iter().map(|minute| minute.seen).max().unwrap_or_default();
        let states: Vec<Seen> = columns.iter().map(worst).collect();
        let mut column = 0;
        for same in states.chunk_by(|a, b| a == b) {
            let (left, right) = (self.edge(column), self.edge(column + same.len()));
            column += same.len();
            let (markup, y, height) = match same[0] {
                Seen::Nothing => continue,
                Seen::Up => ("<rect class=\"up\" x=\"#\" y=\"#\" width=\"#\" height=\"#\"/>", 4, 4),
                Seen::Unsure => ("<rect class=\"unsure\" x=\"#\" y=\"#\" width=\"#\" height=\"#\"/>", 2, 8),
                Seen::Down => ("<rect class=\"down\" x=\"#\" y=\"#\" width=\"#\" height=\"#\"/>", 0, 12),
            };
            // A short outage must be seen, too.
            let width = (right - left).max(3);
            html.drawn(markup, &[left.min(self.width - width), top + y, width, height]);
        }
        html.raw("\n");
    }

    /// The area between the middle and the highest rate of each column, above it or below it.
    fn curve(
        &self,
        html: &mut Html,
        columns: &[&[Minute]],
        middle: i32,
        most: u32,
        of: impl Fn(&Minute) -> u32,
        side: i32,
    ) {
        let room = i64::from(TRAFFIC / 2 - 3);
        html.drawn("<path class=\"traffic\" d=\"M0 #", &[middle]);
        let mut drawn = middle;
        for (number, column) in columns.iter().enumerate() {
            let highest = column.iter().map(&of).max().unwrap_or_default();
            let height = i32::try_from(i64::from(highest) * room / i64::from(most)).unwrap_or_default();
            let y = middle + side * height;
            if y != drawn {
                html.drawn("H#V#", &[self.edge(number), y]);
                drawn = y;
            }
        }
        html.drawn("H#V#z\"/>\n", &[self.width, middle]);
    }

    /// A mark for each move. Moves at the same place share one.
    fn moves(&self, html: &mut Html, today: &Today, bottom: i32) {
        let places: Vec<i32> = today.moves.iter().map(|moved| self.place(today, moved.wall_ms.0)).collect();
        let numbers: Vec<usize> = (0..places.len()).collect();
        for together in numbers.chunk_by(|a, b| places[*a] == places[*b]) {
            let x = places[together[0]].clamp(5, self.width - 5);
            html.raw("<g class=\"move\"><title>");
            for moved in together.iter().take(MOVES_LISTED).map(|number| &today.moves[*number]) {
                html.text(&clock(moved.wall_ms.0)).raw(" ").text(&moved.what).raw("\n");
            }
            html.drawn("</title><path d=\"M# #V#\"/>", &[x, 8, bottom]);
            html.drawn("<path class=\"mark\" d=\"M# 0h10l-5 8z\"/></g>\n", &[x - 5]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::time::UnixMs;

    #[test]
    fn a_time_has_its_place_and_its_words() {
        let today = Today { end: UnixMs(1_767_225_600_000), ..Today::default() };
        let place = |hours: u64| LAYOUTS[0].place(&today, today.end.0 - hours * 3_600_000);
        assert_eq!([0, 12, 24, 30].map(place), [960, 480, 0, 0]);
        assert_eq!(clock(today.end.0 - 60_000), "23:59");
    }
}
