//! The manual lists the exemptions that the simulation's checker has, and no others.

use crate::exemption::{Basis, EXEMPTIONS};
use crate::{generated, repository};
use std::collections::BTreeSet;

/// So many exemptions rest on the product's own choices. The number may only fall.
const OWN_CHOICES: usize = 24;

/// The modules in which the product decides.
const DECIDING: [&str; 3] = ["arbiter_core::verdict", "arbiter_core::plan", "arbiter_core::assessment"];

fn table(basis: Basis) -> String {
    let rows = EXEMPTIONS.iter().filter(|row| row.basis == basis);
    let rows: String =
        rows.map(|row| format!("| {} | `{}` | {} |\n", row.guarantee, row.name, row.says)).collect();
    format!("| of | exemption | when it applies |\n|---|---|---|\n{rows}")
}

#[test]
fn the_manual_lists_the_exemptions_of_the_checker() {
    let (facts, choices) = (table(Basis::World), table(Basis::Choice));
    let text = format!("## Facts of the world\n\n{facts}\n## Route Arbiter's own choices\n\n{choices}");

    generated::check_part("docs/exemptions.md", &text);
}

#[test]
fn no_new_exemption_rests_on_a_choice_of_the_product() {
    assert_eq!(EXEMPTIONS.iter().filter(|row| row.basis == Basis::Choice).count(), OWN_CHOICES);
}

#[test]
fn no_checker_asks_the_code_that_decides() {
    let files = repository::text_files();
    let is_checker = |path: &str| {
        ["invariants", "scoreboard"]
            .iter()
            .any(|name| path.starts_with(&format!("tests/sim/src/cluster/{name}/")))
    };
    let asking = files
        .iter()
        .filter(|file| is_checker(&file.path) && DECIDING.iter().any(|it| file.text.contains(it)));

    crate::expect_none("checkers that use it", &asking.map(|file| file.path.clone()).collect::<Vec<_>>());
}

#[test]
fn each_exemption_has_its_own_name() {
    let names: BTreeSet<_> = EXEMPTIONS.iter().map(|row| row.name).collect();
    let exemptions: BTreeSet<_> = EXEMPTIONS.iter().map(|row| row.exemption).collect();

    assert_eq!(names.len(), exemptions.len());
}
