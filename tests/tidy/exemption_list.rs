//! The manual lists the exemptions that the simulation's checker has, and no others.

use crate::exemption::EXEMPTIONS;
use crate::generated;
use std::collections::BTreeSet;

#[test]
fn the_manual_lists_the_exemptions_of_the_checker() {
    let rows =
        EXEMPTIONS.iter().map(|row| format!("| {} | `{}` | {} |\n", row.guarantee, row.name, row.says));
    let table = format!("| of | exemption | when it applies |\n|---|---|---|\n{}", rows.collect::<String>());

    generated::check_part("docs/exemptions.md", &table);
}

#[test]
fn each_exemption_has_its_own_name() {
    let names: BTreeSet<_> = EXEMPTIONS.iter().map(|row| row.name).collect();
    let exemptions: BTreeSet<_> = EXEMPTIONS.iter().map(|row| row.exemption).collect();

    assert_eq!(names.len(), exemptions.len());
}
