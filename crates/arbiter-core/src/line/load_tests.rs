//! Lines that carry traffic.

use super::{Counters, LineQuality, Meter};
use crate::policy::LineLimits;
use crate::rules::proves;
use crate::time::MonoMs;

/// 5 Mbit/s, in bytes a second.
const CAPACITY: u64 = 625_000;

/// What a line carries, and what its probes meet.
#[derive(Clone, Copy)]
struct Phase {
    rate: u64,
    round_trip_ms: u64,
    /// One probe in so many is lost.
    loses_one_in: u64,
}

const IDLE: Phase = Phase { rate: 0, round_trip_ms: 30, loses_one_in: u64::MAX };
const STEADY: Phase = Phase { rate: CAPACITY / 3, ..IDLE };
const FLOODED: Phase = Phase { rate: CAPACITY * 5 / 4, round_trip_ms: 170, loses_one_in: 5 };
const POLICED: Phase = Phase { round_trip_ms: 30, ..FLOODED };

struct Loaded {
    meter: Meter,
    now: MonoMs,
    seq: u64,
    counters: Counters,
}

impl Loaded {
    fn new(limits: LineLimits) -> Self {
        let meter = Meter::new(limits, 0);
        let mut line = Self { meter, now: MonoMs(1_000_000), seq: 0, counters: Counters::default() };
        line.runs(IDLE, 10);
        line
    }

    /// Sends probes as often as the meter wants.
    fn runs(&mut self, phase: Phase, seconds: u64) -> LineQuality {
        let until = self.now.plus_ms(seconds * 1_000);
        while self.now < until {
            let gap_ms = if self.meter.wants_more_probes() { 20 } else { 100 };
            self.now = self.now.plus_ms(gap_ms);
            self.counters.sent += phase.rate * gap_ms / 1_000;
            self.counters.received += 50;
            self.meter.counted(self.now, self.counters);

            if !(self.seq + 1).is_multiple_of(phase.loses_one_in) {
                self.meter.answered(self.now, self.seq, phase.round_trip_ms * 1_000);
            }
            self.seq += 1;
        }
        self.meter.line().unwrap()
    }
}

#[test]
fn a_queue_under_a_new_load_makes_a_line_full_and_never_bad() {
    proves("line.full-is-not-bad");
    let mut line = Loaded::new(LineLimits { max_round_trip_ms: Some(80), ..LineLimits::default() });
    assert!(!line.runs(STEADY, 20).full);

    let flooded = line.runs(FLOODED, 600);
    assert_eq!((flooded.full, flooded.times_bad), (true, 0));
    assert!(flooded.loss_permille > 150, "the loss is shown: {flooded:?}");
    assert!(line.meter.is_congested(line.now));

    let draining = Phase { round_trip_ms: 1_000, ..IDLE };
    assert_eq!(line.runs(draining, 4).times_bad, 0);

    assert!(!line.runs(STEADY, 10).full);
    assert!(!line.meter.is_congested(line.now));
}

#[test]
fn a_line_that_turns_bad_under_load_is_found_as_soon_as_an_idle_one() {
    proves("line.full-is-not-bad");
    let seconds_until_bad = |before: &[Phase], bad: Phase| {
        let mut line = Loaded::new(LineLimits::default());
        for phase in before {
            line.runs(*phase, 20);
        }
        (1..60).find(|_| line.runs(Phase { loses_one_in: 3, ..bad }, 1).is_bad())
    };
    let idle = seconds_until_bad(&[], IDLE).unwrap();

    let others_fill_it = Phase { rate: CAPACITY / 6, round_trip_ms: 170, ..IDLE };
    for (what, before, bad) in [
        ("a steady load", &[STEADY][..], STEADY),
        ("the load begins with the loss", &[], STEADY),
        ("a queue, far below what it has carried", &[STEADY, others_fill_it], others_fill_it),
    ] {
        assert!(seconds_until_bad(before, bad).is_some_and(|seconds| seconds <= idle + 1), "{what}");
    }
}

#[test]
fn a_longer_way_under_a_steady_load_makes_a_line_slow() {
    let mut line = Loaded::new(LineLimits { max_round_trip_ms: Some(80), ..LineLimits::default() });
    line.runs(STEADY, 20);
    assert!(line.runs(Phase { round_trip_ms: 130, ..STEADY }, 5).slow);
}

