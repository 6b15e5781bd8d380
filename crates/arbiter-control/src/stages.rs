//! How long each stage of a call took, for people and for metrics.

use crate::counters::{Counters, Stage};
use arbiter_core::command::{Action, Cause, Intent, Outcome};
use arbiter_core::ids::IntentId;
use arbiter_core::plan::Plan;
use arbiter_core::policy::Policy;
use arbiter_core::time::MonoMs;

/// The timing and the outcome of one call. It shows the share of each stage of a failover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stages {
    pub id: IntentId,
    pub action: Action,
    pub cause: Cause,
    /// By this node's clock.
    pub proposed: MonoMs,
    /// The age of the failure behind it, at the time of the proposal.
    pub evidence_for_ms: u64,
    /// Milliseconds from `proposed` until the intent was committed and accepted.
    pub committed_ms: Option<u64>,
    /// Milliseconds from `proposed` until the call was sent.
    pub called_ms: Option<u64>,
    /// Milliseconds from `proposed` until the call ended.
    pub done_ms: Option<u64>,
    pub outcome: Option<Outcome>,
}

/// Adds the duration of each stage to the counters. Their sum is the time from the verdict to the acknowledged call.
pub(crate) fn count_failover(counters: &mut Counters, stages: &Stages) {
    let mut before_ms = 0;
    counters.stage_took(Stage::Seen, stages.evidence_for_ms);
    for (stage, at_ms) in [
        (Stage::Committed, stages.committed_ms),
        (Stage::Called, stages.called_ms),
        (Stage::Done, stages.done_ms),
    ] {
        let Some(at_ms) = at_ms else { continue };
        counters.stage_took(stage, at_ms.saturating_sub(before_ms));
        before_ms = at_ms;
    }
}

/// The age of the failure behind a failover. This is the time that probes and reports took.
pub(crate) fn evidence_for_ms(intent: &Intent, plan: &Plan, policy: &Policy) -> u64 {
    match (&intent.action, intent.cause) {
        (Action::SetRoute { before: Some(before), route, .. }, Cause::Failover) => policy
            .route(route)
            .and_then(|route| plan.failing_for_ms(&route.id, &policy.path_by_target(route, before)?.id))
            .unwrap_or(0),
        _ => 0,
    }
}
