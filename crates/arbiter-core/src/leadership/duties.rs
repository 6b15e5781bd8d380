//! What a leader must get done, and which nodes have failed at it.
//!
//! There is one rule: a leader that fails at a duty gives way to a node that has not failed at it, whatever the cause. If all have, it stays.
//! Nodes are compared by the most important duty in which they differ. This is an order, so the leadership can't go round in a circle.

use crate::command::Outcome;
use crate::ids::{NodeId, RouteId};
use crate::policy::Target;
use crate::report::{Denied, Report};
use crate::state::{ClusterState, OWN_INTENTS_REMEMBERED_MS, OwnIntent};
use crate::time::LogMs;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

/// A leader that fails at most duties gives way after this time. Together with the transfer, this takes less than three seconds.
pub const UNFIT_AFTER_MS: u64 = 2_000;

/// The same if its calls are denied. By then the other nodes have examined themselves, because they may be denied the same.
pub const DENIED_AFTER_MS: u64 = 1_500;

/// The same if it can't read some routes. No failover needs a read. By then the others have read again, and waited for their timeout.
const UNREAD_AFTER_MS: u64 = 5_000;

/// A move is overdue this long after its first call that failed, if the repetition has failed too. A call without an answer takes two
/// seconds of it.
pub const OVERDUE_AFTER_MS: u64 = 2_500;

/// A repetition counts as failed if it has not ended after this time. EC2 usually answers within a third of it.
const REPEATED_WITHIN_MS: u64 = 450;

/// What a node can fail at, the least important first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Duty {
    /// To reach all living nodes. With the number of those that it hears only through others.
    Connect(u32),
    /// To stay: the end of its instance is not announced.
    Stay,
    /// To keep pace: its disk and its processor are fast enough.
    Pace,
    /// To be allowed to stop and start gateways.
    Restart,
    /// To read the routes. With the number of those that it can't read.
    Read(u32),
    /// To be allowed to move routes.
    Permission,
    /// To make the moves that are due. With the number of ways in which it has failed, of those in which the leader fails now.
    Move(usize),
    /// To get any answer from the provider.
    Reach,
    /// To decide at all: it needs an epoch, and the reports of a majority.
    Decide,
}

impl Duty {
    /// For how long a leader may fail at it.
    pub(super) const fn patience_ms(self) -> u64 {
        match self {
            Self::Connect(_) | Self::Stay | Self::Pace | Self::Reach | Self::Decide => UNFIT_AFTER_MS,
            Self::Restart | Self::Permission => DENIED_AFTER_MS,
            Self::Read(_) => UNREAD_AFTER_MS,
            // Only moves that are overdue count.
            Self::Move(_) => 0,
        }
    }

    /// An announced end is at least a minute away, and a node without the log still follows the route tables.
    pub(super) const fn is_urgent(self) -> bool {
        !matches!(self, Self::Connect(_) | Self::Stay)
    }
}

/// The duties at which a node fails, the most important first. Of two nodes, the one with the smaller list is the better leader.
pub(super) fn failed(report: &Report, moves: &FailedMoves) -> Vec<Duty> {
    let failed_moves = moves.0.get(&report.node).copied().unwrap_or(0);
    let all = [
        (Duty::Reach, report.provider_unreachable),
        (Duty::Move(failed_moves), failed_moves > 0),
        (Duty::Permission, report.denied == Denied::Routes),
        (Duty::Read(report.unread_routes), report.unread_routes > 0),
        (Duty::Restart, report.denied == Denied::Restarts),
        (Duty::Pace, report.is_slow()),
        (Duty::Stay, report.notice.is_some()),
        (Duty::Connect(report.indirect_peers), report.indirect_peers > 0),
    ];
    all.into_iter().filter_map(|(duty, fails)| fails.then_some(duty)).collect()
}

/// Which nodes have failed at the moves that are overdue now. The log says it, so a new leader knows who has had its turn.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FailedMoves(pub(super) BTreeMap<NodeId, usize>);

impl FailedMoves {
    /// If not, [`Self::of`] finds none in this state at any time.
    pub fn may_exist(state: &ClusterState) -> bool {
        state.assignments.values().any(|it| it.failed_calls_while(|_| true).next().is_some())
    }

    /// `is_shown` says whether a read has shown a route at a target.
    ///
    /// Calls that fail in the same way in the same account count as one piece of work. So a node has had its turn when it has tried one of
    /// a thousand routes. Refusals don't count: they are about the call, or show as a missing permission.
    pub fn of(state: &ClusterState, now: LogMs, is_shown: impl Fn(&RouteId, &Target) -> bool) -> Self {
        let (mut overdue, mut failed) = (Vec::new(), Vec::<(_, BTreeSet<NodeId>)>::new());
        for (id, assignment) in &state.assignments {
            let is_recent = |at| now.since_ms(at) < OWN_INTENTS_REMEMBERED_MS;
            // Also those for another target: a route whose calls fail may go back and forth with its address.
            let mut calls =
                assignment.failed_calls_while(|_| true).filter(|own| is_recent(own.at)).peekable();
            if calls.peek().is_none() {
                continue;
            }
            // A node has had its turn, even if this route has arrived since.
            let is_due = !is_shown(id, &assignment.target);
            let role = state.policy.route(id).and_then(|route| route.role.as_ref());
            let is_slow =
                |own: &OwnIntent| own.outcome.is_none() && now.since_ms(own.at) >= REPEATED_WITHIN_MS;
            let failed_again =
                assignment.failed_calls().nth(1).is_some() || assignment.own.back().is_some_and(is_slow);
            for own in calls {
                let Some(outcome @ (Outcome::NoAnswer { .. } | Outcome::NotSent { .. })) = &own.outcome
                else {
                    continue;
                };
                let work = (role, discriminant(outcome));
                if is_due
                    && failed_again
                    && assignment.failed_calls().any(|failed| failed.id == own.id)
                    && own.id.epoch == state.tenure.epoch
                    && now.since_ms(own.at) >= OVERDUE_AFTER_MS
                    && own.by.is_some()
                {
                    overdue.push(work);
                }
                match failed.iter_mut().find(|(known, _)| *known == work) {
                    Some((_, nodes)) => nodes.extend(own.by),
                    None => failed.push((work, own.by.into_iter().collect())),
                }
            }
        }
        let mut counts = BTreeMap::new();
        for node in failed.iter().filter(|(work, _)| overdue.contains(work)).flat_map(|(_, nodes)| nodes) {
            *counts.entry(*node).or_default() += 1;
        }
        Self(counts)
    }
}
