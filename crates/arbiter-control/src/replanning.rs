//! When the leader plans: at once if something has changed, and otherwise only as often as something may be due.

use crate::observe::Observed;
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::time::MonoMs;

/// While the plan waits for something. No failover is among these waits, and the shortest one is five times as long.
const WAITING_EVERY_MS: u64 = 50;

/// While it waits for nothing. Such a plan only shows that the leader works: the rules for Prometheus allow twice this time.
const AT_REST_EVERY_MS: u64 = 5_000;

/// What tells whether the inputs of a plan have changed. It takes no longer with more routes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Inputs {
    applied: LogIndex,
    changes_of_reports: u64,
    /// The nodes that are not heard, each with whether this counts as silence yet.
    unheard: Vec<(NodeId, bool)>,
}

impl Inputs {
    pub fn of(observed: &Observed, now: MonoMs) -> Self {
        let picture = &observed.picture;
        let unheard = picture.reports().map(|report| report.node).filter(|node| !observed.hears(*node, now));
        Self {
            applied: observed.state.applied.index,
            changes_of_reports: picture.changes(),
            unheard: unheard.map(|node| (node, picture.silent_ms(node, now).is_some())).collect(),
        }
    }
}

/// The inputs of the last plan, and until when it holds if they stay the same.
#[derive(Debug, Default)]
pub(crate) struct Replanning(Option<(Inputs, MonoMs)>);

impl Replanning {
    pub fn is_due(&self, inputs: &Inputs, now: MonoMs) -> bool {
        self.0.as_ref().is_none_or(|(known, until)| known != inputs || now >= *until)
    }

    pub fn planned(&mut self, inputs: Inputs, is_at_rest: bool, now: MonoMs) {
        self.0 = Some((inputs, now.plus_ms(if is_at_rest { AT_REST_EVERY_MS } else { WAITING_EVERY_MS })));
    }

    /// For news that [`Inputs`] does not show: a read, a call or a proposal has ended.
    pub fn outdate(&mut self) {
        self.0 = None;
    }
}
