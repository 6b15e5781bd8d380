//! Reports why a text is not TOML, with the correction if it concerns one of our keys.

use crate::bare::{self, BareValue};
use crate::characters::NotAscii;
use crate::context::Context;
use crate::keys::Section;

pub(crate) fn report(text: &str, error: &toml::de::Error, sections: &[Section], context: &mut Context) {
    let message = format!("the file is not valid TOML: {}", error.message());
    if error.message() == "duplicate key" {
        return context.error(error.span(), "", message, help_for_duplicate(text));
    }

    let at = text.floor_char_boundary(error.span().map_or(0, |span| span.start));
    let start = text[..at].rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].lines().next().unwrap_or_default();

    if let Some(wrong) = NotAscii::find(line.split('#').next().unwrap_or_default()) {
        let at = start + wrong.offset;
        let span = at..at + wrong.character.len_utf8();
        context.error(Some(span), "", format!("{message}; {wrong}"), "type this line again");
    } else if let Some(BareValue { at, written, corrected }) = bare::value(line, sections) {
        let span = start + at..start + at + written.len();
        let message =
            format!("`{written}` is no value in TOML: a text needs quotes, and a flag is `true` or `false`");
        context.error(Some(span), "", message, format!("write `{corrected}`"));
    } else {
        context.error(error.span(), "", message, "");
    }
}

fn help_for_duplicate(text: &str) -> &'static str {
    let has_list_of_tables = text.split('[').any(|rest| rest.trim_start().starts_with('{'));
    if has_list_of_tables {
        "write each key once in its table. If the file has a list such as `probe = [{…}]`, add to that list"
    } else {
        "write each key once in its table, and each repeated table with two brackets, as in `[[node]]`"
    }
}
