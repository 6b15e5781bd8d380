//! Which node calls an election, and which one gets the leadership.

mod duties;
mod slow_votes;
mod witnesses;

use super::standing::{SUCCESSOR_FIRST_MS, VOTE_WRITES, WITHOUT_MAJORITY_MS};
use super::*;
use crate::evidence::{Ending, Verdict};
use crate::ids::{GatewayId, LogIndex, Term};
use crate::policy::{Gateway, NodePolicy, Policy};
use crate::report::{Denied, LogEnd, ReportTable, ReportedProbe};
use crate::rules::proves;
use std::collections::BTreeSet;

const SILENCE_MS: u64 = 900;
const VOTE_LEASE_MS: u64 = 300;

/// Nodes 1 and 2 are gateways, 3 is the witness.
struct Cluster {
    policy: Policy,
    voters: BTreeSet<NodeId>,
    joint: Option<[BTreeSet<NodeId>; 2]>,
    views: BTreeMap<NodeId, Report>,
    cut: BTreeSet<NodeId>,
    /// These nodes don't reach each other.
    apart: BTreeSet<NodeId>,
    storing: BTreeSet<NodeId>,
    failed_moves: FailedMoves,
    pictures: BTreeMap<NodeId, ReportTable>,
    candidacies: BTreeMap<NodeId, Candidacy>,
    /// The leader has no calls in progress.
    quiet: bool,
    /// An operator has given the leader its leadership.
    chosen: bool,
    /// The leader's epoch does not begin.
    without_epoch: bool,
    /// How long ago each node has heard a leader, whatever its reports say.
    hears_ms: Option<u64>,
    /// How long ago each node has stored a vote.
    voted_ms: Option<u64>,
    /// The time from the arrival of reports to a decision.
    late_ms: u64,
    now: MonoMs,
}

impl Cluster {
    fn new() -> Self {
        let node = |id| NodePolicy { id: NodeId(id), name: format!("n{id}"), zone: format!("z{id}") };
        let gateway = |id: u64| Gateway {
            id: GatewayId(format!("g{id}")),
            node: NodeId(id),
            zone: format!("z{id}"),
            instance: format!("i-{id}").as_str().into(),
            interface: format!("eni-{id}"),
            remediate: true,
            role: None,
        };
        let policy = Policy {
            nodes: (1..=3).map(node).collect(),
            gateways: (1..=2).map(gateway).collect(),
            ..Policy::default()
        };
        let ids = [NodeId(1), NodeId(2), NodeId(3)];
        let view = Report { describe_ok_age_ms: Some(100), ..Report::default() };
        Self {
            policy,
            voters: ids.into(),
            joint: None,
            views: ids.map(|id| (id, view.clone())).into(),
            cut: BTreeSet::new(),
            apart: BTreeSet::new(),
            storing: BTreeSet::new(),
            failed_moves: FailedMoves::default(),
            pictures: ids.map(|id| (id, ReportTable::new(id, id.0, MonoMs(0)))).into(),
            candidacies: ids.map(|id| (id, Candidacy::default())).into(),
            quiet: true,
            chosen: false,
            without_epoch: false,
            hears_ms: None,
            voted_ms: None,
            late_ms: 0,
            now: MonoMs(0),
        }
    }

    fn led_by(mut self, leader: u64, heard_ms: u64) -> Self {
        self.hear(leader, heard_ms);
        self
    }

    /// Sets what all nodes say about the leader from now on.
    fn hear(&mut self, leader: u64, heard_ms: u64) {
        for view in self.views.values_mut() {
            view.leader = Some((NodeId(leader), heard_ms));
        }
    }

    /// What a node observes itself.
    fn view(&mut self, node: u64) -> &mut Report {
        self.views.get_mut(&NodeId(node)).expect("known")
    }

