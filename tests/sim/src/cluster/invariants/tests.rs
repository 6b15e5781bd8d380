//! Each check, with a record that violates its guarantee, and with one that barely does not.

use super::effects;
use super::{intents, s5};
use crate::cluster::policy::{Nodes, reference};
use crate::cluster::trace::{Accepted, Proposed, Record, ReleasedLock};
use arbiter_control::provider::{Call, Mutation};
use arbiter_core::command::{Action, Cause};
use arbiter_core::flow::{Flow, Seen, sentence};
use arbiter_core::ids::{ClusterId, Epoch, IntentId, LogIndex, NodeId, RouteKey};
use arbiter_core::policy::Target;
use arbiter_guarantees::calls_without_intent;
use arbiter_simulated_ec2::described_call;
use std::sync::Arc;

fn points_at(eni: &str) -> Mutation {
    let (table, destination) = ("rtb-1".to_owned(), "10.10.0.0/16".to_owned());
    let target = Target::Interface(eni.to_owned());
    Mutation::SetRoute { route: "private-1".into(), table, destination, target }
}

fn stop(id: u64) -> Mutation {
    let instance = format!("i-{id}").as_str().into();
    Mutation::Stop { instance, force: false, skip_os_shutdown: false }
}

/// The action of the intent that belongs to this call.
fn intended(mutation: &Mutation) -> Action {
    let gateway = "gateway".into();
    match mutation.clone() {
        Mutation::SetRoute { route, table, destination, target } => {
            let key = Some(RouteKey { table, destination, host: None });
            Action::SetRoute { route, before: None, path: "tunnel-1".into(), after: target, key }
        }
        Mutation::Stop { instance, force, .. } => Action::Stop { gateway, instance, force },
        Mutation::Start { instance } => Action::Start { gateway, instance },
        other => panic!("no test here has {other:?}"),
    }
}

/// A record with one call for each of these, which took effect after 100 ms. Each was accepted when it was sent.
fn record(calls: &[(u64, Mutation, u64)]) -> Record {
    let (mut record, policy) = (Record::default(), Arc::new(reference(Nodes::Three)));
    for (epoch, mutation, sent_ms) in calls {
        let id = IntentId { epoch: Epoch(*epoch), number: 1 };
        let (action, from, cause, evidence) = (intended(mutation), None, Cause::Failover, None);
        record.accepted.insert(id, Accepted { at_ms: *sent_ms, action, from, cause, evidence });
        let (at_ms, by, policy) = (*sent_ms, NodeId(1), Arc::clone(&policy));
        let proposed =
            Proposed { at_ms, by, policy, about_to_stop: Vec::new(), restarting: None, revoked: Vec::new() };
        record.proposed.insert(id, proposed);
        let (cluster, entry) = (ClusterId::default(), LogIndex(1));
        let call = Call { cluster, intent: id, entry, mutation: mutation.clone(), role: None };
        let mut call = described_call(by, 1, &call, *sent_ms, 2_000);
        call.landed_ms.push(sent_ms + 100);
        record.calls.push(call);
    }
    record
}

#[test]
fn a_call_and_its_intent_are_described_alike() {
    let start = Mutation::Start { instance: "i-1".into() };
    for mutation in [points_at("eni-1"), stop(1), start] {
        let check = |record: &Record| calls_without_intent(&record.calls, &intents(record)).len();
        let mut record = record(&[(4, mutation, 1_000)]);
        assert_eq!(check(&record), 0);
        record.accepted.values_mut().for_each(|accepted| accepted.action = intended(&points_at("eni-2")));
        assert_eq!(check(&record), 1);
    }
}

#[test]
fn two_gateways_stopped_at_once_are_found() {
    let start = Mutation::Start { instance: "i-1".into() };
    let (one, two) = ((4, stop(1), 1_000), (5, stop(2), 9_000));
    let check = |record: &Record| s5::check(record, &reference(Nodes::Three)).len();
    let both = || record(&[one.clone(), two.clone()]);
    assert_eq!(check(&both()), 1);
    assert_eq!(check(&record(&[one.clone(), (6, start, 5_000), two.clone()])), 0);
    let came_back = vec![(5_000, "i-1".into())];
    assert_eq!(check(&Record { booted: came_back.clone(), ..both() }), 0);
    assert_eq!(check(&Record { terminated: came_back, ..both() }), 0);
}

