//! The policy in the format of its file, and the differences between two policies.

use super::page::{Page, Span, Style};
use super::{Readable, view_footer};
use crate::export::Export;
use arbiter_proto::v1::{Change, ChangeKind, GetPolicyReply, PolicyDiff};
use arbiter_proto::words::counted;

impl Readable for GetPolicyReply {
    /// The output can be redirected to a file: everything else is a comment.
    fn page(&self) -> Page {
        let mut page = Page::default();
        page.line([Span::new(Style::Faint, Export::first_line(self))]);
        for line in self.toml.lines() {
            page.line([Span::plain(line)]);
        }
        page
    }
}

impl Readable for PolicyDiff {
    fn page(&self) -> Page {
        let mut page = Page::default();
        let (file, version) = (&self.file, self.policy_version);
        if self.same {
            page.line([Span::new(Style::Good, format!("{file} is the same as policy version {version}"))]);
        } else {
            let count = counted(self.changes.len(), "change");
            page.line([Span::plain(format!("from policy version {version} to {file}: {count}"))]);
            page.blank();
            for change in &self.changes {
                for (style, line) in lines(change) {
                    page.line([Span::new(style, line)]);
                }
            }
        }
        for warning in &self.warnings {
            page.blank();
            for line in warning.lines() {
                page.line([Span::new(Style::Warn, line)]);
            }
        }
        if let Some(preview) = &self.preview {
            page.blank();
            page.field("DRY RUN", [Span::plain("nothing was changed")]);
            super::preview::body(&mut page, preview);
        }
        view_footer(&mut page, &self.answered);
        page
    }
}

/// So many lines are shown before a question. The rest is counted, so that the question and what it is about fit on a screen.
const LINES: usize = 40;

/// The changes, for the question whether to make them.
pub(crate) fn changes(view: &PolicyDiff) -> Page {
    let mut page = Page::default();
    let all: Vec<(Style, String)> = view.changes.iter().flat_map(lines).collect();
    for (style, line) in all.iter().take(LINES) {
        page.line([Span::new(*style, line)]);
    }
    if let Some(more) = all.len().checked_sub(LINES).filter(|more| *more > 0) {
        let rest = format!("… and {more} more lines: `arbiterctl policy diff {}`", view.file);
        page.line([Span::new(Style::Faint, rest)]);
    }
    page
}

/// Describes a change in one or more lines.
pub(crate) fn lines(change: &Change) -> Vec<(Style, String)> {
    let section = &change.section;
    let (from, to) = (change.from.as_deref().unwrap_or("-"), change.to.as_deref().unwrap_or("-"));
    let (style, sign) = match change.change() {
        ChangeKind::Added => (Style::Good, '+'),
        ChangeKind::Removed => (Style::Bad, '-'),
        ChangeKind::Changed | ChangeKind::Reordered => (Style::Warn, '~'),
    };
    let Some(key) = &change.key else {
        if change.change() == ChangeKind::Reordered {
            return vec![(style, format!("{sign} {section}  order: {from} → {to}"))];
        }
        let body = change.from.as_ref().or(change.to.as_ref());
        let body = body.into_iter().flat_map(|text| text.lines());
        let head = std::iter::once((style, format!("{sign} {section}")));
        return head.chain(body.map(|line| (style, format!("{sign}   {line}")))).collect();
    };
    vec![(style, format!("{sign} {section}  {key}: {from} → {to}"))]
}
