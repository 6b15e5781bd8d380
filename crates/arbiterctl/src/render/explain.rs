//! `explain NAME`. First the answer: where the route is and why, or how the gateway is, and what happens next. The wide page also has what
//! each node reports.

use super::page::{Page, Span, Style};
use super::status::{by_hand, path_lines, problems};
use super::{Readable, elapsed_since, view_footer};
use arbiter_core::flow::Flow;
use arbiter_core::time::{HumanMs, Utc};
use arbiter_proto::lists::epoch;
use arbiter_proto::problems::explained;
use arbiter_proto::v1::{
    Answered, Event, ExplainedGateway, ExplainedPath, ExplainedRoute, PathStatus, RouteStatus, RouteTrial,
    TrialResult,
};
use arbiter_proto::words::{line, note, observed, or_dash, path_state, resource, verdict};

/// So many reasons are shown; the wide page has all.
const REASONS: usize = 3;

impl Readable for ExplainedRoute {
    fn page(&self) -> Page {
        let (mut page, route) = (Page::default(), &self.route.clone().unwrap_or_default());
        answer(&mut page, route, REASONS);
        problems(&mut page, &explained(&self.problems, &self.alarms));
        page.blank();
        past(&mut page, &self.answered, &self.events);
        view_footer(&mut page, &self.answered);
        page
    }

    fn wide(&self) -> Page {
        let (mut page, route) = (Page::default(), &self.route.clone().unwrap_or_default());
        answer(&mut page, route, usize::MAX);
        place(&mut page, route, &self.answered);
        problems(&mut page, &explained(&self.problems, &self.alarms));
        page.blank();
        page.heading("PATHS, best first");
        for path in &route.paths {
            describe(&mut page, path, route);
        }
        page.blank();
        past_in_detail(&mut page, &self.answered, &self.events);
        view_footer(&mut page, &self.answered);
        page
    }
}

impl Readable for ExplainedGateway {
    fn page(&self) -> Page {
        let mut page = Page::default();
        answer_for_gateway(&mut page, self);
        past(&mut page, &self.answered, &self.events);
        view_footer(&mut page, &self.answered);
        page
    }

    fn wide(&self) -> Page {
        let mut page = Page::default();
        answer_for_gateway(&mut page, self);
        past_in_detail(&mut page, &self.answered, &self.events);
        view_footer(&mut page, &self.answered);
        page
    }
}

impl Readable for ExplainedPath {
    fn page(&self) -> Page {
        answer_for_path(self, REASONS, past)
    }

    fn wide(&self) -> Page {
        answer_for_path(self, usize::MAX, past_in_detail)
    }
}

/// How a path is, why, and what this means for its routes.
fn answer_for_path(
    view: &ExplainedPath,
    most: usize,
    past: fn(&mut Page, &Option<Answered>, &[Event]),
) -> Page {
    let (mut page, path) = (Page::default(), &view.path.clone().unwrap_or_default());
    let over = if path.gateway.is_empty() { &path.target } else { &path.gateway };
    let (name, lasts) = (format!("{} (over {over}) is ", path.id), format!(" for {}", HumanMs(path.for_ms)));
    page.field("PATH", [Span::plain(name), path_state(path), Span::plain(lasts)]);
    lines(&mut page, "BECAUSE", &path.reasons, most);
    page.field("LINE", line(path));
    let place = |route: &RouteStatus| {
        let next = if route.next.is_empty() { String::new() } else { format!("; {}", route.next) };
        format!("{} {}: {}{next}", route.id, position(route), flow(route).text)
    };
    lines(&mut page, "ROUTES", &view.routes.iter().map(place).collect::<Vec<_>>(), most);
    by_hand(&mut page, &view.routes);
    problems(&mut page, &explained(&view.problems, &view.alarms));
    page.blank();
    past(&mut page, &view.answered, &view.events);
    view_footer(&mut page, &view.answered);
    page
}

