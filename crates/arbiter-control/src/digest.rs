//! What the leader asks of the state at each step, and could only find by looking at all routes or the whole history.
//!
//! It is found once for each applied entry. So a step at rest takes no longer with more routes.

use arbiter_core::ids::{LogIndex, NodeId, RouteId};
use arbiter_core::leadership::{FailedMoves, was_chosen};
use arbiter_core::state::ClusterState;

#[derive(Debug, Default)]
pub(crate) struct Digest {
    applied: Option<LogIndex>,
    /// The routes that have moved so often that they may be frozen.
    pub restless: Vec<RouteId>,
    /// The newest call on some route has failed.
    pub has_failed_calls: bool,
    pub has_open_trial: bool,
    /// At the time of the newest entry, an operator had lately given this node the leadership. That only ends as time passes.
    pub was_chosen: bool,
}

impl Digest {
    pub fn follow(&mut self, state: &ClusterState, me: NodeId) {
        if self.applied.replace(state.applied.index) == Some(state.applied.index) {
            return;
        }
        let often = state.policy.timing.freeze_moves as usize;
        let restless = state.assignments.iter().filter(|(_, it)| it.moves.len() >= often);
        self.restless = restless.map(|(route, _)| route.clone()).collect();
        self.has_failed_calls = FailedMoves::may_exist(state);
        self.has_open_trial = state.has_open_trial();
        self.was_chosen = was_chosen(state, me, state.log_now());
    }
}