    /// All connected nodes exchange reports for this long. Returns the first move of each.
    fn run(&mut self, ms: u64, leader: Option<u64>) -> BTreeMap<u64, (u64, Move)> {
        let mut moves = BTreeMap::new();
        for _ in 0..ms / 100 {
            self.now = self.now.plus_ms(100);
            self.exchange();
            self.exchange();
            for id in [1, 2, 3] {
                let standing = Standing {
                    me: NodeId(id),
                    policy: &self.policy,
                    report_table: &self.pictures[&NodeId(id)],
                    voters: &self.voters,
                    joint: self.joint.as_ref(),
                    silence_ms: SILENCE_MS,
                    vote_lease_ms: VOTE_LEASE_MS,
                    leader_heard_ms: self.hears_ms,
                    voted_ms: self.voted_ms,
                    last_log: self.views[&NodeId(id)].last_log,
                    leads: leader == Some(id),
                    storing: &self.storing,
                    failed_moves: &self.failed_moves,
                    without_epoch: leader == Some(id) && self.without_epoch,
                    quiet: self.quiet,
                    chosen: self.chosen,
                };
                let candidacy = self.candidacies.get_mut(&NodeId(id)).expect("known");
                let decided = candidacy.decide(&standing, self.now.plus_ms(self.late_ms));
                if decided != Move::Stay {
                    moves.entry(id).or_insert((self.now.0, decided));
                }
            }
        }
        moves
    }

    fn exchange(&mut self) {
        for (id, report_table) in &mut self.pictures {
            report_table.compose(self.views[id].clone(), self.now);
        }
        for from in [1, 2, 3].map(NodeId) {
            for to in [1, 2, 3].map(NodeId) {
                let are_apart = self.apart.contains(&from) && self.apart.contains(&to);
                if from != to && !are_apart && !self.cut.contains(&from) && !self.cut.contains(&to) {
                    let batch = self.pictures[&from].batch_for(to);
                    self.pictures.get_mut(&to).expect("known").accept(batch);
                }
            }
        }
    }
}

#[test]
fn no_election_while_a_majority_hears_the_leader() {
    proves("lead.pre-vote");
    let mut cluster = Cluster::new().led_by(3, 50);
    // Only node 1 does not hear the leader.
    cluster.view(1).leader = None;
    assert_eq!(cluster.run(10_000, Some(3)), BTreeMap::new());
}

#[test]
fn a_node_that_hears_no_other_node_calls_no_election() {
    proves("lead.pre-vote");
    let mut cluster = Cluster::new().led_by(3, SILENCE_MS + 1);
    cluster.cut.insert(NodeId(1));
    let moves = cluster.run(10_000, Some(3));
    assert!(!moves.contains_key(&1), "{moves:?}");
}

#[test]
fn the_witness_goes_first_and_a_gateway_follows_if_it_does_not() {
    proves("lead.witness-first");
    let mut cluster = Cluster::new();
    let moves = cluster.run(5_000, None);
    assert!(moves[&3].0 < moves[&1].0 && moves[&3].0 < moves[&2].0, "{moves:?}");
    let mut cluster = Cluster::new();
    cluster.cut.insert(NodeId(3));
    let moves = cluster.run(5_000, None);
    assert!(moves[&1].1 == Move::Campaign && moves[&2].1 == Move::Campaign, "{moves:?}");
    let apart_ms = moves[&2].0.abs_diff(moves[&1].0);
    assert!(apart_ms > 100, "two gateways that stand together split the votes: {moves:?}");
}

#[test]
fn a_leader_whose_host_is_dead_is_replaced_as_soon_as_votes_are_free() {
    proves("lead.dead-host-at-once");
    let silent_for = |heard_ms, host: Verdict| {
        let policy = crate::fixture::policy_with(|_| ());
        let mut cluster = Cluster { policy, ..Cluster::new() }.led_by(1, heard_ms);
        cluster.cut.insert(NodeId(1));
        for observer in [2, 3] {
            let answered_age_ms = Some(6_000);
            let says =
                ReportedProbe { state: host, for_ms: 5_000, answered_age_ms, ..ReportedProbe::default() };
            cluster.view(observer).probes.insert("gateway-1".into(), says);
        }
        cluster.run(1_000, None)
    };
    let soon_ms = VOTE_LEASE_MS + 50;
    assert_eq!(silent_for(soon_ms, Verdict::Down)[&3].1, Move::Campaign);
    assert_eq!(silent_for(soon_ms, Verdict::Up), BTreeMap::new(), "it may only be slow");
    assert_eq!(silent_for(0, Verdict::Down), BTreeMap::new(), "no vote is to be had");
}

