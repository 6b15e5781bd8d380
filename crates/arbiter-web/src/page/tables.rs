//! The folded tables of the status page: the content of `arbiterctl status`, `members` and `probes`, and the last events.

use super::html::{and_more, field, note, table};
use arbiter_core::time::{HumanMs, UnixMs, Utc};
use arbiter_proto::lists::{EVENTS, GATEWAYS, List, MEMBERS, PROBES};
use arbiter_proto::words::{self, Span, Style, duration, or_dash};
use arbiter_proto::{availability, traffic, v1};
use maud::{Markup, html};

/// The most rows in the table of lines, which is never folded.
const LINES_MAX: usize = 12;

/// So many of the newest outages are listed. `arbiterctl report` has all.
const OUTAGES_MAX: usize = 3;

/// All tables. Each has links that open and close it, because the browser forgets what is open when the page renews itself. The addresses
/// have no `#`: with one, the browser would not load the page again.
pub(super) fn all(status: &v1::StatusReply, events: &[v1::Event], wall: UnixMs) -> Markup {
    let sections = [
        ("routes", "Routes", status.routes.len(), routes(status, wall)),
        ("gateways", "Gateways", status.gateways.len(), gateways(status)),
        ("nodes", "Nodes", status.members.len(), list(&MEMBERS, &status.members)),
        ("probes", "Probes", status.probes.len(), list(&PROBES, &status.probes)),
        ("alarms", "Alarms", status.alarms.len(), alarms(status)),
        ("calls", "Calls to EC2", status.unsettled.len(), under_way(status)),
        ("history", "Events", events.len(), history(events, wall)),
    ];
    html! {
        @for (id, title, count, content) in sections {
            details id=(id) {
                summary { a.opens href={ "?open=" (id) } { (title) } a.closes href="?" { (title) } " " span.faint { (count) } }
                (content)
            }
        }
    }
}

/// The page with this section open, and directly below the banner.
pub(crate) fn open(page: &str, section: &str) -> String {
    const BANNER_ENDS: &str = "</header>";
    const SECTION_ENDS: &str = "</details>";
    let is_name = !section.is_empty() && section.bytes().all(|letter| letter.is_ascii_lowercase());
    let begins = format!("<details id=\"{section}\"");
    let found = page.split_once(&begins).filter(|_| is_name);
    let found = found.and_then(|(before, rest)| Some((before, rest.split_once(SECTION_ENDS)?)));
    let Some((before, (section, after))) = found else { return page.to_owned() };
    let opened = format!("{BANNER_ENDS}{begins} open{section}{SECTION_ENDS}");
    before.replacen(BANNER_ENDS, &opened, 1) + after
}

/// What concerns the whole cluster.
pub(super) fn cluster(status: &v1::StatusReply) -> Markup {
    let id = if status.cluster_id.is_empty() { "not formed" } else { &status.cluster_id };
    let cluster = format!("{} ({id}), policy version {}", status.cluster, status.policy_version);
    html! {
        dl {
            (field("Leader", &leadership(status)))
            (field("Routes", &traffic::summary(&status.routes, stale(status).is_none())))
            (field("Next failure", &[or_dash(&status.next_failure)]))
            @if let Some(examination) = &status.examination { (field("Examined", &words::examined(examination))) }
            (field("Cluster", &[Span::plain(cluster)]))
            (field("View", &words::view(&status.answered.clone().unwrap_or_default())))
        }
    }
}

/// The least available routes, and the newest outages. Nothing while the cluster keeps no record.
pub(super) fn availability(report: &v1::AvailabilityReply) -> Markup {
    let worst = &report.routes[..report.routes.len().min(LINES_MAX)];
    html! {
        @if let Some(from) = report.from_wall_ms {
            section {
                h2 { "Availability " span.faint { "since " (Utc(from)) } }
                (list(&availability::ROUTES, worst))
                (and_more(report.routes.len(), worst.len()))
                @for outage in report.outages.iter().rev().take(OUTAGES_MAX) { (note(&availability::say(outage))) }
            }
        }
    }
}

/// The loss and the round trip of each path.
pub(super) fn lines(status: &v1::StatusReply) -> Markup {
    let row = |path: &&v1::PathStatus| {
        [
            Span::plain(&path.id),
            words::grade(path),
            words::figures(path.line),
            words::figures(path.day.and_then(|day| day.mean)),
            words::figures(path.day.and_then(|day| day.worst)),
            duration(path.day.map(|day| day.for_ms)),
        ]
    };
    let paths = words::worst_lines_first(&status.routes);
    let rows: Vec<_> = paths.iter().take(LINES_MAX).map(row).collect();
    let heads = ["Path", "Line", "Now", "Mean", "Worst minute", "Measured for"];
    html! { (table(heads, &rows, "the policy has no path")) (and_more(paths.len(), LINES_MAX)) }
}

