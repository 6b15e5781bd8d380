//! Explains why a text is not TOML, if a copy has changed it: the messages of the TOML reader do not name such causes.

use crate::bare::{self, BareValue};
use crate::context::Context;
use crate::lookalike::Lookalike;
use crate::other_file::TextKind;
use crate::problem::Found;
use crate::sections::sections;
use std::ops::Range;
use toml::de::DeTable;

/// How many lines with such characters are reported. A text that was copied has them everywhere.
const LINES_MAX: usize = 20;

/// A longer line is not repeated in the correction, which would fill several lines of a terminal.
const CORRECTED_CHARS_MAX: usize = 100;

/// Replaces the message of the TOML reader by the causes, if there are any that it does not name.
pub(crate) fn explain(text: &str, context: &mut Context) {
    if let Some(kind) = TextKind::of(text).filter(|kind| *kind != TextKind::Configuration) {
        context.found.clear();
        let message = format!("this is {kind}, not a configuration file");
        return context.error(None, "", message, kind.instead_of_configuration());
    }
    if text.trim_start().starts_with('"') && text.contains("= \"\"") {
        context.found.clear();
        let message = "the text was copied as a cell of a spreadsheet, which doubles every quote";
        return context.error(Some(0..1), "", message, "open the cell, and copy the text in it");
    }
    let (mistakes, corrected) = mistakes(text);
    let Some(first) = mistakes.first() else { return };
    let line = text[..first.at.start].rfind('\n').map_or(0, |end| end + 1);
    let is_other = |found: &Found| found.span.as_ref().is_some_and(|span| span.start < line);
    if DeTable::parse(&corrected).is_ok() || !context.found.iter().all(is_other) {
        context.found.clear();
    }
    for Mistake { at, message, help } in mistakes {
        context.error(Some(at), "", message, help);
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Mistake {
    at: Range<usize>,
    message: String,
    help: String,
}

/// The first mistake of each line, and the text without them.
fn mistakes(text: &str) -> (Vec<Mistake>, String) {
    let (mut mistakes, mut corrected) = (Vec::new(), String::with_capacity(text.len()));
    let (mut start, mut string) = (0, None);
    for line in text.split_inclusive('\n') {
        let in_string = string.is_some();
        let mut read = LineScanner { text: line, at: 0, meant: String::new(), first: None, string };
        read.read_to_end();
        string = read.string;
        let at = |(from, length): (usize, usize)| start + from..start + from + length;
        let is_plain = read.first.is_none() && !in_string && string.is_none();
        let bare = is_plain.then(|| bare::value(line, sections())).flatten();
        if let Some((what, help)) = mark(line).filter(|_| !in_string) {
            let (message, help) = (format!("this line is not TOML, but marks {what}"), help.to_owned());
            mistakes.push(Mistake { at: at((0, line.trim_end().len())), message, help });
            corrected.push('\n');
        } else if let Some(BareValue { at: from, written, corrected: meant }) = bare {
            let message = format!(
                "`{written}` is no value in TOML: a text needs quotes, and a flag is `true` or `false`"
            );
            mistakes.push(Mistake {
                at: at((from, written.len())),
                message,
                help: format!("write `{meant}`"),
            });
            corrected.push_str(&meant);
            corrected.push('\n');
        } else {
            if let Some((from, lookalike)) = read.first {
                mistakes.push(Mistake {
                    at: at((from, lookalike.found.len_utf8())),
                    message: message(lookalike),
                    help: help(&read.meant, lookalike),
                });
            }
            corrected.push_str(&read.meant);
            corrected.push_str(&line[read.at..]);
        }
        start += line.len();
        if mistakes.len() >= LINES_MAX {
            break;
        }
    }
    (mistakes, corrected)
}

/// What a line marks that another program has added, and what to do.
fn mark(line: &str) -> Option<(&'static str, &'static str)> {
    if line.trim_start().starts_with("```") {
        return Some(("code in a chat or on a web page", "delete this line"));
    }
    let conflict = line.starts_with("<<<<<<<") || line.starts_with(">>>>>>>") || line.trim_end() == "=======";
    conflict.then_some(("a merge conflict", "choose one of the two versions, and delete the marks"))
}

fn message(lookalike: Lookalike) -> String {
    match lookalike.meant {
        Some('"' | '\'') => format!("{lookalike}: TOML needs a straight one"),
        Some(' ') => format!("there is {lookalike}: TOML needs an ordinary space"),
        Some('\n') => format!("there is {lookalike}: TOML needs an ordinary line end"),
        Some(meant) => format!("{lookalike}: TOML needs `{meant}`"),
        None => format!("there is {lookalike}, which TOML does not allow here"),
    }
}

fn help(meant: &str, lookalike: Lookalike) -> String {
    let meant = meant.trim();
    match lookalike.meant {
        Some('\n') => "end the line there with the Enter key".to_owned(),
        _ if meant.is_empty() => "delete it".to_owned(),
        _ if meant.chars().count() > CORRECTED_CHARS_MAX => "type this part of the line again".to_owned(),
        _ => format!("write `{meant}`"),
    }
}

/// Reads a line up to its comment, and finds what stands outside of its strings.
struct LineScanner<'t> {
    text: &'t str,
    /// How far it is read, in bytes.
    at: usize,
    /// What was read, with the right characters.
    meant: String,
    /// The first wrong character and its offset.
    first: Option<(usize, Lookalike)>,
    /// The end of the string over several lines in which the line begins or ends.
    string: Option<&'static str>,
}

impl LineScanner<'_> {
    fn read_to_end(&mut self) {
        while let Some(c) = self.text[self.at..].chars().next() {
            let rest = &self.text[self.at..];
            if let Some(end) = self.string {
                match rest.find(end) {
                    None => return self.take(rest.len()),
                    Some(length) => self.take(length + end.len()),
                }
                self.string = None;
            } else if c == '#' {
                return;
            } else if let Some(end) = ["\"\"\"", "'''"].into_iter().find(|end| rest.starts_with(end)) {
                self.take(end.len());
                self.string = Some(end);
            } else if matches!(c, '"' | '\'') {
                self.string_of_one_line(c);
            } else if let Some(lookalike) = Lookalike::of(c) {
                self.replace(lookalike);
                if let Some(quote @ ('"' | '\'')) = lookalike.meant {
                    self.up_to_closing(quote);
                }
            } else {
                self.take(c.len_utf8());
            }
        }
    }

    fn take(&mut self, length: usize) {
        self.meant.push_str(&self.text[self.at..self.at + length]);
        self.at += length;
    }

    fn replace(&mut self, lookalike: Lookalike) {
        self.first.get_or_insert((self.at, lookalike));
        self.meant.extend(lookalike.meant);
        self.at += lookalike.found.len_utf8();
    }

    /// A string that begins with a straight quote. If no such quote ends it, a curly one was probably meant to.
    fn string_of_one_line(&mut self, quote: char) {
        let inner = &self.text[self.at + 1..];
        let mut escaped = false;
        let end = inner.find(|c| {
            let ends = c == quote && !escaped;
            escaped = quote == '"' && c == '\\' && !escaped;
            ends
        });
        if let Some(length) = end {
            return self.take(length + 2);
        }
        let curly = |(at, c): (usize, char)| {
            Some((at, Lookalike::of(c).filter(|lookalike| lookalike.meant == Some(quote))?))
        };
        match inner.char_indices().find_map(curly) {
            Some((length, lookalike)) => {
                self.take(length + 1);
                self.replace(lookalike);
            }
            None => {
                // Or it was meant to end an earlier string of this line.
                if let Some(found) = self.text[..self.at].char_indices().find_map(curly) {
                    self.first.get_or_insert(found);
                    let straight = |c| if curly((0, c)).is_some() { quote } else { c };
                    self.meant = self.meant.chars().map(straight).collect();
                }
                self.take(inner.len() + 1);
            }
        }
    }

    /// The rest of a string that began with a curly quote. Any quote of the same kind ends it.
    fn up_to_closing(&mut self, quote: char) {
        let ends = |c: char| c == quote || Lookalike::of(c).is_some_and(|it| it.meant == Some(quote));
        let rest = &self.text[self.at..];
        if let Some((length, closing)) = rest.char_indices().find(|(_, c)| ends(*c)) {
            self.take(length);
            self.meant.push(quote);
            self.at += closing.len_utf8();
        }
    }
}
