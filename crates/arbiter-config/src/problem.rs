//! The problems of a file, as they are printed: the position, the text of the line, the message and a correction.

use crate::characters::{NotAscii, trimmed, visible};
use arbiter_core::policy::Level;
use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

/// A problem of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigProblem {
    pub level: Level,
    /// The path as the caller gave it.
    pub file: String,
    /// `None` if the problem has no line, for example a missing section.
    pub position: Option<Position>,
    /// For example `gateway.node`.
    pub key: String,
    /// What is wrong.
    pub message: String,
    /// How to correct it.
    pub help: Option<String>,
}

/// A position in a file, and the text of its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Position {
    pub line: usize,
    /// In characters, from 1.
    pub column: usize,
    /// The number of characters to mark, at least 1.
    pub width: usize,
    /// The text of the line. From a long line only the part around the position is shown, with `…` where it was cut.
    pub text: String,
    /// The position in `text`, in characters, from 1. It differs from the column only if the line was cut.
    pub mark: usize,
}

impl fmt::Display for ConfigProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.file)?;
        if let Some(Position { line, column, .. }) = &self.position {
            write!(f, "{line}:{column}:")?;
        }
        write!(f, " {}: ", self.level)?;
        if !self.key.is_empty() {
            write!(f, "{}: ", self.key)?;
        }
        f.write_str(&self.message)?;
        if let Some(position) = &self.position {
            write!(f, "\n{position}")?;
        }
        self.help.as_ref().map_or(Ok(()), |help| write!(f, "\n  help: {help}"))
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {:>4} | {}", self.line, self.text)?;
        // Tabs stay tabs, so that the mark is below the right text.
        let before = self.text.chars().take(self.mark.saturating_sub(1));
        let indent: String = before.map(|c| if c == '\t' { '\t' } else { ' ' }).collect();
        write!(f, "       | {indent}{}", "^".repeat(self.width))
    }
}

/// The problems of a file with errors, in the order of its lines.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Refused {
    /// Errors and warnings.
    pub problems: Vec<ConfigProblem>,
}

impl std::error::Error for Refused {}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for problem in &self.problems {
            writeln!(f, "{problem}\n")?;
        }
        let count = |level| self.problems.iter().filter(|problem| problem.level == level).count();
        let (errors, warnings) = (count(Level::Error), count(Level::Warning));
        write!(f, "{errors} {}", if errors == 1 { "error" } else { "errors" })?;
        match warnings {
            0 => Ok(()),
            1 => f.write_str(", 1 warning"),
            _ => write!(f, ", {warnings} warnings"),
        }
    }
}

/// Why a configuration can't be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("can't read {}; give the right path with --config", path.display())]
    Unreadable { path: PathBuf, source: std::io::Error },
    /// The file is no text, or has another encoding.
    #[error("can't read {}: {why}", path.display())]
    NotText { path: PathBuf, why: crate::NotText },
    #[error("{} has {size} bytes, more than {most}: check that it is the right file", path.display())]
    TooLarge {
        path: PathBuf,
        /// In bytes.
        size: u64,
        /// The largest size that is read, in bytes.
        most: u64,
    },
    /// The file has errors.
    #[error(transparent)]
    Refused(#[from] Refused),
}

impl LoadError {
    /// Why, for messages that name the file themselves.
    pub fn reason(&self) -> String {
        match self {
            Self::Unreadable { source, .. } => source.to_string(),
            Self::NotText { why, .. } => why.to_string(),
            Self::TooLarge { size, most, .. } => format!("it has {size} bytes, more than {most}"),
            Self::Refused(refused) => refused.to_string(),
        }
    }
}

/// A problem whose line is not known yet.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Found {
    pub(crate) level: Level,
    pub(crate) span: Option<Range<usize>>,
    pub(crate) key: String,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
}

impl Found {
    /// Adds to an error about a string which character in it only looks right. Without this, the message shows a value in which
    /// people see nothing wrong.
    fn name_character(&mut self, text: &str) {
        let Some(span) = self.span.clone().filter(|_| self.level == Level::Error) else { return };
        let written = text.get(span.clone()).unwrap_or_default();
        let Some(quote) = written.chars().next().filter(|c| matches!(c, '"' | '\'')) else { return };
        let value = written.trim_matches(quote);
        if !self.message.contains(trimmed(value)) {
            return;
        }
        let Some(wrong) = NotAscii::find(value) else { return };

        self.message = format!("{}: {wrong}", self.message);
        let start = span.start + (written.len() - written.trim_start_matches(quote).len()) + wrong.offset;
        self.span = Some(start..start + wrong.character.len_utf8());
    }
}

/// How many characters of a long line are shown before the position, and from it on. Together they fill two lines of a
/// terminal. Otherwise a file without line feeds would be printed in full for each of its problems.
const SHOWN_BEFORE: usize = 100;
const SHOWN_AFTER: usize = 100;

/// Marks where a line was cut.
const CUT: char = '…';

