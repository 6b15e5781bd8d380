//! Explores small clusters and some of the clauses, which takes seconds without optimisation. `scripts/test` runs all of `--size slice`.

use arbiter_model::bounds::{Bounds, Setting};
use arbiter_model::clause::{CLAUSES, Clause, LeftOut};
use arbiter_model::report::{explore_sound, leave_out};
use std::collections::BTreeSet;

fn clause(name: &str) -> &'static Clause {
    CLAUSES.iter().find(|clause| clause.name == name).expect("the catalogue has it")
}

#[test]
fn small_clusters_violate_no_guarantee() {
    let small = [
        Bounds::routes(0, 1, 1),
        Bounds::routes(1, 0, 1),
        Bounds { pauses: 1, ..Bounds::instances(0, 0, 1, 1) },
        Bounds { setting: Setting::LateStops, ..Bounds::instances(0, 0, 1, 1) },
        Bounds { policies: 1, setting: Setting::Drops, ..Bounds::instances(0, 0, 1, 1) },
    ];
    for bounds in small {
        let worlds = explore_sound(bounds);
        assert!(worlds.ok, "{bounds}: {:?}", worlds.broken);
        assert!(worlds.states > 50, "{bounds}: only {} states", worlds.states);
    }
}

/// These need no switch in `arbiter-core`, because only the modelled process behaves differently.
#[test]
fn habits_that_violate_a_guarantee_soon_are_found() {
    for name in [
        "epoch.same-term-restart",
        "dispatch.accepted-only",
        "dispatch.ends-at-timeout",
        "ending.after-the-call",
        "ending.no-answer-is-not-failed",
        "ending.nothing-sent-afterwards",
        "pause.quiet",
        "pause.names-open-remediation",
    ] {
        let result = leave_out(clause(name));
        assert!(
            result.counterexample_steps.is_some(),
            "no violation without {name} in {} states",
            result.states
        );
    }
}

#[test]
fn a_counterexample_is_the_shortest_and_can_be_read() {
    let result = leave_out(clause("dispatch.accepted-only"));
    assert_eq!(result.counterexample_steps, Some(3));
    assert_eq!(
        result.counterexample,
        [
            "node 0 appends: Intent 2.1: route → tunnel-2",
            "node 0 makes the last check for intent 2.1: it is in time",
            "node 0 sends the call of intent 2.1: route → tunnel-2",
            "S2: the call of intent 2.1 is sent, but the intent is not committed",
        ]
    );
}

#[test]
fn names_are_unique_and_every_bug_of_the_core_is_used() {
    let names: BTreeSet<_> = CLAUSES.iter().map(|clause| clause.name).collect();
    assert_eq!(names.len(), CLAUSES.len());
    let used: BTreeSet<_> = CLAUSES
        .iter()
        .filter_map(|clause| match clause.left_out {
            LeftOut::Guard(bug) => Some(format!("{bug:?}")),
            LeftOut::Habit(_) => None,
        })
        .collect();
    let source = include_str!("../../../crates/arbiter-core/src/planted.rs");
    let body = source.split("pub enum Bug {").nth(1).and_then(|rest| rest.split("\n}").next());
    let switches: BTreeSet<_> = body
        .expect("the switches are listed")
        .lines()
        .filter_map(|line| line.trim().strip_suffix(','))
        .filter(|line| !line.starts_with("///"))
        .map(String::from)
        .collect();
    assert!(switches.len() > 20, "the list of bugs is too short: {switches:?}");
    // The simulation must find the bugs that no clause uses.
    let simulated = include_str!("../../sim/src/cluster/planted/catalogue.rs");
    let unused: Vec<_> = switches
        .iter()
        .filter(|bug| !used.contains(*bug) && !simulated.contains(&format!("Guard(Bug::{bug})")))
        .collect();
    assert!(unused.is_empty(), "neither the model nor the simulation plants {unused:?}");
    assert!(used.is_subset(&switches));
}

#[test]
fn the_document_has_every_clause_with_its_bug() {
    let text = include_str!("../../../docs/internals/safety-tests.md");
    for clause in CLAUSES {
        let bug = match clause.left_out {
            LeftOut::Guard(bug) => format!("guard `{bug:?}`"),
            LeftOut::Habit(habit) => format!("habit `{habit:?}`"),
        };
        let row = format!("| `{}` | {bug} |", clause.name);
        assert!(text.contains(&row), "safety-tests.md lacks the row {row}");
    }
    let rows = text.lines().filter(|line| line.contains("| guard `") || line.contains("| habit `")).count();
    assert_eq!(rows, CLAUSES.len(), "safety-tests.md has rows of clauses that do not exist");
}
