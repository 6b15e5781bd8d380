//! The live screen. The most important lines are at the top. Lines that do not fit are counted.

use super::page::{Page, Span, Style};
use super::status::{alarm_line, head, story, under_way};
use super::table::Table;
use super::{Readable, elapsed_since};
use crate::session::Size;
use crate::view::{paths, who};
use arbiter_core::time::{HumanMs, Utc};
use arbiter_proto::v1::{Answered, Move, RouteStatus, StatusReply, Watch};
use arbiter_proto::words::{self, duration, or_dash, right, verdict};

/// Each list gets at least this many lines.
const LEAST: usize = 3;

/// The number of lists. Each needs a heading and an empty line before it.
const LISTS: usize = 5;

impl Readable for Watch {
    /// The whole page, without a limit.
    fn page(&self) -> Page {
        live_page(self, None)
    }
}

/// The page for a screen of this size.
pub fn live_page(view: &Watch, size: Option<Size>) -> Page {
    let (mut page, status) = (Page::default(), &view.status.clone().unwrap_or_default());
    if let Some(trouble) = &view.trouble {
        page.field("NO ANSWER", [Span::new(Style::Bad, trouble)]);
    }
    let remedy = story(&mut page, status);
    if !remedy.is_empty() {
        page.field("TO DO", [Span::plain(remedy)]);
    }
    // Only what comes below is cut at the edge of the screen.
    page.break_lines(size.map(|size| size.columns));
    head(&mut page, status);
    under_way(&mut page, status);
    let lists = [
        status.alarms.len(),
        status.routes.len(),
        status.gateways.len(),
        view.moves.len(),
        paths(status).len(),
    ];
    let room = size.map(|size| size.lines.saturating_sub(page.height() + 2 * LISTS + 2));
    let [alarms, routes, gateways, moves, path_lines] = shares(lists, room);
    page.blank();
    alarm_list(&mut page, status, alarms);
    page.blank();
    route_list(&mut page, status, routes);
    page.blank();
    path_list(&mut page, status, path_lines);
    page.blank();
    gateway_list(&mut page, status, gateways);
    page.blank();
    move_list(&mut page, &view.moves, &status.answered, moves);
    if let Some(size) = size {
        page.cut(size.columns, size.lines.saturating_sub(2));
    }
    page.blank();
    page.field("VIEW", view_source(who(&status.answered)));
    if let Some(size) = size {
        page.cut(size.columns, size.lines);
    }
    page
}

/// How many lines each list gets. After the minimum for each, the first lists get as many as they need.
fn shares(lists: [usize; LISTS], room: Option<usize>) -> [usize; LISTS] {
    let Some(room) = room else { return lists };
    let mut shares = lists.map(|length| length.min(LEAST));
    let mut left = room.saturating_sub(shares.iter().sum());
    for (share, length) in shares.iter_mut().zip(lists) {
        let more = (length - *share).min(left);
        *share += more;
        left -= more;
    }
    shares
}

/// Adds a last line that says how many lines are missing.
fn more(page: &mut Page, length: usize, shown: usize) {
    if let Some(rest) = length.checked_sub(shown).filter(|rest| *rest > 0) {
        page.line([Span::new(Style::Faint, format!("… and {rest} more"))]);
    }
}

/// The rows that fit. If rows are missing, one line is needed to say so.
const fn fitting(length: usize, share: usize) -> usize {
    if length > share { share.saturating_sub(1) } else { share }
}

fn route_list(page: &mut Page, status: &StatusReply, share: usize) {
    let routes = &status.routes;
    let shown = fitting(routes.len(), share);
    // Routes that are not right come first, so that they are never cut.
    let mut order: Vec<&RouteStatus> = routes.iter().collect();
    order.sort_by_key(|route| route.right);
    let mut table = Table::new(["ROUTE", "RIGHT", "COMMITTED", "FOR", "OBSERVED", "READ", "HOME"]);
    for route in order.into_iter().take(shown) {
        table.row([
            Span::plain(&route.id),
            right(route.right),
            or_dash(&route.committed),
            words::committed_for(route, who(&status.answered).wall_ms),
            words::observed(route),
            duration(route.observed_age_ms),
            words::home(route),
        ]);
    }
    table.onto(page, "the policy has no route");
    more(page, routes.len(), shown);
}

