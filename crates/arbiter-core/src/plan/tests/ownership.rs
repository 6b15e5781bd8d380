//! What a cluster still does while another one owns a route.

use super::reference;
use crate::command::{Action, Cause, Command, Outcome};
use crate::evidence::{Evidence, InstanceState};
use crate::fixture::{LONG_MS, route, start, stop, tunnel};
use crate::health::{Code, Severity};
use crate::ids::ClusterId;
use crate::rules::proves;

fn yielding(mut evidence: Evidence, number: u64) -> Evidence {
    evidence.yielded.insert(route(number), (&ClusterId::from("other")).into());
    evidence
}

#[test]
fn a_yielded_route_does_not_fail_over_and_the_others_do() {
    let (cluster, healthy) = reference();

    let plan = cluster.plan(&yielding(healthy.clone().tunnel_down(1, LONG_MS), 1));
    assert_eq!(plan.actions, []);
    assert!(plan.why(1).contains("cluster other has claimed it"), "{}", plan.why(1));
    let alarm = plan.alarms.iter().find(|alarm| alarm.code == Code::ClaimedByOther).unwrap();
    assert_eq!((alarm.subject.as_str(), alarm.code.urgency()), ("private-1", Severity::Critical));

    let second_down = yielding(healthy.tunnel_down(2, LONG_MS), 1);
    assert_eq!(cluster.action_for(2, &second_down), Some((tunnel(1), Cause::Failover)));
}

#[test]
fn the_assignment_follows_the_owners_move_so_that_a_takeover_finds_no_drift() {
    let (mut cluster, healthy) = reference();
    let moved = healthy.points_at(1, 2);

    let plan = cluster.plan(&yielding(moved.clone(), 1));
    assert!(plan.actions.is_empty() && plan.drift.is_empty());
    cluster.applies(Command::Records { stamp: cluster.stamp(), records: plan.yielded_moves });

    assert_eq!(cluster.path_of(1), tunnel(2));
    assert_eq!(cluster.plan(&yielding(moved.clone(), 1)).yielded_moves, []);
    assert!(cluster.plan(&moved).drift.is_empty());
}

#[test]
fn its_gateways_are_not_stopped_but_a_stopped_one_is_started() {
    proves("ownership.yielding-stops-nothing");
    let (mut cluster, healthy) = reference();
    let dead = healthy.dead(1, LONG_MS);
    cluster.does(&dead);
    let dead = dead.points_at(1, 2);
    assert_eq!(cluster.only_action(&dead).action, stop(1));

    let plan = cluster.plan(&yielding(dead.clone(), 2));
    assert!(!plan.actions.iter().any(|planned| matches!(planned.action, Action::Stop { .. })));

    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    cluster.ended(id, Outcome::Done);
    let stopped = yielding(dead.instance(1, InstanceState::Stopped, 1_000), 2);
    assert_eq!(cluster.only_action(&stopped).action, start(1));
}
