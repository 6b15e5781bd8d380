//! A sample of the scoreboard, and the proofs of its impossible cells. `scripts/sim --scoreboard` plays all cells.

use arbiter_sim::cluster::scoreboard::{Cell, IMPOSSIBLE, Record, Twins, score};

/// A prime, so that the sample has all installations and sites.
const ONE_IN: usize = 53;

fn objections(cells: impl IntoIterator<Item = Cell>) -> anyhow::Result<Vec<String>> {
    let record = Record::read(&Record::folder())?;
    let mut objections = Vec::new();
    for cell in cells {
        objections.extend(record.objections(&score(cell)?));
    }
    Ok(objections)
}

#[test]
fn the_cells_that_did_harm_with_real_programs_are_as_recorded() {
    assert_eq!(objections(Cell::seen_in_the_lab().unwrap()).unwrap(), [""; 0]);
}

#[test]
fn a_sample_of_the_other_cells_is_as_recorded() {
    assert_eq!(objections(Cell::all().unwrap().into_iter().rev().step_by(ONE_IN)).unwrap(), [""; 0]);
}

#[test]
fn each_impossible_cell_has_its_proof() {
    IMPOSSIBLE.iter().for_each(|twins| twins.prove().unwrap());
}

#[test]
fn worlds_that_differ_in_a_probe_or_need_the_same_action_prove_nothing() {
    let (cut_off, dead) = (IMPOSSIBLE[0].stay, IMPOSSIBLE[0].leave);
    for (leave, stay, says) in [
        ("init/pings/link-cut/firewalls/idle/2", cut_off, "the nodes can tell"),
        (dead, "init/pings/node-cut-off/open/idle/2", "a move does no harm"),
        ("init/static/gateway-dead/firewalls/idle/2", cut_off, "a move does not help"),
    ] {
        let error = Twins { leave, stay }.prove().unwrap_err().to_string();
        assert!(error.contains(says), "{error}");
    }
}
