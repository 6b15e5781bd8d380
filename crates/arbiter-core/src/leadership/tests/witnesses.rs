//! When a witness gets the leadership.

use super::*;
use crate::command::Command;

#[test]
fn a_witness_with_a_slow_disk_does_not_get_the_leadership_back() {
    proves("lead.slow-disk-last");
    proves("lead.witness-gets-it-back");
    let mut cluster = Cluster::new().led_by(3, 0);
    assert_eq!(cluster.run(1_000, Some(3)), BTreeMap::new());
    cluster.hear(1, 0);
    cluster.view(3).disk_slow_ms = Some(1_000);
    assert_eq!(cluster.run(400_000, Some(1)), BTreeMap::new());
    cluster.view(3).disk_slow_ms = None;
    assert_eq!(cluster.run(299_000, Some(1)), BTreeMap::new(), "it must be sound for a while first");
    assert_eq!(cluster.run(5_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
}

#[test]
fn a_leader_that_cannot_act_tries_the_same_successor_again_and_not_at_once() {
    proves("lead.not-back-at-once");
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.view(3).provider_unreachable = true;
    cluster.view(1).describe_ok_age_ms = None;
    assert_eq!(cluster.run(10_000, Some(3))[&3].1, Move::HandOver(NodeId(2)));
    assert_eq!(cluster.run(21_000, Some(3)), BTreeMap::new(), "node 2 has just had it");
    assert_eq!(cluster.run(2_000, Some(3))[&3].1, Move::HandOver(NodeId(2)));
}

#[test]
fn a_witness_does_not_get_it_back_from_the_same_node_within_five_minutes() {
    proves("lead.not-back-at-once");
    let mut cluster = Cluster::new().led_by(1, 0);
    assert_eq!(cluster.run(1_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
    // The leadership returns to node 1, without an observed failure.
    assert_eq!(cluster.run(298_000, Some(1)), BTreeMap::new());
    assert_eq!(cluster.run(3_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
}

#[test]
fn a_witness_leads_as_soon_as_it_is_fit() {
    proves("lead.witness-gets-it-back");
    let mut cluster = Cluster::new().led_by(1, 0);
    cluster.view(3).describe_ok_age_ms = None;
    assert_eq!(cluster.run(10_000, Some(1)), BTreeMap::new(), "it has not reached the provider yet");
    cluster.view(3).describe_ok_age_ms = Some(100);
    cluster.quiet = false;
    assert_eq!(cluster.run(10_000, Some(1)), BTreeMap::new(), "something is under way");
    cluster.quiet = true;
    let (at, to) = cluster.run(1_000, Some(1))[&1];
    assert_eq!((at, to), (20_100, Move::HandOver(NodeId(3))));
}

#[test]
fn a_leader_that_an_operator_has_chosen_keeps_the_leadership_for_a_while() {
    proves("lead.chosen-by-hand");
    let mut cluster = Cluster::new().led_by(1, 0);
    cluster.chosen = true;
    assert_eq!(cluster.run(10_000, Some(1)), BTreeMap::new());
    cluster.view(1).provider_unreachable = true;
    assert_eq!(cluster.run(10_000, Some(1))[&1].1, Move::HandOver(NodeId(3)), "not if it can't act");

    let mut state = crate::fixture::Cluster::reference();
    let chosen = |state: &crate::fixture::Cluster, node, later_ms| {
        was_chosen(&state.state, NodeId(node), state.state.log_now().plus_ms(later_ms))
    };
    assert!(!chosen(&state, 1, 0));
    for to in [2, 1] {
        state.applies(Command::HandOver { to: NodeId(to), by: "ops".to_owned() });
    }
    assert!(chosen(&state, 1, SETTLED_AFTER_MS - 1) && !chosen(&state, 1, SETTLED_AFTER_MS));
    assert!(!chosen(&state, 2, 0), "the newest choice counts");
}

#[test]
fn a_witness_that_was_upgraded_leads_again_at_once_and_one_that_failed_does_not() {
    proves("lead.witness-gets-it-back");
    for (ending, waits_ms) in [(Ending::Process, 0), (Ending::None, SETTLED_AFTER_MS)] {
        let mut cluster = Cluster::new().led_by(3, 0);
        cluster.run(1_000, Some(3));
        cluster.view(3).ending = ending;
        cluster.run(200, Some(3));
        cluster.cut.insert(NodeId(3));
        cluster.run(4_000, None);
        cluster.hear(1, 0);
        // A new run of its process, which has not reached the provider yet.
        cluster.cut.clear();
        cluster.pictures.insert(NodeId(3), ReportTable::new(NodeId(3), 33, cluster.now));
        (cluster.view(3).ending, cluster.view(3).describe_ok_age_ms) = (Ending::None, None);
        assert_eq!(cluster.run(1_000, Some(1)), BTreeMap::new());
        cluster.view(3).describe_ok_age_ms = Some(0);
        let began = cluster.now.0;
        let (at, to) = cluster.run(400_000, Some(1))[&1];
        assert_eq!(to, Move::HandOver(NodeId(3)));
        let late_ms = (at - began).abs_diff(waits_ms);
        assert!(late_ms <= 2_000, "{ending:?}: {} ms", at - began);
    }
}

#[test]
fn a_witness_that_gave_the_leadership_away_does_not_get_it_back_at_once() {
    proves("lead.witness-gets-it-back");
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.run(1_000, Some(3));
    cluster.view(3).handing_over_to = Some(NodeId(1));
    cluster.run(1_000, Some(3));
    cluster.view(3).handing_over_to = None;
    cluster.hear(1, 0);
    assert_eq!(cluster.run(298_000, Some(1)), BTreeMap::new());
    assert_eq!(cluster.run(5_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
}

#[test]
fn a_witness_that_does_not_hear_the_leader_does_not_get_the_leadership() {
    proves("lead.witness-gets-it-back");
    // Reports reach it, but Raft's messages do not.
    let mut cluster = Cluster::new().led_by(1, 0);
    cluster.view(3).leader = Some((NodeId(1), SILENCE_MS + 1));
    assert_eq!(cluster.run(400_000, Some(1)), BTreeMap::new());
    cluster.view(3).leader = Some((NodeId(1), 0));
    assert_eq!(cluster.run(1_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
    // It was the leader, was cut off, and does not know that there is another leader: it has failed.
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.run(1_000, Some(3));
    assert_eq!(cluster.run(10_000, Some(1)), BTreeMap::new());
    cluster.hear(1, 0);
    assert_eq!(cluster.run(298_000, Some(1)), BTreeMap::new());
    assert_eq!(cluster.run(5_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
}