#[test]
fn a_node_that_a_majority_would_refuse_calls_no_election() {
    proves("lead.never-with-a-shorter-log");
    let log_ends = |ends: [(u64, u64, u64); 3]| {
        let mut cluster = Cluster::new();
        for (node, (term, leader, index)) in (1..).zip(ends) {
            let last_log = LogEnd { term: Term(term), leader: NodeId(leader), index: LogIndex(index) };
            cluster.view(node).last_log = last_log;
        }
        cluster
    };
    let candidates = |mut cluster: Cluster| cluster.run(5_000, None).into_keys().collect::<Vec<_>>();
    assert_eq!(candidates(log_ends([(4, 1, 9), (4, 1, 9), (4, 1, 8)])), [1, 2], "the witness lacks an entry");
    assert_eq!(
        candidates(log_ends([(4, 1, 9), (5, 1, 7), (5, 2, 7)])),
        [2, 3],
        "a later leader decides, not the number of entries"
    );
    // Nobody waits for a node that is unreachable, even if its log was the longest. Of the two others, each needs the vote of the other.
    let mut cluster = log_ends([(4, 1, 9), (4, 1, 7), (4, 1, 8)]);
    cluster.cut.insert(NodeId(1));
    assert_eq!(candidates(cluster), [3]);
    // The witness has lost its disk. So node 2 has a vote only if node 1 gives it, whose log is longer.
    let with_lost_disk = || {
        let mut cluster = log_ends([(4, 1, 9), (4, 1, 8), (0, 0, 0)]);
        cluster.view(3).not_admitted = true;
        cluster
    };
    assert_eq!(candidates(with_lost_disk()), [1]);
    let mut cluster = with_lost_disk();
    cluster.cut.insert(NodeId(1));
    assert_eq!(candidates(cluster), [0; 0], "there is no majority");
    // The witness is being removed. Node 2 would get a majority of the old voters, but not of the new ones.
    let mut cluster = log_ends([(4, 1, 9), (4, 1, 8), (4, 1, 8)]);
    cluster.joint = Some([cluster.voters.clone(), [NodeId(1), NodeId(2)].into()]);
    assert_eq!(candidates(cluster), [1]);
}

#[test]
fn a_leader_that_no_majority_answers_is_replaced_although_it_is_heard() {
    proves("lead.pre-vote");
    let moves = |unanswered_ms, cut: &[u64]| {
        let mut cluster = Cluster { hears_ms: Some(50), ..Cluster::new().led_by(3, 50) };
        cluster.view(3).leader = Some((NodeId(3), unanswered_ms));
        for node in [1, 2, 3] {
            cluster.view(node).last_log.index = LogIndex(if node == 3 { 9 } else { 8 });
        }
        cluster.cut.extend(cut.iter().copied().map(NodeId));
        cluster.run(5_000, Some(3)).remove(&1).map(|(_, decided)| decided)
    };
    assert_eq!(moves(WITHOUT_MAJORITY_MS, &[]), None);
    assert_eq!(moves(WITHOUT_MAJORITY_MS + 1, &[]), Some(Move::Campaign));
    assert_eq!(moves(WITHOUT_MAJORITY_MS + 1, &[2]), None, "nobody else has a majority either");
}

#[test]
fn a_witness_with_a_shorter_log_does_not_keep_the_other_from_leading_for_ever() {
    proves("lead.witness-first");
    // Raft's rule for votes: node 2 has the longer log, so it refuses the witness without noting its term.
    let mut cluster = Cluster::new();
    cluster.cut.insert(NodeId(1));
    let (mut of_two, mut of_witness) = ((0, 2), (0, 3));
    for _ in 0..100 {
        let moves = cluster.run(100, None);
        if moves.contains_key(&3) {
            of_witness = (of_witness.0 + 1, 3);
        }
        if moves.contains_key(&2) {
            of_two = (of_two.0 + 1, 2);
            if of_two > of_witness {
                return;
            }
            of_two = of_witness;
        }
    }
    panic!("nobody leads after ten seconds: {of_two:?}, {of_witness:?}");
}

#[test]
fn no_node_calls_an_election_during_a_leadership_transfer() {
    proves("lead.witness-first");
    let busy = |ms| Cluster { quiet: false, ..Cluster::new().led_by(1, ms) };
    let silent_for = |ms| busy(ms).run(900, Some(1));
    assert_eq!(silent_for(SILENCE_MS + 1), BTreeMap::new(), "it lives, and is silent on purpose");
    let mut cluster = Cluster::new().led_by(1, SILENCE_MS + 1);
    assert_eq!(cluster.run(3_000, Some(1))[&3].1, Move::Campaign, "but not for ever");
    let mut cluster = Cluster::new().led_by(1, SILENCE_MS + 1);
    cluster.cut.insert(NodeId(1));
    assert_eq!(cluster.run(900, None)[&3].1, Move::Campaign, "a dead one is not waited for");
}

