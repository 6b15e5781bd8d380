//! The first endpoint is cut off, and answers from an old state.

use crate::fake::{Fake, Play, Say};
use crate::run::against;
use crate::{backup, scenes};
use arbiter_proto::v1::{AccessReply, DoctorReply, HistoryReply, PersonAccess, StatusReply};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");

fn play(status: StatusReply, policy: &str, person: &str) -> Play {
    let answered = status.answered.clone();
    let people = vec![PersonAccess { name: person.to_owned(), ..PersonAccess::default() }];
    let list = vec![Say::This(AccessReply { serial: 7, people, ..AccessReply::default() })];
    Play {
        history: vec![Say::This(HistoryReply { answered: answered.clone(), ..scenes::history() })],
        doctor: vec![Say::This(DoctorReply { answered, ..DoctorReply::default() })],
        get_access: list.clone(),
        change_access: list,
        ..backup::play(status, policy)
    }
}

/// It has the example as version 1.
fn cut_off() -> Play {
    let policy = std::fs::read_to_string(EXAMPLE).unwrap();
    play(StatusReply { policy_version: 1, ..scenes::no_quorum() }, &policy, "leaver")
}

/// It has another policy as version 2.
fn of_majority() -> Play {
    let policy = std::fs::read_to_string(EXAMPLE).unwrap().replace("private-2", "private-9");
    play(StatusReply { policy_version: 2, ..scenes::healthy() }, &policy, "newcomer")
}

/// `FILE` stands for the example.
fn words(line: &str) -> Vec<&str> {
    line.split(' ').map(|word| if word == "FILE" { EXAMPLE } else { word }).collect()
}

#[test]
fn status_shows_the_view_of_the_majority_and_says_why_the_first_node_has_none() {
    let ran = against(&[&Fake::start(cut_off()), &Fake::start(of_majority())], &["status"]);
    let expected = against(&[&Fake::start(of_majority())], &["status"]);

    assert_eq!((ran.code, ran.out), (0, expected.out));
    assert_eq!(ran.err, "note: strongswan-1 says: no leader was heard for 12.4s\n");
}

#[test]
fn each_command_ends_as_if_only_the_majority_was_asked() {
    for (line, code) in [
        ("history", 0),
        ("doctor", 0),
        ("backup -", 0),
        ("policy show", 0),
        ("policy diff FILE", 1),
        ("policy apply FILE --version 3", 0),
        ("policy apply FILE --version 2", 1),
        ("access list", 0),
        ("access revoke newcomer", 0),
    ] {
        let ran = against(&[&Fake::start(cut_off()), &Fake::start(of_majority())], &words(line));
        let expected = against(&[&Fake::start(of_majority())], &words(line));
        assert_eq!((ran.code, ran.transcript()), (code, expected.transcript()), "{line}");
    }
}

#[test]
fn a_stale_view_leads_to_no_change_no_refusal_and_no_success() {
    let node = Fake::start(cut_off());
    for line in [
        "policy apply FILE --version 2",
        "policy apply FILE --version 2 --dry-run",
        "policy apply FILE --version 3",
        "policy rollback",
        "notify remove chat",
        "unpin private-9 --yes",
        "access revoke newcomer",
    ] {
        let ran = against(&[&node], &words(&format!("{line} --timeout 2s")));
        assert!(ran.code == 4 && ran.err.contains("nothing was changed"), "{line}: {ran:?}");
    }
    assert!(node.asked(|asked| asked.operate.is_empty() && asked.change_access.is_empty()));
}

#[test]
fn without_a_majority_the_newest_view_is_shown() {
    let mut newer = scenes::no_quorum();
    newer.answered.as_mut().unwrap().applied += 1;
    let newer = Fake::start(Play { status: vec![Say::This(newer)], ..of_majority() });
    let older = Fake::start(cut_off());

    for nodes in [[&older, &newer], [&newer, &older]] {
        let ran = against(&nodes, &words("access list"));
        assert!(ran.code == 4 && ran.out.contains("newcomer") && ran.err.contains("STALE"), "{ran:?}");
    }

    let own = against(&[&older, &newer], &words("access list --stale"));
    assert!(own.code == 0 && own.out.contains("leaver"), "{own:?}");
}

#[test]
fn the_access_list_of_a_follower_that_lags_is_stale() {
    let status = vec![Say::This(scenes::healthy()), Say::This(scenes::no_quorum())];
    let lagging = Fake::start(Play { status, ..cut_off() });

    let ran = against(&[&lagging, &Fake::start(of_majority())], &words("access list"));
    assert!(ran.code == 0 && ran.out.contains("newcomer"), "{ran:?}");
}

#[test]
fn a_founder_needs_no_majority_to_change_the_access_list() {
    let founder = Fake::start(Play { status: vec![Say::This(StatusReply::default())], ..cut_off() });
    assert_eq!(against(&[&founder], &words("access revoke leaver")).code, 0);
}

#[test]
fn no_part_of_a_backup_is_stale() {
    let node = Fake::start(Play { history: cut_off().history, ..of_majority() });
    assert_eq!(against(&[&node], &words("backup -")).code, 4);
}
