//! Which node should lead: when to call an election, and when to transfer the leadership.
//!
//! Raft prevents two leaders from committing, but any node may lead. Some leaders are better than others. If a witness leads, the
//! failure of a gateway needs no election. A leader that does not get its work done gives way ([`duties`]).
//!
//! A node that calls an election because it alone hears no leader disturbs a healthy cluster. So a
//! node calls an election only if fresh reports of a majority say that the leader is silent, or if the leader says that no majority
//! answers it.

mod duties;
mod standing;
mod witnesses;

pub use duties::{DENIED_AFTER_MS, FailedMoves, OVERDUE_AFTER_MS, UNFIT_AFTER_MS};
pub use standing::{RANK_STEP_MS, SETTLED_AFTER_MS, Standing, was_chosen};

use crate::ids::NodeId;
use crate::planted::{Bug, planted};
use crate::report::Report;
use crate::time::MonoMs;
use duties::Duty;
use std::collections::BTreeMap;
use witnesses::Witnesses;

/// If the first election of a candidate brings no leader, the candidate calls the second one after this time, and later
/// ones only when it is its turn.
///
/// The first election may have used a term that another node had already used. Raft refuses a candidate with a shorter
/// log without noting the candidate's term. So the candidate with the longer log can be one term behind. If it always
/// waited for its turn, another candidate that waits less would always be ahead of it, and no leader would ever be
/// elected. The time is long enough for one election.
const SECOND_TRY_MS: u64 = RANK_STEP_MS;

/// A leader that can't act tries the same successor again after this time. A transfer takes up to ten seconds, so two
/// other voters have been tried in between.
const TRIED_AGAIN_AFTER_MS: u64 = 30_000;

/// What a node does about the leadership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Move {
    Stay,
    /// Call an election.
    Campaign,
    /// Transfer the leadership to this node.
    HandOver(NodeId),
}

/// What a node remembers between two decisions.
#[derive(Debug, Clone, Default)]
pub struct Candidacy {
    silent_since: Option<MonoMs>,
    /// This node was the leader, and has heard no other one since.
    deposed: bool,
    campaigned: Option<MonoMs>,
    /// The elections that this node has called during this silence.
    tries: u32,
    /// The duties at which this leader fails, and since when.
    failing: BTreeMap<Duty, MonoMs>,
    witnesses: Witnesses,
    /// When this node last gave the leadership to each other node.
    given: BTreeMap<NodeId, MonoMs>,
}

impl Candidacy {
    pub fn decide(&mut self, standing: &Standing<'_>, now: MonoMs) -> Move {
        self.witnesses.watch(standing, now);
        if standing.leads {
            (self.silent_since, self.tries, self.deposed) = (None, 0, true);
            return self.decide_as_leader(standing, now);
        }
        self.failing.clear();
        if !standing.voters.contains(&standing.me)
            || !(standing.leader_is_silent(now) || standing.leader_is_in_a_minority(now))
        {
            (self.silent_since, self.tries, self.deposed) = (None, 0, false);
            return Move::Stay;
        }
        // A leader loses the leadership to a candidate, perhaps its successor, whose election takes a little longer.
        let delay_ms = standing.delay_ms(now) + if self.deposed { RANK_STEP_MS } else { 0 };
        let since = *self.silent_since.get_or_insert(now);
        let votes_take_ms = standing.votes_take_ms(now.since_ms(since), now);
        let again_ms = match self.tries % 2 {
            1 => SECOND_TRY_MS,
            _ => standing.silence_ms + delay_ms,
        } + votes_take_ms;
        let lately = self.campaigned.is_some_and(|at| now.since_ms(at) < again_ms)
            || standing.awaits_a_winner(SECOND_TRY_MS + votes_take_ms);
        if now.since_ms(since) < delay_ms || lately || !standing.can_be_elected(now) {
            return Move::Stay;
        }
        (self.campaigned, self.tries) = (Some(now), self.tries.saturating_add(1));
        Move::Campaign
    }

    fn decide_as_leader(&mut self, standing: &Standing<'_>, now: MonoMs) -> Move {
        let Some(own) = standing.report_table.report(standing.me) else { return Move::Stay };
        // A leader that mostly stands still handles all reports late. Without this time, nobody would seem to be there.
        let limit_ms = standing.policy.timing.report_stale_after_ms + own.stalled_ms.unwrap_or(0);
        let heard = |voter: NodeId| standing.heard_within(limit_ms, voter, now);
        let is_deaf = !standing.is_majority(|voter| heard(voter).is_some())
            && standing.is_majority(|voter| standing.storing.contains(&voter));
        let failed = |report: &Report| duties::failed(report, standing.failed_moves);
        let decides = !standing.without_epoch && !is_deaf;
        let ours: Vec<Duty> = (!decides).then_some(Duty::Decide).into_iter().chain(failed(own)).collect();
        let mut overdue = self.overdue(&ours, now);
        // A handover during a trial would delay its rollback.
        overdue.retain(|duty| duty.is_urgent() || standing.quiet || planted(Bug::HandsOverInTrial));
        let cannot_decide = overdue.contains(&Duty::Decide);
        let candidate = |voter: &NodeId| {
            let report = heard(*voter);
            let theirs = report.map(|report| (!standing.describes(report), failed(report)));
            let is_better = match &theirs {
                Some((unproved, theirs)) => cannot_decide || !unproved && *theirs < overdue,
                // A leader that hears no reports knows only who stores its entries.
                None => cannot_decide && is_deaf && standing.storing.contains(voter),
            };
            is_better.then(|| (report.is_none(), theirs, !standing.policy.is_witness(*voter), *voter))
        };
        let was_tried = |voter: NodeId| self.given_within(TRIED_AGAIN_AFTER_MS, voter, now);
        let others = standing.voters.iter().filter(|voter| **voter != standing.me && !was_tried(**voter));
        if let Some((.., successor)) = others.filter_map(candidate).min() {
            return self.give(successor, now);
        }
        // A leader that fails at the same as all others is as good as they are. A witness that is no worse still gets the leadership.
        let unfit = !decides || own.provider_unreachable || own.is_slow();
        if unfit || standing.policy.is_witness(standing.me) || !standing.quiet || standing.chosen {
            return Move::Stay;
        }
        let as_good = |node: &NodeId| {
            standing.report_table.report(*node).is_some_and(|report| failed(report) <= ours)
                && !self.given_within(SETTLED_AFTER_MS, *node, now)
        };
        let witness = self.witnesses.ready(standing, now).find(as_good);
        witness.map_or(Move::Stay, |node| self.give(node, now))
    }

    /// Of the duties at which this leader fails now, those at which it has failed for too long.
    fn overdue(&mut self, failing: &[Duty], now: MonoMs) -> Vec<Duty> {
        self.failing.retain(|duty, _| failing.contains(duty));
        let is_overdue =
            |duty: &Duty| now.since_ms(*self.failing.entry(*duty).or_insert(now)) >= duty.patience_ms();
        failing.iter().copied().filter(is_overdue).collect()
    }

    fn given_within(&self, ms: u64, node: NodeId, now: MonoMs) -> bool {
        self.given.get(&node).is_some_and(|at| now.since_ms(*at) < ms)
    }

    fn give(&mut self, node: NodeId, now: MonoMs) -> Move {
        self.given.insert(node, now);
        Move::HandOver(node)
    }
}

#[cfg(test)]
mod tests;
