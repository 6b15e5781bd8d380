//! Whether a line's own load explains its delay and its loss. Such a line is full. It is not bad, because the trouble would move with
//! the routes.
//!
//! Two things show it:
//!
//! - **A queue.** The round trip has grown, and the load is near the highest that the line has carried without a queue.
//! - **A try.** A line that drops packets without a queue looks bad, and its routes leave. If its trouble ends with its load, that load is
//!   remembered as its capacity.

use super::load::{Load, Rates};
use crate::time::MonoMs;

/// A round trip that has grown by this much, and by a quarter, shows a queue. Less is the jitter of an ordinary line.
const QUEUE_US: u64 = 20_000;

/// A queue explains the losses of this time: TCP empties a small queue after each loss.
const QUEUE_EXPLAINS_MS: u64 = 1_000;

/// The lowest round trip is remembered for one or two of these periods, because a provider may change the line's way for good.
const BASE_PERIOD_MS: u64 = 3_600_000;

/// A round trip that has kept within half of [`QUEUE_US`] for this long, without a loss, shows a longer way. A queue swings, or overflows.
const STEADY_MS: u64 = 15_000;

/// A load counts as carried when it has lasted this long without a queue. TCP fills a queue sooner.
const CARRIED_AFTER_MS: u64 = 3_000;

/// A load of this share of a known one is near it, in percent. TCP's rate swings by less.
const NEAR: u64 = 70;

/// A load of this share of a known one is above it, in percent.
const ABOVE: u64 = 110;

/// A load of this share of the lowest in the last seconds has just risen, in percent.
const RISEN: u64 = 200;

/// A load below this share of an earlier one has left, in percent.
const LEFT: u64 = 50;

/// A line stays full for this long after the last sign. So routes that return to it have filled it again before others follow.
const FULL_FOR_MS: u64 = 5_000;

/// The probes that test a degraded link whose load has left, and how many of them may miss. A line that loses 10 % passes once in 500 times.
const RELIEF: (u32, u32) = (100, 2);

/// The same for a line at its remembered capacity. If it passes, the capacity is forgotten.
const RECHECK: (u32, u32) = (300, 9);

/// Probes, and how many of them were lost or slow.
#[derive(Debug, Clone, Copy, Default)]
struct Sample {
    probes: u32,
    missed: u32,
}

impl Sample {
    /// Whether the line has passed, when that is decided. Then the sample begins anew.
    fn add(&mut self, missed: bool, (probes, allowed): (u32, u32)) -> Option<bool> {
        self.probes += 1;
        self.missed += u32::from(missed);

        let passes = self.missed <= allowed;
        if passes && self.probes < probes {
            return None;
        }
        *self = Self::default();
        Some(passes)
    }
}

/// The round trip without a queue.
#[derive(Debug, Clone, Copy)]
struct Base {
    period_began: MonoMs,
    /// The lowest of this period, and of the one before.
    lowest_us: [u64; 2],
}

impl Base {
    const fn new(now: MonoMs, round_trip_us: u64) -> Self {
        Self { period_began: now, lowest_us: [round_trip_us; 2] }
    }

    fn follow(&mut self, now: MonoMs, round_trip_us: u64) {
        if now.since_ms(self.period_began) >= BASE_PERIOD_MS {
            *self = Self { period_began: now, lowest_us: [round_trip_us, self.lowest_us[0]] };
        }
        self.lowest_us[0] = self.lowest_us[0].min(round_trip_us);
    }

    fn shows_queue(&self, round_trip_us: u64) -> bool {
        let base_us = self.lowest_us[0].min(self.lowest_us[1]);
        round_trip_us > base_us.saturating_add(QUEUE_US.max(base_us / 4))
    }
}

/// The newest round trips that are nearly the same, with no loss between them.
#[derive(Debug, Clone, Copy)]
struct Steady {
    since: MonoMs,
    shortest_us: u64,
    longest_us: u64,
}

impl Steady {
    const fn begin(now: MonoMs, round_trip_us: u64) -> Self {
        Self { since: now, shortest_us: round_trip_us, longest_us: round_trip_us }
    }

    /// `None` if this round trip differs too much.
    fn with(self, round_trip_us: u64) -> Option<Self> {
        let shortest_us = self.shortest_us.min(round_trip_us);
        let longest_us = self.longest_us.max(round_trip_us);
        (longest_us - shortest_us <= QUEUE_US / 2).then_some(Self { shortest_us, longest_us, ..self })
    }
}

/// What a line's load explains of one answer, and of the losses before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Explained {
    pub loss: bool,
    pub delay: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Strain {
    pub load: Load,
    base: Option<Base>,
    steady: Option<Steady>,
    /// When the line was last busy, and had a queue.
    queued: Option<MonoMs>,
    /// When it was last busy, and lost a probe.
    dropped: Option<MonoMs>,
    /// The beginning of the last seconds without a queue, and the lowest load in them.
    calm: (MonoMs, Rates),
    /// The highest load that it has carried without a queue.
    carried: Rates,
    /// The load under which it has turned bad, and the probes since that load has left.
    suspected: Option<(Rates, Sample)>,
    /// The load that a try has shown to be too much, and the probes under that load.
    capacity: Option<(Rates, Sample)>,
    /// What its load has last explained, and when.
    last_explained: Option<(MonoMs, Explained)>,
    /// When it last showed that it is full.
    filled: Option<MonoMs>,
}

