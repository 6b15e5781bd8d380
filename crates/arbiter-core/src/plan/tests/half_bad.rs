//! Half bad days: a fact is missing, or a sign is weak. A missing fact stops no failover, and a weak sign proves nothing.

use super::{away, reference};
use crate::command::{Action, Cause, Operation, Outcome};
use crate::evidence::Verdict::{Unknown, Up};
use crate::evidence::{Evidence, ProbeFact};
use crate::fixture::{Cluster, LONG_MS, eni, failed, gateway, policy_with, set, stop, tunnel};
use crate::health::Code;
use crate::plan::Readiness;
use crate::policy::Policy;
use crate::rules::proves;

/// A probe that has never had an answer.
fn unproven() -> ProbeFact {
    ProbeFact { unproven: true, ..ProbeFact::new(Unknown, LONG_MS) }
}

/// The reference case, with a second required probe `mute` of the first tunnel.
fn with_mute_probe() -> Policy {
    policy_with(|policy| {
        let mut mute = policy.probes.iter().find(|probe| probe.id == "inner-1".into()).unwrap().clone();
        mute.id = "mute".into();
        policy.probes.push(mute);
    })
}

#[test]
fn a_required_probe_that_nobody_ever_answered_moves_no_route() {
    proves("probe.unproven-says-nothing");
    let policy = with_mute_probe();
    let mut cluster = Cluster::formed(&policy);
    let mut evidence = Evidence::healthy(&policy);
    evidence.node(1).probes.insert("mute".into(), unproven());
    assert_eq!(cluster.action_for(1, &evidence), None);
    // The other probe still decides.
    assert_eq!(cluster.does(&evidence.clone().tunnel_down(1, 500)).len(), 1);
}

/// For example if the gateway is a new machine whose tunnel does not work, while another probe of the path is answered.
#[test]
fn no_route_returns_to_a_path_with_a_probe_that_nobody_ever_answered() {
    proves("choose.unproven-blocks-failback");
    let policy = with_mute_probe();
    let mut cluster = Cluster::formed(&policy);
    let healthy = Evidence::healthy(&policy);
    assert_eq!(cluster.does(&healthy.clone().tunnel_down(1, 500)).len(), 1);
    cluster.after(LONG_MS);
    let proven = healthy.points_at(1, 2);
    let mut evidence = proven.clone();
    evidence.node(1).probes.insert("mute".into(), unproven());
    assert_eq!(cluster.action_for(1, &evidence), None);
    assert!(cluster.plan(&evidence).why(1).contains("mute from strongswan-1 has never had an answer"));
    let back = || set(1, Some(eni(2)), 1);
    assert!(cluster.intends(back(), Cause::Failback, &evidence).is_err());
    // It does not delay a failover to that path.
    let failed = evidence.tunnel_down(2, 500);
    assert_eq!(cluster.action_for(1, &failed), Some((tunnel(1), Cause::Failover)));
    assert_eq!(cluster.action_for(1, &proven), Some((tunnel(1), Cause::Failback)));
}

#[test]
fn a_gateway_whose_pings_were_never_answered_is_not_stopped_when_its_process_ends() {
    proves("probe.unproven-says-nothing");
    let (mut cluster, mut evidence) = reference();
    for observer in [2, 3] {
        evidence.node(observer).probes.insert("gateway-1".into(), unproven());
    }
    let evidence = evidence.silent(1, LONG_MS).points_at(1, 2);
    let plan = cluster.plan(&evidence);
    assert!(!plan.actions.iter().any(|planned| matches!(planned.action, Action::Stop { .. })), "{plan:#?}");
    assert!(cluster.intends(stop(1), Cause::Remediate, &evidence).is_err());
}