#[test]
fn a_replaced_leader_does_not_call_an_election_against_its_successor() {
    let mut cluster = Cluster::new().led_by(3, 50);
    cluster.run(1_000, Some(3));
    // It has voted for a successor that no node has heard yet.
    cluster.views.values_mut().for_each(|view| view.leader = None);
    let moves = cluster.run(RANK_STEP_MS - 100, None);
    assert!(!moves.contains_key(&3), "{moves:?}");
    cluster.hear(1, 50);
    assert_eq!(cluster.run(10_000, Some(1)).get(&3), None);
    // The next silence causes no election.
    cluster.views.values_mut().for_each(|view| view.leader = None);
    let now = cluster.now;
    assert_eq!(cluster.run(1_000, None)[&3], (now.0 + 100, Move::Campaign));
}

#[test]
fn other_nodes_wait_for_the_named_successor() {
    proves("lead.successor-first");
    let handing_to_2 = || {
        let mut cluster = Cluster::new().led_by(1, SILENCE_MS + 1);
        cluster.view(1).handing_over_to = Some(NodeId(2));
        cluster
    };
    let moves = handing_to_2().run(5_000, Some(1));
    assert_eq!((moves[&2].1, moves[&3].1), (Move::Campaign, Move::Campaign), "in the end anybody may stand");
    assert!(moves[&2].0 < SUCCESSOR_FIRST_MS, "it need not wait for the call: {moves:?}");
    assert!(moves[&3].0 > SUCCESSOR_FIRST_MS, "the witness stands back, though it would go first: {moves:?}");
    // The report of a leader that has failed itself does not count.
    let mut cluster = handing_to_2();
    cluster.exchange();
    cluster.cut.insert(NodeId(1));
    assert_eq!(cluster.run(900, None).get(&3).map(|(_, it)| *it), Some(Move::Campaign));
}

#[test]
fn other_nodes_wait_for_the_successor_also_when_the_old_leader_has_stepped_down() {
    proves("lead.successor-first");
    let mut cluster = Cluster::new();
    cluster.view(3).handing_over_to = Some(NodeId(2));
    let moves = cluster.run(5_000, None);
    assert!(moves[&2].0 < SUCCESSOR_FIRST_MS, "{moves:?}");
    assert!(moves[&1].0 > SUCCESSOR_FIRST_MS && moves[&3].0 > SUCCESSOR_FIRST_MS, "{moves:?}");
}

#[test]
fn nobody_waits_for_a_successor_that_has_led_already() {
    let mut cluster = Cluster::new().led_by(2, SILENCE_MS + 1);
    cluster.view(1).handing_over_to = Some(NodeId(2));
    cluster.cut.insert(NodeId(2));
    assert_eq!(cluster.run(900, None).get(&3).map(|(_, it)| *it), Some(Move::Campaign));
}

#[test]
fn a_node_that_cannot_read_from_the_provider_is_the_last_candidate() {
    proves("lead.failing-describe-last");
    let mut cluster = Cluster::new();
    cluster.view(3).provider_unreachable = true;
    let moves = cluster.run(8_000, None);
    assert!(moves[&1].0 < moves[&3].0 && moves[&2].0 < moves[&3].0, "{moves:?}");
}

#[test]
fn a_successful_read_counts_for_three_intervals_of_any_length() {
    proves("lead.failing-describe-last");
    // The witness is the first candidate if its last successful read still counts, and the last one otherwise.
    let witness_is_first = |reconcile_interval_ms: u64, age_ms: u64| {
        let mut cluster = Cluster::new();
        cluster.policy.timing.reconcile_interval_ms = reconcile_interval_ms;
        cluster.view(3).describe_ok_age_ms = Some(age_ms);
        let moves = cluster.run(8_000, None);
        moves[&3].0 < moves[&1].0 && moves[&3].0 < moves[&2].0
    };
    for (interval_ms, proof_ms) in [(60_000, 180_000), (10_000, 30_000), (1_000, 30_000)] {
        assert!(witness_is_first(interval_ms, proof_ms), "{interval_ms} ms");
        assert!(!witness_is_first(interval_ms, proof_ms + 1), "{interval_ms} ms");
    }
}

