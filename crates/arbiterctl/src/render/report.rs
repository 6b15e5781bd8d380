//! The availability of each route, and the newest outages and failovers.

use super::page::{Page, Span, Style};
use super::table::list;
use super::{Readable, view_footer};
use arbiter_core::time::Utc;
use arbiter_proto::availability::{ROUTES, say};
use arbiter_proto::v1::{AvailabilityReply, Disruption};

/// So many of each kind fit on a screen together.
const LISTED: usize = 10;

impl Readable for AvailabilityReply {
    fn page(&self) -> Page {
        lay_out(self, LISTED)
    }

    fn wide(&self) -> Page {
        lay_out(self, usize::MAX)
    }
}

fn lay_out(report: &AvailabilityReply, listed: usize) -> Page {
    let mut page = Page::default();
    if let Some((from, to)) = report.from_wall_ms.zip(report.to_wall_ms) {
        page.field("RECORDED", [Span::plain(format!("from {} to {}", Utc(from), Utc(to)))]);
        page.field(
            "",
            [Span::new(
                Style::Faint,
                "STOPPED is the time of all outages and failovers; UNWATCHED time may hide outages",
            )],
        );
        if let Some(until) = report.failovers_forgotten_wall_ms {
            page.field("", [Span::new(Style::Warn, format!("failovers up to {} are forgotten", Utc(until)))]);
        }
        page.blank();
    }

    list(&mut page, &ROUTES, &report.routes, &["LONGEST"]);
    newest(&mut page, "OUTAGES", &report.outages, listed);
    newest(&mut page, "FAILOVERS", &report.failovers, listed);
    view_footer(&mut page, &report.answered);
    page
}

fn newest(page: &mut Page, label: &str, all: &[Disruption], listed: usize) {
    let left_out = all.len().saturating_sub(listed);
    let more = (left_out > 0).then(|| format!("{left_out} earlier ones: see `-o wide`"));

    for (number, line) in more.into_iter().chain(all.iter().skip(left_out).map(say)).enumerate() {
        if number == 0 {
            page.blank();
        }
        page.field(if number == 0 { label } else { "" }, [Span::plain(line)]);
    }
}