impl Strain {
    /// Takes the round trip of one answer, and whether probes were lost before it.
    pub fn sampled(&mut self, now: MonoMs, round_trip_us: u64, follows_loss: bool) {
        if follows_loss && self.load.rates(now).is_busy() {
            self.dropped = Some(now);
        }

        let goes_on = self.steady.filter(|_| !follows_loss).and_then(|steady| steady.with(round_trip_us));
        let steady = self.steady.insert(goes_on.unwrap_or(Steady::begin(now, round_trip_us)));
        let is_longer = self.base.is_some_and(|base| base.shows_queue(steady.shortest_us));
        if is_longer && now.since_ms(steady.since) >= STEADY_MS {
            self.base = Some(Base::new(now, steady.shortest_us));
        }
    }

    /// Takes the smoothed round trip after an answer.
    pub fn answered(&mut self, now: MonoMs, round_trip_us: u64) -> Explained {
        let rates = self.load.rates(now);
        let base = self.base.get_or_insert(Base::new(now, round_trip_us));
        base.follow(now, round_trip_us);
        let is_delayed = base.shows_queue(round_trip_us);
        let has_queue = is_delayed && rates.is_busy();
        self.follow_carried(now, rates, has_queue);

        if has_queue {
            self.queued = Some(now);
        }
        if has_queue && rates.reaches(self.carried, NEAR) {
            self.filled = Some(now);
        }

        let explained = self.explained_by(rates, now);
        if explained.loss {
            self.last_explained = Some((now, explained));
            return explained;
        }
        // A queue drains for a while after its load has left.
        let draining = self.last_explained.filter(|(at, _)| is_delayed && now.since_ms(*at) < FULL_FOR_MS);
        draining.map_or(explained, |(_, before)| before)
    }

    fn explained_by(&self, rates: Rates, now: MonoMs) -> Explained {
        let had_queue = is_within(self.queued, now, QUEUE_EXPLAINS_MS);
        let is_at_capacity = self.is_at_capacity(rates);
        // A longer way adds delay, too. So only a load that the line has never carried begins to explain delay.
        let has_explained_delay = self
            .last_explained
            .is_some_and(|(at, before)| before.delay && now.since_ms(at) < QUEUE_EXPLAINS_MS);
        let loss = is_at_capacity || had_queue && rates.reaches(self.carried, NEAR);
        let delay = is_at_capacity || loss && (has_explained_delay || rates.reaches(self.carried, ABOVE));
        Explained { loss, delay }
    }

    fn follow_carried(&mut self, now: MonoMs, rates: Rates, has_queue: bool) {
        let (since, lowest) = self.calm;
        self.calm = (since, lowest.lowest(rates));
        if has_queue {
            self.calm = (now, Rates::default());
        } else if now.since_ms(since) >= CARRIED_AFTER_MS {
            self.carried = self.carried.highest(self.calm.1);
            self.calm = (now, rates);
        }
    }

    fn is_at_capacity(&self, rates: Rates) -> bool {
        self.capacity.is_some_and(|(capacity, _)| rates.reaches(capacity, NEAR))
    }

    /// The line has turned bad, or good.
    pub fn judged(&mut self, now: MonoMs, is_bad: bool) {
        let rates = self.load.rates(now);
        self.suspected = (is_bad && rates.is_busy()).then(|| (rates.main_direction(), Sample::default()));
    }

    /// Takes one probe. Returns whether it shows that a degraded link was only full.
    pub fn probed(&mut self, now: MonoMs, missed: bool) -> bool {
        self.recheck_capacity(now, missed);

        let has_left = self.tests_relief(now);
        let Some((load, sample)) = self.suspected.as_mut().filter(|_| has_left) else { return false };
        let Some(passes) = sample.add(missed, RELIEF) else { return false };
        if passes {
            self.capacity = Some((*load, Sample::default()));
            self.filled = Some(now);
        }
        self.suspected = None;
        passes
    }

    fn recheck_capacity(&mut self, now: MonoMs, missed: bool) {
        let is_reached = self.is_at_capacity(self.load.rates(now));
        let Some((_, sample)) = self.capacity.as_mut().filter(|_| is_reached) else { return };
        if missed {
            self.filled = Some(now);
        }
        if sample.add(missed, RECHECK) == Some(true) {
            self.capacity = None;
        }
    }

    /// Whether the load under which the line turned bad has left, and the line's test without it goes on.
    pub fn tests_relief(&self, now: MonoMs) -> bool {
        self.suspected.is_some_and(|(load, _)| !self.load.rates(now).reaches(load, LEFT))
    }

    pub fn is_full(&self, now: MonoMs) -> bool {
        is_within(self.filled, now, FULL_FOR_MS)
    }

    /// Whether the load may hold packets up now. A load that has just risen may do so before any answer shows its queue.
    pub fn is_congested(&self, now: MonoMs) -> bool {
        let rates = self.load.rates(now);
        let has_signs = is_within(self.filled.max(self.queued).max(self.dropped), now, FULL_FOR_MS);
        has_signs && rates.is_busy() || rates.highest(self.load.newest_rates(now)).reaches(self.calm.1, RISEN)
    }
}

fn is_within(then: Option<MonoMs>, now: MonoMs, limit_ms: u64) -> bool {
    then.is_some_and(|then| now.since_ms(then) < limit_ms)
}
