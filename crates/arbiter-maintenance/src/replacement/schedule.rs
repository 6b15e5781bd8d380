//! When the leader looks at the instance of a node.
//!
//! A new instance can be up before anybody has missed the old one, and EC2 can go on showing the old one for a while. So one look after a
//! node's return is not enough. Each new process of a node is a reason to look, and the looks become rarer only slowly.

use std::time::Duration;
use tokio::time::Instant;

/// How often the leader looks at a node that is missing, or whose instance is not known. A look takes two reads of EC2, which allows
/// twenty a second. An instance needs half a minute to boot.
pub(super) const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The same for a node that has long been running. It only corrects a record that was made from an old answer.
const AT_REST_EVERY: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Schedule {
    /// The run of the node's process, if it has reported.
    process: Option<u64>,
    /// When there was last a reason to think that the node has another instance.
    suspected: Instant,
    next: Instant,
}

impl Schedule {
    /// A new leader does not know what has happened just before.
    pub const fn new(now: Instant) -> Self {
        Self { process: None, suspected: now, next: now }
    }

    /// Whether to look now. If so, the next look follows after half of the time since the last suspicion.
    pub fn is_due(&mut self, now: Instant, process: Option<u64>, is_in_doubt: bool) -> bool {
        let has_restarted = std::mem::replace(&mut self.process, process) != process;
        if has_restarted || is_in_doubt {
            self.suspected = now;
        } else if now < self.next {
            return false;
        }

        self.next = now + ((now - self.suspected) / 2).min(AT_REST_EVERY);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which a node is looked at, in the three minutes after something has happened to it at rest.
    fn looks_after(process: u64, is_in_doubt: bool) -> Vec<u64> {
        let began = Instant::now();
        let mut schedule = Schedule::new(began);
        schedule.is_due(began, Some(1), false);
        let event = began + Duration::from_secs(3_600);
        assert!(schedule.is_due(event - LOOK_EVERY, Some(1), false));

        let rounds = (0..180).step_by(2);
        rounds
            .filter(|second| {
                schedule.is_due(
                    event + Duration::from_secs(*second),
                    Some(process),
                    is_in_doubt && *second == 0,
                )
            })
            .collect()
    }

    const AFTER_A_SUSPICION: [u64; 11] = [0, 2, 4, 6, 10, 16, 24, 36, 54, 82, 124];

    #[test]
    fn a_node_at_rest_is_looked_at_once_a_minute() {
        assert_eq!(looks_after(1, false), [58, 118, 178]);
    }

    #[test]
    fn a_node_that_is_back_before_it_was_missed_is_looked_at() {
        assert_eq!(looks_after(2, false), AFTER_A_SUSPICION);
    }

    #[test]
    fn an_old_answer_at_the_return_of_a_node_is_not_the_last_word_for_a_minute() {
        assert_eq!(looks_after(1, true), AFTER_A_SUSPICION);
    }
}
