//! How much a line carries, from the byte counters of its tunnel.

use crate::time::MonoMs;
use std::collections::VecDeque;

/// The load is the mean of about this time. The first burst of a transfer must show in it.
const SPAN_MS: u64 = 1_000;

/// Readings are kept at this distance, so a span has at most six.
const KEPT_EVERY_MS: u64 = 200;

/// A reading says nothing after this time. strongSwan's counters are read every five seconds.
const OUTDATED_MS: u64 = 12_000;

/// Less than this many bytes a second fill no line that has a tunnel: 400 kbit/s. Sessions and small probes need a tenth of it.
const BUSY_RATE: u64 = 50_000;

/// A line on which nothing has arrived for this long is silent. A BFD session alone has three packets in this time.
const SILENT_MS: u64 = 150;

/// Packets that arrive for a shorter time end no interruption. After a blip, a router sends a few to say that its session has ended.
const RESUMED_MS: u64 = 500;

/// A time in which no packet at all has arrived on a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Silence {
    pub from: MonoMs,
    pub until: MonoMs,
}

/// The bytes that a tunnel has carried, since any time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    pub sent: u64,
    pub received: u64,
}

/// Bytes a second, in each direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Rates([u64; 2]);

impl Rates {
    pub fn is_busy(self) -> bool {
        self.reaches(Self::default(), 0)
    }

    const fn receives_load(self) -> bool {
        let [_, received] = self.0;
        received >= BUSY_RATE
    }

    /// Whether a direction is busy, and has at least this share of the other's rate.
    pub fn reaches(self, other: Self, percent: u64) -> bool {
        let mut directions = self.0.into_iter().zip(other.0);
        directions.any(|(own, other)| own >= BUSY_RATE && own >= other / 100 * percent)
    }

    /// Only the direction with the higher rate. The other one has the acknowledgements, and no rate reaches it.
    pub fn main_direction(self) -> Self {
        let [sent, received] = self.0;
        Self(if sent >= received { [sent, u64::MAX] } else { [u64::MAX, received] })
    }

    pub fn highest(self, other: Self) -> Self {
        Self([0, 1].map(|way| self.0[way].max(other.0[way])))
    }

    pub fn lowest(self, other: Self) -> Self {
        Self([0, 1].map(|way| self.0[way].min(other.0[way])))
    }
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    at: MonoMs,
    counters: Counters,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Load {
    /// The oldest first.
    kept: VecDeque<Reading>,
    newest: Option<Reading>,
    /// The newest packet arrived between these times.
    arrival: (MonoMs, MonoMs),
    /// The last silence that has interrupted a load from the site. Between single packets, a pause that has ended means nothing.
    interruption: Option<Silence>,
}

impl Load {
    pub fn read(&mut self, now: MonoMs, counters: Counters) {
        let reading = Reading { at: now, counters };
        if self.rates(now).receives_load() {
            self.interruption = self.silence();
        }
        if let Some(before) = self.newest.replace(reading)
            && counters.received > before.counters.received
        {
            self.arrival = (before.at, now);
        }

        if self.kept.back().is_none_or(|last| now.since_ms(last.at) >= KEPT_EVERY_MS) {
            self.kept.push_back(reading);
        }
        while self.kept.get(1).is_some_and(|second| now.since_ms(second.at) >= SPAN_MS) {
            self.kept.pop_front();
        }
    }

    /// Zero if it is not known. Counters that have begun anew give zero for one span.
    pub fn rates(&self, now: MonoMs) -> Rates {
        self.rates_since(self.kept.front(), SPAN_MS, now)
    }

    /// The same for the last moments. A flood can end a BFD session long before it shows in the mean.
    pub fn newest_rates(&self, now: MonoMs) -> Rates {
        self.rates_since(self.kept.iter().nth_back(1), KEPT_EVERY_MS, now)
    }

    fn rates_since(&self, oldest: Option<&Reading>, least_ms: u64, now: MonoMs) -> Rates {
        let newest = self.newest.filter(|newest| now.since_ms(newest.at) < OUTDATED_MS);
        let Some((oldest, newest)) = oldest.zip(newest) else { return Rates::default() };

        let span_ms = newest.at.since_ms(oldest.at).max(least_ms);
        let sent = newest.counters.sent.saturating_sub(oldest.counters.sent);
        let received = newest.counters.received.saturating_sub(oldest.counters.received);
        Rates([sent, received].map(|bytes| bytes.saturating_mul(1_000) / span_ms))
    }

    /// Whether a packet is sure to have arrived after this time.
    pub fn has_arrival_since(&self, since: MonoMs) -> bool {
        self.arrival.0 >= since
    }

    /// The silence that goes on at the newest reading, or else the last one that has interrupted a load.
    pub fn silence(&self) -> Option<Silence> {
        let present = Silence { from: self.arrival.1, until: self.newest?.at };
        if present.until.since_ms(present.from) < SILENT_MS {
            return self.interruption;
        }

        let goes_on = self.interruption.filter(|last| present.from.since_ms(last.until) < RESUMED_MS);
        Some(Silence { from: goes_on.unwrap_or(present).from, ..present })
    }
}