/// How a gateway is, whether it is restarted, and why.
fn answer_for_gateway(page: &mut Page, view: &ExplainedGateway) {
    let gateway = &view.gateway.clone().unwrap_or_default();
    let lasts = HumanMs(gateway.for_ms);
    let instance = if gateway.instance.is_empty() { "instance not found yet" } else { &gateway.instance };
    let text = format!("{} ({instance}) is ", gateway.id);
    let state = [Span::plain(text), verdict(gateway.verdict), Span::plain(format!(" for {lasts}"))];
    page.field("GATEWAY", state);
    page.field("RESTARTED", [Span::plain(&view.restarted)]);
    lines(page, "BECAUSE", &gateway.reasons, usize::MAX);
    page.field("EC2 SAYS", [or_dash(&gateway.state)]);
    if !gateway.drained.is_empty() || !gateway.leaving.is_empty() {
        page.field("DRAINED", [note(gateway)]);
    }
    problems(page, &explained(&view.problems, &view.alarms));
    page.blank();
}

/// A committed move says where a route should be. Only a read says that it is there.
fn position(route: &RouteStatus) -> String {
    match &route.committed {
        path if path.is_empty() => "is on no path".to_owned(),
        path if *path == route.observed => format!("is on {path}"),
        path => format!("should be on {path}"),
    }
}

fn say_trial(trial: &RouteTrial) -> Span {
    let said = |result| format!("its move from {} to {} {result}", trial.from, trial.to);
    match trial.result() {
        TrialResult::Open => Span::plain(said("is not decided yet")),
        TrialResult::Verified => Span::plain(said("was verified: traffic flowed after it")),
        TrialResult::Unverified => Span::plain(said("is unverified: no probe or connection could tell")),
        TrialResult::RolledBack => Span::new(Style::Warn, said("was rolled back")),
    }
}

/// Where a route is, whether its traffic flows, why, and what happens next.
fn answer(page: &mut Page, route: &RouteStatus, reasons: usize) {
    let text = format!("{} ({}) {}: ", route.id, resource(route), position(route));
    page.field("ROUTE", [Span::plain(text), flow(route)]);
    lines(page, "WHY", &route.why, reasons);
    if route.why.is_empty() {
        let rule = match &*route.cause {
            _ if route.committed == route.home => "it is its home path".to_owned(),
            "" => "it was found there".to_owned(),
            cause => format!("the rule `{cause}` moved it there"),
        };
        page.field("WHY", [Span::plain(rule)]);
    }
    if let Some(trial) = &route.trial {
        page.field("TRIAL", [say_trial(trial)]);
    }
    for done in &route.overrides {
        page.field("OPERATOR", [Span::new(Style::Warn, done)]);
    }
    let next = match &*route.next {
        "" if route.right && route.committed == route.home => "nothing: it is where it belongs",
        "" => "-",
        next => next,
    };
    page.field("NEXT", [Span::plain(next)]);
    by_hand(page, std::slice::from_ref(route));
    path_lines(page, std::slice::from_ref(route), reasons);
}

fn flow(route: &RouteStatus) -> Span {
    let traffic = route.packets();
    let (evidence, lasts) = (&traffic.evidence, HumanMs(traffic.for_ms));
    let passes = if route.is_measured() { "traffic flows" } else { "traffic is unmeasured" };
    match traffic.flow() {
        Flow::Flows if traffic.path != route.committed => {
            Span::new(Style::Warn, format!("{passes}, but takes {}", traffic.path))
        }
        Flow::Flows if route.is_measured() => Span::new(Style::Good, passes),
        Flow::Flows => Span::plain(format!("the path is up, and {passes}")),
        Flow::Impaired => Span::new(Style::Warn, format!("traffic is impaired for {lasts} ({evidence})")),
        Flow::Unknown => Span::new(Style::Warn, format!("traffic is NOT KNOWN for {lasts} ({evidence})")),
        Flow::Stopped => Span::new(Style::Bad, format!("traffic is INTERRUPTED for {lasts} ({evidence})")),
    }
}

