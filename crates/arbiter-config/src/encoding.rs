//! Turns the bytes of a file into text.

use encoding_rs::UTF_8;

/// Where a file ceases to be text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line} is not {encoding} text, or has a zero byte: check that it is the right file and is complete, and save it as UTF-8"
)]
pub struct NotText {
    pub line: usize,
    pub encoding: &'static str,
}

/// Decodes UTF-8, or what a byte order mark names. PowerShell's `>` writes UTF-16 with such a mark.
///
/// # Errors
/// Some bytes are no character, or are zero.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (text, encoding, has_errors) = UTF_8.decode(bytes);

    let is_wrong = |c: char| c == '\0' || has_errors && c == char::REPLACEMENT_CHARACTER;
    match text.split('\n').position(|line| line.contains(is_wrong)) {
        Some(before) => Err(NotText { line: before + 1, encoding: encoding.name() }),
        None => Ok(text.into_owned()),
    }
}
