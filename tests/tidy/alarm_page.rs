//! Generates the tables of `docs/alarms.md`.
//!
//! Titles and remedies are those that the programs show. The last column comes from the doc comments of the codes, which are read from the
//! source. The text before the mark is written by hand.

use crate::{generated, repository};
use arbiter_core::health::{Code, Severity};
use std::collections::BTreeMap;

const PAGE: &str = "docs/alarms.md";
const SOURCE: &str = "crates/arbiter-core/src/health/codes.rs";

/// The doc comment of each variant in `codes! { … }`, in one line. Empty if there is none.
fn notes(source: &str) -> BTreeMap<String, String> {
    let (mut notes, mut doc) = (BTreeMap::new(), Vec::new());
    let codes = source.lines().skip_while(|line| *line != "codes! {").take_while(|line| *line != "}");
    for line in codes.map(str::trim_start) {
        if let Some(words) = line.strip_prefix("/// ") {
            doc.push(words);
        } else if let Some((variant, _)) = line.split_once(" = \"") {
            notes.insert(variant.to_owned(), doc.join(" "));
            doc.clear();
        }
    }
    notes
}

/// One table for each urgency, the most urgent first.
fn tables(notes: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    for urgency in Severity::ALL.iter().rev() {
        text.push_str(&format!("\n## {urgency:?}\n\n"));
        text.push_str("| code | what it means | what to do | where to look, and what else to know |\n");
        text.push_str("|---|---|---|---|\n");
        for code in Code::ALL.iter().filter(|code| code.urgency() == *urgency) {
            text.push_str(&row(*code, &notes[&format!("{code:?}")]));
        }
    }
    text
}

fn row(code: Code, note: &str) -> String {
    let name = format!("`{code}`");
    let cells = [name.as_str(), code.title(), code.remedy(), note];
    format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
}

#[test]
fn the_page_says_what_the_alarms_do() {
    let source = std::fs::read_to_string(repository::top().join(SOURCE)).expect("the source can be read");
    generated::check_part(PAGE, &tables(&notes(&source)));
}

#[test]
fn doc_comments_are_read() {
    let source = r#"
/// Not this.
codes! {
    /// One,
    /// two.
    A = "a", Info, "t",
        "r";
    B = "b", Info, "t", "r";
}
"#;
    let expected = [("A".to_owned(), "One, two.".to_owned()), ("B".to_owned(), String::new())];
    assert_eq!(notes(source), BTreeMap::from(expected));
}
