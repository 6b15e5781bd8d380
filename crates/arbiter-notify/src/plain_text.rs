//! Makes any text safe to be a part of a message.

use arbiter_core::words::acts;

/// The longest part of a message, in characters.
const PART_CHARS_MAX: usize = 300;

/// One line without characters that control a terminal or the direction of the text. Reasons and errors can contain any.
pub(crate) fn line(text: &str) -> String {
    let plain = text.chars().map(|c| if acts(c) { ' ' } else { c });
    plain.take(PART_CHARS_MAX).collect()
}
