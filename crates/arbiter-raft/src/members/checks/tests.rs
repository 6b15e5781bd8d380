//! Tests each reason for which a membership change is refused.

use super::*;
use crate::view::{RaftView, Role, Standing};
use arbiter_core::ids::{Epoch, Incarnation, IntentId, LogIndex, Term};
use arbiter_core::state::{Member, RestartLock};
use arbiter_core::time::LogMs;
use arbiter_reference::{gateway, instance, without_probes};
use std::collections::BTreeMap;

fn ids<const N: usize>(ids: [u64; N]) -> BTreeSet<NodeId> {
    ids.map(NodeId).into()
}

/// Node 1 is the leader of nodes 2 and 3. Node 4 is a learner.
fn view() -> RaftView {
    RaftView {
        id: NodeId(1),
        incarnation: Incarnation(11),
        standing: Standing::Member,
        term: Term(1),
        role: Role::Leader,
        leader: Some(NodeId(1)),
        last_log: LogIndex(500),
        committed: LogIndex(500),
        applied: LogIndex(500),
        snapshot: LogIndex(0),
        voters: ids([1, 2, 3]),
        learners: ids([4]),
        addresses: BTreeMap::new(),
        joint: None,
        millis_since_quorum_ack: None,
        lag: BTreeMap::from([(NodeId(2), Some(0)), (NodeId(3), Some(0)), (NodeId(4), Some(7))]),
        lacking: BTreeMap::new(),
        fatal: None,
    }
}

fn state() -> ClusterState {
    let mut state = ClusterState::default();
    for node in 1..=4 {
        state.members.insert(NodeId(node), Member::with(Incarnation(node * 11)));
    }
    state.members.insert(NodeId(9), Member { place: Membership::Removed, ..Member::default() });
    state
}

fn checked(
    view: &RaftView,
    state: &ClusterState,
    heard: BTreeSet<NodeId>,
    node: u64,
    step: MemberStep,
) -> String {
    let check = MemberCheck { view, state, storing: heard.clone(), heard, max_lag: 200 };
    check.check(NodeId(node), step).map_or_else(|error| error.to_string(), |()| "yes".to_owned())
}

#[test]
fn allowed_changes_pass_the_check() {
    let all = || ids([2, 3, 4]);
    for (node, step) in
        [(5, MemberStep::Add), (4, MemberStep::Promote), (4, MemberStep::Remove), (3, MemberStep::Remove)]
    {
        assert_eq!(checked(&view(), &state(), all(), node, step), "yes", "{node} {step:?}");
    }
    // A dead learner can be removed. An unfinished removal can be completed.
    assert_eq!(checked(&view(), &state(), ids([2, 3]), 4, MemberStep::Remove), "yes");
    let mut halfway = state();
    halfway.members.insert(NodeId(5), Member { place: Membership::Leaving, ..Member::with(Incarnation(5)) });
    assert_eq!(checked(&view(), &halfway, all(), 5, MemberStep::Remove), "yes");
    // One of three voters is dead and can be removed: the other two are a majority of two.
    assert_eq!(checked(&view(), &state(), ids([2]), 3, MemberStep::Remove), "yes");
}

#[test]
fn a_leader_that_was_removed_changes_no_members() {
    let removed = RaftView { voters: ids([2, 3]), ..view() };
    assert_eq!(
        checked(&removed, &state(), ids([2, 3, 4]), 4, MemberStep::Promote),
        "this node does not lead"
    );
}

#[test]
fn each_refusal_gives_the_reason() {
    let all = || ids([2, 3, 4]);
    let refused = |node, step| checked(&view(), &state(), all(), node, step);
    assert_eq!(refused(2, MemberStep::Add), "node 2 is already a voter");
    assert_eq!(refused(4, MemberStep::Add), "node 4 is already a learner");
    assert_eq!(refused(2, MemberStep::Promote), "node 2 is already a voter");
    assert_eq!(refused(5, MemberStep::Promote), "node 5 is not a member of the cluster");
    assert_eq!(refused(5, MemberStep::Remove), "node 5 is not a member of the cluster");
    for step in [MemberStep::Add, MemberStep::Promote, MemberStep::Remove] {
        assert!(refused(9, step).contains("its id is never used again"), "{}", refused(9, step));
    }
    assert!(refused(1, MemberStep::Remove).contains("transfer the leadership first"));
}

#[test]
fn a_learner_must_have_joined_and_caught_up_and_must_answer() {
    let mut unborn = state();
    unborn.members.insert(NodeId(4), Member::default());
    let said = checked(&view(), &unborn, ids([2, 3]), 4, MemberStep::Promote);
    assert!(said.contains("has not joined yet"), "{said}");
    for (lag, words) in [
        (Some(201), "it lacks 201 entries, 200 are allowed"),
        (None, "its position in the log is not known yet"),
    ] {
        let mut view = view();
        view.lag.insert(NodeId(4), lag);
        let said = checked(&view, &state(), ids([2, 3, 4]), 4, MemberStep::Promote);
        assert!(said.contains(words), "{said}");
    }
    assert_eq!(
        checked(&view(), &state(), ids([2, 3]), 4, MemberStep::Promote),
        "node 4 does not answer the leader"
    );
}

