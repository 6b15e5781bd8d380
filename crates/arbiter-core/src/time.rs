//! Three kinds of time, which must never be mixed.
//!
//! * [`MonoMs`]: CLOCK_BOOTTIME of this host. It also advances while the host is suspended. Comparable only on one host.
//! * [`LogMs`]: the time of the replicated log. It advances only through entries, and is the same on every node.
//! * [`UnixMs`]: the wall clock, for people. No rule reads it.

mod utc;

pub use utc::Utc;

use serde::{Deserialize, Serialize};
use std::fmt;

macro_rules! clock_reading {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(
            Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl $name {
            /// The milliseconds from `earlier` to this reading; zero if `earlier` is later.
            pub fn since_ms(self, earlier: Self) -> u64 {
                self.0.saturating_sub(earlier.0)
            }

            #[must_use]
            pub fn plus_ms(self, ms: u64) -> Self {
                Self(self.0.saturating_add(ms))
            }

            #[must_use]
            pub const fn minus_ms(self, ms: u64) -> Self {
                Self(self.0.saturating_sub(ms))
            }
        }
    };
}

clock_reading! {
    /// Milliseconds of CLOCK_BOOTTIME on the host of this process.
    MonoMs
}
clock_reading! {
    /// Milliseconds of log time: the sum of the times that passed according to the leaders' entries.
    LogMs
}
clock_reading! {
    /// Milliseconds since 1970-01-01T00:00:00Z, by some node's wall clock.
    UnixMs
}

/// A duration for people, rounded down: `250ms`, `3.2s`, `4m05s`, `2h10m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HumanMs(pub u64);

impl fmt::Display for HumanMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.0;
        let text = match ms {
            0..1_000 => format!("{ms}ms"),
            1_000..60_000 => format!("{}.{}s", ms / 1_000, ms % 1_000 / 100),
            60_000..3_600_000 => format!("{}m{:02}s", ms / 60_000, ms % 60_000 / 1_000),
            3_600_000..172_800_000 => format!("{}h{:02}m", ms / 3_600_000, ms % 3_600_000 / 60_000),
            _ => format!("{}d{:02}h", ms / 86_400_000, ms % 86_400_000 / 3_600_000),
        };
        f.pad(&text)
    }
}

/// An exact duration in the largest unit that divides it: `250ms`, `90s`, `10m`, `24h`.
///
/// `cluster.toml` accepts this form, so people can copy what they read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExactMs(pub u64);

impl fmt::Display for ExactMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [(3_600_000, "h"), (60_000, "m"), (1_000, "s")];
        let fits = units.into_iter().find(|(unit, _)| self.0 > 0 && self.0.is_multiple_of(*unit));
        let (unit, name) = fits.unwrap_or((1, "ms"));
        f.pad(&format!("{}{name}", self.0 / unit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_durations_lose_nothing() {
        let cases = [
            (0, "0ms"),
            (250, "250ms"),
            (90_000, "90s"),
            (600_000, "10m"),
            (86_400_000, "24h"),
            (1_500, "1500ms"),
        ];
        for (ms, text) in cases {
            assert_eq!(ExactMs(ms).to_string(), text);
        }
    }

    #[test]
    fn durations_read_as_people_say_them() {
        let cases = [
            (0, "0ms"),
            (999, "999ms"),
            (1_000, "1.0s"),
            (59_999, "59.9s"),
            (60_000, "1m00s"),
            (245_000, "4m05s"),
            (7_800_000, "2h10m"),
            (180_000_000, "2d02h"),
        ];
        for (ms, text) in cases {
            assert_eq!(HumanMs(ms).to_string(), text);
        }
    }
}
