//! The findings of `doctor`, the nodes that found them, and what to do.

use super::page::{Page, Span, Style};
use super::{Readable, view_footer};
use arbiter_core::time::{HumanMs, Utc};
use arbiter_proto::v1::{BgpSession, BgpState, DoctorReply, Finding, PathProof};
use arbiter_proto::words::severity_style;

/// The urgencies by which findings are counted, most urgent first. Each has a singular and a plural.
const URGENCIES: [[&str; 2]; 3] = [["critical", "critical"], ["warning", "warnings"], ["info", "info"]];

impl Readable for DoctorReply {
    fn page(&self) -> Page {
        lay_out(self, false)
    }

    fn wide(&self) -> Page {
        lay_out(self, true)
    }
}

/// A finding names the nodes that found it if not all nodes did. The wide page always names them.
fn lay_out(reply: &DoctorReply, wide: bool) -> Page {
    let mut page = Page::default();
    page.field("FINDINGS", [count(reply)]);
    page.field("PREFLIGHT", [examined(reply)]);
    let failed =
        reply.failed_drill.iter().map(|why| Span::new(Style::Bad, format!("the last one has failed: {why}")));
    let by_hand =
        reply.admitted_by_hand.iter().map(|why| Span::plain(format!("by hand for a new instance of {why}")));
    let proved: Vec<Span> = reply.paths.iter().map(proof).collect();
    let missing = reply
        .missing
        .iter()
        .map(|it| Span::plain(format!("{}: {}. To add it: {}", it.name, it.costs, it.remedy)));
    for (label, lines) in [
        ("PROVED", proved),
        ("BGP", reply.bgp_sessions.iter().map(bgp_session).collect()),
        ("DRILL", failed.collect()),
        ("ADMISSION", by_hand.collect()),
        ("MISSING", missing.collect()),
    ] {
        for (number, line) in lines.into_iter().enumerate() {
            page.field(if number == 0 { label } else { "" }, [line]);
        }
    }
    for finding in &reply.findings {
        page.blank();
        let by_all = reply.nodes.iter().all(|node| finding.said_by.contains(node));
        lines(&mut page, finding, wide || !by_all);
    }
    view_footer(&mut page, &reply.answered);
    page
}

fn proof(PathProof { path, up, proved_wall_ms, unverified }: &PathProof) -> Span {
    let a_move = if *unverified { "an unverified move" } else { "a move" };
    match (up, proved_wall_ms.map(Utc)) {
        (true, Some(at)) => Span::plain(format!("{path}: now by its probes; by {a_move} at {at}")),
        (true, None) => Span::plain(format!("{path}: now by its probes; not by a drill")),
        (false, Some(at)) => Span::plain(format!("{path}: not now; last by {a_move} at {at}")),
        (false, None) => {
            Span::new(Style::Warn, format!("{path}: not now, and not by a drill (`arbiterctl drill`)"))
        }
    }
}

fn bgp_session(session: &BgpSession) -> Span {
    let (style, words) = match session.state() {
        BgpState::Established if session.received_prefixes == Some(0) => (Style::Warn, "established"),
        BgpState::Established => (Style::Good, "established"),
        BgpState::Unknown => (Style::Warn, "unknown, because its node is unreachable"),
        BgpState::NeverEstablished => (Style::Warn, "never established"),
        BgpState::Lost => (Style::Bad, "lost"),
        BgpState::SiteWithdrawn => (Style::Bad, "the router has withdrawn the site's networks"),
        BgpState::GracefulShutdown => (Style::Warn, "the router announces a graceful shutdown"),
    };

    let mut text = format!("{} with {}: {words}", session.path, session.router);
    if let Some((announced, received)) = session.announced_prefixes.zip(session.received_prefixes) {
        text += &format!("; prefixes: {announced} announced, {received} of the site received");
    }
    if let Some(reason) = &session.last_notification {
        text += &format!("; last NOTIFICATION: {reason}");
    }
    Span::new(style, text)
}

fn count(reply: &DoctorReply) -> Span {
    if reply.findings.is_empty() {
        return Span::new(Style::Good, "none");
    }
    let of = |urgency: &str| reply.findings.iter().filter(|it| severity_of(it) == urgency).count();
    let counts = URGENCIES.map(|[one, more]| (of(one), one, more));
    let found: Vec<_> = counts.into_iter().filter(|(count, ..)| *count > 0).collect();
    let word = |(count, one, more): &(usize, &str, &str)| {
        format!("{count} {}", if *count == 1 { one } else { more })
    };
    let worst = found.first().map_or("", |(_, one, _)| one);
    Span::new(severity_style(worst), found.iter().map(word).collect::<Vec<_>>().join(", "))
}

fn examined(reply: &DoctorReply) -> Span {
    if reply.nodes.is_empty() {
        return Span::new(Style::Bad, "no node");
    }
    let ago = match reply.age_ms {
        0..1_000 => "just now".to_owned(),
        ms => format!("{} ago", HumanMs(ms)),
    };
    Span::plain(format!("{}; {ago}", reply.nodes.join(", ")))
}

fn severity_of(finding: &Finding) -> &str {
    finding.alarm.as_ref().map_or("", |alarm| &alarm.urgency)
}

fn lines(page: &mut Page, finding: &Finding, says_who: bool) {
    let alarm = finding.alarm.clone().unwrap_or_default();
    page.line([
        Span::new(severity_style(&alarm.urgency), format!("{:<8}", alarm.urgency)),
        Span::plain(format!("  {}  {}: {}", alarm.code, alarm.subject, alarm.title)),
    ]);
    let detail = (!alarm.detail.is_empty()).then(|| ("found", alarm.detail.clone()));
    let who = says_who.then(|| ("by", finding.said_by.join(", ")));
    for (label, text) in detail.into_iter().chain(who).chain([("do", alarm.remedy.clone())]) {
        page.line([Span::plain(format!("          {:<7}{text}", format!("{label}:")))]);
    }
}
