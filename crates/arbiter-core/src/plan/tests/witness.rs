//! When a dead witness is stopped.

use crate::command::{Action, Cause};
use crate::evidence::Evidence;
use crate::evidence::Verdict::{Down, Up};
use crate::fixture::{Cluster, LONG_MS, instance, policy_with, probe};
use crate::health::Code;
use crate::ids::NodeId;
use crate::policy::{Gateway, Subject};
use crate::rules::proves;
use crate::state::{Leave, Membership};
use crate::time::LogMs;

const WITNESS: NodeId = NodeId(3);

fn stop() -> Action {
    Action::Stop { gateway: "witness".into(), instance: instance(3), force: false }
}

/// The witness has been dead for this long, and EC2 says that it runs.
fn dead(for_ms: u64) -> (Cluster, Evidence) {
    let policy = policy_with(|policy| {
        policy.restartable_witnesses.push(Gateway::of_witness(&policy.nodes[2], instance(3)));
        policy.probes.push(probe("witness", Subject::Gateway("witness".into()), &[1, 2], "172.16.5.10"));
    });
    let mut cluster = Cluster::reference();
    cluster.changes(policy.clone());
    cluster.led_by(1);
    cluster.after(LONG_MS);

    let mut evidence = Evidence::healthy(&policy).silent(3, for_ms);
    let runs = evidence.host(1).clone();
    evidence.instances.insert("witness".into(), runs);
    (cluster, evidence.says(1, "witness", Down, for_ms).says(2, "witness", Down, for_ms))
}

fn is_spared(mut cluster: Cluster, evidence: &Evidence) -> bool {
    let is_planned = cluster.plan(evidence).actions.iter().any(|planned| planned.action == stop());
    !is_planned && cluster.intends(stop(), Cause::Remediate, evidence).is_err()
}

#[test]
fn a_dead_witness_is_stopped_only_if_the_policy_names_its_instance() {
    proves("remediate.witness-if-offered");
    let (mut cluster, evidence) = dead(120_000);
    assert!(is_spared(Cluster::reference(), &evidence));
    assert!(!cluster.plan(&evidence).alarms(Code::GatewayDown));

    assert_eq!(cluster.does(&evidence)[0].action, stop());
    assert_eq!(cluster.state.slot.unwrap().instance, instance(3));
}

#[test]
fn a_witness_is_spared_unless_both_gateways_have_long_found_its_host_dead() {
    let (cluster, evidence) = dead(120_000);
    assert!(is_spared(cluster.clone(), &dead(119_999).1));
    assert!(is_spared(cluster.clone(), &evidence.clone().says(2, "witness", Up, LONG_MS)));
    assert!(is_spared(cluster, &evidence.silent(2, 5_000)));
}

#[test]
fn a_witness_that_may_go_or_was_removed_is_spared() {
    let (mut cluster, evidence) = dead(120_000);
    let mut removed = cluster.clone();
    removed.state.members.entry(WITNESS).or_default().place = Membership::Removed;
    assert!(is_spared(removed, &evidence));

    let reason = "a new kernel".to_owned();
    cluster.state.overrides.leave =
        Some(Leave { node: WITNESS, reason, by: "admin".to_owned(), owner: None, until: LogMs(u64::MAX) });
    assert!(is_spared(cluster, &evidence));
}

#[test]
fn a_recovered_cluster_does_not_start_the_old_witness() {
    let (mut cluster, _) = dead(120_000);
    cluster.recovered_on(1);
    assert!(!cluster.state.start_is_owed(&instance(3), cluster.state.log_now()));
}
