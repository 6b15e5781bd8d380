//! Whether forwarded packets pass a tunnel right now. Its counters show that, less the packets of the gateway's own probes.

use crate::time::MonoMs;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Packets are counted over this time. A trial ends after a silence as long as that of a lost probe.
const WINDOW_MS: u64 = 2_000;

/// How often the counters are read at rest, and during a trial.
const READ_EVERY_MS: (u64, u64) = (1_000, 200);

/// After a longer time between two readings, the count begins anew.
const GAP_MS: u64 = 3_000;

/// So many packets in a window are no traffic: the pings of routers and of other gateways, and probes that are under way.
const STRAY_PACKETS: u64 = 10;

/// A direction is steady if it has had so many more packets in each window of this time. Less may pause by chance.
pub const STEADY_PACKETS: u32 = 20;
const STEADY_MS: u64 = 5_000;

/// The forwarded packets of one tunnel in the newest window. Zero if they can't be told from probes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passage {
    pub sent: u32,
    pub received: u32,
    /// That direction has been busy for some seconds. Packets and their answers may take different tunnels.
    pub sends_steadily: bool,
    pub receives_steadily: bool,
    /// It has sent steadily without an answer, and none has come since. So the site answers through another tunnel.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_one_way: bool,
    /// For how long the gateway has told its router to answer through another tunnel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withdrawn_ms: Option<u64>,
}

/// One look at a tunnel. Each pair has what was sent, and what was received.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reading {
    pub packets: [u64; 2],
    /// Those of the gateway's own probes.
    pub own: [u64; 2],
    /// By how many packets `own` may lag.
    pub slack: u64,
    pub is_withdrawn: bool,
}

#[derive(Debug, Clone, Default)]
pub struct PassageMeter {
    /// The oldest first. Only the first one is older than a window.
    readings: VecDeque<(MonoMs, Reading)>,
    /// For each direction.
    busy_since: [Option<MonoMs>; 2],
    /// The last window with answers. Also one in which the router was told to send none.
    answered: Option<MonoMs>,
    is_one_way: bool,
    withdrawn_since: Option<MonoMs>,
}

impl PassageMeter {
    /// The time until the next reading.
    pub const fn every_ms(has_open_trial: bool) -> u64 {
        if has_open_trial { READ_EVERY_MS.1 } else { READ_EVERY_MS.0 }
    }

    /// `None` until the readings cover a window.
    pub fn read(&mut self, now: MonoMs, reading: Reading) -> Option<Passage> {
        if self.readings.back().is_some_and(|(at, last)| now.since_ms(*at) > GAP_MS || !reading.follows(last))
        {
            *self = Self::default();
        }
        self.readings.push_back((now, reading));
        while self.readings.get(1).is_some_and(|(at, _)| now.since_ms(*at) >= WINDOW_MS) {
            self.readings.pop_front();
        }
        self.withdrawn_since = reading.is_withdrawn.then(|| self.withdrawn_since.unwrap_or(now));

        let (began, first) = self.readings.front().filter(|(at, _)| now.since_ms(*at) >= WINDOW_MS)?;
        let [sent, received] = [0, 1].map(|way| reading.forwarded_since(first, way, now.since_ms(*began)));
        for (since, packets) in self.busy_since.iter_mut().zip([sent, received]) {
            *since = (packets >= STEADY_PACKETS).then(|| since.unwrap_or(now));
        }
        let [sends_steadily, receives_steadily] =
            self.busy_since.map(|since| since.is_some_and(|since| now.since_ms(since) >= STEADY_MS));

        if received > 0 || reading.is_withdrawn {
            self.answered = Some(now);
        }
        let is_unanswered = self.answered.is_none_or(|at| now.since_ms(at) >= STEADY_MS);
        self.is_one_way = is_unanswered && (self.is_one_way || sends_steadily);

        Some(Passage {
            sent,
            received,
            sends_steadily,
            receives_steadily,
            is_one_way: self.is_one_way,
            withdrawn_ms: self.withdrawn_since.map(|since| now.since_ms(since)),
        })
    }
}

impl Reading {
    /// A probe that is started anew counts from zero.
    fn follows(&self, last: &Self) -> bool {
        (0..2).all(|way| self.own[way] >= last.own[way] && self.packets[way] >= last.packets[way])
    }

    fn forwarded_since(&self, first: &Self, way: usize, span_ms: u64) -> u32 {
        let others = (self.packets[way] - first.packets[way]).saturating_sub(self.own[way] - first.own[way]);
        let in_window = others.saturating_mul(WINDOW_MS) / span_ms;
        u32::try_from(in_window.saturating_sub(STRAY_PACKETS + self.slack)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A tunnel with ten pings a second, which is read five times a second.
    #[derive(Default)]
    struct Tunnel {
        meter: PassageMeter,
        now: MonoMs,
        reading: Reading,
    }

    impl Tunnel {
        fn carries(&mut self, per_second: [u64; 2], for_ms: u64) -> Option<Passage> {
            let mut passage = None;
            for _ in 0..for_ms / 200 {
                self.now = self.now.plus_ms(200);
                for (way, rate) in per_second.into_iter().enumerate() {
                    self.reading.own[way] += 2;
                    self.reading.packets[way] += 2 + rate / 5;
                }
                passage = self.meter.read(self.now, self.reading);
            }
            passage
        }
    }

    #[test]
    fn probes_and_stray_packets_are_no_traffic() {
        let mut tunnel = Tunnel::default();
        assert_eq!(tunnel.carries([5, 5], 2_000), None);
        assert_eq!(tunnel.carries([5, 5], 10_000), Some(Passage::default()));
    }

    #[test]
    fn each_direction_is_steady_after_some_seconds_and_silent_after_a_window() {
        let mut tunnel = Tunnel::default();
        let steady = |passage: Option<Passage>| passage.map(|it| [it.sends_steadily, it.receives_steadily]);
        assert_eq!(steady(tunnel.carries([500, 0], 10_000)), Some([true, false]));
        assert_eq!(steady(tunnel.carries([500, 50], 5_000)), Some([true, false]));
        assert_eq!(steady(tunnel.carries([500, 50], 1_000)), Some([true, true]));

        assert!(tunnel.carries([0, 0], 1_800).unwrap().sent > 0);
        assert_eq!(tunnel.carries([0, 0], 200), Some(Passage::default()));
    }

    #[test]
    fn a_tunnel_stays_one_way_until_answers_come() {
        let mut tunnel = Tunnel::default();
        for (per_second, for_ms, is_one_way) in [
            ([500, 50], 10_000, false),
            ([500, 0], 3_000, false),
            ([0, 0], 60_000, false),
            ([500, 0], 8_000, true),
            ([0, 0], 60_000, true),
            ([0, 50], 1_000, false),
            ([0, 0], 60_000, false),
        ] {
            let passage = tunnel.carries(per_second, for_ms).unwrap();
            assert_eq!(passage.is_one_way, is_one_way, "{per_second:?} for {for_ms} ms");
        }
    }

    #[test]
    fn a_gap_or_a_restarted_probe_is_not_taken_for_silence_or_traffic() {
        let changes: [fn(&mut Tunnel); 2] =
            [|it| it.now = it.now.plus_ms(60_000), |it| it.reading.own = [0; 2]];
        for change in changes {
            let mut tunnel = Tunnel::default();
            tunnel.carries([50, 50], 10_000);
            change(&mut tunnel);
            assert_eq!(tunnel.carries([50, 50], 200), None);
        }
    }
}