#[test]
fn a_stop_before_the_end_of_its_cooldown_is_found() {
    let policy = reference(Nodes::Three);
    let cooldown_ms = policy.remediation.cooldown_ms;
    // The closing of the slot is committed 500 ms after its proposal. The next stop is proposed `after_ms` after that proposal.
    let check = |after_ms| {
        let mut record = record(&[(5, stop(1), 1_000 + after_ms)]);
        record.accepted.values_mut().for_each(|accepted| accepted.cause = Cause::Remediate);
        record.closing.push((1_000, "i-1".into()));
        record.closed.push(ReleasedLock { at_ms: 1_500, instance: "i-1".into(), unstopped: false });
        let found = s5::check(&record, &policy);
        found.iter().filter(|violation| violation.says.contains("after its last restart")).count()
    };
    assert_eq!((check(cooldown_ms), check(cooldown_ms - 200)), (0, 1));
}

#[test]
fn the_policies_of_the_runs_are_valid_and_no_zone_has_a_majority() {
    for nodes in [Nodes::Three, Nodes::Five] {
        let policy = reference(nodes);
        let problems = policy.problems();
        let errors: Vec<_> =
            problems.iter().filter(|p| p.level == arbiter_core::policy::Level::Error).collect();
        assert!(errors.is_empty(), "{errors:?}");
        assert_eq!(policy.nodes.len() as u64, nodes.count());
        for zone in ["cn-north-1a", "cn-north-1b", "cn-north-1c"] {
            let there = policy.nodes.iter().filter(|node| node.zone == zone).count();
            assert!(0 < there && 2 * there < policy.nodes.len(), "{there} of {nodes:?} in {zone}");
        }
    }
}

#[test]
fn a_stop_of_a_new_instance_or_without_permission_to_start_is_found() {
    let policy = reference(Nodes::Three);
    let check = |installed_ms: Option<u64>, start_denied: Option<(u64, u64)>| {
        let mut record = record(&[(4, stop(1), 100_000)]);
        record.accepted.values_mut().for_each(|accepted| accepted.cause = Cause::Remediate);
        record.installed.extend(installed_ms.map(|at_ms| ("i-1".into(), at_ms)));
        record.start_denied.extend(start_denied);
        s5::check(&record, &policy).len()
    };
    let after_ms = policy.remediation.remediate_after_ms;
    assert_eq!((check(None, None), check(Some(100_000 - after_ms), None)), (0, 0));
    assert_eq!(check(Some(100_100 - after_ms), None), 1);
    assert_eq!((check(None, Some((10_000, 100_001))), check(None, Some((30_000, 100_001)))), (1, 0));
}

#[test]
fn the_checks_understand_each_sentence_of_the_product() {
    const ROUTES: [&str; 6] = ["a-10", "a-1", "b", "c", "d", "e"];
    let kinds =
        [(Flow::Stopped, false), (Flow::Stopped, true), (Flow::Unknown, false), (Flow::Impaired, false)];
    let cases = kinds.into_iter().flat_map(|kind| [0, 1, 2, 5, 6].map(|count| (kind, count)));
    for (((flow, is_partial), count), is_measured) in cases.flat_map(|case| [(case, true), (case, false)]) {
        let mut seen = ROUTES.map(|route| Seen {
            route,
            flow: Flow::Flows,
            is_detour: false,
            is_partial,
            is_measured,
            away_on: None,
        });
        seen.iter_mut().take(count).for_each(|route| route.flow = flow);
        let effect = sentence(&seen);

        assert_eq!(effects::says_all_flows(&effect), count == 0, "{effect}");
        assert_eq!(effects::says_stopped(&effect), count > 0 && flow == Flow::Stopped, "{effect}");
        if flow == Flow::Stopped {
            assert_eq!(effects::includes(&effect, &"a-1".into()), count >= 2, "{effect}");
            assert_eq!(
                effects::leaves_routes_out(&effect),
                count == 5 || count == 6 && is_partial,
                "{effect}"
            );
        }
    }
}
