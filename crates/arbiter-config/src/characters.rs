//! Shows the characters of a value that people can't see, or take for others.

fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() || is_invisible(c)
}

/// The value without spaces, line ends and invisible characters around it.
pub fn trimmed(text: &str) -> &str {
    text.trim_matches(is_blank)
}

/// The text with a code in place of each character that people don't see or take for a space: `tunnel<U+200B>-1`.
pub fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() || c != ' ' && is_blank(c) {
            shown.push_str(&format!("<U+{:04X}>", u32::from(c)));
        } else {
            shown.push(c);
        }
    }
    shown
}

/// The first character of a value that is not ASCII.
pub(crate) struct NotAscii {
    pub offset: usize,
    pub character: char,
}

impl NotAscii {
    pub fn find(text: &str) -> Option<Self> {
        let (offset, character) = text.char_indices().find(|(_, c)| !c.is_ascii())?;
        Some(Self { offset, character })
    }
}

impl std::fmt::Display for NotAscii {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let code = u32::from(self.character);
        if is_blank(self.character) {
            write!(f, "the invisible character U+{code:04X} is not ASCII")
        } else {
            write!(f, "`{}` is not an ASCII character (U+{code:04X})", self.character)
        }
    }
}

/// Reads a name or an id from a command line. These consist of ASCII characters.
///
/// # Errors
/// Which character is none.
pub fn typed(text: &str) -> Result<&str, String> {
    let text = trimmed(text);
    NotAscii::find(text).map_or(Ok(text), |wrong| Err(format!("{wrong}: type it again")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typed_name_loses_what_a_copy_adds_around_it() {
        for copied in
            ["tunnel-1", " tunnel-1\n", "\u{a0}tunnel-1\u{202f}", "\u{200b}tunnel-1\u{feff}\u{3000}"]
        {
            assert_eq!(typed(copied), Ok("tunnel-1"), "{copied:?}");
        }
    }

    #[test]
    fn a_character_that_only_looks_right_is_named() {
        for (copied, says) in [
            ("tunnel–1", "`–` is not an ASCII character (U+2013): type it again"),
            ("tun\u{200b}nel-1", "the invisible character U+200B is not ASCII: type it again"),
        ] {
            assert_eq!(typed(copied), Err(says.to_owned()), "{copied:?}");
        }
    }

    #[test]
    fn what_people_do_not_see_is_shown_as_a_code() {
        assert_eq!(visible("tun\u{200b}nel\u{a0}1 é–"), "tun<U+200B>nel<U+00A0>1 é–");
        assert_eq!(visible("a\u{1b}[31m"), "a<U+001B>[31m");
    }
}
