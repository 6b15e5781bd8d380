use super::{LastSeen, Lost, Pair, RECENT_MS, Segment, Step, Tracker};
use crate::destination::Destination;
use crate::fixture::policy;
use crate::policy::Resource;
use crate::time::MonoMs;
use std::collections::BTreeSet;

const CONNECTS: &[Step] = &[Step::Entered, Step::Forwarded, Step::Answered];
const UNANSWERED: &[Step] = &[Step::Entered, Step::Forwarded];
const HOUR_MS: u64 = 3_600_000;

fn pair(subnet: u8, server: u16) -> Pair {
    let [high, low] = server.to_be_bytes();
    Pair { client: [172, 16, subnet, 10].into(), server: ([10, 10, high, low], 443).into() }
}

fn attempt(tracker: &mut Tracker, pair: Pair, steps: &[Step], at_ms: u64) {
    let segments: Vec<_> = steps.iter().map(|&step| Segment { pair, sequence: 7, step }).collect();
    tracker.note(&segments, &BTreeSet::new(), MonoMs(at_ms));
}

fn pairs(tracker: &Tracker) -> Vec<Pair> {
    tracker.sample().records.iter().map(|record| record.pair).collect()
}

/// The first pair was answered, and its next three attempts were not.
fn with_losses(steps: &[Step]) -> Tracker {
    let mut tracker = Tracker::default();
    attempt(&mut tracker, pair(1, 1), CONNECTS, 0);
    for at_ms in [5_000, 6_000, 8_000] {
        attempt(&mut tracker, pair(1, 1), steps, at_ms);
    }
    tracker
}

#[test]
fn the_networks_of_a_site_do_not_crowd_out_a_subnet() {
    let mut tracker = Tracker::default();
    tracker.follow(policy().into());
    for network in 0..200 {
        let inbound = Pair { client: [10, 10, network, 10].into(), server: ([172, 16, 1, 10], 22).into() };
        assert!(tracker.is_routed(&Segment { pair: inbound, sequence: 7, step: Step::Entered }));
        attempt(&mut tracker, inbound, CONNECTS, 0);
    }
    for server in 1..=10 {
        attempt(&mut tracker, pair(1, server), CONNECTS, 1_000);
    }

    let kept = pairs(&tracker);
    assert!((1..=10).all(|server| kept.contains(&pair(1, server))), "{kept:?}");
}

#[test]
fn a_default_route_does_not_turn_a_server_in_the_vpc_into_one_at_a_site() {
    let subnet = Destination::parse("172.16.1.0/24").unwrap();
    let mut policy = policy();
    let site = policy.routes[0].network().unwrap();
    policy.routes[0].subnets.push(subnet);
    policy.routes[1].resource = Resource::in_vpc("rtb-2", "0.0.0.0/0");

    let inbound = Pair { client: [10, 10, 3, 1].into(), server: ([172, 16, 1, 10], 22).into() };
    for (pair, is_inbound) in [(inbound, true), (pair(1, 1), false)] {
        assert_eq!((pair.is_inbound(&policy), pair.destination(&policy)), (is_inbound, Some(&site)));
    }
}

#[test]
fn an_attempt_is_lost_after_a_second_and_until_the_next_reply() {
    for (steps, seen) in [(UNANSWERED, LastSeen::SynLeaving), (&[Step::Entered], LastSeen::SynEntering)] {
        let mut tracker = with_losses(steps);
        let expected =
            Lost { first: MonoMs(5_000), previous: Some(MonoMs(5_000)), last: MonoMs(6_000), seen };
        assert_eq!(tracker.sample().records[0].lost, Some(expected));

        attempt(&mut tracker, pair(1, 1), &[Step::Answered], 20_000);
        assert_eq!(tracker.sample().records[0].lost, None);
        assert!(!tracker.is_waiting());
    }
}

#[test]
fn a_repeated_reply_to_an_old_attempt_hides_no_loss() {
    let (old, new) = (7, 70_000);
    let segment = |sequence, step| Segment { pair: pair(1, 1), sequence, step };

    // The second reply acknowledges data, too. The last one comes when the attempts have long taken another gateway.
    for (reply, at_ms, counts) in
        [(new, 21_000, true), (new + 100, 21_000, true), (old, 21_000, false), (old, 23_000, true)]
    {
        let mut tracker = with_losses(UNANSWERED);
        tracker.note(&[segment(new, Step::Entered)], &BTreeSet::new(), MonoMs(20_000));
        tracker.note(&[segment(reply, Step::Answered)], &BTreeSet::new(), MonoMs(at_ms));

        let record = tracker.sample().records[0];
        assert_eq!(record.lost.is_none(), counts, "{reply} at {at_ms}");
        assert_eq!(record.answered == Some(MonoMs(at_ms)), counts, "{reply} at {at_ms}");
    }
}

#[test]
fn missed_segments_are_no_loss() {
    let mut tracker = with_losses(UNANSWERED);
    tracker.note_overflow(MonoMs(8_000));
    assert!(!tracker.sample().sees_all);

    attempt(&mut tracker, pair(1, 1), &[], 10_000);
    assert!(tracker.sample().sees_all);
    assert_eq!(tracker.sample().records[0].lost, None);
}

