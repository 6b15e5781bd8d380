//! How long each stage of a failover took.

use super::environment::Environment;
use super::snapshot::{Snapshot, probe};
use crate::calllog::CallRecord;
use crate::reference::Node;
use arbiter_proto::v1::{MoveStages, Verdict};

/// The stages of a route move, in milliseconds since the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Times {
    /// The last required probe was Down.
    seen: Option<u64>,
    /// The leader proposed the move. It does so as soon as it gets the report.
    reported: u64,
    /// A majority had committed the move.
    committed: u64,
    /// The leader sent the call.
    called: u64,
    /// EC2 answered the call.
    done: u64,
}

/// When a node's own probe became Down, by the endpoint's clock. `None` if it is not Down.
pub(super) fn down_since_ms(
    env: &Environment,
    snapshot: &Snapshot,
    observer: Node,
    name: &str,
) -> Option<u64> {
    let view = snapshot.views.get(&observer)?;
    let probe = probe(&view.status, name).ok().filter(|probe| probe.state() == Verdict::Down)?;
    let ago_ms = u64::try_from(view.at.elapsed().as_millis()).ok()?;
    let held_ms = ago_ms + probe.report_age_ms.unwrap_or(0) + probe.for_ms;
    Some(env.endpoint.now_ms().saturating_sub(held_ms))
}

/// The times of the move that a call belongs to, as reported by the leader.
pub(super) fn stages_of<'a>(snapshot: &'a Snapshot, call: &CallRecord) -> Option<&'a MoveStages> {
    let tag = call.tag.as_ref()?;
    let intent = tag.intent_id();
    let mut all = snapshot.views.values().flat_map(|view| &view.status.stages);
    all.find(|stages| stages.intent == intent && stages.done_ms.is_some())
}

impl Times {
    /// Combines the endpoint's clock and the leader's clock. Both know the time of the call.
    pub fn of(fault_ms: u64, seen_ms: Option<u64>, call: &CallRecord, stages: &MoveStages) -> Option<Self> {
        let (committed_ms, called_ms, done_ms) = (stages.committed_ms?, stages.called_ms?, stages.done_ms?);
        let reported = call.arrived_ms.saturating_sub(called_ms).saturating_sub(fault_ms);
        Some(Self {
            // The clocks agree only within a few milliseconds. No failure is reported before it is detected.
            seen: seen_ms.map(|ms| ms.saturating_sub(fault_ms).min(reported)),
            reported,
            committed: reported + committed_ms,
            called: reported + called_ms,
            done: reported + done_ms,
        })
    }
}

impl std::fmt::Display for Times {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Time since the fault:")?;
        if let Some(seen) = self.seen {
            write!(f, " {seen} ms detected,")?;
        }
        let Self { reported, committed, called, done, .. } = self;
        write!(
            f,
            " {reported} ms proposed, {committed} ms committed, {called} ms EC2 called, {done} ms EC2 answered"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calllog::tests::record;

    #[test]
    fn both_clocks_are_combined_at_the_time_of_the_call() {
        let call = CallRecord { arrived_ms: 10_500, ..record("ReplaceRoute", true) };
        let stages = MoveStages {
            committed_ms: Some(8),
            called_ms: Some(10),
            done_ms: Some(170),
            ..MoveStages::default()
        };
        let times = Times::of(10_000, Some(10_480), &call, &stages).unwrap();
        assert_eq!(
            times.to_string(),
            "Time since the fault: 480 ms detected, 490 ms proposed, 498 ms committed, 500 ms EC2 called, 660 ms EC2 answered"
        );
        let unfinished = MoveStages { done_ms: None, ..stages };
        assert_eq!(Times::of(10_000, None, &call, &unfinished), None);
    }
}