fn leadership(status: &v1::StatusReply) -> Vec<Span> {
    let who = if status.leader.is_empty() {
        Span::new(Style::Bad, "NONE: nothing is decided")
    } else {
        Span::plain(&status.leader)
    };
    let epoch = if status.epoch == 0 { "no epoch".to_owned() } else { format!("epoch {}", status.epoch) };
    vec![who, Span::plain(format!(", term {}, {epoch}; ", status.term)), v1::Quorum::of(status).summary()]
}

/// The warning about a view that no majority has confirmed.
pub(super) fn stale(status: &v1::StatusReply) -> Option<Span> {
    let answered = status.answered.clone().unwrap_or_default();
    (!answered.linearizable).then(|| words::stale(&answered))
}

fn routes(status: &v1::StatusReply, wall: UnixMs) -> Markup {
    let heads = ["Route", "Right", "Desired", "Committed", "For", "Observed", "Read", "Home", "Paths", "Why"];
    let row = |route: &v1::RouteStatus| {
        let mut notes = route.overrides.clone();
        notes.extend(route.frozen_for_ms.map(|ms| format!("frozen for {} more", HumanMs(ms))));
        notes.extend(route.why.iter().cloned());
        notes.extend([&route.next, &route.by_hand].into_iter().filter(|text| !text.is_empty()).cloned());
        [
            Span::plain(&route.id),
            words::right(route.right),
            or_dash(&route.desired),
            or_dash(&route.committed),
            words::committed_for(route, wall.0),
            words::observed(route),
            duration(route.observed_age_ms),
            words::home(route),
            words::paths(route),
            or_dash(notes.join("; ")),
        ]
    };
    let rows: Vec<_> = status.routes.iter().map(row).collect();
    table(heads, &rows, "the policy has no route")
}

fn heads<T, const N: usize>(list: &List<T, N>) -> [&'static str; N] {
    list.columns.map(|(_, head, _)| head)
}

fn list<T, const N: usize>(list: &List<T, N>, items: &[T]) -> Markup {
    let rows: Vec<_> = items.iter().map(|item| list.row(item)).collect();
    table(heads(list), &rows, list.none)
}

fn gateways(status: &v1::StatusReply) -> Markup {
    let row = |it: &v1::GatewayStatus| [&GATEWAYS.row(it)[..], &[or_dash(it.reasons.join("; "))]].concat();
    let rows: Vec<_> = status.gateways.iter().map(row).collect();
    table(heads(&GATEWAYS).into_iter().chain(["Why"]), &rows, GATEWAYS.none)
}

fn under_way(status: &v1::StatusReply) -> Markup {
    if status.unsettled.is_empty() && status.stages.is_empty() {
        return note("this leader has made none");
    }
    html! {
        dl {
            @for call in &status.unsettled { (field("Unsettled", &[words::unsettled(call)])) }
            @if let Some(newest) = status.stages.last() { (field("Last call", &[words::stages(newest)])) }
        }
    }
}

fn alarms(status: &v1::StatusReply) -> Markup {
    let row = |alarm: &v1::Alarm| {
        [
            Span::new(words::severity_style(&alarm.urgency), &alarm.urgency),
            Span::plain(&alarm.code),
            Span::plain(&alarm.subject),
            Span::plain(&alarm.title),
            or_dash(&alarm.detail),
            Span::plain(&alarm.remedy),
        ]
    };
    let rows: Vec<_> = status.alarms.iter().map(row).collect();
    let heads = ["Urgency", "Code", "Subject", "Alarm", "Details", "Remedy"];
    table(heads, &rows, "none")
}

/// The newest event first: that is why people open the page.
fn history(events: &[v1::Event], wall: UnixMs) -> Markup {
    let ago = |event: &v1::Event| duration(Some(wall.0.saturating_sub(event.wall_ms)));
    let row = |event| [&[ago(event)][..], &EVENTS.row(event)].concat();
    let rows: Vec<_> = events.iter().rev().map(row).collect();
    table(["Ago"].into_iter().chain(heads(&EVENTS)), &rows, "there are no events")
}