#[test]
fn loss_that_leaves_with_the_load_costs_one_try() {
    proves("line.one-try");
    let mut line = Loaded::new(LineLimits::default());
    assert!(line.runs(POLICED, 10).is_bad());

    let relieved = line.runs(IDLE, 4);
    assert_eq!((relieved.is_bad(), relieved.times_bad, relieved.full), (false, 0, true));

    for _ in 0..3 {
        let again = line.runs(POLICED, 600);
        assert_eq!((again.full, again.times_bad), (true, 0));
        assert!(!line.runs(IDLE, 600).full);
    }

    line.runs(Phase { loses_one_in: u64::MAX, ..POLICED }, 70);
    assert!(line.runs(POLICED, 10).is_bad(), "it has carried this load since");
}

#[test]
fn loss_that_stays_without_the_load_is_a_bad_line() {
    proves("line.one-try");
    let mut line = Loaded::new(LineLimits::default());
    assert!(line.runs(POLICED, 10).is_bad());
    assert!(line.runs(Phase { rate: 0, ..POLICED }, 10).is_bad());

    let healed = line.runs(IDLE, 30);
    assert_eq!((healed.is_bad(), healed.times_bad, healed.full), (false, 1, false));
}

#[test]
fn a_delay_that_never_swings_is_a_longer_way_also_under_a_new_load() {
    let limits = LineLimits { max_round_trip_ms: Some(80), ..LineLimits::default() };
    let longer = Phase { round_trip_ms: 130, ..STEADY };
    assert!(Loaded::new(limits).runs(longer, 20).slow);

    let mut queueing = Loaded::new(limits);
    for _ in 0..20 {
        queueing.runs(longer, 5);
        assert_eq!(queueing.runs(Phase { round_trip_ms: 110, ..longer }, 1).times_bad, 0);
    }
}

#[test]
fn a_busy_line_that_drops_a_probe_may_also_end_a_session() {
    proves("probe.load-explains-session");
    let mut line = Loaded::new(LineLimits::default());
    line.runs(STEADY, 20);
    assert!(!line.meter.is_congested(line.now));

    line.runs(Phase { loses_one_in: 25, ..STEADY }, 3);
    assert!(line.meter.is_congested(line.now));

    line.runs(STEADY, 6);
    assert!(!line.meter.is_congested(line.now));
}

#[test]
fn a_few_losses_in_a_row_are_chance_on_a_full_line_also_if_its_loss_has_no_limit() {
    let mut line = Loaded::new(LineLimits { max_loss_permille: None, ..LineLimits::default() });
    line.runs(Phase { loses_one_in: 3, ..IDLE }, 10);
    assert_eq!(line.meter.lost_for_down(), 0);

    assert!(line.runs(Phase { loses_one_in: 3, ..FLOODED }, 10).full);
    assert!(line.meter.lost_for_down() > 15);
}

#[test]
fn only_a_load_that_drops_many_packets_makes_a_session_wait_longer() {
    proves("line.session-outlasts-load");
    let by_tcp = Phase { loses_one_in: 50, ..FLOODED };
    let idle_and_lossy = Phase { loses_one_in: 5, ..IDLE };
    for (phase, expected) in [(FLOODED, 9), (POLICED, 9), (by_tcp, 4), (idle_and_lossy, 0), (STEADY, 0)] {
        let mut line = Loaded::new(LineLimits::default());
        line.runs(phase, 30);
        assert_eq!(line.meter.lost_for_session_end(), expected);
    }
}

#[test]
fn drops_without_a_queue_end_no_session_and_no_probe_if_the_loss_has_no_limit() {
    proves("probe.load-explains-session");
    for (load, is_spared) in [(STEADY, true), (IDLE, false)] {
        let mut line = Loaded::new(LineLimits { max_loss_permille: None, ..LineLimits::default() });
        assert!(!line.runs(Phase { loses_one_in: 3, ..load }, 30).full);

        assert_eq!(line.meter.lost_for_session_end() > 10, is_spared);
        assert_eq!(line.meter.lost_for_down() > 10, is_spared);
    }
}
