//! The detection methods: the real probe code in virtual time, or a script that pings three times.

use super::network::{Rng, Traffic};
use arbiter_core::evidence::Verdict;
use arbiter_core::policy::LineLimits;
use arbiter_core::probe::{Event, ProbeMachine, ProbeTiming};
use arbiter_core::time::MonoMs;
use std::collections::BTreeSet;

/// An arbitrary start time.
pub(super) const START: MonoMs = MonoMs(1_000_000);

/// A method to detect a dead line.
#[derive(Debug, Clone, Copy)]
pub(super) enum Method {
    /// Route Arbiter's probes.
    Probe { interval_ms: u64, fall: u32, timeout_min_ms: u64, timeout_max_ms: u64 },
    /// Three pings of one second each, then a pause of two seconds. Down if all three are lost, as in the older script.
    ThreePings,
}

/// The false alarms on a working line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FalseAlarms {
    /// How often the line was reported as Down. Each time causes an unnecessary failover.
    pub downs: u32,
    /// The total time in this state.
    pub down_ms: u64,
}

impl Method {
    /// Simulates a working line for so many hours.
    pub fn false_alarms(self, line: super::network::Line, seed: u64, hours: u64) -> FalseAlarms {
        let until = START.plus_ms(hours * 3_600_000);
        let traffic = Traffic::new(line, seed, START);
        match self {
            Self::Probe { .. } => {
                let mut simulation = Simulation::new(self.timing(), traffic);
                while simulation.now < until {
                    simulation.step();
                }
                FalseAlarms { downs: simulation.downs, down_ms: simulation.down_ms }
            }
            Self::ThreePings => three_pings(traffic, until),
        }
    }

    /// Cuts the line at a random time, and returns the time until Down in milliseconds.
    pub fn delay(self, line: super::network::Line, seed: u64) -> u64 {
        let mut traffic = Traffic::new(line, seed, START);
        let mut rng = Rng::new(!seed);
        let cut = START.plus_ms(10_000 + rng.below(5_000));
        match self {
            Self::Probe { .. } => {
                let mut simulation = Simulation::new(self.timing(), traffic);
                while simulation.next_at() < cut || simulation.machine.state() != Verdict::Up {
                    simulation.step();
                }
                // If a burst has caused a Down at that time, cut the line after it is Up again.
                let cut = simulation.now.max(cut);
                simulation.traffic.cut = true;
                simulation.in_flight.clear();
                while simulation.machine.state() != Verdict::Down {
                    simulation.step();
                }
                simulation.now.since_ms(cut)
            }
            Self::ThreePings => {
                let mut round = START;
                loop {
                    let pings = [0, 1_000, 2_000].map(|after| round.plus_ms(after));
                    let mut lost = 0;
                    for ping in pings {
                        traffic.cut = ping >= cut;
                        lost += u32::from(traffic.round_trip(ping).is_none());
                    }
                    let end = round.plus_ms(3_000);
                    if lost == 3 && end > cut {
                        return end.since_ms(cut);
                    }
                    round = end.plus_ms(2_000);
                }
            }
        }
    }

    fn timing(self) -> ProbeTiming {
        match self {
            Self::Probe { interval_ms, fall, timeout_min_ms, timeout_max_ms } => {
                ProbeTiming::new(interval_ms, fall, 3, timeout_min_ms, timeout_max_ms)
            }
            Self::ThreePings => ProbeTiming::new(1_000, 3, 1, 1_000, 1_000),
        }
    }
}

fn three_pings(mut traffic: Traffic, until: MonoMs) -> FalseAlarms {
    let mut seen = FalseAlarms { downs: 0, down_ms: 0 };
    let (mut round, mut is_down) = (START, false);
    while round < until {
        let answered = [0, 1_000, 2_000].map(|after| traffic.round_trip(round.plus_ms(after)).is_some());
        let down = !answered.contains(&true);
        seen.downs += u32::from(down && !is_down);
        seen.down_ms += if down { 5_000 } else { 0 };
        is_down = down;
        round = round.plus_ms(5_000);
    }
    seen
}

