//! What a node knows about the leader and the voters, and what follows from it for an election.

use super::FailedMoves;
use crate::evidence::{Evidence, Verdict};
use crate::ids::NodeId;
use crate::majority::is_majority;
use crate::planted::{Bug, planted};
use crate::policy::Policy;
use crate::report::{Denied, LogEnd, Report, ReportTable};
use crate::state::{ClusterState, Event};
use crate::time::{LogMs, MonoMs};
use crate::verdict;
use std::collections::BTreeSet;

/// The time between the ranks of candidates. It is longer than an election over a line with a round trip of 50 ms.
pub const RANK_STEP_MS: u64 = 400;

/// The time between two candidates of the same rank. It is longer than a report interval, because the candidates may
/// learn of the silence at different times, plus an election on a busy host. Otherwise they would call elections at the
/// same time, again and again.
const STAGGER_MS: u64 = 150;

/// How much older a report may look than it is: a round trip between zones, with a reserve. A candidate that starts
/// before the voters' leases are over must start again.
const AGE_ERROR_MS: u64 = 20;

/// How long other nodes wait for a leader that still sends reports, but is silent in Raft. It may be handing
/// over its leadership. The report of a dead leader is
/// stale long before this time is over.
const HAND_OVER_MS: u64 = 1_000;

/// How long all other nodes leave the election to the named successor: the lease of a slow node, a call, an election,
/// and another attempt. After that, every node that hears a majority may call an election, because the successor may
/// have failed.
pub(super) const SUCCESSOR_FIRST_MS: u64 = 3_000;

/// For this many rounds of reads, the last successful read proves that the provider can be reached.
const PROOF_ROUNDS: u64 = 3;

/// The minimum length of a round of reads: a slow one that is repeated may take this long.
const ROUND_MS: u64 = 10_000;

/// How many writes of a slow disk an election can take. A voter stores its vote. A winner stores its victory and its first entry before
/// anybody hears it. Each may have to end another write first.
pub(super) const VOTE_WRITES: u64 = 3;

/// The longest time for one election: after this, the candidate no longer waits for votes.
const ELECTION_ENDS_MS: u64 = 2_500;

/// A leader that no majority has answered for this long is replaced. Voters that store entries within two seconds answer sooner.
pub(super) const WITHOUT_MAJORITY_MS: u64 = 3_000;

/// A node does not give the leadership to the same witness again within this time. A witness that has failed must have
/// worked for this long.
pub const SETTLED_AFTER_MS: u64 = 300_000;

/// What a node knows when it decides about leadership.
#[derive(Debug, Clone, Copy)]
pub struct Standing<'a> {
    pub me: NodeId,
    pub policy: &'a Policy,
    /// The reports of all nodes.
    pub report_table: &'a ReportTable,
    pub voters: &'a BTreeSet<NodeId>,
    /// The old and the new voters, while a change of them is in progress.
    pub joint: Option<&'a [BTreeSet<NodeId>; 2]>,
    /// A leader that was not heard for this long counts as silent.
    pub silence_ms: u64,
    /// A voter that has heard the leader votes for no other node for this long. It is shorter than `silence_ms`.
    pub vote_lease_ms: u64,
    /// How long ago this node heard the leader. Its own report can be one report interval older.
    pub leader_heard_ms: Option<u64>,
    /// How long ago this node has stored a vote, for itself or for another node. 0 while it stores one.
    pub voted_ms: Option<u64>,
    /// The last entry of this node's log.
    pub last_log: LogEnd,
    /// Whether this node is the leader.
    pub leads: bool,
    /// If this node leads: the voters that store its entries, itself included. Raft says so, also if no report arrives.
    pub storing: &'a BTreeSet<NodeId>,
    pub failed_moves: &'a FailedMoves,
    /// This node leads and a majority answers, but its epoch has not begun, so it can't decide anything.
    pub without_epoch: bool,
    /// No call is unsettled or under way, and no trial is open.
    pub quiet: bool,
    /// An operator has given it the leadership lately: see [`was_chosen`].
    pub chosen: bool,
}

