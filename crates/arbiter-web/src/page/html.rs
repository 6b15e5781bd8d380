//! The parts that all sections of the page use. `maud` escapes all text, so that no text from outside can become markup.

use arbiter_proto::words::{Span, Style, printable};
use maud::{Markup, html};

/// The most rows of a table. The page is sent every few seconds, and a cluster can have thousands of routes and probes.
const ROWS_MAX: usize = 200;

/// The class of a style that has a colour.
pub(super) const fn colour(style: Style) -> Option<&'static str> {
    match style {
        Style::Good => Some("good"),
        Style::Warn => Some("warn"),
        Style::Bad => Some("bad"),
        Style::Plain | Style::Strong | Style::Faint => None,
    }
}

/// A text with commands between backticks.
pub(super) fn prose(text: &str) -> Markup {
    html! {
        @for (k, part) in text.split('`').enumerate() {
            @if k % 2 == 0 { (printable(part)) } @else { code { (printable(part)) } }
        }
    }
}

/// A text with its highlighting.
pub(super) fn styled(span: &Span) -> Markup {
    let text = printable(&span.text);
    match span.style {
        Style::Plain => html! { (text) },
        Style::Faint => html! { span.faint { (text) } },
        style => html! { b class=[colour(style)] { (text) } },
    }
}

/// A line in faint letters.
pub(super) fn note(text: &str) -> Markup {
    html! { p.faint { (printable(text)) } }
}

/// How many of all are not shown, if there are such.
pub(super) fn and_more(all: usize, shown: usize) -> Markup {
    html! { @if all > shown { (note(&format!("and {} more", all - shown))) } }
}

/// A name and its value.
pub(super) fn field(name: &str, spans: &[Span]) -> Markup {
    html! { dt { (name) } dd { @for span in spans { (styled(span)) } } }
}

/// A table. Without rows it shows the text `none` instead, and after [`ROWS_MAX`] rows it counts the rest.
pub(super) fn table(
    heads: impl IntoIterator<Item = &'static str>,
    rows: &[impl AsRef<[Span]>],
    none: &str,
) -> Markup {
    if rows.is_empty() {
        return note(none);
    }
    html! {
        div.scroll {
            table {
                thead { tr { @for head in heads { th scope="col" { (head) } } } }
                tbody {
                    @for row in rows.iter().take(ROWS_MAX) {
                        tr { @for cell in row.as_ref() { td { (styled(cell)) } } }
                    }
                }
            }
        }
        (and_more(rows.len(), ROWS_MAX))
    }
}

/// The two forms of each drawing: one for the screens of computers, and one for phones. The style sheet shows one of them.
#[derive(Debug, Clone, Copy)]
pub(super) enum Screen {
    Wide,
    Narrow,
}

impl Screen {
    /// A drawing, with its words for people who don't see it.
    pub fn drawing(self, height: i32, words: &str, content: &Markup) -> Markup {
        let (class, width) = match self {
            Self::Wide => ("wide", 962),
            Self::Narrow => ("narrow", 350),
        };
        html! {
            svg class=(class) viewBox={ "-1 0 " (width) " " (height) } role="img" aria-label=(printable(words)) { (content) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_can_not_become_markup() {
        let span = Span::new(Style::Bad, "<script>alert('1')</script> & \"x\"\u{1b}[2J\n\u{202e}");
        assert_eq!(
            styled(&span).into_string(),
            "<b class=\"bad\">&lt;script&gt;alert('1')&lt;/script&gt; &amp; &quot;x&quot;\\u{1b}[2J\\n\\u{202e}</b>"
        );
    }

    #[test]
    fn commands_have_their_places() {
        let expected = "see <code>a &lt;b&gt;</code>, then <code>c</code>";
        assert_eq!(prose("see `a <b>`, then `c`").into_string(), expected);
    }
}
