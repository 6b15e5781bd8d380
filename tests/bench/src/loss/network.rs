//! Simulated lines that lose packets, independently or in bursts. The same seed gives the same line.

use arbiter_core::time::MonoMs;

/// The properties of a line.
#[derive(Debug, Clone, Copy)]
pub(super) struct Line {
    pub name: &'static str,
    /// The independent packet loss in each direction.
    pub loss_percent: f64,
    /// Periods in which all packets are lost.
    pub bursts: Option<Bursts>,
    /// The shortest round trip, and the maximum additional time.
    pub rtt_ms: u64,
    pub jitter_ms: u64,
}

/// The mean length of a burst, and the mean time between two bursts. Both are exponentially distributed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bursts {
    pub length_ms: f64,
    pub apart_ms: f64,
}

/// A small random number generator (SplitMix64) with a seed, so that a run can be repeated.
#[derive(Debug, Clone)]
pub(super) struct Rng(u64);

impl Rng {
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// From 0 to less than 1.
    fn unit(&mut self) -> f64 {
        // A double can hold the upper 32 bits exactly.
        f64::from(u32::try_from(self.next() >> 32).unwrap_or(u32::MAX)) / 4_294_967_296.0
    }

    /// From 0 to less than `limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit.max(1)
    }

    fn percent(&mut self, percent: f64) -> bool {
        self.unit() * 100.0 < percent
    }

    fn exponential(&mut self, mean: f64) -> f64 {
        -mean * (1.0 - self.unit()).ln()
    }
}

/// The state of a simulated line.
#[derive(Debug)]
pub(super) struct Traffic {
    pub line: Line,
    rng: Rng,
    start: MonoMs,
    /// The start and the end of the current or next burst, in milliseconds since the start.
    burst: Option<(f64, f64)>,
    /// Whether the line is cut, so that all packets are lost.
    pub cut: bool,
}

impl Traffic {
    pub fn new(line: Line, seed: u64, start: MonoMs) -> Self {
        let mut rng = Rng::new(seed);
        let burst = line.bursts.map(|bursts| next_burst(&mut rng, bursts, 0.0));
        Self { line, rng, start, burst, cut: false }
    }

    /// Sends a packet now, and returns the round trip time, or `None` if the packet or its answer is lost. Packets must be sent in the
    /// order of time.
    pub fn round_trip(&mut self, now: MonoMs) -> Option<u64> {
        let at = ms(now.since_ms(self.start));
        while let (Some(bursts), Some((_, end))) = (self.line.bursts, self.burst) {
            if at < end {
                break;
            }
            self.burst = Some(next_burst(&mut self.rng, bursts, end));
        }
        // Draw the random numbers for every packet, so that a cut does not change the rest of the simulation.
        let lost = [(); 2].map(|()| self.rng.percent(self.line.loss_percent));
        let rtt_ms = self.line.rtt_ms + self.rng.below(self.line.jitter_ms + 1);
        let in_burst = self.burst.is_some_and(|(begin, _)| at >= begin);
        (!self.cut && !in_burst && !lost.contains(&true)).then_some(rtt_ms)
    }
}

fn next_burst(rng: &mut Rng, bursts: Bursts, after: f64) -> (f64, f64) {
    let begin = after + rng.exponential(bursts.apart_ms);
    (begin, begin + rng.exponential(bursts.length_ms))
}

/// Exact for durations below 49 days.
fn ms(ms: u64) -> f64 {
    f64::from(u32::try_from(ms).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: MonoMs = MonoMs(1_000);

    /// The percentage of lost packets among 100,000, with one every 10 ms.
    fn lost(line: Line, seed: u64) -> f64 {
        let mut traffic = Traffic::new(line, seed, START);
        let lost = (0..100_000).filter(|n| traffic.round_trip(START.plus_ms(n * 10)).is_none()).count();
        f64::from(u32::try_from(lost).unwrap()) / 1_000.0
    }

    #[test]
    fn a_line_has_the_configured_loss() {
        let line = Line { name: "", loss_percent: 3.0, bursts: None, rtt_ms: 20, jitter_ms: 0 };
        // 1 − 0.97² are 5.9 %.
        assert!((5.6..6.2).contains(&lost(line, 1)), "{}", lost(line, 1));
        assert!((lost(line, 1) - lost(line, 1)).abs() < f64::EPSILON, "the same seed has the same result");
        let bursts = Some(Bursts { length_ms: 100.0, apart_ms: 900.0 });
        let bursty = Line { loss_percent: 0.0, bursts, ..line };
        // A tenth of the time.
        assert!((8.5..11.5).contains(&lost(bursty, 1)), "{}", lost(bursty, 1));
        let clean = Line { bursts: None, ..bursty };
        assert!(lost(clean, 1).abs() < f64::EPSILON);
        let mut cut = Traffic::new(clean, 1, START);
        cut.cut = true;
        assert_eq!(cut.round_trip(START), None);
    }
}
