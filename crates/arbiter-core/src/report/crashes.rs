//! Notices a process that crashes again and again. No decision depends on it.

use crate::time::MonoMs;

/// From one start to the next. systemd waits 2 s in between, and a process that runs for 10 s has reported on all its probes.
const SHORT_RUN_MS: u64 = 12_000;

/// One or two short runs can be an operator's attempts.
const AGAIN_AND_AGAIN: u32 = 3;

/// The newest runs of one node's process.
#[derive(Debug, Clone, Copy)]
pub(super) struct Crashes {
    /// When the newest run was first heard.
    began: MonoMs,
    /// The short runs in a row before it that have not announced their end.
    in_a_row: u32,
}

impl Crashes {
    pub const fn new(now: MonoMs) -> Self {
        Self { began: now, in_a_row: 0 }
    }

    /// Another run is heard. `announced`: the one before said that it would end.
    pub fn next_run(&mut self, announced: bool, now: MonoMs) {
        let crashed = !announced && self.is_short(now);
        *self = Self { began: now, in_a_row: if crashed { self.in_a_row.saturating_add(1) } else { 0 } };
    }

    /// How often the process has crashed in a row, if it still does so.
    pub fn in_a_row(&self, now: MonoMs) -> Option<u32> {
        (self.in_a_row >= AGAIN_AND_AGAIN && self.is_short(now)).then_some(self.in_a_row)
    }

    fn is_short(&self, now: MonoMs) -> bool {
        now.since_ms(self.began) < SHORT_RUN_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs of these lengths, each with whether it has announced its end. Returns them, and the time of the last start.
    fn after(runs: &[(u64, bool)]) -> (Crashes, MonoMs) {
        let (mut crashes, mut now) = (Crashes::new(MonoMs(0)), MonoMs(0));
        for (ms, announced) in runs {
            now = now.plus_ms(*ms);
            crashes.next_run(*announced, now);
        }
        (crashes, now)
    }

    const CRASH: (u64, bool) = (SHORT_RUN_MS - 1, false);

    #[test]
    fn three_short_runs_count_until_one_lasts() {
        let (crashes, now) = after(&[CRASH; 3]);
        assert_eq!(crashes.in_a_row(now.plus_ms(SHORT_RUN_MS - 1)), Some(3));
        assert_eq!(crashes.in_a_row(now.plus_ms(SHORT_RUN_MS)), None);
    }

    #[test]
    fn a_long_run_or_an_announced_end_begins_the_count_anew() {
        for other in [(SHORT_RUN_MS, false), (100, true)] {
            let (crashes, now) = after(&[CRASH, CRASH, other, CRASH, CRASH]);
            assert_eq!(crashes.in_a_row(now), None, "{other:?}");
        }
    }
}
