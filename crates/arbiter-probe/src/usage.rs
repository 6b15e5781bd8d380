//! Whether users' packets enter a tunnel. Its counter shows that, less the packets of the gateway's own probes.

use arbiter_core::time::MonoMs;

/// How often the counter is read.
pub const READ_EVERY_MS: u64 = 1_000;

/// So many packets a second are no traffic: the pings of routers and of other gateways, and probes that are under way.
const STRAYS_PER_S: u64 = 5;

/// One look at what a tunnel has sent.
#[derive(Debug, Clone, Copy)]
pub struct Reading {
    pub at: MonoMs,
    pub packets: u64,
    /// Those of the gateway's own probes.
    pub own: u64,
    /// By how many packets `own` may lag.
    pub slack: u64,
}

/// It compares each reading with the one before the last, so that the slack hides less.
#[derive(Debug, Default)]
pub struct UsageMeter {
    /// The older one first.
    readings: [Option<Reading>; 2],
}

impl UsageMeter {
    pub fn is_used(&mut self, reading: Reading) -> bool {
        let [first, last] = self.readings;
        self.readings = [last, Some(reading)];

        // After a stall, the count of a BFD session is as old as the stall. A probe that is started anew counts from zero.
        let has_gap =
            |last: Reading| reading.at.since_ms(last.at) > 3 * READ_EVERY_MS || reading.own < last.own;
        if last.is_some_and(has_gap) {
            *self = Self::default();
            return false;
        }

        first.is_some_and(|first| {
            let strays = STRAYS_PER_S * reading.at.since_ms(first.at) / 1_000;
            reading.packets.saturating_sub(first.packets)
                > reading.own.saturating_sub(first.own) + strays + reading.slack
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results for a tunnel with 50 probes and so many other packets a second. `told_s`: the time up to which the probes are counted.
    fn results(others: u64, times_s: &[u64], told_s: fn(u64) -> u64) -> Vec<bool> {
        let mut meter = UsageMeter::default();
        let reading = |at_s: u64| Reading {
            at: MonoMs(at_s * 1_000),
            packets: at_s * (50 + others),
            own: told_s(at_s) * 50,
            slack: 0,
        };
        times_s.iter().map(|at_s| meter.is_used(reading(*at_s))).collect()
    }

    #[test]
    fn probes_and_stray_packets_are_no_traffic() {
        assert_eq!(results(5, &[1, 2, 3], |at_s| at_s), [false; 3]);
        assert_eq!(results(6, &[1, 2, 3], |at_s| at_s), [false, false, true]);
    }

    #[test]
    fn nor_is_a_stall_or_a_restarted_probe() {
        assert_eq!(results(0, &[1, 2, 9, 10, 11, 12], |at_s| if at_s == 9 { 2 } else { at_s }), [false; 6]);
        assert_eq!(results(0, &[7, 8, 9, 10, 11, 12], |at_s| at_s % 9), [false; 6]);
    }
}
