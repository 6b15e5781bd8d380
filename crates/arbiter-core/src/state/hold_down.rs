//! The hold-down of a path: what is remembered of its failures. It delays planned moves, and no failover from a path that loses everything.
//!
//! ```text
//!              routes fail over                      traffic stops while it is Up
//!   CLEAR ───────────────────────► AFTER AN OUTAGE ───────────────────────────────► BLACK HOLE ◄───┐
//!     ▲  ◄───────────────────────                         (also from CLEAR)             │          │ traffic
//!     │    `flap_decay` for each                                   the timer, or a command          │ stops again
//!     │                                                                                 ▼          │
//!     └──────────────────────────────── a trial is kept ─────────────────────────── ELIGIBLE ──────┘
//! ```
//!
//! `policy/hold_times.rs` has the timers.

use crate::policy::{Address, Target, Timing};
use crate::time::LogMs;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// Probes show when the fault is over.
    Outage,
    /// Traffic has stopped although the path was `Up`. Only a trial shows the repair.
    #[default]
    BlackHole,
}

impl Reason {
    fn is_black_hole(&self) -> bool {
        *self == Self::BlackHole
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldDown {
    pub target: Target,
    #[serde(rename = "times")]
    pub failures: u32,
    /// The last of them.
    pub at: LogMs,
    /// An operator has asked for another trial since.
    pub asked_again: bool,
    #[serde(default, skip_serializing_if = "Reason::is_black_hole")]
    pub reason: Reason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Input {
    /// A route fails over that has used the path since this time.
    FailedOver {
        since: LogMs,
    },
    TrafficStopped,
    /// An operator's command may send routes to the path.
    Asked,
    /// A trial that began at this time has cleared the path.
    Cleared {
        since: LogMs,
    },
}

/// The state machine of one path, at one moment.
pub(super) struct Machine<'a> {
    pub timing: &'a Timing,
    pub target: &'a Target,
    pub has_address: bool,
    pub now: LogMs,
}

impl Machine<'_> {
    /// Routes that fail together count once.
    pub fn next(&self, before: Option<HoldDown>, input: Input) -> Option<HoldDown> {
        let failed = |reason, earlier: u32| {
            Some(HoldDown::new(reason, earlier.saturating_add(1), self.target.clone(), self.now))
        };
        let Some(hold) = before.filter(|hold| hold.failures_at(self.timing, self.now) > 0) else {
            return match input {
                Input::FailedOver { .. } => failed(Reason::Outage, 0),
                Input::TrafficStopped => failed(Reason::BlackHole, 0),
                Input::Asked | Input::Cleared { .. } => None,
            };
        };

        match (hold.reason, input) {
            (Reason::Outage, Input::FailedOver { since }) if since > hold.at => {
                failed(Reason::Outage, hold.failures_at(self.timing, self.now))
            }
            (Reason::Outage, Input::TrafficStopped) => failed(Reason::BlackHole, 0),
            (Reason::BlackHole, Input::TrafficStopped)
                if self.has_address || hold.until(self.timing, self.now).is_none() =>
            {
                failed(Reason::BlackHole, hold.failures)
            }
            (Reason::BlackHole, Input::Asked) => Some(HoldDown { asked_again: true, ..hold }),
            (Reason::BlackHole, Input::Cleared { since }) if since >= hold.at => None,
            _ => Some(hold),
        }
    }
}

impl HoldDown {
    pub const fn new(reason: Reason, failures: u32, target: Target, at: LogMs) -> Self {
        Self { target, failures, at, asked_again: false, reason }
    }

    /// One outage is forgotten in each `flap_decay`.
    pub fn failures_at(&self, timing: &Timing, now: LogMs) -> u32 {
        let forgotten = match self.reason {
            Reason::Outage => now.since_ms(self.at) / timing.flap_decay_ms.max(1),
            Reason::BlackHole => 0,
        };
        self.failures.saturating_sub(u32::try_from(forgotten).unwrap_or(u32::MAX))
    }

    /// When a black hole becomes eligible for routes, unless it is.
    pub(super) fn until(&self, timing: &Timing, now: LogMs) -> Option<LogMs> {
        let until = self.at.plus_ms(timing.black_hole_wait_ms(None, self.failures));
        (!self.asked_again && now < until).then_some(until)
    }

    /// The same for an address. Each of its moves interrupts the traffic, so it also needs a command.
    pub fn until_for(&self, timing: &Timing, address: &Address) -> LogMs {
        self.at.plus_ms(timing.black_hole_wait_ms(Some(address), self.failures))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::eni;
    use State::{BlackHole, Clear, Eligible, Outage};

    const NOW: LogMs = LogMs(10_000_000);
    const FAILED: LogMs = LogMs(NOW.0 - 1_000);

    /// Each has its number of failures.
    #[derive(Debug, Clone, Copy, PartialEq)]
    enum State {
        Clear,
        Outage(u32),
        BlackHole(u32),
        Eligible(u32),
    }

    fn state_of(hold: Option<HoldDown>) -> State {
        let timing = Timing::default();
        match hold {
            None => Clear,
            Some(hold) if hold.reason == Reason::Outage => Outage(hold.failures_at(&timing, NOW)),
            Some(hold) if hold.until(&timing, NOW).is_some() => BlackHole(hold.failures),
            Some(hold) => Eligible(hold.failures),
        }
    }

    #[test]
    fn each_input_leads_from_each_state_to_that_of_the_table() {
        let inputs = [
            Input::FailedOver { since: NOW },
            Input::FailedOver { since: LogMs(0) },
            Input::TrafficStopped,
            Input::Asked,
            Input::Cleared { since: NOW },
            Input::Cleared { since: LogMs(0) },
        ];
        let twice = |reason, at| HoldDown::new(reason, 2, eni(1), at);
        let from_clear = [Outage(1), Outage(1), BlackHole(1), Clear, Clear, Clear];
        let from_eligible = [Eligible(2), Eligible(2), BlackHole(3), Eligible(2), Clear, Eligible(2)];

        for (before, expected) in [
            (None, from_clear),
            (
                Some(twice(Reason::Outage, FAILED)),
                [Outage(3), Outage(2), BlackHole(1), Outage(2), Outage(2), Outage(2)],
            ),
            (
                Some(twice(Reason::Outage, LogMs(NOW.0 - 600_000))),
                [Outage(2), Outage(1), BlackHole(1), Outage(1), Outage(1), Outage(1)],
            ),
            (Some(twice(Reason::Outage, LogMs(1))), from_clear),
            (
                Some(twice(Reason::BlackHole, FAILED)),
                [BlackHole(2), BlackHole(2), BlackHole(2), Eligible(2), Clear, BlackHole(2)],
            ),
            (Some(twice(Reason::BlackHole, LogMs(1))), from_eligible),
            (Some(HoldDown { asked_again: true, ..twice(Reason::BlackHole, FAILED) }), from_eligible),
        ] {
            let machine =
                Machine { timing: &Timing::default(), target: &eni(1), has_address: false, now: NOW };
            assert_eq!(
                inputs.map(|input| state_of(machine.next(before.clone(), input))),
                expected,
                "{before:?}"
            );
        }
    }
}
