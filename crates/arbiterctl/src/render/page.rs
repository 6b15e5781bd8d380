//! Lines of styled text, and tables.

use super::rows::Rows;
use super::wrap::wrap;
pub use arbiter_proto::words::{Span, Style};
use std::fmt::Write;

const LABEL_WIDTH: usize = 11;

/// Marks the end of a line that was cut.
const CUT: &str = "…";

/// Marks the end of a page that was cut.
const CUT_LINES: &str = "… there is more: make the window higher";

const fn escape(style: Style) -> Option<&'static str> {
    match style {
        Style::Plain => None,
        Style::Good => Some("\x1b[32m"),
        Style::Warn => Some("\x1b[33m"),
        Style::Bad => Some("\x1b[1;31m"),
        Style::Strong => Some("\x1b[1m"),
        Style::Faint => Some("\x1b[2m"),
    }
}

/// A page of text.
#[derive(Debug, Clone, Default)]
pub struct Page {
    parts: Vec<Part>,
}

#[derive(Debug, Clone)]
enum Part {
    /// A line. If it is too long, its text continues at this column.
    Line(Vec<Span>, usize),
    /// A line to copy, which is never broken.
    Command(Vec<Span>),
    Table(Rows),
}

impl Page {
    pub(super) fn line(&mut self, spans: impl IntoIterator<Item = Span>) {
        let spans: Vec<Span> = spans.into_iter().collect();
        let text = spans.first().map_or("", |span| &span.text);
        let indent = text.len() - text.trim_start().len();
        self.parts.push(Part::Line(spans, indent + 2));
    }

    /// A line that begins with a label. An empty label continues the line above.
    pub(super) fn field(&mut self, label: &str, spans: impl IntoIterator<Item = Span>) {
        self.styled_field(Style::Strong, label, spans);
    }

    /// The same with a label in another style.
    pub(super) fn styled_field(&mut self, style: Style, label: &str, spans: impl IntoIterator<Item = Span>) {
        self.parts.push(Part::Line(labelled(style, label, spans), LABEL_WIDTH));
    }

    /// A command to copy, with a label.
    pub(super) fn command(&mut self, label: &str, command: &str) {
        self.parts.push(Part::Command(labelled(Style::Strong, label, [Span::plain(command)])));
    }

    pub(super) fn heading(&mut self, text: &str) {
        self.line([Span::new(Style::Strong, text)]);
    }

    pub(super) fn blank(&mut self) {
        self.line([]);
    }

    pub(super) fn table(&mut self, rows: Rows) {
        self.parts.push(Part::Table(rows));
    }

    /// The number of lines.
    pub(super) fn height(&self) -> usize {
        self.lines(None).len()
    }

    /// Breaks the lines that it has now between words.
    pub(super) fn break_lines(&mut self, columns: Option<usize>) {
        if columns.is_some() {
            self.parts = self.lines(columns).into_iter().map(Part::Command).collect();
        }
    }

    /// Cuts the page to the size of a screen, and marks where it was cut.
    pub(super) fn cut(&mut self, columns: usize, lines: usize) {
        let mut all = self.lines(None);
        if all.len() > lines {
            all.truncate(lines.saturating_sub(1));
            all.push(vec![Span::new(Style::Faint, CUT_LINES)]);
        }
        all.iter_mut().for_each(|line| cut_line(line, columns));
        self.parts = all.into_iter().map(Part::Command).collect();
    }

    /// All lines. With a limit, tables lose their least important columns, and long lines are broken between words.
    fn lines(&self, columns: Option<usize>) -> Vec<Vec<Span>> {
        let broken = |line: &[Span], indent| match columns {
            Some(columns) => wrap(line, indent, columns),
            None => vec![line.to_vec()],
        };
        let lines = |part: &Part| match part {
            Part::Line(line, indent) => broken(line, *indent),
            Part::Command(line) => vec![line.clone()],
            Part::Table(rows) => {
                let (rows, last) = rows.lines(columns);
                rows.iter().flat_map(|row| broken(row, last)).collect()
            }
        };
        self.parts.iter().flat_map(lines).collect()
    }

    /// The text, with or without colour. No line ends in spaces.
    pub fn text(&self, colour: bool) -> String {
        self.text_within(colour, None)
    }

    /// The text for a terminal with this many columns.
    pub fn text_within(&self, colour: bool, columns: Option<usize>) -> String {
        let mut text = String::new();
        for line in self.lines(columns) {
            for (k, span) in line.iter().enumerate() {
                let rest_is_empty = line[k + 1..].iter().all(|span| span.text.trim_end().is_empty());
                let shown = if rest_is_empty { span.text.trim_end() } else { &span.text };
                match escape(span.style).filter(|_| colour && !shown.trim().is_empty()) {
                    // Writing to a `String` can't fail.
                    Some(escape) => drop(write!(text, "{escape}{shown}\x1b[0m")),
                    None => text.push_str(shown),
                }
            }
            text.push('\n');
        }
        text
    }
}

fn labelled(style: Style, label: &str, spans: impl IntoIterator<Item = Span>) -> Vec<Span> {
    std::iter::once(Span::new(style, format!("{label:LABEL_WIDTH$}"))).chain(spans).collect()
}

/// Cuts a line to `columns` characters, including the mark.
fn cut_line(line: &mut Vec<Span>, columns: usize) {
    let shown = |line: &[Span]| line.iter().map(Span::width).sum::<usize>();
    let trailing = line.last().map_or(0, |span| span.width() - span.text.trim_end().chars().count());
    if shown(line) - trailing <= columns {
        return;
    }
    let mut left = columns.saturating_sub(1);
    for span in line.iter_mut() {
        let width = span.width();
        if width > left {
            span.text = span.text.chars().take(left).collect();
        }
        left -= width.min(left);
    }
    line.retain(|span| !span.text.is_empty());
    line.push(Span::new(Style::Faint, CUT));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let mut page = Page::default();
        page.line([Span::plain("a\x1b[2Jb\nc\u{9b}d\u{7f}")]);
        let text = page.text(false);
        assert_eq!(text, "a\\u{1b}[2Jb\\nc\\u{9b}d\\u{7f}\n");
    }

    #[test]
    fn a_page_is_cut_to_the_screen_with_a_mark() {
        let mut page = Page::default();
        page.line([Span::plain("12345"), Span::new(Style::Bad, "67890")]);
        page.line([Span::plain("1234567"), Span::plain("    ")]);
        page.line([Span::plain("12")]);
        let cut = |columns, lines| {
            let mut page = page.clone();
            page.cut(columns, lines);
            page.text(false)
        };
        assert_eq!(cut(10, 3), "1234567890\n1234567\n12\n");
        assert_eq!(cut(7, 3), "123456…\n1234567\n12\n");
        assert_eq!(cut(4, 3), "123…\n123…\n12\n");
        assert_eq!(cut(80, 2), "1234567890\n… there is more: make the window higher\n");
        assert_eq!(cut(1, 1), "…\n");
    }

    #[test]
    fn colour_adds_only_escape_codes() {
        let mut page = Page::default();
        page.field("TRAFFIC", [Span::new(Style::Good, "OK"), Span::plain("  all  ")]);
        assert_eq!(page.text(false), "TRAFFIC    OK  all\n");
        assert_eq!(page.text(true), "\x1b[1mTRAFFIC    \x1b[0m\x1b[32mOK\x1b[0m  all\n");
    }
}