#[test]
fn a_scan_displaces_no_pair_that_is_in_use_and_leaves_room_for_other_subnets() {
    for (steps, expected) in [(UNANSWERED, 2), (CONNECTS, 64)] {
        let mut tracker = Tracker::default();
        attempt(&mut tracker, pair(1, 0), CONNECTS, 0);
        (1..=5_000).for_each(|server| attempt(&mut tracker, pair(2, server), steps, 1_000));
        attempt(&mut tracker, pair(3, 0), CONNECTS, 2_000);

        let pairs = pairs(&tracker);
        assert_eq!(pairs.len(), expected);
        assert!(pairs.contains(&pair(1, 0)) && pairs.contains(&pair(3, 0)));
    }
}

#[test]
fn idle_pairs_make_room_and_outlast_a_weekend() {
    let mut tracker = Tracker::default();
    (0..100).for_each(|server| attempt(&mut tracker, pair(1, server), CONNECTS, 0));
    attempt(&mut tracker, pair(1, 100), CONNECTS, RECENT_MS);

    attempt(&mut tracker, pair(1, 0), &[], 72 * HOUR_MS);
    assert_eq!(pairs(&tracker).len(), 64);
    attempt(&mut tracker, pair(1, 0), &[], 96 * HOUR_MS);
    assert_eq!(pairs(&tracker), [pair(1, 100)]);
}

#[test]
fn a_pair_that_fails_for_an_hour_is_forgotten() {
    let mut tracker = with_losses(UNANSWERED);
    attempt(&mut tracker, pair(1, 1), UNANSWERED, HOUR_MS);
    assert_eq!(pairs(&tracker), [pair(1, 1)]);

    attempt(&mut tracker, pair(1, 1), UNANSWERED, HOUR_MS + 5_000);
    assert_eq!(pairs(&tracker), []);
}

#[test]
fn a_summary_has_the_losses_the_newest_of_each_subnet_and_what_others_ask_about() {
    let mut tracker = with_losses(UNANSWERED);
    // The attempts of a pair are followed from its first reply on.
    for at_ms in [8_000, 8_100] {
        (2..50).for_each(|server| attempt(&mut tracker, pair(0, server), CONNECTS, at_ms));
    }

    let summary = tracker.sample().summary(&policy(), [pair(0, 40)].into(), MonoMs(8_100));
    let reported: Vec<Pair> = summary.answered_pairs().collect();
    let of_first_subnet = [2, 3, 4, 5, 40, 49].map(|server| pair(0, server));
    assert_eq!(reported, [&of_first_subnet[..], &[pair(1, 1)]].concat());
}

#[test]
fn one_site_does_not_crowd_another_out_of_a_summary() {
    let elsewhere = Pair { server: ([10, 20, 0, 1], 443).into(), ..pair(1, 1) };
    let dead = [CONNECTS, UNANSWERED, UNANSWERED];
    let asymmetric: [&[Step]; 3] = [&[Step::Answered]; 3];

    for rounds in [dead, asymmetric] {
        let mut tracker = Tracker::default();
        for (steps, at_ms) in rounds.into_iter().zip([0, 5_000, 8_000]) {
            (1..20).for_each(|server| attempt(&mut tracker, pair(1, server), steps, at_ms));
            attempt(&mut tracker, elsewhere, steps, at_ms);
        }

        let summary = tracker.sample().summary(&policy(), BTreeSet::new(), MonoMs(8_000));
        let reported: Vec<Pair> = summary.answered_pairs().collect();
        assert_eq!(reported, [pair(1, 1), pair(1, 2), pair(1, 3), pair(1, 4), elsewhere], "{rounds:?}");
    }
}

#[test]
fn nor_does_one_subnet_crowd_out_another_that_uses_the_same_server() {
    let pairs: Vec<Pair> = (1..=6).map(|subnet| pair(subnet, 1)).collect();
    for rounds in [[CONNECTS; 3], [CONNECTS, UNANSWERED, UNANSWERED]] {
        let mut tracker = Tracker::default();
        for (steps, at_ms) in rounds.into_iter().zip([0, 5_000, 8_000]) {
            pairs.iter().for_each(|pair| attempt(&mut tracker, *pair, steps, at_ms));
        }

        let summary = tracker.sample().summary(&policy(), BTreeSet::new(), MonoMs(8_000));
        assert_eq!(Vec::from_iter(summary.answered_pairs()), pairs, "{rounds:?}");
    }
}

#[test]
fn a_syn_that_leaves_with_another_source_shows_masquerading() {
    let mut tracker = Tracker::default();
    attempt(&mut tracker, pair(1, 1), CONNECTS, 0);

    for (source, masquerades_to) in [(pair(9, 1), Some([10, 10, 0, 1].into())), (pair(1, 1), None)] {
        attempt(&mut tracker, pair(1, 1), &[Step::Entered], 1_000);
        attempt(&mut tracker, source, &[Step::Forwarded], 1_000);
        assert_eq!(tracker.sample().masquerades_to, masquerades_to);
    }
}
