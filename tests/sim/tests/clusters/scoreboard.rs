//! A sample of the scoreboard, and the proofs of its impossible cells. `scripts/sim --scoreboard` plays all cells.

use arbiter_sim::cluster::scoreboard::{Cell, Record, Twins, score, twin_of};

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
fn a_cut_at_routers_that_ignore_the_signal_does_no_harm_and_is_told_truthfully() {
    for site in ["bfd", "bgp"] {
        let cell = format!("init/{site}/signal-ignored-then-cut/firewalls/connecting/2");
        assert_eq!(score(cell.parse().unwrap()).unwrap().findings, [].into(), "{cell}");
    }
}

const DEAD: &str = "init/pings/gateway-dead/firewalls/idle/2";
const CUT_OFF: &str = "init/pings/node-cut-off/firewalls/idle/2";

fn flaw(leave: &str, stay: &str) -> anyhow::Result<Option<String>> {
    Ok(Twins { leave: leave.parse()?, stay: stay.parse()? }.flaw()?)
}

#[test]
fn each_pair_of_the_manual_has_its_proof() {
    for (leave, stay) in [
        (DEAD, CUT_OFF),
        ("init/static/drain/open/idle/2", "init/static/drain/firewalls/idle/2"),
        ("example/bfd/drain/open/idle/2", "example/bfd/drain-onto-drops-all/open/idle/2"),
    ] {
        let twin = twin_of(stay.parse().unwrap()).unwrap();
        assert_eq!(twin.map(|twin| twin.to_string()).as_deref(), Some(leave));
    }

    let lossy =
        ["open", "firewalls"].map(|filtering| format!("init/static/link-loses-20/{filtering}/idle/2"));
    assert_eq!(flaw(&lossy[0], &lossy[1]).unwrap(), None);
}

#[test]
fn worlds_that_differ_in_a_probe_or_need_the_same_action_prove_nothing() {
    for (leave, stay, says) in [
        ("init/pings/link-cut/firewalls/idle/2", CUT_OFF, "the nodes can tell"),
        (DEAD, "init/pings/node-cut-off/open/idle/2", "a move does no harm"),
        ("init/static/gateway-dead/firewalls/idle/2", CUT_OFF, "a move does not help"),
    ] {
        let flaw = flaw(leave, stay).unwrap().unwrap();
        assert!(flaw.contains(says), "{flaw}");
    }
}
