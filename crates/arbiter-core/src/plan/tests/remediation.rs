//! When a dead gateway is stopped, and when it is not.

use super::reference;
use crate::command::{Action, Cause, Refusal};
use crate::evidence::Verdict::{Down, Unknown, Up};
use crate::evidence::{Ending, Evidence, InstanceState};
use crate::fixture::{Cluster, LONG_MS, eni, gateway, no_answer, policy_with, stop};
use crate::health::Code;
use crate::ids::NodeId;
use crate::rules::proves;

/// Gateway 1 has been dead for this long, and its route has moved.
fn dead(for_ms: u64) -> (Cluster, Evidence) {
    let (mut cluster, healthy) = reference();
    let dead = healthy.dead(1, for_ms);
    let moved = cluster.does(&dead.clone().dead(1, 1_000));
    assert_eq!(moved.len(), 1);
    (cluster, dead.points_at(1, 2))
}

fn plans_stop(cluster: &Cluster, evidence: &Evidence) -> bool {
    cluster.plan(evidence).actions.iter().any(|planned| planned.action == stop(1))
}

/// The stop is neither planned nor accepted, and the alarm gives this reason.
fn held(cluster: &mut Cluster, evidence: &Evidence, why: &str) {
    not_yet(cluster, evidence, Code::RemediationHeld, why);
}

fn not_yet(cluster: &mut Cluster, evidence: &Evidence, code: Code, why: &str) {
    let plan = cluster.plan(evidence);
    assert!(!plan.actions.iter().any(|planned| matches!(planned.action, Action::Stop { .. })), "{why}");
    let told = plan.alarms.iter().filter(|alarm| alarm.code == code);
    assert!(told.clone().any(|alarm| alarm.detail.contains(why)), "{why}: {:?}", told.collect::<Vec<_>>());
    let refused = cluster.intends(stop(1), Cause::Remediate, evidence);
    assert!(refused.is_err(), "{why}");
}

#[test]
fn only_a_gateway_that_was_down_for_long_enough_is_stopped() {
    proves("remediate.after-down-long-enough");
    let (mut cluster, evidence) = dead(119_999);
    not_yet(&mut cluster, &evidence, Code::RemediationDue, "it is stopped and started after 2m00s");
    assert!(!cluster.plan(&evidence).alarms(Code::RemediationHeld), "nothing holds it");
    let evidence = evidence.dead(1, 120_000);
    let planned = cluster.only_action(&evidence);
    assert_eq!((planned.action.clone(), planned.cause), (stop(1), Cause::Remediate));
    assert!(cluster.grants(&planned, &evidence).is_ok());
    // A gateway that is only Unknown is not stopped either, however long that lasts.
    let (mut cluster, evidence) = dead(LONG_MS);
    let unsure = evidence.says(3, "gateway-1", Unknown, LONG_MS);
    assert!(!plans_stop(&cluster, &unsure));
    assert!(cluster.intends(stop(1), Cause::Remediate, &unsure).is_err());
}

#[test]
fn a_gateway_that_a_majority_or_its_own_node_can_see_is_never_stopped() {
    proves("remediate.after-down-long-enough");
    let (mut cluster, evidence) = dead(LONG_MS);
    let seen = [
        evidence.clone().silent(1, 0),
        evidence.clone().says(2, "gateway-1", Up, 9).says(3, "gateway-1", Up, 9),
        // Its host has announced its end, but still answers.
        evidence.clone().ends(1, Ending::Host).silent(1, 100),
        evidence.clone().ends(1, Ending::Host).says(2, "gateway-1", Up, 2 * LONG_MS).says(
            3,
            "gateway-1",
            Up,
            2 * LONG_MS,
        ),
    ];
    for (n, evidence) in seen.into_iter().enumerate() {
        assert!(!plans_stop(&cluster, &evidence), "{n}");
        let refused = cluster.intends(stop(1), Cause::Remediate, &evidence);
        assert!(matches!(refused, Err(Refusal::Unsupported(_))), "{n}: {refused:?}");
    }
}

#[test]
fn a_host_that_announced_its_end_and_never_came_back_is_stopped_and_started_too() {
    proves("remediate.after-down-long-enough");
    let (mut cluster, evidence) = dead(120_000);
    let hangs = evidence.ends(1, Ending::Host).says(3, "gateway-1", Unknown, 9);
    assert!(plans_stop(&cluster, &hangs));
    assert!(cluster.intends(stop(1), Cause::Remediate, &hangs).is_ok());
}