#[test]
fn a_leader_that_can_not_reach_the_provider_transfers_the_leadership_to_a_node_that_can() {
    proves("lead.handover-when-unreachable");
    let mut cluster = Cluster::new().led_by(3, 0);
    cluster.view(3).provider_unreachable = true;
    cluster.view(1).describe_ok_age_ms = None;
    let moves = cluster.run(10_000, Some(3));
    assert_eq!(moves[&3].1, Move::HandOver(NodeId(2)));
    // If no node reaches the provider, the leader stays: it can still decide and explain.
    let mut cluster = Cluster::new().led_by(3, 0);
    for view in cluster.views.values_mut() {
        view.provider_unreachable = true;
    }
    assert_eq!(cluster.run(10_000, Some(3)), BTreeMap::new());
}

#[test]
fn a_node_with_a_slow_disk_is_the_last_candidate() {
    proves("lead.slow-disk-last");
    let mut cluster = Cluster::new();
    cluster.view(3).disk_slow_ms = Some(1_000);
    let moves = cluster.run(8_000, None);
    assert!(moves[&1].0 < moves[&3].0 && moves[&2].0 < moves[&3].0, "{moves:?}");
}

#[test]
fn a_leader_with_a_slow_disk_transfers_the_leadership_to_a_node_with_a_fast_disk() {
    proves("lead.slow-disk-last");
    let slow = |nodes: &[u64]| {
        let mut cluster = Cluster::new().led_by(1, 0);
        for node in nodes {
            cluster.view(*node).disk_slow_ms = Some(3_000);
        }
        cluster
    };
    assert_eq!(slow(&[1]).run(10_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
    assert_eq!(slow(&[1, 3]).run(10_000, Some(1))[&1].1, Move::HandOver(NodeId(2)));
    assert_eq!(slow(&[1, 2, 3]).run(10_000, Some(1)), BTreeMap::new(), "nobody is better");
    // A leader that can't reach the provider is worse than a slow one.
    let mut cluster = slow(&[2, 3]);
    cluster.view(1).provider_unreachable = true;
    assert_eq!(cluster.run(10_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
    let mut cluster = slow(&[3]);
    cluster.view(1).provider_unreachable = true;
    assert_eq!(cluster.run(10_000, Some(1))[&1].1, Move::HandOver(NodeId(2)), "and a quick one is of most");
}

#[test]
fn a_leader_that_mostly_stands_still_finds_a_successor_although_it_handles_reports_late() {
    proves("lead.slow-disk-last");
    let mut cluster = Cluster::new().led_by(1, 0);
    cluster.late_ms = cluster.policy.timing.report_stale_after_ms + 50;
    assert_eq!(cluster.run(10_000, Some(1)), BTreeMap::new(), "nobody is heard");
    cluster.view(1).stalled_ms = Some(1_500);
    assert_eq!(cluster.run(10_000, Some(1))[&1].1, Move::HandOver(NodeId(3)));
}

#[test]
fn a_node_that_hears_a_new_leader_calls_no_election() {
    proves("lead.pre-vote");
    let mut cluster = Cluster::new().led_by(1, 10_000);
    cluster.view(1).leader = None;
    cluster.hears_ms = Some(VOTE_LEASE_MS);
    assert_eq!(cluster.run(5_000, None), BTreeMap::new());
    cluster.hears_ms = Some(VOTE_LEASE_MS + 1);
    assert!(!cluster.run(5_000, None).is_empty());
}

#[test]
fn throttling_causes_no_leadership_transfer() {
    proves("lead.never-for-throttling");
    let mut cluster = Cluster::new().led_by(1, 0);
    // A throttled leader reports neither a successful read nor an unreachable provider.
    cluster.view(1).describe_ok_age_ms = None;
    cluster.view(3).describe_ok_age_ms = None;
    assert_eq!(cluster.run(60_000, Some(1)), BTreeMap::new());
}

#[test]
fn a_leader_whose_end_is_announced_finishes_its_trials_before_it_hands_over() {
    let mut cluster = Cluster { quiet: false, ..Cluster::new().led_by(3, 50) };
    cluster.view(3).notice = Some(crate::command::Notice::Spot);
    assert_eq!(cluster.run(10_000, Some(3)), BTreeMap::new());

    cluster.quiet = true;
    assert_eq!(cluster.run(100, Some(3))[&3].1, Move::HandOver(NodeId(1)));
}
