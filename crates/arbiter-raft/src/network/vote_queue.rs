//! Requests for votes wait here while Raft stores a vote.
//!
//! Each granted vote costs a write. If candidates ask faster than a slow disk writes, Raft's own queue would grow, and all its answers would
//! be for elections that were given up long ago. This queue has at most one request of each candidate that still counts.

use arbiter_core::ids::NodeId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

#[derive(Debug, Default)]
pub struct VoteQueue {
    turn: tokio::sync::Mutex<()>,
    /// The term of each candidate's newest request.
    newest: Mutex<BTreeMap<NodeId, u64>>,
}

impl VoteQueue {
    /// Runs `vote` after the earlier requests. Returns `None` instead if the candidate has asked for a later term meanwhile.
    pub async fn in_turn<T>(&self, candidate: NodeId, term: u64, vote: impl Future<Output = T>) -> Option<T> {
        self.newest().insert(candidate, term);
        let _turn = self.turn.lock().await;
        let is_given_up = self.newest().get(&candidate).is_some_and(|newest| *newest > term);
        if is_given_up { None } else { Some(vote.await) }
    }

    fn newest(&self) -> MutexGuard<'_, BTreeMap<NodeId, u64>> {
        // Each change is one step, so a panic elsewhere can't leave it half-done.
        self.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn of_the_waiting_requests_only_the_newest_of_each_candidate_costs_a_write() {
        let queue = VoteQueue::default();
        let ask = |(candidate, term)| {
            queue.in_turn(NodeId(candidate), term, async move {
                tokio::time::sleep(Duration::from_millis(700)).await;
                term
            })
        };
        let voted = join_all([(2, 1), (2, 2), (3, 3), (2, 4), (2, 5)].map(ask)).await;
        assert_eq!(voted, [Some(1), None, Some(3), None, Some(5)]);
    }
}
