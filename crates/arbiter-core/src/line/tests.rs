use super::{LOSSES_KEPT, LineQuality, Meter};
use crate::policy::LineLimits;
use crate::rules::proves;
use crate::time::MonoMs;

/// A meter that gets ten probes a second.
struct Probed(Meter, u64);

impl Probed {
    fn new(limits: LineLimits) -> Self {
        Self(Meter::new(limits, 0), 0)
    }

    /// `answer_ms` gives the round trip of each probe that is not lost.
    fn sends(&mut self, count: u64, answer_ms: impl Fn(u64) -> Option<u64>) -> LineQuality {
        for seq in self.1..self.1 + count {
            if let Some(ms) = answer_ms(seq) {
                self.0.answered(MonoMs(seq * 100 + ms), seq, ms * 1_000);
            }
        }
        self.1 += count;
        self.0.line().unwrap_or_default()
    }
}

fn loses_one_in(every: u64) -> impl Fn(u64) -> Option<u64> {
    move |seq| (seq % every > 0).then_some(20)
}

#[test]
fn a_bad_line_is_found_soon_a_middling_one_late_and_a_good_one_never() {
    proves("line.sequential-test");
    let found_after = |every| {
        let mut probed = Probed::new(LineLimits::default());
        (1..2_000).map(|tens| tens * 10).find(|_| probed.sends(10, loses_one_in(every)).is_bad())
    };
    assert_eq!([3, 5, 9, 16].map(found_after), [Some(80), Some(180), Some(1_390), None]);
}

#[test]
fn without_a_limit_the_loss_is_only_measured() {
    let mut probed = Probed::new(LineLimits { max_loss_permille: None, ..LineLimits::default() });
    let line = probed.sends(1_000, loses_one_in(4));
    assert_eq!((line.is_bad(), line.loss_permille, line.round_trip_us), (false, 250, 20_000));
    assert_eq!((probed.0.lost_for_down(), line.losses.unwrap().lost.len()), (0, LOSSES_KEPT));
}

#[test]
fn short_interruptions_and_answers_out_of_order_are_no_bad_line() {
    let mut probed = Probed::new(LineLimits::default());
    assert_eq!(probed.sends(10_000, |seq| (seq % 100 >= 25).then_some(20)).times_bad, 0);
    let mut meter = Meter::new(LineLimits::default(), 0);
    (0..1_000).for_each(|seq| meter.answered(MonoMs(seq * 100), seq ^ 1, 20_000));
    assert_eq!(meter.line().map(|line| (line.times_bad, line.loss_permille)), Some((0, 0)));
}

#[test]
fn a_line_is_slow_if_most_answers_are() {
    let mut probed = Probed::new(LineLimits { max_round_trip_ms: Some(50), ..LineLimits::default() });
    assert_eq!(probed.sends(1_000, |seq| Some(if seq % 4 == 0 { 90 } else { 50 })).times_bad, 0);
    assert!(probed.sends(20, |_| Some(51)).slow);
    assert!(!probed.sends(20, |_| Some(20)).slow);
}

#[test]
fn bad_spells_are_counted_until_the_line_has_been_good_for_hours() {
    let mut probed = Probed::new(LineLimits::default());
    for times in 1..=3 {
        probed.sends(600, loses_one_in(3));
        assert_eq!(probed.0.lost_for_down(), 19);
        let line = probed.sends(2_400, |_| Some(20));
        assert_eq!((line.is_bad(), line.times_bad, line.good_for_s), (false, times, 222));
    }
    let line = probed.sends(4 * 36_000, |_| Some(20));
    assert_eq!((line.times_bad, line.losses.unwrap().lost), (0, vec![]));
}

#[test]
fn other_limits_do_not_make_a_bad_line_good() {
    let after = |limits| {
        let mut probed = Probed::new(LineLimits::default());
        assert!(probed.sends(600, loses_one_in(3)).is_bad());
        let mut meter = Some(probed.0);
        Meter::follow(&mut meter, Some(limits), probed.1);
        meter.and_then(|it| it.line()).map(|line| (line.is_bad(), line.times_bad))
    };
    assert_eq!(after(LineLimits { max_round_trip_ms: Some(80), ..LineLimits::default() }), Some((true, 1)));
    assert_eq!(after(LineLimits { max_loss_permille: Some(80), ..LineLimits::default() }), Some((true, 1)));
    assert_eq!(after(LineLimits { max_loss_permille: None, ..LineLimits::default() }), Some((false, 0)));
}

#[test]
fn after_a_long_interruption_a_bad_line_is_only_on_probation() {
    let after = |silent_s: u64| {
        let mut probed = Probed::new(LineLimits::default());
        probed.sends(600, loses_one_in(3));
        probed.sends(silent_s * 10, |_| None);
        probed.0.skip_to(probed.1);
        let line = probed.sends(5, |_| Some(20));
        (line.is_bad(), line.loss_permille > 0, line.times_bad, line.good_for_s)
    };
    assert_eq!(after(10), (true, true, 1, 0));
    assert_eq!(after(90), (false, false, 1, 0));
}

#[test]
fn the_same_loss_ends_sessions_by_chance_only_if_it_is_scattered() {
    proves("line.chance-is-no-fault");
    for (in_a_row, every, is_chance) in [(1, 20, true), (3, 60, false), (3, 6, true)] {
        let line =
            Probed::new(LineLimits::default()).sends(300, |seq| (seq % every >= in_a_row).then_some(20));

        assert!(line.loss_permille > 40, "{line:?}");
        assert_eq!(line.breaks_sessions(), is_chance, "{in_a_row} of {every}");
    }
}
