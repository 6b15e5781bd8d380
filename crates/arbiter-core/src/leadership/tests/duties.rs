//! A leader that does not get its work done.

use super::*;
use crate::command::{Cause, NotSentCause, Outcome};
use crate::evidence::Evidence;
use crate::fixture::{self, eni, no_answer, set};

#[test]
fn a_leader_that_is_denied_calls_transfers_the_leadership_to_a_node_that_is_denied_fewer() {
    proves("lead.handover-when-denied");
    let denied = |nodes: [Denied; 3]| {
        let mut cluster = Cluster::new().led_by(3, 0);
        for (node, denied) in (1..).zip(nodes) {
            cluster.view(node).denied = denied;
        }
        cluster.run(60_000, Some(3)).remove(&3)
    };
    let (all, some, none) = (Denied::Routes, Denied::Restarts, Denied::Nothing);
    let (after_ms, successor) = denied([none, none, all]).expect("the others may do it");
    assert_eq!(successor, Move::HandOver(NodeId(1)));
    assert!((DENIED_AFTER_MS..DENIED_AFTER_MS + 300).contains(&after_ms), "{after_ms}");
    assert_eq!(denied([all, none, all]).map(|(_, it)| it), Some(Move::HandOver(NodeId(2))));
    assert_eq!(denied([all, some, all]).map(|(_, it)| it), Some(Move::HandOver(NodeId(2))));
    assert_eq!(denied([some, none, some]).map(|(_, it)| it), Some(Move::HandOver(NodeId(2))));
}

#[test]
fn if_all_nodes_are_denied_the_same_the_leadership_stays() {
    proves("lead.never-for-throttling");
    for denied in [Denied::Restarts, Denied::Routes] {
        for leader in [1, 3] {
            let mut cluster = Cluster::new().led_by(leader, 0);
            cluster.quiet = false;
            cluster.views.values_mut().for_each(|view| view.denied = denied);
            assert_eq!(cluster.run(700_000, Some(leader)), BTreeMap::new(), "{denied:?}");
        }
    }
    // A denial that ends without action changes nothing either.
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.view(3).denied = Denied::Routes;
    assert_eq!(cluster.run(1_000, Some(3)), BTreeMap::new());
    cluster.view(3).denied = Denied::Nothing;
    assert_eq!(cluster.run(60_000, Some(3)), BTreeMap::new());
}

#[test]
fn a_leader_without_an_epoch_transfers_the_leadership() {
    proves("lead.handover-when-out-of-office");
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.without_epoch = true;
    cluster.view(1).provider_unreachable = true;
    let (after_ms, successor) = cluster.run(60_000, Some(3))[&3];
    assert_eq!(successor, Move::HandOver(NodeId(2)));
    assert!((UNFIT_AFTER_MS..UNFIT_AFTER_MS + 300).contains(&after_ms), "{after_ms}");
    // A leader that can't reach the provider can still decide and explain. One that is unreachable can't.
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.without_epoch = true;
    cluster.view(1).provider_unreachable = true;
    cluster.cut.insert(NodeId(2));
    assert_eq!(cluster.run(10_000, Some(3))[&3].1, Move::HandOver(NodeId(1)));
    // The transfer has failed, so it is repeated thirty seconds after the first time.
    assert_eq!(cluster.run(21_000, Some(3)), BTreeMap::new());
    assert_eq!(cluster.run(2_000, Some(3))[&3].1, Move::HandOver(NodeId(1)));
}

#[test]
fn a_leader_that_hears_no_reports_gives_way_to_a_node_that_stores_its_entries() {
    proves("lead.gives-way");
    let successor = |storing: &[u64]| {
        let mut cluster = Cluster::new().led_by(3, 50);
        cluster.cut.insert(NodeId(3));
        cluster.storing = storing.iter().copied().map(NodeId).collect();
        cluster.run(UNFIT_AFTER_MS + 500, Some(3)).remove(&3).map(|(_, it)| it)
    };
    assert_eq!(successor(&[2, 3]), Some(Move::HandOver(NodeId(2))));
    assert_eq!(successor(&[3]), None, "it is cut off, and could not transfer anything");
}

