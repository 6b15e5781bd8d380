//! Measures a line by the answers to one probe. A probe is lost if a later one is answered first, so no timeout has a part in this.

use super::facts::{BREAKS_SESSIONS_PERMILLE, LOSSES_KEPT, LineQuality, Losses, Spell};
use super::load::{Counters, Silence};
use super::pace::{Blame, Pace};
use super::sequential::SequentialTest;
use super::strain::Strain;
use crate::planted::{Bug, planted};
use crate::policy::LineLimits;
use crate::time::MonoMs;
use std::collections::VecDeque;
use std::ops::Range;

/// Of the losses in a row, so many count. A longer gap is one short interruption, and says little about the next packets.
const IN_A_ROW_MAX: u64 = 4;

/// The loss that is shown is that of so many probes: 26 s with the defaults.
const SHOWN_PROBES: u64 = 256;

/// On a line that has just filled, it is that of at least so many. Fewer would make one loss look like many.
const FEWEST_SHOWN: u64 = 16;

/// Losses are remembered for so many probes. At the lowest limit, they have enough losses to compare two lines.
const PROBES_KEPT: u16 = 4_096;

/// This share of the answers may take longer than `max_round_trip`. The test then finds a line slow if more than half of them do.
const SLOW_PERMILLE: u32 = 300;

/// After so much time without a bad spell, earlier ones are forgotten. It is four times the longest probation with the defaults.
const FORGIVEN_AFTER_MS: u64 = 4 * 3_600_000;

/// After an interruption of this length, nothing is known of a line. It is longer than a degraded link needs to become good, and than a cut that
/// chance causes.
const OUTDATED_AFTER_MS: u64 = 30_000;

/// A lossy line is taken for a dead one by chance once in so many probes: three years with the defaults.
const FALSE_DOWN: f64 = 1e-9;

/// On a line that drops packets under load, a BFD session ends by chance once in so many packets: half a day. Up to a loss of 6 %, the
/// default multiplier keeps to that. A burst that overflows the queue loses more, and raises the multiplier by one or two for a while.
const FALSE_SESSION_END: f64 = 1e-6;

/// Enough for a line that loses half of its packets. One that loses more may count as dead.
const LOST_FOR_DOWN_MAX: u8 = 30;

#[derive(Debug, Clone)]
pub struct Meter {
    limits: LineLimits,
    loss: Option<SequentialTest>,
    slowness: SequentialTest,
    /// The probes before this sequence number are counted, or say nothing.
    next_seq: u64,
    /// Probes were skipped since the last answer.
    was_interrupted: bool,
    /// How many probes were counted, and from which count on their losses are remembered.
    counted: u64,
    kept_from: u64,
    /// The count at which its load, or a limit on answers, last explained its losses. Up to there they say nothing against the line.
    explained_until: u64,
    /// The count and the sequence number of each lost probe, the oldest first.
    lost: VecDeque<(u64, u64)>,
    /// The time and the count at which the test of the loss was last clear.
    clear: (MonoMs, u64),
    round_trip_us: Option<u64>,
    answered: MonoMs,
    times_bad: u32,
    last_bad: MonoMs,
    /// The end of the bad spell before the present one.
    bad_before: MonoMs,
    strain: Strain,
    pace: Pace,
    /// The count at which the line was last seen not to be full.
    filled_from: u64,
}

impl Meter {
    /// `next_seq`: the sequence number of the next probe.
    pub fn new(limits: LineLimits, next_seq: u64) -> Self {
        Self {
            limits,
            loss: limits.max_loss_permille.map(SequentialTest::new),
            slowness: SequentialTest::new(SLOW_PERMILLE),
            next_seq,
            was_interrupted: false,
            counted: 0,
            kept_from: 0,
            explained_until: 0,
            lost: VecDeque::new(),
            clear: (MonoMs(0), 0),
            round_trip_us: None,
            answered: MonoMs(0),
            times_bad: 0,
            last_bad: MonoMs(0),
            bad_before: MonoMs(0),
            strain: Strain::default(),
            pace: Pace::default(),
            filled_from: 0,
        }
    }

