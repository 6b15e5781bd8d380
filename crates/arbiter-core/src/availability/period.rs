//! Times by the wall clock, which may overlap.

use crate::time::UnixMs;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Period {
    pub from: UnixMs,
    pub to: UnixMs,
}

impl Period {
    /// Zero if a clock was set back meanwhile.
    pub fn ms(self) -> u64 {
        self.to.since_ms(self.from)
    }

    /// The part that lies in the other period. `None` if there is none.
    pub fn within(self, other: Self) -> Option<Self> {
        Some(Self { from: self.from.max(other.from), to: self.to.min(other.to) }).filter(|part| part.ms() > 0)
    }

    /// Joins those that overlap. The result is in order.
    pub fn union(periods: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut periods: Vec<Self> = periods.into_iter().collect();
        periods.sort_unstable();

        let mut joined: Vec<Self> = Vec::new();
        for period in periods {
            match joined.last_mut().filter(|last| period.from <= last.to) {
                Some(last) => last.to = last.to.max(period.to),
                None => joined.push(period),
            }
        }
        joined
    }
}
