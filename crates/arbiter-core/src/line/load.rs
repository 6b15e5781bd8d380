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
}

impl Load {
    pub fn read(&mut self, now: MonoMs, counters: Counters) {
        let reading = Reading { at: now, counters };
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
        let newest = self.newest.filter(|newest| now.since_ms(newest.at) < OUTDATED_MS);
        let Some((oldest, newest)) = self.kept.front().zip(newest) else { return Rates::default() };

        let span_ms = newest.at.since_ms(oldest.at).max(SPAN_MS);
        let sent = newest.counters.sent.saturating_sub(oldest.counters.sent);
        let received = newest.counters.received.saturating_sub(oldest.counters.received);
        Rates([sent, received].map(|bytes| bytes.saturating_mul(1_000) / span_ms))
    }

    /// Whether a packet is sure to have arrived after this time.
    pub fn has_arrival_since(&self, since: MonoMs) -> bool {
        self.arrival.0 >= since
    }

    /// For how long nothing had arrived at the newest reading, at least.
    pub fn silent_ms(&self) -> u64 {
        self.newest.map_or(0, |newest| newest.at.since_ms(self.arrival.1))
    }
}
