//! The status page. It begins with what people want to know at once: does traffic flow, what happened, and what to do. Then come the
//! problems, the picture of the network, the last 24 hours, and the tables.

mod html;
mod picture;
mod tables;
mod timeline;
mod topology;

pub(super) use tables::open;

use super::source::PageData;
use arbiter_core::time::{UnixMs, Utc};
use arbiter_proto::problems::{Explained, explained};
use arbiter_proto::story::Story;
use arbiter_proto::traffic::headline;
use arbiter_proto::v1;
use arbiter_proto::words::{Style, urgency_style};
use html::Html;
use std::collections::BTreeMap;
use topology::Picture;

/// The most problems below the banner. The table of alarms has the first of each.
const PROBLEMS_MAX: usize = 10;

/// The most commands to bring back traffic. The table of routes has all.
const COMMANDS_MAX: usize = 3;

/// The signs have different shapes, for people who don't see the colours.
const GOOD: &str =
    r#"good"><svg viewBox="0 0 24 24"><circle cx="12" cy="12" r="11"/><path d="M7 12l4 4l7-8"/></svg>"#;
const WARNING: &str = r#"warn"><svg viewBox="0 0 24 24"><path class="sign" d="M12 1l11 21H1z"/><path d="M12 9v6m0 3v.5"/></svg>"#;
const BAD: &str = r#"bad"><svg viewBox="0 0 24 24"><path class="sign" d="M7 1h10l6 6v10l-6 6H7l-6-6V7z"/><path d="M8 8l8 8m0-8l-8 8"/></svg>"#;

/// The whole page. Ages are computed with the clock of the answering node, and not with the reader's clock.
pub(super) fn write(data: &PageData) -> String {
    let PageData { status, events, today, wall_ms, other_pages } = data;
    let wall = UnixMs(*wall_ms);
    let mut html = Html::default();
    html.raw("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n")
        .raw("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n")
        .raw("<meta http-equiv=\"refresh\" content=\"5\">\n<title>");
    let traffic = headline(&status.routes, tables::stale(status).is_none());
    html.text(&traffic.text).text(" ").text(&status.cluster).raw(" · Route Arbiter</title>\n<style>\n");
    html.raw(include_str!("page.css")).raw("</style>\n</head>\n<body>\n<main>\n");
    banner(&mut html, status, wall);
    links(&mut html, other_pages);
    problems(&mut html, status);
    html.raw("<section class=\"picture\">\n<h2>Now</h2>\n");
    picture::draw(&mut html, &Picture::of(status));
    nodes(&mut html, status);
    html.raw("</section>\n");
    timeline::draw(&mut html, today);
    html.raw("<section>\n<h2>Details</h2>\n");
    tables::cluster(&mut html, status);
    tables::write(&mut html, status, events, wall);
    html.raw("</section>\n</main>\n</body>\n</html>\n");
    html.into_text()
}

fn banner(html: &mut Html, status: &v1::StatusReply, wall: UnixMs) {
    let Story { headline, happened, remedy } = Story::of(status);
    html.raw("<header class=\"banner ").raw(match headline.style {
        Style::Good => GOOD,
        Style::Bad => BAD,
        _ => WARNING,
    });
    html.raw("<div>\n<h1>").text(&headline.text).raw("</h1>\n<p>").prose(&happened.join(" ")).raw("</p>\n");
    if !remedy.is_empty() {
        html.raw("<p><b>To do:</b> ").prose(&remedy).raw("</p>\n");
    }
    let commands = status.routes.iter().map(|route| &route.by_hand).filter(|command| !command.is_empty());
    for command in commands.take(COMMANDS_MAX) {
        html.raw("<p><b>By hand:</b> <code>").text(command).raw("</code></p>\n");
    }
    html.raw("</div>\n</header>\n<p class=\"faint\">");
    html.text(if status.cluster.is_empty() { "no cluster yet" } else { &status.cluster });
    let answered = status.answered.clone().unwrap_or_default();
    html.text(&format!(", seen by {} at {}", answered.by, Utc(wall.0)));
    if let Some(stale) = tables::stale(status) {
        html.raw(": ").span(&stale);
    }
    html.raw("</p>\n");
}

/// A line below the picture, which has no place for witnesses: who decides, and who is missing.
fn nodes(html: &mut Html, status: &v1::StatusReply) {
    let leader = if status.leader.is_empty() { "none" } else { &status.leader };
    html.raw("<p class=\"faint\">Leader: ").text(leader).raw(".");
    for silent in status.members.iter().filter(|member| !member.fresh) {
        html.raw(" <b class=\"warn\">").text(&silent.name).raw(" is not heard.</b>");
    }
    html.raw("</p>\n");
}

fn links(html: &mut Html, pages: &BTreeMap<String, String>) {
    if pages.is_empty() {
        return;
    }
    html.raw("<p class=\"faint\">Seen by other nodes:");
    for (name, place) in pages {
        html.raw(" <a href=\"http://").text(place).raw("/\">").text(name).raw("</a>");
    }
    html.raw("</p>\n");
}

fn problems(html: &mut Html, status: &v1::StatusReply) {
    let problems = explained(&status.problems, &status.alarms);
    if problems.is_empty() {
        return;
    }
    html.raw("<section>\n<h2>Problems</h2>\n<ul class=\"problems\">\n");
    for problem in problems.iter().take(PROBLEMS_MAX) {
        let Explained { urgency, remedy, cause, .. } = problem;
        html.raw(match urgency_style(urgency) {
            Style::Bad => "<li class=\"bad\"><b class=\"bad\">",
            Style::Warn => "<li class=\"warn\"><b class=\"warn\">",
            _ => "<li><b>",
        });
        html.text(urgency).raw("</b> ").text(&problem.subjects()).raw(": ").text(&cause.title);
        if !cause.detail.is_empty() {
            html.raw(" <span class=\"faint\">(").text(&cause.detail).raw(")</span>");
        }
        for effect in problem.effects() {
            html.raw("<br><span class=\"faint\">").text(&effect).raw("</span>");
        }
        html.raw("<br>").prose(remedy).raw("</li>\n");
    }
    html.raw("</ul>\n");
    if let Some(more) = problems.len().checked_sub(PROBLEMS_MAX).filter(|more| *more > 0) {
        html.raw("<p class=\"faint\">").text(&format!("and {more} more")).raw("</p>\n");
    }
    html.raw("</section>\n");
}