    /// Begins a measurement, gives it other limits, or ends it. `next_seq`: as for [`Self::new`].
    pub fn follow(meter: &mut Option<Self>, limits: Option<LineLimits>, next_seq: u64) {
        *meter = limits
            .map(|limits| meter.take().map_or_else(|| Self::new(limits, next_seq), |it| it.with(limits)));
    }

    /// A degraded link stays bad under other limits, until its answers show that it keeps them. A limit that is off counts no longer.
    fn with(mut self, limits: LineLimits) -> Self {
        if std::mem::replace(&mut self.limits, limits) == limits {
            return self;
        }
        let before = self.loss.take();
        let test = |limit| before.map_or_else(|| SequentialTest::new(limit), |it| it.with_limit(limit));
        self.loss = limits.max_loss_permille.map(test);
        if limits.max_round_trip_ms.is_none() {
            self.slowness = SequentialTest::new(SLOW_PERMILLE);
        }
        if !self.is_bad() {
            self.times_bad = 0;
        }
        self
    }

    /// Forgets what was measured before a long silence. A line that was bad then is on probation from now on.
    fn begin_anew(&mut self, now: MonoMs) {
        let last_bad = if self.is_bad() { now } else { self.last_bad };
        *self = Self { times_bad: self.times_bad, last_bad, ..Self::new(self.limits, self.next_seq) };
    }

    /// The probes before this one say nothing about the loss: the line was dead, or this host did not send or listen.
    pub fn skip_to(&mut self, seq: u64) {
        (self.next_seq, self.was_interrupted) = (self.next_seq.max(seq), true);
    }

    pub fn answered(&mut self, now: MonoMs, seq: u64, round_trip_us: u64) {
        let Some(gap) = seq.checked_sub(self.next_seq) else { return self.overtaken(seq) };
        if std::mem::take(&mut self.was_interrupted) && now.since_ms(self.answered) > OUTDATED_AFTER_MS {
            self.begin_anew(now);
        }
        let was_bad = self.is_bad();
        (self.next_seq, self.answered) = (seq.saturating_add(1), now);
        if self.loss.as_ref().is_none_or(SequentialTest::is_clear) {
            self.clear = (now, self.counted);
        }
        if !self.may_be_full() {
            self.filled_from = self.counted;
        }

        if self.test(now, seq - gap.min(IN_A_ROW_MAX)..seq, round_trip_us) {
            self.acquit();
        } else {
            self.count_spells(now, was_bad);
        }
        if self.is_full() || self.pace.is_limited() {
            self.explained_until = self.counted;
        }
    }

    /// Takes the probes that were lost, and the answer after them. Returns whether they show that a degraded link was only full.
    fn test(&mut self, now: MonoMs, lost: Range<u64>, round_trip_us: u64) -> bool {
        let smoothed_us = self
            .round_trip_us
            .map_or(round_trip_us, |mean_us| mean_us.saturating_mul(7).saturating_add(round_trip_us) / 8);
        self.round_trip_us = Some(smoothed_us);
        self.strain.sampled(now, round_trip_us, !lost.is_empty());
        let explained = self.strain.answered(now, smoothed_us);

        let is_slow = self.limits.max_round_trip_ms.is_some_and(|ms| round_trip_us.div_ceil(1_000) > ms);
        if !(is_slow && explained.delay) {
            self.slowness.note(is_slow);
        }

        // A line that is bad already does not get better by its load.
        let is_tested = !explained.loss || self.is_lossy();
        let sent = MonoMs(now.0.saturating_sub(round_trip_us / 1_000));
        let blame = self.pace.answered(sent, if is_tested { lost.end - lost.start } else { 0 });
        self.test_loss(blame);

        let mut was_only_full = false;
        for seq in lost.start..=lost.end {
            let is_lost = lost.contains(&seq);
            self.count(seq, is_lost);
            was_only_full |= self.strain.probed(now, is_lost || is_slow);
        }
        was_only_full
    }