/// A field with several lines. Of more than `most`, the rest is counted.
fn lines(page: &mut Page, label: &str, all: &[String], most: usize) {
    for (number, reason) in all.iter().take(most).enumerate() {
        page.field(if number == 0 { label } else { "" }, [Span::plain(reason)]);
    }
    if let Some(more) = all.len().checked_sub(most).filter(|more| *more > 0) {
        page.field("", [Span::new(Style::Faint, format!("… and {more} more: `-o wide`"))]);
    }
}

fn place(page: &mut Page, route: &RouteStatus, answered: &Option<Answered>) {
    let target = match (&*route.observed, &*route.observed_target) {
        ("", _) | (_, "") => String::new(),
        (_, target) => format!(" ({target})"),
    };
    let read = match route.observed_age_ms {
        Some(age) => format!("{target}, read {} ago", HumanMs(age)),
        None => String::new(),
    };
    page.field(
        "WHERE",
        [
            Span::plain("desired "),
            or_dash(&route.desired),
            Span::plain(", committed "),
            or_dash(&route.committed),
            Span::plain(", observed "),
            observed(route),
            Span::plain(read),
        ],
    );
    let since = match (route.since_wall_ms, &*route.cause) {
        (0, _) => "no path is committed yet".to_owned(),
        (at, cause) => {
            let rule = match cause {
                "" => "taken over where it was".to_owned(),
                _ => format!("by the rule `{cause}`"),
            };
            format!("{} ({} ago), {rule}", Utc(at), elapsed_since(answered, at))
        }
    };
    page.field("SINCE", [Span::plain(since)]);
}

/// The past events on one line each.
fn past(page: &mut Page, answered: &Option<Answered>, events: &[Event]) {
    if events.is_empty() {
        page.field("BEFORE", [Span::new(Style::Faint, "no events")]);
    }
    let mut label = "BEFORE";
    for event in events {
        let at = elapsed_since(answered, event.wall_ms);
        page.field(label, [Span::plain(format!("{at} ago: {}", event.summary))]);
        label = "";
    }
}

/// The past events with their origin and their reasons.
fn past_in_detail(page: &mut Page, answered: &Option<Answered>, events: &[Event]) {
    if events.is_empty() {
        return past(page, answered, events);
    }
    page.heading("BEFORE, newest last");
    for event in events {
        let at = elapsed_since(answered, event.wall_ms);
        page.line([Span::plain(format!("  {} ({at} ago): {}", Utc(event.wall_ms), event.summary))]);
        let mut origin = format!("      {}, log index {}", event.kind, event.index);
        let parts = [
            ("epoch", &epoch(event)),
            ("intent", &event.intent),
            ("rule", &event.cause),
            ("by", &event.actor),
        ];
        for (name, part) in parts.into_iter().filter(|(_, part)| !part.is_empty()) {
            origin.push_str(&format!(", {name} {part}"));
        }
        page.line([Span::plain(origin)]);
        for reason in &event.reasons {
            page.line([Span::plain(format!("      because {reason}"))]);
        }
    }
}

fn describe(page: &mut Page, path: &PathStatus, route: &RouteStatus) {
    let mut text = format!(" for {}; points at {}", HumanMs(path.for_ms), path.target);
    if !path.gateway.is_empty() {
        text.push_str(&format!(", gateway {}", path.gateway));
    }
    if path.id == route.home {
        text.push_str("; home");
    }
    if route.committed == path.id {
        text.push_str("; committed");
    }
    page.line([Span::plain(format!("  {} is ", path.id)), path_state(path), Span::plain(text)]);
    for reason in &path.reasons {
        page.line([Span::plain(format!("      {reason}"))]);
    }
}