/// The probe code on a simulated line.
pub(super) struct Simulation {
    pub machine: ProbeMachine,
    pub traffic: Traffic,
    now: MonoMs,
    /// The answers on their way: arrival time, number, round trip time.
    in_flight: BTreeSet<(MonoMs, u64, u64)>,
    since: MonoMs,
    downs: u32,
    down_ms: u64,
}

impl Simulation {
    pub fn new(timing: ProbeTiming, traffic: Traffic) -> Self {
        let mut machine = ProbeMachine::new(timing, START, START);
        machine.measure(Some(LineLimits::default()));
        let in_flight = BTreeSet::new();
        Self { machine, traffic, now: START, in_flight, since: START, downs: 0, down_ms: 0 }
    }

    pub fn run_until(&mut self, until: MonoMs) {
        while self.next_at() <= until {
            self.step();
        }
    }

    /// The time of the next event.
    fn next_at(&self) -> MonoMs {
        let deadline = self.machine.next_deadline();
        self.in_flight.first().map_or(deadline, |(at, ..)| deadline.min(*at))
    }

    /// Handles the next event: an answer, or a deadline of the probe.
    fn step(&mut self) {
        let deadline = self.machine.next_deadline();
        let event = match self.in_flight.first().copied() {
            Some((at, seq, rtt_ms)) if at <= deadline => {
                self.in_flight.pop_first();
                self.now = self.now.max(at);
                Event::Answered { seq, rtt_us: rtt_ms * 1_000 }
            }
            _ => {
                self.now = self.now.max(deadline);
                Event::Timer
            }
        };
        let before = self.machine.state();
        let effects = self.machine.handle(self.now, event);
        if let Some(state) = effects.changed {
            self.downs += u32::from(state == Verdict::Down);
            if before == Verdict::Down {
                self.down_ms += self.now.since_ms(self.since);
            }
            self.since = self.now;
        }
        if let Some(send) = effects.send
            && let Some(rtt_ms) = self.traffic.round_trip(self.now)
            && rtt_ms <= send.listen_ms
        {
            self.in_flight.insert((self.now.plus_ms(rtt_ms), send.seq, rtt_ms));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::network::{Bursts, Line};
    use super::*;

    const CLEAN: Line = Line { name: "clean", loss_percent: 0.0, bursts: None, rtt_ms: 20, jitter_ms: 4 };
    const OURS: Method = Method::Probe { interval_ms: 100, fall: 2, timeout_min_ms: 20, timeout_max_ms: 500 };

    #[test]
    fn a_clean_line_is_never_down_and_a_dead_one_is_soon() {
        let none = FalseAlarms { downs: 0, down_ms: 0 };
        for method in [OURS, Method::ThreePings] {
            assert_eq!(method.false_alarms(CLEAN, 1, 1), none);
        }
        for seed in 0..50 {
            let ours = OURS.delay(CLEAN, seed);
            assert!((170..=320).contains(&ours), "{ours}");
            let pings = Method::ThreePings.delay(CLEAN, seed);
            assert!((3_000..=8_000).contains(&pings), "{pings}");
        }
    }

    #[test]
    fn an_interruption_longer_than_the_window_is_down() {
        let bursts = Some(Bursts { length_ms: 2_000.0, apart_ms: 60_000.0 });
        let bad = Line { bursts, ..CLEAN };
        let seen = OURS.false_alarms(bad, 1, 1);
        // About sixty bursts per hour, 90 % of which are longer than 200 ms.
        assert!((40..75).contains(&seen.downs), "{seen:?}");
        assert!((60_000..180_000).contains(&seen.down_ms), "{seen:?}");
        assert!(
            Method::ThreePings.false_alarms(bad, 1, 1).downs < seen.downs,
            "the script checks less often"
        );
    }
}
