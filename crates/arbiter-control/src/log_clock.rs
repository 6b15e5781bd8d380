//! Log time as a follower knows it. Entries can be a minute apart, and the assessment of a path depends on how long ago a route has arrived.

use arbiter_core::time::{LogMs, MonoMs};

#[derive(Default)]
pub(crate) struct LogClock {
    /// The time of the newest entry, and when this node learnt of it. `None` without a leader, because log time then stands still.
    newest: Option<(LogMs, MonoMs)>,
}

impl LogClock {
    pub fn follow(&mut self, written: LogMs, has_leader: bool, now: MonoMs) {
        self.newest = has_leader.then(|| (written, self.learnt_at(written).unwrap_or(now)));
    }

    pub fn read(&self, written: LogMs, now: MonoMs) -> LogMs {
        written.plus_ms(self.learnt_at(written).map_or(0, |learnt| now.since_ms(learnt)))
    }

    fn learnt_at(&self, written: LogMs) -> Option<MonoMs> {
        self.newest.filter(|(newest, _)| *newest == written).map(|(_, learnt)| learnt)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_runs_from_the_newest_entry_while_there_is_a_leader() {
        let mut clock = LogClock::default();
        clock.follow(LogMs(500), true, MonoMs(10));
        clock.follow(LogMs(500), true, MonoMs(20));
        assert_eq!(clock.read(LogMs(500), MonoMs(40)), LogMs(530));
        assert_eq!(clock.read(LogMs(535), MonoMs(40)), LogMs(535));

        clock.follow(LogMs(500), false, MonoMs(50));
        assert_eq!(clock.read(LogMs(500), MonoMs(60)), LogMs(500));
    }
}
