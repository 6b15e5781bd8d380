//! Measures how long writes take.
//!
//! A node acknowledges an entry only after its barrier, and does nothing else while it stores a vote. So a disk that needs
//! seconds delays elections and commits by seconds. This is safe. But such a node should not lead, and an operator should check the disk.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// A write that takes this long is slow: it would double the time of a failover.
pub const SLOW: Duration = Duration::from_secs(1);

/// Two writes that take this long make a disk slow too. An election and a move each need several
/// in a row. A single one is no reason: a busy host has such writes now and then.
pub const TIRED: Duration = Duration::from_millis(300);

/// A disk counts as slow for this long after its last slow write, because a failing disk is fast now and then.
pub(super) const SLOW_FOR: Duration = Duration::from_secs(10);

/// The durations of the writes to one disk.
#[derive(Debug, Default)]
pub(super) struct WriteLatency(Mutex<Times>);

#[derive(Debug, Default)]
struct Times {
    /// When the current write began.
    since: Option<Instant>,
    /// The writes of the last [`SLOW_FOR`] that took [`TIRED`] or longer, each with the time when it ended. There are at
    /// most about forty of them, because one follows the other.
    slow: VecDeque<(Instant, Duration)>,
}

impl WriteLatency {
    pub fn begin(&self) {
        self.times().since = Some(Instant::now());
    }

    /// The write has ended, successfully or not. Returns whether the disk must be tested.
    pub fn end(&self) -> bool {
        let now = Instant::now();
        let mut times = self.times();
        let slow = times.since.take().map(|since| now - since).filter(|took| *took >= TIRED);
        times.slow.extend(slow.map(|took| (now, took)));
        times.forget(now);
        slow.is_some()
    }

    /// The duration of the longest write, recent or current, if the disk is slow.
    pub fn longest(&self) -> Option<Duration> {
        let now = Instant::now();
        let mut times = self.times();
        times.forget(now);
        let under_way = times.since.map(|since| now - since).filter(|latency| *latency >= TIRED);
        let slow: Vec<_> = times.slow.iter().map(|(_, took)| *took).chain(under_way).collect();
        slow.iter().copied().max().filter(|longest| *longest >= SLOW || slow.len() > 1)
    }

    /// Whether a write was so long lately that the next one will show whether the disk is slow.
    pub fn is_suspect(&self) -> bool {
        let mut times = self.times();
        times.forget(Instant::now());
        !times.slow.is_empty()
    }

    /// When the current write began.
    pub fn under_way_since(&self) -> Option<Instant> {
        self.times().since
    }

    fn times(&self) -> MutexGuard<'_, Times> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Times {
    fn forget(&mut self, now: Instant) {
        while self.slow.front().is_some_and(|(ended, _)| now - *ended > SLOW_FOR) {
            self.slow.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    async fn write(latency: &WriteLatency, takes: Duration) {
        latency.begin();
        advance(takes).await;
        latency.end();
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_write_is_reported_for_a_while_and_a_fast_one_is_not() {
        let latency = WriteLatency::default();
        write(&latency, SLOW - Duration::from_millis(1)).await;
        assert_eq!(latency.longest(), None);
        write(&latency, SLOW * 3).await;
        write(&latency, SLOW).await;
        write(&latency, Duration::from_millis(1)).await;
        assert_eq!(latency.longest(), Some(SLOW * 3));
        advance(SLOW_FOR - SLOW - Duration::from_millis(1)).await;
        assert_eq!(latency.longest(), Some(SLOW * 3));
        advance(SLOW).await;
        assert_eq!(latency.longest(), Some(SLOW), "the later write is still reported");
        advance(SLOW_FOR).await;
        assert_eq!(latency.longest(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn an_unfinished_write_is_reported_as_slow() {
        let latency = WriteLatency::default();
        latency.begin();
        advance(SLOW - Duration::from_millis(1)).await;
        assert_eq!(latency.longest(), None);
        advance(Duration::from_secs(60)).await;
        assert_eq!(latency.longest(), Some(SLOW + Duration::from_secs(60) - Duration::from_millis(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_number_of_recorded_slow_writes_is_bounded() {
        let latency = WriteLatency::default();
        for _ in 0..1_000 {
            write(&latency, SLOW).await;
        }
        assert!(latency.times().slow.len() <= 11);
    }
}