fn path_list(page: &mut Page, status: &StatusReply, share: usize) {
    let paths = paths(status);
    let shown = fitting(paths.len(), share);
    let mut table = Table::new(["PATH", "STATE", "FOR", "ROUTES", "TRAFFIC", "WHY"]);
    for (path, carries) in paths.iter().take(shown) {
        table.row([
            Span::plain(&path.id),
            words::path_state(path),
            Span::plain(HumanMs(path.for_ms).to_string()),
            Span::plain(carries.to_string()),
            or_dash(words::carries(path).join("  ")),
            Span::plain(path.reasons.join("; ")),
        ]);
    }
    table.onto(page, "the policy has no path");
    more(page, paths.len(), shown);
}

fn gateway_list(page: &mut Page, status: &StatusReply, share: usize) {
    let gateways = &status.gateways;
    let shown = fitting(gateways.len(), share);
    let mut table = Table::new(["GATEWAY", "STATE", "FOR", "EC2 SAYS", "NOTE"]);
    for gateway in gateways.iter().take(shown) {
        table.row([
            Span::plain(&gateway.id),
            verdict(gateway.verdict),
            Span::plain(HumanMs(gateway.for_ms).to_string()),
            or_dash(&gateway.state),
            words::note(gateway),
        ]);
    }
    table.onto(page, "the policy has no gateway");
    more(page, gateways.len(), shown);
}

fn move_list(page: &mut Page, moves: &[Move], answered: &Option<Answered>, share: usize) {
    let length = moves.len();
    // The oldest moves are cut. The newest is last, as in all lists.
    let newest = moves.iter().skip(length.saturating_sub(share));
    let mut table = Table::new(["MOVES", "BY", "WHAT"]);
    for one in newest {
        let ago = format!("{} ago", elapsed_since(answered, one.wall_ms));
        let by = one.cause.as_deref().or(one.by.as_deref()).unwrap_or_default();
        table.row([Span::plain(ago), or_dash(by), what(one)]);
    }
    table.onto(page, "no moves yet");
}

fn what(one: &Move) -> Span {
    let text = match (&one.outcome, &one.cause) {
        (Some(outcome), _) => format!("{}: {outcome}", one.summary),
        (None, Some(_)) => format!("{}: under way", one.summary),
        (None, None) => one.summary.clone(),
    };
    let style = match one.outcome.as_deref() {
        Some("failed" | "no-answer") => Style::Bad,
        Some("done") => Style::Plain,
        _ if one.cause.is_some() => Style::Warn,
        _ => Style::Plain,
    };
    Span::new(style, text)
}

fn alarm_list(page: &mut Page, status: &StatusReply, share: usize) {
    let alarms = &status.alarms;
    if alarms.is_empty() {
        page.field("ALARMS", [Span::new(Style::Good, "none")]);
        return;
    }
    let shown = fitting(alarms.len(), share);
    page.heading("ALARMS");
    alarms.iter().take(shown).for_each(|alarm| alarm_line(page, alarm));
    more(page, alarms.len(), shown);
}

fn view_source(answered: &Answered) -> Vec<Span> {
    let of = format!("of {} at {}", answered.by, Utc(answered.wall_ms));
    if answered.linearizable {
        return vec![Span::plain(format!("{of}; linearizable"))];
    }
    vec![words::stale(answered), Span::plain(format!("; {of}"))]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_list_gets_its_minimum_and_the_first_lists_get_the_rest() {
        assert_eq!(shares([10, 10, 2, 10, 10], None), [10, 10, 2, 10, 10]);
        assert_eq!(shares([10, 10, 2, 10, 10], Some(14)), [3, 3, 2, 3, 3]);
        assert_eq!(shares([10, 10, 2, 10, 10], Some(23)), [10, 5, 2, 3, 3]);
        assert_eq!(shares([0, 2, 2, 5, 2], Some(30)), [0, 2, 2, 5, 2]);
        assert_eq!(shares([9, 9, 9, 9, 9], Some(0)), [3; 5]);
    }
}
