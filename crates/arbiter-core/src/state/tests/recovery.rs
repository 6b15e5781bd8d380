use super::{failing_over, waits_before};
use crate::command::{Applied, Cause, Command, MemberStep, Outcome, Refusal};
use crate::evidence::{Evidence, InstanceState, Verdict};
use crate::fixture::{Cluster, eni, set, start, stop};
use crate::ids::{ClusterId, Epoch, Incarnation, NodeId};
use crate::rules::proves;
use crate::state::{ClusterState, Event, Membership, RECOVERY_GAP};

#[test]
fn a_recovered_state_has_a_new_cluster_id_and_one_member() {
    proves("recovery.new-cluster");
    let mut cluster = Cluster::reference();
    let before = cluster.state.clone();
    cluster.recovered_on(1);
    let state = &cluster.state;
    assert_eq!(state.cluster_id, Some("c-2".into()));
    assert!(state.succeeds(&"c-1".into()) && !state.succeeds(&"c-2".into()));
    assert_eq!(state.remaining().collect::<Vec<_>>(), [NodeId(1)]);
    assert_eq!(state.members[&NodeId(1)].incarnation, Some(Incarnation(201)));
    assert_eq!((&state.policy, state.policy_version), (&before.policy, before.policy_version));
    assert_eq!((&state.assignments, &state.overrides), (&before.assignments, &before.overrides));
    let said = state.history.iter().rev().find_map(|entry| match &entry.event {
        Event::Recovered { by, node, predecessor, last, without, .. } => {
            Some((by.clone(), *node, predecessor.clone(), *last, without.clone(), entry.index))
        }
        _ => None,
    });
    let (last, without) = (before.applied.index, vec![NodeId(2), NodeId(3)]);
    let at = crate::ids::LogIndex(last.0 + RECOVERY_GAP);
    assert_eq!(said, Some(("ops".to_owned(), NodeId(1), "c-1".into(), last, without, at)));
    let text = serde_json::to_string(state).unwrap();
    assert_eq!(serde_json::from_str::<ClusterState>(&text).unwrap(), *state);
}

#[test]
fn a_state_that_an_older_version_wrote_has_no_predecessors() {
    let mut stored = serde_json::to_value(&Cluster::reference().state).unwrap();
    assert!(stored.as_object_mut().unwrap().remove("predecessors").is_some());
    assert_eq!(
        serde_json::from_str::<ClusterState>(&stored.to_string()).unwrap(),
        Cluster::reference().state
    );
}

#[test]
fn unsettled_calls_of_the_dead_leader_are_waited_for_after_a_recovery() {
    proves("recovery.doubts-stay");
    let (mut cluster, evidence, id) = failing_over();
    let old = cluster.state.tenure.epoch;
    let epoch = cluster.recovered_on(1);
    assert!(epoch > Epoch(old.0 + RECOVERY_GAP), "no epoch that the dead may have had comes again");
    assert_eq!(cluster.state.unsettled[&id].intent.id.epoch, old);
    // An intent with another target waits for it, however old the new cluster is.
    let wait_ms = cluster.state.policy.timing.takeover_wait_ms();
    cluster.after(10 * wait_ms);
    let back = evidence.clone().tunnel_down(2, 500).tunnel(1, Verdict::Up, 90_000);
    let refused = cluster.intends(set(1, Some(eni(2)), 1), Cause::Failover, &back);
    assert_eq!(refused, Err(Refusal::Unsettled(id)));
    for (known_ms, settles) in [(0, false), (wait_ms, false), (wait_ms + 1, true)] {
        cluster.known_for_ms.insert(id, known_ms);
        assert_eq!(cluster.plan(&evidence).settle, if settles { vec![id] } else { vec![] }, "{known_ms}");
    }
    assert_eq!(cluster.settles(vec![id]), Applied::Accepted);
}

#[test]
fn a_recovered_cluster_waits_for_unknown_calls() {
    proves("recovery.waits");
    let mut cluster = Cluster::reference();
    cluster.recovered_on(1);
    let evidence = Evidence::healthy(&cluster.state.policy).tunnel_down(1, 500);
    waits_before(&mut cluster, &evidence, set(1, Some(eni(1)), 2), Cause::Failover);
}

#[test]
fn a_recovered_cluster_also_waits_before_it_starts_a_gateway() {
    proves("recovery.waits");
    let mut cluster = Cluster::reference();
    let dead = Evidence::healthy(&cluster.state.policy).dead(1, 500_000);
    cluster.does(&dead);
    let dead = dead.points_at(1, 2);
    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    cluster.ended(id, Outcome::Done);
    cluster.recovered_on(2);
    let stopped = dead.instance(1, InstanceState::Stopped, 1_000);
    waits_before(&mut cluster, &stopped, start(1), Cause::StartOwed);
}

#[test]
fn a_single_voter_never_declares_a_gateway_down() {
    proves("gateway.one-observer-never-condemns");
    let mut cluster = Cluster::reference();
    cluster.recovered_on(1);
    cluster.after(cluster.state.first_wait_ms());
    let mut dead = Evidence::healthy(&cluster.state.policy).dead(2, 500_000);
    dead.voters = [NodeId(1)].into();
    // As always, `unknown_grace` applies to a path that is `Unknown`.
    let actions = cluster.plan(&dead).actions;
    assert!(actions.iter().all(|planned| planned.cause == Cause::UnknownGrace), "{actions:?}");
    for (action, cause) in [(set(2, Some(eni(2)), 1), Cause::Failover), (stop(2), Cause::Remediate)] {
        let refused = cluster.intends(action, cause, &dead);
        assert!(matches!(refused, Err(Refusal::Unsupported(_))), "{refused:?}");
    }
    let off = dead.instance(2, InstanceState::Stopped, 500_000);
    assert_eq!(cluster.action_for(2, &off).map(|(_, cause)| cause), Some(Cause::Failover));
}

#[test]
fn those_left_behind_can_be_added_again_and_those_removed_before_cannot() {
    let mut cluster = Cluster::reference();
    let step = |node, step| Command::Member { node: NodeId(node), step, by: "ops".to_owned() };
    cluster.applies(step(3, MemberStep::Remove));
    cluster.applies(step(3, MemberStep::Removed));
    cluster.recovered_on(1);
    assert_eq!(cluster.state.members[&NodeId(3)].place, Membership::Removed);
    assert_eq!(
        cluster.apply(step(3, MemberStep::Add)),
        Applied::Refused(Refusal::Removed { node: NodeId(3) })
    );
    cluster.applies(step(2, MemberStep::Add));
    cluster.applies(Command::Admit { node: NodeId(2), incarnation: Incarnation(302) });
    assert_eq!(cluster.state.members[&NodeId(2)].incarnation, Some(Incarnation(302)));
}

#[test]
fn the_number_of_remembered_predecessors_is_limited() {
    let mut cluster = Cluster::reference();
    for _ in 0..100 {
        cluster.recovered_on(1);
    }
    assert_eq!(cluster.state.predecessors.len(), 16);
    assert!(cluster.state.succeeds(&ClusterId::from("c-2")));
}
