//! Writes a string as a value of TOML.
//!
//! `toml_edit` chooses among four forms by the content, and two of them take several lines. A printed policy has one line for each
//! key, and always the same quotes.

/// A basic string of TOML, with quotes, backslashes and control characters escaped.
pub(crate) fn quoted(text: &str) -> String {
    let mut quoted = String::from('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => quoted.extend(['\\', c]),
            c if c.is_control() => quoted.push_str(&format!("\\u{:04X}", u32::from(c))),
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}
