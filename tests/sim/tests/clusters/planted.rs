//! Compares the table of planted bugs in docs/internals/safety-tests.md with the catalogue.

use arbiter_sim::cluster::{PLANTED, Stored};

/// The rows of the table. Each has the bug, what it does, the violated guarantee, and within how many seeds it must be found.
fn rows() -> Vec<Vec<&'static str>> {
    let text = include_str!("../../../../docs/internals/safety-tests.md");
    let table = text.lines().skip_while(|line| !line.starts_with("| planted bug |")).skip(2);
    let cells = |line: &'static str| line.trim_matches('|').split('|').map(str::trim).collect();
    table.take_while(|line| line.starts_with('|')).map(cells).collect()
}

#[test]
fn the_document_has_every_planted_bug() {
    let rows = rows();
    assert_eq!(rows.len(), PLANTED.len(), "safety-tests.md must have one row for each planted bug");
    for (bug, row) in PLANTED.iter().zip(&rows) {
        let [name, says, broke, within] = row[..] else { panic!("{row:?} must have four cells") };
        assert_eq!(name, format!("`{}`", bug.name), "the rows must have the order of the catalogue");
        assert_eq!(says, bug.says, "the row of {name}");
        assert!(
            ["S1", "S2", "S3", "S4", "S5", "S6", "S7", "S8", "L1", "L2", "L3", "T1", "T2", "T3", "T4"]
                .contains(&broke),
            "{name} breaks {broke}"
        );
        assert_eq!(within, bug.within.to_string(), "the row of {name}");

        let is_stored = Stored::folder().join(format!("{}.json", bug.name)).exists();
        assert!(bug.within > 0 || is_stored, "{name} needs seeds or a stored failure");
    }
}
