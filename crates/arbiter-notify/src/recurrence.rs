//! Finds problems that come and go. Each time they are over too soon to be told, and together they need a person.

use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A problem recurs when it has begun so often within the window. A few blips of an uplink are fewer.
const TIMES: usize = 6;
const WINDOW_MS: u64 = 60_000;

/// It no longer does when it has been away for this long. That is twice its longest usual pause.
const CALM_MS: u64 = 20_000;

#[derive(Debug, Default)]
struct Track {
    /// Its newest beginnings, at most [`TIMES`].
    began: VecDeque<MonoMs>,
    seen: MonoMs,
    is_present: bool,
    recurs: bool,
}

/// By the key of each problem that has not been away for [`CALM_MS`].
#[derive(Debug, Default)]
pub(crate) struct Recurrences(BTreeMap<String, Track>);

impl Recurrences {
    /// Takes the keys of the problems that exist now.
    pub fn look(&mut self, present: &BTreeSet<&str>, now: MonoMs) {
        for key in present {
            let track = self.0.entry((*key).to_owned()).or_default();
            if !track.is_present {
                track.begins(now);
            }
            track.seen = now;
        }

        self.0.retain(|key, track| {
            track.is_present = present.contains(key.as_str());
            now.since_ms(track.seen) < CALM_MS
        });
    }

    pub fn recurs(&self, key: &str) -> bool {
        self.0.get(key).is_some_and(|track| track.recurs)
    }
}

impl Track {
    fn begins(&mut self, now: MonoMs) {
        if self.began.len() == TIMES {
            self.began.pop_front();
        }
        self.began.push_back(now);

        let are_recent = self.began.front().is_some_and(|first| now.since_ms(*first) <= WINDOW_MS);
        self.recurs |= self.began.len() == TIMES && are_recent;
    }
}