#[test]
fn an_impaired_gateway_is_stopped_after_half_the_time() {
    proves("remediate.half-when-impaired");
    let (mut cluster, mut evidence) = dead(59_999);
    evidence.host(1).impaired = true;
    not_yet(&mut cluster, &evidence, Code::RemediationDue, "after 1m00s");
    let evidence = evidence.dead(1, 60_000);
    assert!(plans_stop(&cluster, &evidence));
    assert!(cluster.intends(stop(1), Cause::Remediate, &evidence).is_ok());
}

#[test]
fn a_gateway_is_stopped_only_after_its_routes_have_moved_if_they_can() {
    proves("remediate.routes-first");
    let (mut cluster, healthy) = reference();
    let evidence = healthy.dead(1, LONG_MS);
    held(&mut cluster, &evidence, "route private-1 is still on it");
    let unsure = evidence.clone().tunnel(2, Unknown, 9);
    held(&mut cluster, &unsure, "route private-1 is still on it");
    // Its only other path is Down too, so there is nothing to wait for.
    let nowhere = evidence.clone().tunnel_down(2, 9);
    assert!(plans_stop(&cluster, &nowhere));
    let mut stays = cluster.clone();
    assert!(stays.intends(stop(1), Cause::Remediate, &nowhere).is_ok());
    cluster.does(&evidence);
    assert!(plans_stop(&cluster, &evidence.points_at(1, 2)));
}

#[test]
fn a_gateway_is_not_stopped_while_another_host_of_its_zone_is_also_silent() {
    proves("remediate.not-with-its-zone");
    const SILENT_MS: u64 = 600_000;
    let policy = policy_with(|policy| {
        let mut beside = policy.nodes[2].clone();
        (beside.id, beside.name, beside.zone) = (NodeId(4), "beside".into(), "cn-north-1a".into());
        policy.nodes.push(beside);
        policy.probes[4].observers.push(NodeId(4));
    });
    let mut cluster = Cluster::formed(&policy);
    let evidence = Evidence::healthy(&policy).dead(1, SILENT_MS).says(4, "gateway-1", Down, SILENT_MS);
    cluster.does(&evidence);
    let evidence = evidence.points_at(1, 2);
    let zone = evidence.clone().silent(4, SILENT_MS).says(2, "gateway-1", Down, SILENT_MS);
    // With four voters, two of the other three find the gateway Down. But its whole zone may have failed.
    held(&mut cluster, &zone, "beside in the same zone is silent too");
    // A node that was switched off long before says nothing about the zone, and a dead gateway does not wait for its zone for ever.
    let mut other = zone.clone();
    other.voters.remove(&NodeId(4));
    assert!(!plans_stop(&cluster, &other));
    assert!(plans_stop(&cluster, &other.clone().silent(4, SILENT_MS + 300_000)));
    let later = other.dead(1, 900_000).silent(4, 900_000);
    assert!(plans_stop(&cluster, &later.says(2, "gateway-1", Down, 900_000)));
    assert!(plans_stop(&cluster, &evidence));
    // A silent node in another zone says nothing about this zone. But without it, two of four voters would remain.
    let mut evidence = evidence.silent(2, SILENT_MS);
    held(&mut cluster, &evidence, "the cluster has no majority");
    // If it is no voter, it prevents nothing, and neither does the gateway's own node.
    evidence.voters.remove(&NodeId(2));
    assert!(plans_stop(&cluster, &evidence));
    assert!(cluster.intends(stop(1), Cause::Remediate, &evidence).is_ok());
}

#[test]
fn a_dead_gateway_is_stopped_although_the_witness_of_its_zone_was_switched_off_long_ago() {
    proves("remediate.not-with-its-zone");
    const DEAD_MS: u64 = 600_000;
    let policy = policy_with(|policy| {
        for (id, zone) in [(NodeId(4), "cn-north-1a"), (NodeId(5), "cn-north-1b")] {
            let mut witness = policy.nodes[2].clone();
            (witness.id, witness.name, witness.zone) = (id, format!("witness-{id}"), zone.into());
            policy.nodes.push(witness);
            policy.probes[4].observers.push(id);
        }
    });
    let mut cluster = Cluster::formed(&policy);
    let dead = Evidence::healthy(&policy).dead(1, DEAD_MS).says(5, "gateway-1", Down, DEAD_MS);
    cluster.does(&dead.clone().silent(4, DEAD_MS));
    let dead = dead.points_at(1, 2);
    held(&mut cluster, &dead.clone().silent(4, DEAD_MS), "witness-4 in the same zone is silent too");
    let switched_off = dead.silent(4, DEAD_MS + 3_600_000);
    assert!(plans_stop(&cluster, &switched_off));
    assert!(cluster.intends(stop(1), Cause::Remediate, &switched_off).is_ok());
}

