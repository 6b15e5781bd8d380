//! Replays a stored failure. As a unit test, this would compile the whole simulation a second time.

use arbiter_sim::cluster::{Stored, replay_all};

#[test]
fn a_kind_of_fault_that_no_longer_exists_is_an_error() {
    let mut stored = Stored::read(&Stored::files(&Stored::folder()).unwrap()[0]).unwrap();
    stored.scenario.faults[0].name = "meteor".to_owned();
    let folder = tempfile::tempdir().unwrap();
    let file = stored.write(folder.path()).unwrap();

    let error = replay_all(&[file], 1, |_, _| {}).unwrap_err();

    assert!(error.to_string().contains("no kind of fault `meteor`"), "{error}");
}
