//! Generates the tables of `docs/configuration.md` from the table of keys in `arbiter-config`. The text outside of the marks is written by
//! hand.

use crate::generated;
use arbiter_config::{Key, sections};

fn tables() -> String {
    let mut text = String::new();
    for section in sections() {
        let title =
            if section.header.is_empty() { "Top level".to_owned() } else { format!("`{}`", section.header) };
        text += &format!("\n## {title}\n\n");
        if !section.about.is_empty() {
            text += &format!("{}\n\n", section.about);
        }
        text += "| key | type | default | limits | description |\n|---|---|---|---|---|\n";
        text.extend(section.keys.iter().map(row));
    }
    text + "\n"
}

fn row(key: &Key) -> String {
    let cells = [format!("`{}`", key.name), key.holds(), key.default(), key.limits(), key.description()];
    format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
}

#[test]
fn the_page_says_what_the_reader_does() {
    generated::check_part("docs/configuration.md", &tables());
}
