//! One test for each rule about probes.

use super::rig::{Fate, Random, Rig};
use super::{BURST_FACTOR, Event, MIN_LOST, ProbeTiming};
use crate::evidence::Verdict;
use crate::rules::proves;

fn defaults() -> ProbeTiming {
    ProbeTiming::new(100, 2, 3, 20, 500)
}

fn answer(_: u64, _: crate::time::MonoMs) -> Fate {
    Fate::Answer { rtt_ms: 2 }
}

fn lose(_: u64, _: crate::time::MonoMs) -> Fate {
    Fate::Lost
}

#[test]
fn after_the_first_loss_probes_are_five_times_as_frequent_until_the_window_ends() {
    proves("probe.burst-after-first-miss");
    let mut rig = Rig::up(defaults(), 2);
    let steady: Vec<_> = rig.sent.windows(2).map(|pair| pair[1].at.since_ms(pair[0].at)).collect();
    assert!(steady.iter().all(|gap_ms| *gap_ms == 100), "{steady:?}");
    let before = rig.sent.len();
    rig.run_until(Verdict::Down, 1_000, lose);
    let lost = &rig.sent[before..];
    let offsets: Vec<_> = lost.iter().map(|sent| sent.at.since_ms(lost[0].at)).collect();
    assert_eq!(offsets, [0, 20, 40, 60, 80, 100, 120, 140, 160, 180]);
    assert_eq!(rig.now.since_ms(lost[0].at), 200, "Down comes exactly with the end of the window");
    let before = rig.sent.len();
    rig.run_for(1_000, lose);
    assert_eq!(rig.sent.len() - before, 10, "Down is probed at the interval");
}

#[test]
fn four_lost_packets_in_a_row_are_doubtful_and_an_answer_ends_the_doubt() {
    proves("detour.weak-signs");
    let mut rig = Rig::up(defaults(), 2);
    let before = rig.sent.len();
    while !rig.machine.is_doubtful() {
        rig.run_for(1, lose);
    }
    assert_eq!(rig.now.since_ms(rig.sent[before].at), 80, "`Down` comes after 200 ms");
    assert_eq!((rig.machine.is_doubtful(), rig.machine.state()), (true, Verdict::Up));
    rig.run_for(30, answer);
    assert!(!rig.machine.is_doubtful());
    assert_eq!(rig.changes.len(), 1, "it never left Up");
}

#[test]
fn a_refusal_starts_the_burst_at_once() {
    proves("probe.burst-after-first-miss");
    let mut rig = Rig::up(defaults(), 2);
    let before = rig.sent.len();
    rig.run_until(Verdict::Down, 1_000, |_, _| Fate::Refused);
    let lost = &rig.sent[before..];
    assert_eq!(lost[1].at.since_ms(lost[0].at), 100 / BURST_FACTOR);
    assert_eq!(rig.now.since_ms(lost[0].at), 200, "a refusal is no reason to be hastier");
    assert_eq!(rig.machine.status().last_error.as_deref(), Some("test"));
}

#[test]
fn one_answer_in_the_window_ends_the_burst() {
    proves("probe.down-needs-whole-window");
    for survivor in 0..10 {
        // In time, or so late that it arrives just before the end of the window.
        for late in [false, true] {
            let mut rig = Rig::up(defaults(), 2);
            let first = rig.sent.len() as u64;
            let rtt_ms = if late { 199 - 20 * survivor } else { 2 };
            let fate = |seq, _| match seq - first {
                nth if nth == survivor => Fate::Answer { rtt_ms },
                // After the answer, the network works again.
                nth if nth > survivor && !late => Fate::Answer { rtt_ms: 2 },
                _ => Fate::Lost,
            };
            rig.run_for(200, fate);
            assert_eq!(rig.machine.state(), Verdict::Up, "survivor {survivor}, late {late}");
            assert_eq!(rig.changes.len(), 1, "it never left Up");
        }
    }
}

#[test]
fn a_long_round_trip_stretches_the_window_until_enough_are_lost() {
    proves("probe.down-needs-whole-window");
    let mut rig = Rig::up(defaults(), 150);
    let window_ms = rig.machine.status().window_ms;
    let before = rig.sent.len();
    rig.run_until(Verdict::Down, 5_000, lose);
    let lost = rig.sent.len() - before;
    assert!(lost >= MIN_LOST as usize, "{lost}");
    assert!(window_ms > 200);
    assert!(rig.now.since_ms(rig.sent[before].at) <= window_ms, "the status tells how long it takes at most");
}