#[test]
fn an_instance_that_would_not_survive_a_stop_is_left_alone() {
    proves("remediate.refused");
    let (mut cluster, evidence) = dead(LONG_MS);
    let mut bare = evidence.clone();
    bare.host(1).keeps_address = false;
    held(&mut cluster, &bare, "no Elastic IP");
    // The refusal is stored in the history, and must be the same on nodes of all versions.
    let words = "it has no Elastic IP: its address would change".to_owned();
    let refused = cluster.intends(stop(1), Cause::Remediate, &bare);
    assert_eq!(refused.err(), Some(Refusal::Unsupported(words)));
    let mut grouped = evidence.clone();
    grouped.host(1).auto_scaling_group = Some("asg-1".into());
    held(&mut cluster, &grouped, "Auto Scaling group `asg-1`");
    held(&mut cluster, &evidence.clone().instance(1, InstanceState::Terminated, 9), "is terminated");
    held(&mut cluster, &evidence.clone().instance(1, InstanceState::Absent, 300_000), "is terminated");
    for state in
        [InstanceState::Stopped, InstanceState::Stopping, InstanceState::Pending, InstanceState::Absent]
    {
        held(&mut cluster, &evidence.clone().instance(1, state, 200_000), "EC2 reports its instance as");
    }
    let mut blind = evidence.clone();
    blind.host(1).age_ms = 100_000;
    held(&mut cluster, &blind, "has not reported the state");
    for forbid in [
        policy_with(|policy| policy.remediation.enabled = false),
        policy_with(|policy| policy.gateways[0].remediate = false),
    ] {
        let mut cluster = Cluster::formed(&forbid);
        cluster.does(&evidence.clone().points_at(1, 1));
        held(&mut cluster, &evidence, "the policy forbids it");
    }
    assert!(plans_stop(&cluster, &evidence));
}

#[test]
fn never_the_last_gateway_that_runs() {
    proves("remediate.not-the-last-standing");
    let (mut cluster, evidence) = dead(LONG_MS);
    for state in
        [InstanceState::Stopped, InstanceState::Stopping, InstanceState::Pending, InstanceState::Terminated]
    {
        held(&mut cluster, &evidence.clone().instance(2, state, 9), "no other gateway is running");
    }
    let mut unknown = evidence.clone();
    unknown.instances.remove(&gateway(2));
    held(&mut cluster, &unknown, "no other gateway is running");
    assert!(plans_stop(&cluster, &evidence));
}

#[test]
fn a_silent_gateway_at_which_somebody_else_points_a_route_is_not_stopped() {
    proves("remediate.not-while-contested");
    let (mut cluster, evidence) = dead(120_000);
    cluster.after(120_000);
    let diverted = evidence.clone().points_to(1, Some(eni(1)), 0);
    held(&mut cluster, &diverted, "a second cluster");

    // The route is rolled back, and the other cluster makes no repair for a whole window. A new leader has seen nothing of it.
    assert_eq!(cluster.does(&diverted).len(), 1);
    cluster.led_by(2);
    cluster.after(1_199_999);
    held(&mut cluster, &evidence, "a second cluster");

    cluster.after(1);
    assert_eq!(cluster.does(&evidence)[0].action, stop(1));
}

#[test]
fn a_change_that_may_be_a_late_call_of_the_cluster_also_delays_a_restart() {
    proves("remediate.not-while-contested");
    let (mut cluster, healthy) = reference();
    let cut = healthy.clone().tunnel_down(2, 1_000);
    for _ in 0..2 {
        let call = cluster.only_action(&cut);
        let unanswered = cluster.grants(&call, &cut).unwrap();
        cluster.ended(unanswered, no_answer());
        cluster.after(5_000);
    }

    // One of these calls has taken effect before gateway 1 dies.
    assert_eq!(cluster.does(&healthy.clone().dead(1, 1_000).points_at(2, 1)).len(), 2);

    cluster.after(20_000);
    let diverted = healthy.clone().dead(1, 21_000).points_at(1, 2).points_to(2, Some(eni(1)), 0);
    assert_eq!(cluster.does(&diverted)[0].cause, Cause::Reissue);

    cluster.after(100_000);
    held(&mut cluster, &healthy.dead(1, 121_000).points_at(1, 2), "a second cluster");
}

#[test]
fn a_route_that_came_to_a_gateway_before_it_died_does_not_delay_its_restart() {
    let (mut cluster, evidence) = dead(120_000);
    let done = cluster.does(&evidence.points_to(2, Some(eni(1)), 120_001));
    assert_eq!(done.last().unwrap().action, stop(1));
}
