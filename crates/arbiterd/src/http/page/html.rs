//! Writes HTML. All text is escaped, so that no text from outside can become markup.

use arbiter_proto::words::{Span, Style, printable};

/// The most rows of a table. The page is sent every few seconds, and a cluster can have thousands of routes and probes.
const ROWS_MAX: usize = 200;

/// An HTML document. Text is escaped when it is added.
#[derive(Debug, Default)]
pub(super) struct Html {
    text: String,
}

impl Html {
    /// Adds fixed markup, without escaping.
    pub fn raw(&mut self, markup: &'static str) -> &mut Self {
        self.text.push_str(markup);
        self
    }

    /// Adds escaped text.
    pub fn text(&mut self, text: &str) -> &mut Self {
        for c in printable(text).chars() {
            match c {
                '&' => self.text.push_str("&amp;"),
                '<' => self.text.push_str("&lt;"),
                '>' => self.text.push_str("&gt;"),
                '"' => self.text.push_str("&quot;"),
                '\'' => self.text.push_str("&#39;"),
                c => self.text.push(c),
            }
        }
        self
    }

    /// Adds fixed markup with these numbers in place of each `#`.
    pub fn drawn(&mut self, markup: &'static str, numbers: &[i32]) -> &mut Self {
        let mut parts = markup.split('#');
        self.text.extend(parts.next());
        for (number, part) in numbers.iter().zip(parts) {
            self.text.push_str(&number.to_string());
            self.text.push_str(part);
        }
        self
    }

    /// Adds a text with commands between backticks.
    pub fn prose(&mut self, text: &str) -> &mut Self {
        for (k, part) in text.split('`').enumerate() {
            if k % 2 == 0 {
                self.text(part);
            } else {
                self.raw("<code>").text(part).raw("</code>");
            }
        }
        self
    }

    /// Adds a text with its highlighting.
    pub fn span(&mut self, span: &Span) -> &mut Self {
        let open = match span.style {
            Style::Plain => return self.text(&span.text),
            Style::Good => "<b class=\"good\">",
            Style::Warn => "<b class=\"warn\">",
            Style::Bad => "<b class=\"bad\">",
            Style::Strong => "<b>",
            Style::Faint => "<span class=\"faint\">",
        };
        let close = if span.style == Style::Faint { "</span>" } else { "</b>" };
        self.raw(open).text(&span.text).raw(close)
    }

    /// Adds a name and its value.
    pub fn field(&mut self, name: &'static str, spans: &[Span]) -> &mut Self {
        self.raw("<dt>").raw(name).raw("</dt><dd>");
        for span in spans {
            self.span(span);
        }
        self.raw("</dd>\n")
    }

    /// Adds a table. Without rows it shows the text `none` instead, and after [`ROWS_MAX`] rows it counts the rest.
    pub fn table(
        &mut self,
        heads: impl IntoIterator<Item = &'static str>,
        rows: &[impl AsRef<[Span]>],
        none: &'static str,
    ) -> &mut Self {
        if rows.is_empty() {
            return self.raw("<p class=\"faint\">").raw(none).raw("</p>\n");
        }
        self.raw("<div class=\"scroll\"><table>\n<thead><tr>");
        for head in heads {
            self.raw("<th scope=\"col\">").raw(head).raw("</th>");
        }
        self.raw("</tr></thead>\n<tbody>\n");
        for row in rows.iter().take(ROWS_MAX) {
            self.raw("<tr>");
            for cell in row.as_ref() {
                self.raw("<td>").span(cell).raw("</td>");
            }
            self.raw("</tr>\n");
        }
        self.raw("</tbody></table></div>\n");
        if let Some(more) = rows.len().checked_sub(ROWS_MAX).filter(|more| *more > 0) {
            self.raw("<p class=\"faint\">").text(&format!("and {more} more")).raw("</p>\n");
        }
        self
    }

    pub fn into_text(self) -> String {
        self.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_can_not_become_markup() {
        let mut html = Html::default();
        html.span(&Span::new(Style::Bad, "<script>alert('1')</script> & \"x\"\u{1b}[2J\n\u{202e}"));
        assert_eq!(
            html.into_text(),
            "<b class=\"bad\">&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt; &amp; &quot;x&quot;\\u{1b}[2J\\n\\u{202e}</b>"
        );
    }

    #[test]
    fn commands_and_numbers_have_their_places() {
        let mut html = Html::default();
        html.prose("see `a <b>`, then `c`").drawn("<path d=\"M# #H#\"/>", &[1, -2, 30]);
        let expected = "see <code>a &lt;b&gt;</code>, then <code>c</code><path d=\"M1 -2H30\"/>";
        assert_eq!(html.into_text(), expected);
    }
}
