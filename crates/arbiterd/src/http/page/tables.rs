//! The folded tables of the status page: the content of `arbiterctl status`, `members` and `probes`, and the last events.

use super::html::Html;
use arbiter_core::time::{HumanMs, UnixMs};
use arbiter_proto::lists::{EVENTS, GATEWAYS, List, MEMBERS, PROBES};
use arbiter_proto::words::{self, Span, Style, duration, or_dash};
use arbiter_proto::{traffic, v1};

/// All tables. Each has links that open and close it, because the browser forgets what is open when the page renews itself. The addresses
/// have no `#`: with one, the browser would not load the page again.
pub(super) fn write(html: &mut Html, status: &v1::StatusReply, events: &[v1::Event], wall: UnixMs) {
    let mut section = |id: &'static str, title: &'static str, count: usize, write: &dyn Fn(&mut Html)| {
        html.raw("<details id=\"")
            .raw(id)
            .raw("\"><summary><a class=\"opens\" href=\"?open=")
            .raw(id)
            .raw("\">");
        html.raw(title).raw("</a><a class=\"closes\" href=\"?\">").raw(title);
        html.raw("</a> <span class=\"faint\">").text(&count.to_string()).raw("</span></summary>\n");
        write(html);
        html.raw("</details>\n");
    };
    section("routes", "Routes", status.routes.len(), &|html| routes(html, status, wall));
    section("gateways", "Gateways", status.gateways.len(), &|html| gateways(html, status));
    section("nodes", "Nodes", status.members.len(), &|html| list(html, &MEMBERS, &status.members));
    section("probes", "Probes", status.probes.len(), &|html| list(html, &PROBES, &status.probes));
    section("alarms", "Alarms", status.alarms.len(), &|html| alarms(html, status));
    section("calls", "Calls to EC2", status.unsettled.len(), &|html| under_way(html, status));
    section("history", "Events", events.len(), &|html| history(html, events, wall));
}

/// The page with this section open, and directly below the banner.
pub(in crate::http) fn open(page: &str, section: &str) -> String {
    const BANNER_ENDS: &str = "</header>\n";
    const SECTION_ENDS: &str = "</details>\n";
    let is_name = !section.is_empty() && section.bytes().all(|letter| letter.is_ascii_lowercase());
    let begins = format!("<details id=\"{section}\"");
    let found = page.split_once(&begins).filter(|_| is_name);
    let found = found.and_then(|(before, rest)| Some((before, rest.split_once(SECTION_ENDS)?)));
    let Some((before, (section, after))) = found else { return page.to_owned() };
    let opened = format!("{BANNER_ENDS}{begins} open{section}{SECTION_ENDS}");
    before.replacen(BANNER_ENDS, &opened, 1) + after
}

/// What concerns the whole cluster.
pub(super) fn cluster(html: &mut Html, status: &v1::StatusReply) {
    html.raw("<dl>\n").field("Leader", &leadership(status));
    html.field("Routes", &traffic::summary(&status.routes, stale(status).is_none()));
    html.field("Next failure", &[or_dash(&status.next_failure)]);
    if let Some(examination) = &status.examination {
        html.field("Examined", &words::examined(examination));
    }
    let id = if status.cluster_id.is_empty() { "not formed" } else { &status.cluster_id };
    let cluster = format!("{} ({id}), policy version {}", status.cluster, status.policy_version);
    html.field("Cluster", &[Span::plain(cluster)]);
    html.field("View", &words::view(&status.answered.clone().unwrap_or_default())).raw("</dl>\n");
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

fn routes(html: &mut Html, status: &v1::StatusReply, wall: UnixMs) {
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
    html.table(heads, &rows, "the policy has no route");
}

fn heads<T, const N: usize>(list: &List<T, N>) -> [&'static str; N] {
    list.columns.map(|(_, head, _)| head)
}

fn list<T, const N: usize>(html: &mut Html, list: &List<T, N>, items: &[T]) {
    let rows: Vec<_> = items.iter().map(|item| list.row(item)).collect();
    html.table(heads(list), &rows, list.none);
}

fn gateways(html: &mut Html, status: &v1::StatusReply) {
    let row = |it: &v1::GatewayStatus| [&GATEWAYS.row(it)[..], &[or_dash(it.reasons.join("; "))]].concat();
    let rows: Vec<_> = status.gateways.iter().map(row).collect();
    html.table(heads(&GATEWAYS).into_iter().chain(["Why"]), &rows, GATEWAYS.none);
}

fn under_way(html: &mut Html, status: &v1::StatusReply) {
    if status.unsettled.is_empty() && status.stages.is_empty() {
        html.raw("<p class=\"faint\">this leader has made none</p>\n");
        return;
    }
    html.raw("<dl>\n");
    for call in &status.unsettled {
        html.field("Unsettled", &[words::unsettled(call)]);
    }
    if let Some(newest) = status.stages.last() {
        html.field("Last call", &[words::stages(newest)]);
    }
    html.raw("</dl>\n");
}

fn alarms(html: &mut Html, status: &v1::StatusReply) {
    let row = |alarm: &v1::Alarm| {
        [
            Span::new(words::urgency_style(&alarm.urgency), &alarm.urgency),
            Span::plain(&alarm.code),
            Span::plain(&alarm.subject),
            Span::plain(&alarm.title),
            or_dash(&alarm.detail),
            Span::plain(&alarm.remedy),
        ]
    };
    let rows: Vec<_> = status.alarms.iter().map(row).collect();
    let heads = ["Urgency", "Code", "Subject", "Alarm", "Details", "Remedy"];
    html.table(heads, &rows, "none");
}

/// The newest event first: that is why people open the page.
fn history(html: &mut Html, events: &[v1::Event], wall: UnixMs) {
    let ago = |event: &v1::Event| duration(Some(wall.0.saturating_sub(event.wall_ms)));
    let row = |event| [&[ago(event)][..], &EVENTS.row(event)].concat();
    let rows: Vec<_> = events.iter().rev().map(row).collect();
    html.table(["Ago"].into_iter().chain(heads(&EVENTS)), &rows, "there are no events");
}
