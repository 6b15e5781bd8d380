//! Which witnesses may get the leadership: one that is fit at once, and one that has just failed only after some time.

use super::{SETTLED_AFTER_MS, Standing};
use crate::evidence::Ending;
use crate::ids::NodeId;
use crate::report::Denied;
use crate::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};

/// What a node knows about the witnesses. Every node keeps this record, because the next leader needs it.
#[derive(Debug, Clone, Default)]
pub(super) struct Witnesses {
    /// The witnesses that have been fit. A witness that has just started is not fit at once, and this is no failure.
    known: BTreeSet<NodeId>,
    /// When each witness was last seen to fail.
    failed: BTreeMap<NodeId, MonoMs>,
}

impl Witnesses {
    pub fn watch(&mut self, standing: &Standing<'_>, now: MonoMs) {
        for voter in standing.voters.iter().filter(|voter| standing.policy.is_witness(**voter)) {
            if fails(standing, *voter, now) {
                if self.known.contains(voter) {
                    self.failed.insert(*voter, now);
                }
            } else if is_fit(standing, *voter, now) {
                self.known.insert(*voter);
            }
        }
    }

    /// The witnesses that are fit, and have not failed recently.
    pub fn ready<'a>(&'a self, standing: &'a Standing<'_>, now: MonoMs) -> impl Iterator<Item = NodeId> + 'a {
        let settled = move |node: &NodeId| {
            self.failed.get(node).is_none_or(|failed| now.since_ms(*failed) >= SETTLED_AFTER_MS)
        };
        self.known.iter().copied().filter(move |node| {
            standing.voters.contains(node)
                && settled(node)
                && is_fit(standing, *node, now)
                && follows(standing, *node, now)
        })
    }
}

fn is_fit(standing: &Standing<'_>, node: NodeId, now: MonoMs) -> bool {
    standing.fresh(node, now).is_some_and(|report| report.ending == Ending::None && standing.fit(report))
}

/// Whether the node hears this leader through Raft's own messages. Reports may reach a node that Raft's messages do not
/// reach.
fn follows(standing: &Standing<'_>, node: NodeId, now: MonoMs) -> bool {
    let heard = standing.fresh(node, now).and_then(|report| report.leader);
    heard.is_some_and(|(leader, heard_ms)| leader == standing.me && heard_ms <= standing.silence_ms)
}

/// Whether a witness has failed: it has been silent for so long that it would lose the leadership, it can't act as
/// leader, it transfers the leadership away, or it has lost the leadership without knowing it.
///
/// A process that has announced its end has not failed, and neither has one that starts. So an upgrade does not count
/// as a failure.
fn fails(standing: &Standing<'_>, node: NodeId, now: MonoMs) -> bool {
    let report_table = standing.report_table;
    let Some(report) = report_table.report(node).filter(|report| report.ending == Ending::None) else {
        return false;
    };
    let silent = report_table.has_answered(node)
        && report_table.silent_ms(node, now).is_some_and(|silent_ms| silent_ms > standing.silence_ms);
    let useless = report.provider_unreachable || report.denied >= Denied::Routes || report.is_slow();
    let deposed = standing.leads && report.leader.is_some_and(|(leader, _)| leader == node);
    silent || useless || deposed || report.handing_over_to.is_some()
}