#[test]
fn a_leader_that_reads_fewer_routes_than_another_node_gives_way() {
    let successor = |unread: [u32; 3]| {
        let mut cluster = Cluster::new().led_by(3, 50);
        (1..).zip(unread).for_each(|(node, unread)| cluster.view(node).unread_routes = unread);
        cluster.run(60_000, Some(3)).remove(&3).map(|(_, it)| it)
    };
    assert_eq!(successor([4, 0, 4]), Some(Move::HandOver(NodeId(2))));
    assert_eq!(successor([4, 4, 4]), None);
    assert_eq!(successor([9, 9, 4]), None);
}

#[test]
fn a_leader_that_hears_a_node_only_through_another_gives_way_to_that_one() {
    let successor = |apart: [u64; 2]| {
        let mut cluster = Cluster::new().led_by(3, 50);
        cluster.apart = apart.map(NodeId).into();
        cluster.run(UNFIT_AFTER_MS + 1_000, Some(3)).remove(&3).map(|(_, it)| it)
    };
    assert_eq!(successor([1, 3]), Some(Move::HandOver(NodeId(2))));
    assert_eq!(successor([2, 3]), Some(Move::HandOver(NodeId(1))));
    assert_eq!(successor([1, 2]), None);
}

#[test]
fn each_node_gets_one_turn_at_a_move_that_fails() {
    proves("lead.gives-way");
    let mut log = fixture::Cluster::reference();
    let evidence = Evidence::healthy(&log.state.policy).tunnel_down(1, 500);
    let mut successors = Vec::new();
    for (leader, cause) in [(3, Cause::Failover), (1, Cause::Reissue), (2, Cause::Reissue)] {
        log.led_by(leader);
        let id = log.intends(set(1, Some(eni(1)), 2), cause, &evidence).unwrap();
        log.ended(id, no_answer());
        let failed = |log: &fixture::Cluster, is_shown| {
            FailedMoves::of(&log.state, log.state.log_now(), |_, _| is_shown)
        };
        if leader == 3 {
            assert_eq!(
                failed(log.clone().after(60_000), false),
                FailedMoves::default(),
                "one call may be lost"
            );
        }
        let id = log.intends(set(1, Some(eni(1)), 2), Cause::Reissue, &evidence).unwrap();
        log.ended(id, no_answer());
        assert_eq!(failed(log.after(OVERDUE_AFTER_MS - 1), false), FailedMoves::default(), "not yet");
        assert_eq!(failed(log.after(1), true), FailedMoves::default(), "only the answer was lost");
        let mut cluster = Cluster::new().led_by(leader, 50);
        (cluster.failed_moves, cluster.quiet) = (failed(&log, false), false);
        successors.push(cluster.run(60_000, Some(leader)).remove(&leader).map(|(_, it)| it));
    }
    assert_eq!(successors, [Some(Move::HandOver(NodeId(1))), Some(Move::HandOver(NodeId(2))), None]);
}

#[test]
fn a_rate_limit_is_no_failure_of_the_leader() {
    let mut log = fixture::Cluster::reference();
    let evidence = Evidence::healthy(&log.state.policy).tunnel_down(1, 500);
    let id = log.intends(set(1, Some(eni(1)), 2), Cause::Failover, &evidence).unwrap();
    log.ended(id, Outcome::not_sent(NotSentCause::RateLimited, "no token is left"));
    log.after(60_000);
    assert_eq!(FailedMoves::of(&log.state, log.state.log_now(), |_, _| false), FailedMoves::default());
}

#[test]
fn a_node_has_had_its_turn_even_if_the_route_that_it_tried_has_arrived() {
    let mut log = fixture::Cluster::reference();
    let healthy = Evidence::healthy(&log.state.policy);
    let first = healthy.clone().tunnel_down(1, 500);
    log.led_by(1);
    let id = log.intends(set(1, Some(eni(1)), 2), Cause::Failover, &first).unwrap();
    log.ended(id, no_answer());
    let second = healthy.tunnel_down(2, 500);
    log.led_by(2);
    for cause in [Cause::Failover, Cause::Reissue] {
        let id = log.intends(set(2, Some(eni(2)), 1), cause, &second).unwrap();
        log.ended(id, no_answer());
    }
    log.after(OVERDUE_AFTER_MS);
    let failed = FailedMoves::of(&log.state, log.state.log_now(), |id, _| *id == fixture::route(1));
    assert_eq!(failed.0.into_keys().collect::<Vec<_>>(), [NodeId(1), NodeId(2)]);
}
