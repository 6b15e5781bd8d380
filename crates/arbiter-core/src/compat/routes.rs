//! Where earlier rules move a route otherwise.

use super::feature::Feature;
use crate::command::Cause;
use crate::planted::{Bug, planted};
use crate::state::ClusterState;

impl ClusterState {
    /// Earlier rules keep each move, whatever becomes of its traffic.
    pub(crate) const fn has_trials(&self) -> bool {
        self.has(Feature::Trials)
    }

    /// Earlier rules take a dead gateway for no worse than a path whose probes are lost.
    pub(crate) const fn leaves_dead_gateways(&self) -> bool {
        self.has(Feature::LeavesDeadGateway)
    }

    /// Earlier rules judge only the assigned path, wherever the route points.
    pub(crate) const fn leaves_found_paths(&self) -> bool {
        self.has(Feature::LeavesFoundPath)
    }

    /// Earlier rules repeat the call.
    pub(crate) const fn leaves_refused_targets(&self) -> bool {
        self.has(Feature::RefusedTargets)
    }

    /// Earlier rules know no limits of a line.
    pub(crate) const fn leaves_bad_lines(&self) -> bool {
        self.has(Feature::BadLines)
    }

    /// Earlier rules wait for a read of the route.
    pub(crate) const fn repeats_unread_calls(&self) -> bool {
        self.has(Feature::RepeatsUnread)
    }

    /// Earlier rules wait for a new read of the route.
    pub(crate) const fn repairs_unread_routes(&self) -> bool {
        self.has(Feature::RepairsUnread)
    }

    /// Earlier rules fail back although a required probe has never had an answer.
    pub(crate) const fn needs_answers_to_return(&self) -> bool {
        self.has(Feature::AnsweredBeforeReturn)
    }

    /// Earlier rules also take a probe that sends no packets for a proof.
    pub(crate) const fn needs_proof_through_path(&self) -> bool {
        self.has(Feature::ProofThroughPath)
    }

    /// Earlier rules count a `forwarding` probe only for its own path.
    pub(crate) const fn shares_forwarding_probes(&self) -> bool {
        self.has(Feature::ForwardingOfGateway)
    }

    /// Earlier rules keep a frozen route on a path that is `Down`.
    pub(crate) fn fails_over_while_frozen(&self) -> bool {
        self.has(Feature::FrozenLeavesDown) && !planted(Bug::FrozenOnDeadPath)
    }

    /// Whether a freeze counts such a move, and holds it back. The first rules also freeze what operators ask for.
    pub(crate) fn freezes(&self, cause: Cause) -> bool {
        cause.can_be_frozen() || !self.has(Feature::ExactBudgets)
    }

    /// The first rules remember a fixed number of moves, even if the policy allows more.
    pub(crate) fn remembers_whole_budget(&self) -> bool {
        self.has(Feature::ExactBudgets) && !planted(Bug::ShortMemory)
    }
}
