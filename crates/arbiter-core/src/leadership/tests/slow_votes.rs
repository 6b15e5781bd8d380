//! Elections with a slow disk.

use super::*;

#[test]
fn elections_leave_a_slow_disk_the_time_for_its_vote() {
    proves("lead.awaits-slow-votes");
    let slow_ms = 600;
    // The reports of the old leader are heard, but Raft's messages are not. Its vote can't be had, whatever log it has.
    for index in [8, 9] {
        let mut cluster = Cluster::new().led_by(3, SILENCE_MS * 10);
        for (node, index) in [(1, 8), (2, 8), (3, index)] {
            cluster.view(node).last_log.index = LogIndex(index);
        }
        cluster.view(3).leader = Some((NodeId(3), 0));
        cluster.view(2).disk_slow_ms = Some(slow_ms);
        let calls = |_| cluster.run(100, None).get(&1).map(|(at_ms, _)| *at_ms);
        let calls: Vec<u64> = (0..150).filter_map(calls).collect();
        assert!(calls.len() > 2, "{calls:?}");
        assert!(calls.windows(2).all(|pair| pair[1] - pair[0] > slow_ms * VOTE_WRITES), "{calls:?}");
    }
}

#[test]
fn a_node_that_has_voted_waits_for_the_winner() {
    proves("lead.awaits-the-winner");
    let calls_an_election = |voted_ms, slow_ms| {
        let mut cluster = Cluster { voted_ms: Some(voted_ms), ..Cluster::new().led_by(3, SILENCE_MS * 10) };
        cluster.cut.insert(NodeId(3));
        cluster.view(2).disk_slow_ms = slow_ms;
        !cluster.run(10_000, None).is_empty()
    };
    // During its first slow write, nobody knows yet that a disk is slow.
    assert!(!calls_an_election(0, None));
    assert!(calls_an_election(SECOND_TRY_MS, None));
    assert!(!calls_an_election(3 * 700, Some(700)));
    assert!(calls_an_election(SECOND_TRY_MS + 3 * 700, Some(700)));
}

#[test]
fn if_the_fast_voters_elect_nobody_the_slow_one_gets_its_time() {
    proves("lead.awaits-slow-votes");
    let mut cluster = Cluster::new().led_by(9, SILENCE_MS * 10);
    cluster.view(2).disk_slow_ms = Some(700);
    let calls = |_| cluster.run(100, None).get(&3).map(|(at_ms, _)| *at_ms);
    let calls: Vec<u64> = (0..150).filter_map(calls).collect();
    let waits: Vec<u64> = calls.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(waits[0], SECOND_TRY_MS, "two fast voters are a majority");
    assert!(waits.iter().rev().take(3).all(|ms| *ms > 700 * VOTE_WRITES), "{waits:?}");
}