/// Finds the lines of all problems, and sorts by them. Problems without a line come last.
pub(crate) fn locate(path: &Path, text: &str, mut found: Vec<Found>) -> Vec<ConfigProblem> {
    found.iter_mut().for_each(|found| found.name_character(text));
    found.sort_by_key(|found| found.span.as_ref().map_or(usize::MAX, |span| span.start));
    let file = path.display().to_string();
    let mut lines = Lines::of(text);
    found
        .into_iter()
        .map(|found| ConfigProblem {
            level: found.level,
            file: file.clone(),
            position: found.span.map(|span| lines.position(&span)),
            key: found.key,
            message: visible(&found.message),
            help: found.help,
        })
        .collect()
}

/// Finds positions in a text. If they come in order, the text is read only once.
struct Lines<'t> {
    text: &'t str,
    /// The offsets at which the lines start. The first one is 0.
    starts: Vec<usize>,
    /// The offset and the column of the last position.
    last: (usize, usize),
}

impl<'t> Lines<'t> {
    fn of(text: &'t str) -> Self {
        let starts = std::iter::once(0).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        Self { text, starts, last: (0, 1) }
    }

    fn position(&mut self, span: &Range<usize>) -> Position {
        let line = self.starts.partition_point(|start| *start <= span.start).max(1);
        let start = self.starts[line - 1];
        let next = self.starts.get(line).map_or(self.text.len(), |next| next - 1);
        let end = start + self.text[start..next].trim_end().len();
        let clip = |at: usize| self.text.floor_char_boundary(at.clamp(start, next.max(start)));
        let (from, to) = (clip(span.start), clip(span.end));
        let (known, column) = if (start..=from).contains(&self.last.0) { self.last } else { (start, 1) };
        let column = column + self.text[known..from].chars().count();
        self.last = (from, column);

        let cut_from = back(&self.text[start..from], SHOWN_BEFORE) + start;
        let rest = &self.text[from.min(end)..end];
        let cut_to = from.min(end) + rest.char_indices().nth(SHOWN_AFTER).map_or(rest.len(), |(at, _)| at);
        let mut shown = String::new();
        shown.extend((cut_from > start).then_some(CUT));
        let mark = shown.chars().count() + self.text[cut_from..from].chars().count() + 1;
        shown.extend(self.text[cut_from.min(cut_to)..cut_to].chars().map(harmless));
        shown.extend((cut_to < end).then_some(CUT));
        let width = self.text[from..to.max(from)].chars().take(SHOWN_AFTER).count().max(1);
        Position { line, column, width, text: shown, mark }
    }
}

/// Shows the picture of a control character, such as `␛`, because a terminal would follow it.
fn harmless(c: char) -> char {
    if c.is_ascii_control() && c != '\t' { char::from_u32(0x2400 + u32::from(c)).unwrap_or(c) } else { c }
}

/// The offset at which this many characters from the end begin.
fn back(text: &str, characters: usize) -> usize {
    text.char_indices().rev().take(characters).last().map_or(text.len(), |(at, _)| at)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn shown(text: &str, span: Range<usize>) -> String {
        let found =
            Found { level: Level::Error, span: Some(span), key: "k".into(), message: "m".into(), help: None };
        locate(Path::new("f"), text, vec![found])[0].to_string()
    }

    #[test]
    fn the_marker_is_below_the_wrong_text() {
        assert_eq!(
            shown("a = 1\nbcd = \"é\" # x\n", 12..16),
            "f:2:7: error: k: m\n     2 | bcd = \"é\" # x\n       |       ^^^"
        );
        assert_eq!(shown("\tb = 1", 5..6), "f:1:6: error: k: m\n     1 | \tb = 1\n       | \t    ^");
        assert_eq!(shown("a = [\n1]\n", 4..8), "f:1:5: error: k: m\n     1 | a = [\n       |     ^");
        assert_eq!(shown("", 0..0), "f:1:1: error: k: m\n     1 | \n       | ^");
        assert_eq!(shown("a\u{1b}[0m", 1..2), "f:1:2: error: k: m\n     1 | a␛[0m\n       |  ^");
    }

    #[test]
    fn a_long_line_is_shown_around_the_place() {
        let text = format!("a = [{}x{}]\n", "é".repeat(5_000), "b".repeat(5_000));
        let page = shown(&text, 10_005..10_006);
        let (shown, mark) = page.split_once("\n       | ").unwrap();
        let shown = shown.split_once("     1 | ").unwrap().1;
        assert!(page.starts_with("f:1:5006: error") && page.chars().count() < 400, "{page}");
        assert_eq!(shown.chars().nth(mark.chars().count() - 1), Some('x'), "{page}");
        assert!(shown.starts_with('…') && shown.ends_with('…'), "{page}");
    }

    #[test]
    fn places_of_one_line_have_their_columns_in_any_order() {
        let mut lines = Lines::of("ab é cd\nefg");
        let columns = [0..1, 6..7, 3..4, 9..10, 6..7, 3..4].map(|span| lines.position(&span).column);
        assert_eq!(columns, [1, 6, 4, 1, 6, 4]);
    }

    proptest! {
        #[test]
        fn no_span_makes_it_panic(text in "\\PC{0,10}(\n\\PC{0,10}){0,3}", from in 0usize..60, len in 0usize..60) {
            let _ = shown(&text, from.min(text.len())..(from + len).min(text.len()));
        }
    }
}