#[test]
fn a_path_stays_unknown_while_the_process_that_probes_it_crashes_again_and_again() {
    proves("choose.unknown-counts-through-restarts");
    let (mut cluster, evidence) = reference();
    let grace_ms = cluster.state.policy.timing.unknown_grace_ms;
    let runs_since_a_moment = |not_up_ms| {
        let mut evidence = evidence.clone();
        let fact = ProbeFact { not_up_ms: Some(not_up_ms), ..ProbeFact::new(Unknown, 100) };
        evidence.node(1).probes.insert("inner-1".into(), fact);
        evidence
    };
    assert_eq!(cluster.action_for(1, &runs_since_a_moment(grace_ms - 1)), None);
    let long = runs_since_a_moment(grace_ms);
    assert_eq!(cluster.action_for(1, &long), Some((tunnel(2), Cause::UnknownGrace)));
    assert_eq!(cluster.does(&long).len(), 1);
    // The process has just crashed again.
    let mut cluster = Cluster::reference();
    let silent = long.silent(1, 1_000);
    assert_eq!(cluster.does(&silent).len(), 1);
}

#[test]
fn a_call_that_failed_is_repeated_although_the_route_cannot_be_read() {
    proves("reconcile.repeats-without-a-read");
    let (mut cluster, healthy) = reference();
    let down = healthy.tunnel_down(1, 9);
    let id = cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &down).unwrap();
    cluster.ended(id, failed());
    let unread = down.unread(1);
    assert_eq!(cluster.action_for(1, &unread), None, "not at once");
    cluster.after(250);
    assert_eq!(cluster.action_for(1, &unread), Some((tunnel(2), Cause::Reissue)));
    let planned = cluster.only_action(&unread);
    let id = cluster.grants(&planned, &unread).unwrap();
    cluster.ended(id, Outcome::Done);
    cluster.after(LONG_MS);
    assert_eq!(cluster.action_for(1, &unread), None, "it was acknowledged");
    assert!(cluster.intends(set(1, None, 2), Cause::Reissue, &unread).is_err());
}

#[test]
fn no_gateway_is_stopped_whose_node_is_needed_for_a_majority() {
    proves("remediate.leaves-a-majority");
    let (mut cluster, healthy) = reference();
    let restart =
        |force| Operation::RestartGateway { gateway: gateway(1), reason: "a new kernel".into(), force };
    cluster.told(restart(true));
    cluster.does(&healthy);
    let moved = healthy.points_at(1, 2);
    assert_eq!(cluster.plan(&moved).restart, Some(Readiness::Now));
    // The witness is silent, or hears the leader and stores nothing.
    let mut stuck = moved.clone();
    stuck.behind.insert(crate::ids::NodeId(3));
    for evidence in [moved.silent(3, 5_000), stuck] {
        let Some(Readiness::Blocked(why)) = cluster.plan(&evidence).restart else { panic!("it must wait") };
        assert!(why.contains("witness must come back first"), "{why}");
        assert!(cluster.clone().intends(stop(1), Cause::OperatorRestart, &evidence).is_err());
    }
}

#[test]
fn a_gateway_that_still_boots_is_not_stopped() {
    proves("remediate.not-while-it-boots");
    let (mut cluster, healthy) = reference();
    let mut dead = healthy.dead(1, LONG_MS);
    cluster.does(&dead);
    dead = dead.points_at(1, 2);
    assert_eq!(cluster.only_action(&dead).action, stop(1));
    dead.host(1).initializing = true;
    let plan = cluster.plan(&dead);
    assert!(plan.actions.is_empty() && plan.alarms(Code::RemediationHeld), "{plan:#?}");
    assert!(cluster.intends(stop(1), Cause::Remediate, &dead).is_err());
}

#[test]
fn a_missing_fact_stops_no_failover() {
    let (cluster, evidence) = away();
    let mut blind = evidence.tunnel(1, Up, 1_000).tunnel_down(2, 0);
    blind.instances.clear();
    blind.routes.clear();
    assert_eq!(cluster.action_for(1, &blind), Some((tunnel(1), Cause::Failover)));
    let mut acts = cluster.clone();
    assert!(acts.intends(set(1, None, 1), Cause::Failover, &blind).is_ok());
}