/// Whether the newest handover that an operator asked for was to this node, and is not long ago. Until then no witness takes the
/// leadership from it.
pub fn was_chosen(state: &ClusterState, node: NodeId, now: LogMs) -> bool {
    let lately = state.history.iter().rev().take_while(|entry| now.since_ms(entry.at) < SETTLED_AFTER_MS);
    let mut successors = lately.filter_map(|entry| match entry.event {
        Event::HandoverAsked { to, .. } => Some(to),
        _ => None,
    });
    successors.next() == Some(node)
}

impl Standing<'_> {
    /// The node's report, unless it is old.
    pub(super) fn fresh(&self, node: NodeId, now: MonoMs) -> Option<&Report> {
        self.heard_within(self.policy.timing.report_stale_after_ms, node, now)
    }

    /// The node's report, if it is at most this old. A node whose disk is not admitted can't vote, and knows nothing about the leader.
    pub(super) fn heard_within(&self, limit_ms: u64, node: NodeId, now: MonoMs) -> Option<&Report> {
        let age_ms = self.report_table.age_ms(node, now)?;
        self.report_table.report(node).filter(|report| age_ms <= limit_ms && !report.not_admitted)
    }

    /// Whether the voters that pass the test are a majority. During a change, they must be one of both the old and the new voters.
    pub(super) fn is_majority(&self, passes: impl Fn(NodeId) -> bool) -> bool {
        is_majority(self.joint.into_iter().flatten().chain([self.voters]), |voter| passes(*voter))
    }

    /// Whether the node has recently read from the provider.
    pub(super) fn describes(&self, report: &Report) -> bool {
        let round_ms = self.policy.timing.reconcile_interval_ms.max(ROUND_MS);
        let proof_ms = round_ms.saturating_mul(PROOF_ROUNDS);
        !report.provider_unreachable && report.describe_ok_age_ms.is_some_and(|ms| ms <= proof_ms)
    }

    /// Whether the node can act as leader. One that may not restart gateways can still move routes.
    pub(super) fn fit(&self, report: &Report) -> bool {
        self.describes(report) && report.denied < Denied::Routes && !report.is_slow()
    }

    /// How long the leader may be silent. If its host is `Down`, only the voters' leases must end.
    fn silence_limit_ms(&self, now: MonoMs) -> u64 {
        if planted(Bug::DeadLeaderAwaited) {
            return self.silence_ms;
        }
        let soon_ms = self.vote_lease_ms.saturating_add(AGE_ERROR_MS).min(self.silence_ms);
        let heard = self.report_table.report(self.me).and_then(|own| own.leader);
        match heard {
            Some((leader, heard_ms)) if heard_ms > self.vote_lease_ms && self.is_down(leader, now) => soon_ms,
            _ => self.silence_ms,
        }
    }

    /// Whether the node runs on a gateway that is `Down`.
    fn is_down(&self, node: NodeId, now: MonoMs) -> bool {
        let Some(gateway) = self.policy.gateway_of_node(node) else { return false };
        let evidence = Evidence {
            listening_ms: self.report_table.listened_ms(now),
            voters: self.voters.clone(),
            nodes: self.report_table.facts(now),
            ..Evidence::default()
        };
        verdict::gateway(self.policy, &evidence, gateway).verdict == Verdict::Down
    }

    /// Whether fresh reports of a majority, with this node's own, say that the leader is silent.
    pub(super) fn leader_is_silent(&self, now: MonoMs) -> bool {
        // A leader that was elected a moment ago is in no report yet. A node that has heard it would vote for no other one.
        if self.leader_heard_ms.is_some_and(|ms| ms <= self.vote_lease_ms) {
            return false;
        }
        let limit_ms = self.silence_limit_ms(now);
        let says_silent = |node: NodeId| {
            let Some(report) = self.fresh(node, now) else { return false };
            let age_ms = self.report_table.age_ms(node, now).unwrap_or(0);
            match report.leader {
                None => true,
                Some((leader, _)) if leader == node => false,
                Some((_, heard_ms)) => heard_ms.saturating_add(age_ms) > limit_ms,
            }
        };
        if planted(Bug::OwnEarsOnly) {
            return says_silent(self.me);
        }
        self.is_majority(says_silent)
    }

    /// Whether the leader says that no majority answers it, while a majority could elect this node. openraft lets such a leader go on.
    /// The voters that still hear it would then vote for nobody else.
    pub(super) fn leader_is_in_a_minority(&self, now: MonoMs) -> bool {
        let unanswered = self.living_leader(now).and_then(|report| report.leader);
        unanswered.is_some_and(|(_, ms)| ms > WITHOUT_MAJORITY_MS) && self.can_be_elected(now)
    }

    /// Whether this node has voted within this time, and has heard no leader since. A new election would depose the winner.
    pub(super) fn awaits_a_winner(&self, within_ms: u64) -> bool {
        let unheard = |voted_ms| self.leader_heard_ms.is_none_or(|heard_ms| heard_ms > voted_ms);
        self.voted_ms.is_some_and(|ms| ms < within_ms && unheard(ms))
    }

    /// The report of a voter that can vote for this node. Voters with a longer log refuse, and those that are unreachable don't answer.
    fn can_vote(&self, voter: NodeId, now: MonoMs) -> Option<&Report> {
        self.fresh(voter, now).filter(|report| report.last_log <= self.last_log)
    }

    /// Whether a majority can vote for this node. Without these votes, it would only disturb the election of another node.
    pub(super) fn can_be_elected(&self, now: MonoMs) -> bool {
        self.is_majority(|voter| self.can_vote(voter, now).is_some())
    }

    /// How long an election takes in addition, because a voter with a slow disk must store its vote. Without need for such a voter, nobody
    /// waits for it: the other candidate might have a shorter log, and always be ahead by one term.
    ///
    /// Reports are passed on, so a fast voter may be heard although no request reaches it. So when the leader has been silent for longer
    /// than an election takes, the slow voters count as needed.
    pub(super) fn votes_take_ms(&self, silent_ms: u64, now: MonoMs) -> u64 {
        // Its reports are heard, but Raft's messages don't come through: neither would its vote.
        let believes_to_lead = |report: &Report| report.leader.is_some_and(|(it, _)| it == report.node);
        let is_fast = |report: &Report| report.disk_slow_ms.is_none() && !believes_to_lead(report);
        if self.is_majority(|voter| self.can_vote(voter, now).is_some_and(is_fast))
            && silent_ms < ELECTION_ENDS_MS
        {
            return 0;
        }
        let slow_ms = self.voters.iter().filter_map(|voter| self.can_vote(*voter, now)?.disk_slow_ms).max();
        slow_ms.map_or(0, |ms| ms.saturating_mul(VOTE_WRITES).min(ELECTION_ENDS_MS))
    }

    /// How long this node waits for better candidates.
    pub(super) fn delay_ms(&self, now: MonoMs) -> u64 {
        let fit = self.fresh(self.me, now).is_some_and(|report| self.fit(report));
        let witness = self.policy.is_witness(self.me);
        let rank = match (fit, witness) {
            (true, true) => 0,
            (true, false) => 1,
            // In the end every node that hears a majority: a leader that can't make calls can still decide and explain.
            (false, _) => 5,
        };
        let alike = |voter: &&NodeId| self.policy.is_witness(**voter) == witness;
        let place = self.voters.iter().filter(alike).position(|voter| *voter == self.me).unwrap_or(0) as u64;
        let hand_over_ms = match self.successor(now) {
            Some(successor) if successor != self.me => SUCCESSOR_FIRST_MS,
            _ if self.living_leader(now).is_some() => HAND_OVER_MS,
            _ => 0,
        };
        rank * RANK_STEP_MS + place * STAGGER_MS + hand_over_ms
    }

    /// The node to which a leader is transferring the leadership. It may have stepped down already, before its successor has all
    /// votes that it needs. A transfer that has succeeded is still reported for a moment, and does not count.
    fn successor(&self, now: MonoMs) -> Option<NodeId> {
        self.voters.iter().find_map(|voter| {
            let report = self.fresh(*voter, now)?;
            report.handing_over_to.filter(|to| report.leader.is_none_or(|(leader, _)| leader != *to))
        })
    }

    /// The fresh report of the leader that this node knows, if that node still says that it leads.
    fn living_leader(&self, now: MonoMs) -> Option<&Report> {
        let (believed, _) = self.fresh(self.me, now)?.leader?;
        self.fresh(believed, now).filter(|report| report.leader.is_some_and(|(it, _)| it == believed))
    }
}