#[test]
fn up_needs_as_many_answers_in_a_row_as_rise_says() {
    proves("probe.up-needs-rise");
    for from in [Verdict::Unknown, Verdict::Down] {
        let mut rig = Rig::new(defaults());
        if from == Verdict::Down {
            rig.run_until(Verdict::Down, 10_000, lose);
        }
        let first = rig.sent.len() as u64;
        // Two answers, a loss, two answers, a loss: never three in a row.
        rig.run_for(
            6_000,
            |seq, _| if (seq - first) % 3 == 2 { Fate::Lost } else { Fate::Answer { rtt_ms: 2 } },
        );
        assert_eq!(rig.machine.state(), from);
        rig.run_until(Verdict::Up, 1_000, answer);
        let row = rig.sent.iter().rev().take_while(|sent| sent.fate != Fate::Lost).count();
        assert_eq!(row, 3, "from {from}");
    }
}

#[test]
fn hours_of_independent_loss_never_make_it_down() {
    proves("probe.loss-cannot-fake-down");
    // 1 % each way is 19.9 ‰ of round trips; 3 % each way is 59 ‰.
    for (loss_permille, rtt_ms, hours) in [(20, 2, 10), (20, 80, 10), (59, 2, 2)] {
        let mut random = Random(loss_permille + rtt_ms);
        let mut rig = Rig::up(defaults(), rtt_ms);
        let mut lost = 0_u32;
        for _ in 0..hours * 60 {
            rig.run_for(60_000, |_, _| {
                if random.permille(loss_permille) {
                    lost += 1;
                    return Fate::Lost;
                }
                Fate::Answer { rtt_ms }
            });
        }
        assert!(u64::from(lost) > hours * 36_000 * loss_permille / 1_100, "the network did lose: {lost}");
        assert_eq!(rig.changes.len(), 1, "{loss_permille} ‰, {rtt_ms} ms: {:?}", rig.changes);
    }
}

#[test]
fn the_timeout_follows_the_round_trip_within_its_bounds() {
    proves("probe.timeout-adapts");
    for (rtt_ms, expected) in [(1, 20..=20), (15, 20..=20), (40, 41..=45), (300, 301..=330), (499, 500..=500)]
    {
        let rig = Rig::up(defaults(), rtt_ms);
        let timeout_ms = rig.machine.status().timeout_ms;
        assert!(expected.contains(&timeout_ms), "{rtt_ms} → {timeout_ms}");
    }
    // The round-trip time jumps. The late answers adapt the timeout, and the state stays Up.
    let mut rig = Rig::up(defaults(), 2);
    rig.run_for(10_000, |_, _| Fate::Answer { rtt_ms: 150 });
    assert_eq!(rig.changes.len(), 1);
    assert!((151..200).contains(&rig.machine.status().timeout_ms));
    assert!(!rig.machine.suspects());
}

#[test]
fn a_timeout_above_its_limit_is_reported() {
    proves("probe.timeout-warns");
    let timing = ProbeTiming::new(100, 3, 3, 20, 50);
    let mut rig = Rig::up(timing, 2);
    assert!(!rig.machine.status().timeout_clipped);
    rig.run_for(10_000, |_, _| Fate::Answer { rtt_ms: 80 });
    let status = rig.machine.status();
    assert!(status.timeout_clipped);
    assert_eq!((status.state, status.timeout_ms, status.loss_permille), (Verdict::Up, 50, 1_000));
}

#[test]
fn a_stall_of_the_prober_is_no_evidence() {
    proves("probe.stall-is-no-evidence");
    // At every moment of a window, and for every length of the stall, earlier losses no longer count.
    for lost_for_ms in (0..200).step_by(5) {
        for stall_ms in [101, 150, 199, 200, 201, 1_000, 3_600_000] {
            let mut rig = Rig::up(defaults(), 2);
            rig.run_for(98, answer);
            rig.run_for(lost_for_ms, lose);
            let deadline = rig.machine.next_deadline();
            rig.stall(deadline.since_ms(rig.now) + stall_ms, lose);
            assert_eq!(rig.machine.state(), Verdict::Up, "{lost_for_ms} ms lost, {stall_ms} ms stalled");
            assert!(!rig.machine.suspects());
            let woke = rig.now;
            rig.run_until(Verdict::Down, 1_000, lose);
            assert!(rig.now.since_ms(woke) >= 200, "a whole new window is needed");
        }
    }
}

