//! Routers that limit their answers, and lines that really lose packets.

use super::{LineQuality, Meter};
use crate::policy::LineLimits;
use crate::rules::proves;
use crate::time::MonoMs;

const ROUND_TRIP_MS: u64 = 30;

struct Probed {
    meter: Meter,
    sent: MonoMs,
    seq: u64,
}

impl Probed {
    fn new() -> Self {
        let mut line = Self { meter: Meter::new(LineLimits::default(), 0), sent: MonoMs(1_000_000), seq: 0 };
        line.runs(10_000, |_| true);
        line
    }

    /// Sends probes as the machine does: faster after a loss, and while the meter wants that.
    fn runs(&mut self, for_ms: u64, mut answers: impl FnMut(MonoMs) -> bool) -> LineQuality {
        let (until, mut was_answered) = (self.sent.plus_ms(for_ms), true);
        while self.sent < until {
            self.sent =
                self.sent.plus_ms(if was_answered && !self.meter.wants_more_probes() { 100 } else { 20 });
            was_answered = answers(self.sent);
            if was_answered {
                self.meter.answered(self.sent.plus_ms(ROUND_TRIP_MS), self.seq, ROUND_TRIP_MS * 1_000);
            }
            self.seq += 1;
        }
        self.meter.line().unwrap()
    }
}

/// A token bucket, as in nftables and in the policers of routers.
fn limit(period_ms: u64, burst: u64) -> impl FnMut(MonoMs) -> bool {
    let mut full_at = MonoMs(0);
    move |now| {
        let allows = full_at.since_ms(now) <= (burst - 1) * period_ms;
        if allows {
            full_at = full_at.max(now).plus_ms(period_ms);
        }
        allows
    }
}

fn loses(permille: u64, mut seed: u64) -> impl FnMut(MonoMs) -> bool {
    move |_| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % 1_000 >= permille
    }
}

#[test]
fn a_limit_on_answers_makes_no_line_bad_and_is_forgotten_when_it_ends() {
    proves("line.limit-is-no-loss");
    for period_ms in [125, 200, 333, 500] {
        for burst in [1, 5] {
            let mut line = Probed::new();
            let limited = line.runs(600_000, limit(period_ms, burst));
            assert_eq!((limited.times_bad, limited.few_answers), (0, true), "{period_ms} ms, {burst}");
            assert!(period_ms < 200 || !line.meter.wants_more_probes(), "the router is busy enough");

            assert!(!line.runs(3_500, |_| true).few_answers);
            assert!(line.runs(20_000, loses(200, 1)).is_bad(), "its loss is measured again");
        }
    }
}

#[test]
fn a_limit_that_only_a_test_reaches_does_not_prolong_the_test() {
    proves("line.limit-is-no-loss");
    let mut line = Probed::new();
    line.runs(180, |_| false);
    let after = line.runs(60_000, limit(50, 1));
    assert_eq!((after.times_bad, after.few_answers), (0, false));
}

#[test]
fn loss_by_chance_is_no_limit() {
    for (permille, within_ms) in [(300, 7_000), (500, 4_000), (700, 4_000)] {
        let is_found = |seed: &u64| Probed::new().runs(within_ms, loses(permille, *seed)).is_bad();
        assert_eq!((0..200).filter(is_found).count(), 200, "{permille} per mille");
    }
}