#[test]
fn a_change_that_would_lose_the_majority_is_refused_and_names_the_silent_voters() {
    // Node 3 is dead. Without node 2 there would be no majority.
    let said = checked(&view(), &state(), ids([2, 4]), 2, MemberStep::Remove);
    assert!(
        said.contains("2 of 2 voters would be needed") && said.contains("Bring back node 3 first"),
        "{said}"
    );
    // Two of three voters are dead, so there is no majority. Another voter would not change that.
    let mut two = view();
    two.voters = ids([1, 2, 3]);
    let said = checked(&two, &state(), ids([4]), 4, MemberStep::Promote);
    assert!(
        said.contains("3 of 4 voters would be needed") && said.contains("Bring back node 2, node 3 first"),
        "{said}"
    );
    let mut alone = view();
    alone.voters = ids([1]);
    assert_eq!(checked(&alone, &state(), ids([4]), 1, MemberStep::Remove), "node 1 is the only voter");
}

#[test]
fn only_one_change_at_a_time_is_allowed() {
    let mut joint = view();
    joint.joint = Some([ids([1, 2, 3]), ids([1, 2, 3, 4])]);
    for (node, step) in [(5, MemberStep::Add), (4, MemberStep::Promote), (3, MemberStep::Remove)] {
        assert!(checked(&joint, &state(), ids([2, 3, 4]), node, step).contains("is in progress"));
    }
}

#[test]
fn a_voter_that_answers_but_stores_nothing_does_not_count_for_the_majority() {
    let (view, state) = (view(), state());
    let with =
        |storing| MemberCheck { view: &view, state: &state, heard: ids([2, 3, 4]), storing, max_lag: 200 };
    let said = with(ids([2, 4])).check(NodeId(2), MemberStep::Remove).unwrap_err().to_string();
    assert!(said.contains("Bring back node 3 first"), "{said}");
    assert_eq!(with(ids([2, 4])).check(NodeId(3), MemberStep::Remove), Ok(()));
}

fn replaced(
    view: &RaftView,
    state: &ClusterState,
    storing: BTreeSet<NodeId>,
    node: u64,
) -> Result<(), MemberError> {
    MemberCheck { view, state, heard: storing.clone(), storing, max_lag: 200 }.replace(NodeId(node))
}

#[test]
fn a_disk_is_not_replaced_if_the_others_are_no_majority() {
    let (view, state) = (view(), state());
    assert_eq!(replaced(&view, &state, ids([2, 3]), 2), Ok(()));
    assert_eq!(
        replaced(&view, &state, ids([2]), 3),
        Ok(()),
        "its disk is lost, and the others are a majority"
    );
    assert_eq!(replaced(&view, &state, ids([2]), 4), Ok(()), "a learner does not vote");
    let said = replaced(&view, &state, ids([2]), 2).unwrap_err().to_string();
    assert!(
        said.contains("2 of 3 voters would be needed") && said.contains("Bring back node 3 first"),
        "{said}"
    );
}

#[test]
fn no_disk_of_one_or_two_voters_is_replaced() {
    for (voters, node) in [(ids([1]), 1), (ids([1, 2]), 1), (ids([1, 2]), 2)] {
        let view = RaftView { voters, ..view() };
        assert_eq!(replaced(&view, &state(), ids([2, 3]), node), Err(MemberError::Needed(NodeId(node))));
    }
}

#[test]
fn a_voter_without_a_recorded_disk_does_not_count_although_it_still_answers() {
    let mut state = state();
    state.members.insert(NodeId(3), Member::default());
    let missing = vec![NodeId(3)];
    assert_eq!(
        replaced(&view(), &state, ids([2, 3]), 2),
        Err(MemberError::Quorum { voters: 3, needed: 2, missing })
    );
    assert!(checked(&view(), &state, ids([2, 3]), 2, MemberStep::Remove).contains("Bring back node 3 first"));
    assert_eq!(replaced(&view(), &state, ids([2, 3]), 3), Ok(()), "the command can be repeated");
}

#[test]
fn a_voter_that_the_cluster_stops_does_not_count_until_it_is_started() {
    let removal_with = |start_acked| {
        let mut state = state();
        state.policy = without_probes().into();
        state.slot = Some(RestartLock {
            gateway: gateway(2),
            instance: instance(2),
            opened: LogMs(0),
            stop: (IntentId { epoch: Epoch(1), number: 1 }, LogMs(0)),
            stop_end: None,
            earlier: None,
            unanswered: None,
            attempts: 1,
            start: None,
            start_acked,
            before: None,
        });
        checked(&view(), &state, ids([2, 3, 4]), 3, MemberStep::Remove)
    };

    let refusal = removal_with(None);
    assert!(refusal.contains("Bring back node 2 first"), "{refusal}");
    assert_eq!(removal_with(Some(LogMs(1))), "yes");
}