#[test]
fn a_probe_that_never_gets_to_run_does_not_stay_up() {
    proves("probe.up-needs-answers");
    let mut rig = Rig::up(defaults(), 2);
    let reported = |rig: &Rig| rig.machine.status().at(rig.now).state;
    for _ in 0..100 {
        rig.run_for(100, answer);
        assert_eq!(reported(&rig), Verdict::Up);
    }
    rig.stall(2_500, lose);
    assert_eq!(reported(&rig), Verdict::Up);
    for _ in 0..3 {
        rig.run_for(30, lose);
        rig.stall(300, lose);
    }
    assert_eq!((rig.machine.state(), reported(&rig)), (Verdict::Up, Verdict::Unknown));
    rig.run_for(200, answer);
    assert_eq!(reported(&rig), Verdict::Up);
}

#[test]
fn after_a_short_stall_buffered_answers_are_read_before_the_verdict() {
    proves("probe.stall-is-no-evidence");
    let mut rig = Rig::up(defaults(), 2);
    rig.run_for(98 + 185, lose);
    assert!(rig.machine.suspects());
    let last = rig.sent.len() as u64 - 1;
    rig.stall(90, lose);
    assert_eq!(rig.machine.state(), Verdict::Up, "the answer may have come and not been read");
    rig.feed(Event::Answered { seq: last, rtt_us: 10_000 }, lose);
    assert!(!rig.machine.suspects());
    // But a machine that is always late still reports Down in the end.
    let mut rig = Rig::up(defaults(), 2);
    for _ in 0..100 {
        let wait_ms = rig.machine.next_deadline().since_ms(rig.now);
        rig.stall(wait_ms + 60, lose);
    }
    assert_eq!(rig.machine.state(), Verdict::Down);
}

#[test]
fn probes_that_were_not_sent_prove_nothing() {
    proves("probe.stall-is-no-evidence");
    for state in [Verdict::Up, Verdict::Down] {
        let mut rig = Rig::up(defaults(), 2);
        if state == Verdict::Down {
            rig.run_until(Verdict::Down, 1_000, lose);
        }
        let start = rig.now;
        rig.run_until(Verdict::Unknown, 1_000, |_, _| Fate::NotSent);
        assert!(rig.now.since_ms(start) >= 200, "one that could not be sent changes nothing");
        rig.run_for(60_000, |_, _| Fate::NotSent);
        assert_eq!(rig.machine.state(), Verdict::Unknown);
        assert_eq!(rig.machine.status().last_error.as_deref(), Some("test"));
        rig.run_until(Verdict::Up, 1_000, answer);
        assert_eq!(rig.machine.status().last_error, None);
    }
}

#[test]
fn the_answer_to_a_retransmitted_syn_does_not_lengthen_the_window() {
    let mut rig = Rig::up(defaults(), 2);
    let before = rig.machine.status();

    rig.feed(Event::Answered { seq: 0, rtt_us: 1_000_000 }, lose);
    let after = rig.machine.status();
    assert_eq!((after.window_ms, after.last_rtt_us), (before.window_ms, before.last_rtt_us));
}

#[test]
fn stalls_do_not_keep_a_probe_up_that_cannot_be_sent() {
    proves("probe.stall-is-no-evidence");
    let mut rig = Rig::up(defaults(), 2);

    for expected in [Verdict::Up, Verdict::Unknown] {
        let seq = rig.sent.len() as u64;
        rig.run_for(rig.machine.next_deadline().since_ms(rig.now), lose);
        rig.stall(300, lose);
        rig.feed(Event::NotSent { seq, error: "test".into() }, lose);
        assert_eq!(rig.machine.state(), expected);
    }
}

#[test]
fn a_probe_whose_timeout_is_not_over_prevents_down() {
    proves("probe.down-needs-whole-window");
    // At the start the timeout is the maximum, so ten regular probes are on the way when the first one times out.
    let timing = ProbeTiming::new(100, 2, 3, 20, 1_000);
    let mut rig = Rig::new(timing);
    rig.run_until(Verdict::Down, 10_000, lose);
    assert_eq!(rig.now.since_ms(rig.sent[0].at), 1_900, "the tenth was sent at 900 and has timed out");
    let mut rig = Rig::new(timing);
    rig.run_for(2_000, |seq, _| if seq == 9 { Fate::Answer { rtt_ms: 990 } } else { Fate::Lost });
    assert_eq!(rig.machine.state(), Verdict::Unknown);
}

#[test]
fn a_round_trip_during_a_stall_is_not_measured() {
    proves("probe.stall-is-no-evidence");
    let mut rig = Rig::up(defaults(), 2);
    rig.run_for(98, lose);
    let before = rig.machine.status().timeout_ms;
    let asleep = rig.sent.len() as u64 - 1;
    rig.stall(5_000, lose);
    rig.feed(Event::Answered { seq: asleep, rtt_us: 4_990_000 }, lose);
    assert_eq!(rig.machine.status().timeout_ms, before);
}