    /// Takes one answer, and the losses before it.
    fn test_loss(&mut self, blame: Blame) {
        let Some(test) = &mut self.loss else { return };
        match blame {
            Blame::LineQuality(lost) => (0..lost).for_each(|_| test.note(true)),
            Blame::NewLimit => test.drop_suspicion(),
        }
        test.note(false);
    }

    fn count_spells(&mut self, now: MonoMs, was_bad: bool) {
        let is_bad = self.is_bad();
        if is_bad != was_bad {
            self.strain.judged(now, is_bad);
        }
        if is_bad && !was_bad {
            self.times_bad = self.times_bad.saturating_add(1);
            self.bad_before = self.last_bad;
        }

        if is_bad {
            self.last_bad = now;
        } else if now.since_ms(self.last_bad) >= FORGIVEN_AFTER_MS {
            self.times_bad = 0;
        }
    }

    /// Takes back the present bad spell. So there is no probation, and the routes return at once.
    fn acquit(&mut self) {
        self.loss = self.limits.max_loss_permille.map(SequentialTest::new);
        self.slowness = SequentialTest::new(SLOW_PERMILLE);
        self.times_bad = self.times_bad.saturating_sub(1);
        self.last_bad = self.bad_before;
    }

    /// Takes the counters of the line's tunnel, without the bytes of this probe.
    pub fn counted(&mut self, now: MonoMs, counters: Counters) {
        if !planted(Bug::LoadIgnored) {
            self.strain.load.read(now, counters);
        }
    }

    /// Whether the line carries enough to have a queue.
    pub fn is_busy(&self, now: MonoMs) -> bool {
        self.strain.load.rates(now).is_busy()
    }

    /// Whether any packet has arrived after this time.
    pub fn has_arrival_since(&self, since: MonoMs) -> bool {
        self.strain.load.has_arrival_since(since)
    }

    /// Whether its load may hold packets up.
    pub fn is_congested(&self, now: MonoMs) -> bool {
        self.strain.is_congested(now)
    }

    pub fn silence(&self) -> Option<Silence> {
        self.strain.load.silence()
    }

    /// As of the last answer.
    pub fn is_full(&self) -> bool {
        self.strain.is_full(self.answered) && !self.is_bad()
    }

    /// A line that drops packets without a queue is found full only by a try. If its loss has no limit, no try comes.
    fn may_be_full(&self) -> bool {
        self.is_full() || self.loss.is_none() && self.is_congested(self.answered)
    }

    fn count(&mut self, seq: u64, is_lost: bool) {
        self.counted += 1;
        self.lost.extend(is_lost.then_some((self.counted, seq)));
        self.kept_from = self.kept_from.max(self.counted.saturating_sub(PROBES_KEPT.into()));
        let is_full = self.lost.len() > LOSSES_KEPT;
        if let Some((count, _)) = self.lost.pop_front_if(|(count, _)| is_full || *count <= self.kept_from) {
            self.kept_from = self.kept_from.max(count);
        }
    }

    /// An answer has arrived after that of a later probe.
    fn overtaken(&mut self, seq: u64) {
        if let Ok(place) = self.lost.binary_search_by_key(&seq, |(_, seq)| *seq) {
            self.lost.remove(place);
            self.loss.iter_mut().for_each(SequentialTest::take_back);
        }
    }

    fn is_lossy(&self) -> bool {
        self.loss.as_ref().is_some_and(SequentialTest::is_proved)
    }

    pub fn is_bad(&self) -> bool {
        self.is_lossy() || self.slowness.is_proved()
    }

    /// Whether probes should be sent more often, so that a test ends sooner.
    pub fn wants_more_probes(&self) -> bool {
        let is_undecided =
            |test: &SequentialTest| test.is_suspicious() || self.pace.is_undecided() && !test.is_proved();
        self.loss.as_ref().is_some_and(is_undecided) || self.strain.tests_relief(self.answered)
    }

    /// The count after which losses are shown.
    fn shown_from(&self) -> u64 {
        let began = if self.is_lossy() {
            self.clear.1
        } else if self.may_be_full() {
            self.filled_from.min(self.counted.saturating_sub(FEWEST_SHOWN))
        } else {
            0
        };
        began.max(self.kept_from).max(self.counted.saturating_sub(SHOWN_PROBES))
    }

    /// The counts of the lost probes among those that are shown.
    fn shown_losses(&self) -> impl ExactSizeIterator<Item = u64> {
        let since = self.shown_from();
        self.lost.range(self.lost.partition_point(|(count, _)| *count <= since)..).map(|(count, _)| *count)
    }

    fn permille_of_shown(&self, probes: usize) -> u32 {
        u32::try_from(probes as u64 * 1_000 / (self.counted - self.shown_from()).max(1)).unwrap_or(1_000)
    }

    fn loss_permille(&self) -> u32 {
        self.permille_of_shown(self.shown_losses().len())
    }

    /// Whether the losses lie in a few gaps, each of several probes. Chance makes many gaps, and mostly of one.
    fn has_only_blips(&self) -> bool {
        let lost = self.shown_losses().len();
        let pairs = self.shown_losses().zip(self.shown_losses().skip(1));
        let gaps = lost - pairs.filter(|(one, next)| one + 1 == *next).count();

        gaps > 0 && lost >= 2 * gaps && self.permille_of_shown(gaps) < BREAKS_SESSIONS_PERMILLE
    }

    /// So many losses in a row are no chance on this line. Zero if its loss has no limit, unless its load may cause them: only `Down` takes
    /// the routes off a lossy line then.
    pub fn lost_for_down(&self) -> u32 {
        if self.loss.is_none() && !self.may_be_full() {
            return 0;
        }
        self.lost_in_a_row(FALSE_DOWN).into()
    }

    /// So many losses in a row may end the BFD session of this line, and no fewer. Zero unless its load may cause them.
    pub fn lost_for_session_end(&self) -> u8 {
        let is_overloaded = self.may_be_full() || self.is_lossy() && self.is_busy(self.answered);
        if is_overloaded { self.lost_in_a_row(FALSE_SESSION_END) } else { 0 }
    }

    /// The fewest losses in a row that are less likely than this.
    fn lost_in_a_row(&self, unlikely: f64) -> u8 {
        let loss = f64::from(self.loss_permille()) / 1_000.0;
        let chances = std::iter::successors(Some(1.0), |chance| Some(chance * loss));
        (0..LOST_FOR_DOWN_MAX)
            .zip(chances)
            .find(|(_, chance)| *chance < unlikely)
            .map_or(LOST_FOR_DOWN_MAX, |it| it.0)
    }

    /// As of the last answer. `None` before the first one.
    pub fn line(&self) -> Option<LineQuality> {
        let round_trip_us = self.round_trip_us?;
        let last_digit = 10_u64.pow(round_trip_us.max(10).ilog10() - 1);
        let since = |count: u64| u16::try_from(self.counted - count).unwrap_or(PROBES_KEPT);
        let spell =
            Spell { for_ms: self.answered.since_ms(self.clear.0), probes: self.counted - self.clear.1 };
        let compared_from =
            if self.is_bad() { self.kept_from } else { self.kept_from.max(self.explained_until) };
        let compared = self.lost.iter().filter(|(count, _)| *count > compared_from);

        Some(LineQuality {
            loss_permille: self.loss_permille(),
            round_trip_us: round_trip_us.saturating_add(last_digit / 2) / last_digit * last_digit,
            lossy: self.is_lossy().then_some(spell),
            slow: self.slowness.is_proved(),
            blips: self.has_only_blips(),
            times_bad: self.times_bad,
            good_for_s: if self.times_bad > 0 { self.answered.since_ms(self.last_bad) / 1_000 } else { 0 },
            losses: Some(Losses {
                probes: since(compared_from),
                lost: compared.map(|(count, _)| since(*count)).collect(),
            }),
            full: self.is_full(),
            few_answers: self.pace.is_limited(),
        })
    }
}
