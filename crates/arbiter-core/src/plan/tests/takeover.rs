use super::reference;
use crate::command::{Cause, Mode, Operation, Outcome};
use crate::evidence::Verdict::Up;
use crate::fixture::{eni, no_answer, route, set, tunnel};
use crate::health::Code;
use crate::ids::ResourceId;
use crate::rules::proves;

#[test]
fn with_nothing_unsettled_a_new_epoch_acts_at_once() {
    proves("takeover.nothing-unsettled-at-once");
    let (mut cluster, healthy) = reference();
    cluster.led_by(1);
    assert_eq!(cluster.does(&healthy.tunnel_down(1, 9)).len(), 1);
    assert_eq!(cluster.elapsed_ms, 0);
}

#[test]
fn with_the_same_target_in_doubt_it_acts_at_once() {
    proves("takeover.same-after-at-once");
    let (mut cluster, healthy) = reference();
    let down = healthy.tunnel_down(1, 9);
    cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &down).unwrap();
    cluster.after(1_000);
    cluster.led_by(1);
    assert_eq!(cluster.action_for(1, &down), Some((tunnel(2), Cause::Reissue)));
    let planned = cluster.only_action(&down);
    assert!(cluster.grants(&planned, &down).is_ok());
    assert_eq!(cluster.state.unsettled.len(), 2);
    assert_eq!(cluster.action_for(1, &down), None, "its own is under way");
}

#[test]
fn with_another_target_in_doubt_it_waits_for_the_settle_and_a_read() {
    proves("takeover.otherwise-settle-and-read");
    let (mut cluster, healthy) = reference();
    let down = healthy.clone().tunnel_down(1, 9);
    let id = cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &down).unwrap();
    cluster.led_by(1);
    cluster.known_for_ms.insert(id, 0);
    let back = healthy.tunnel(1, Up, 100).tunnel_down(2, 9);
    assert_eq!(cluster.action_for(1, &back), None);
    assert!(cluster.plan(&back).why(1).contains(&format!("until intent {id} is settled")));
    assert!(cluster.plan(&back).alarms(Code::Unsettled));
    cluster.after(cluster.state.policy.timing.takeover_wait_ms() + 1);
    let settle = cluster.plan(&back).settle;
    cluster.settles(settle);
    cluster.must_read.insert(route(1));
    assert_eq!(cluster.action_for(1, &back), None);
    assert!(cluster.plan(&back).why(1).contains("read first"));
    cluster.must_read.clear();
    assert_eq!(cluster.action_for(1, &back), Some((tunnel(1), Cause::Failover)));
}

#[test]
fn the_takeover_wait_is_strictly_longer_than_its_bound() {
    proves("takeover.wait-is-longer");
    let timing = crate::policy::Timing::default();
    // (2500 + 2000 + 250) · 1.01 / 0.99, times 1.25.
    assert_eq!(timing.takeover_bound_ms(), 4_846);
    assert!(timing.takeover_wait_ms() * 4 > timing.takeover_bound_ms() * 5);
}

#[test]
fn no_second_action_is_planned_while_one_is_in_progress() {
    proves("intent.once-per-id");
    let (mut cluster, healthy) = reference();
    cluster.in_flight.insert(ResourceId::Route(crate::fixture::key(1)));
    assert_eq!(cluster.action_for(1, &healthy.clone().tunnel_down(1, 9)), None);
    assert!(cluster.action_for(2, &healthy.tunnel_down(2, 9)).is_some());
}

#[test]
fn a_pause_stops_all_actions_and_observe_mode_turns_them_into_advice() {
    proves("intent.paused-or-observing");
    let (mut cluster, healthy) = reference();
    let down = healthy.clone().tunnel_down(1, 9);
    cluster.told(Operation::Pause { reason: "maintenance".into(), for_ms: None });
    let plan = cluster.plan(&down);
    assert!(plan.actions.is_empty() && plan.alarms(Code::Paused));
    assert!(plan.why(1).contains("the cluster is paused (maintenance, by ops)"), "{}", plan.why(1));
    assert_eq!(plan.routes[&route(1)].desired, Some(tunnel(2)), "what it would do is still told");
    cluster.told(Operation::Resume);
    cluster.told(Operation::SetMode(Mode::Observe));
    assert_eq!(cluster.action_for(1, &down), Some((tunnel(2), Cause::Failover)));
    assert!(cluster.plan(&down).alarms(Code::Observing));
    // In observe mode, the assignments follow the moves of others, so that the advice fits the real state.
    let moved = down.points_at(1, 2);
    let plan = cluster.plan(&moved);
    assert!(plan.actions.is_empty(), "{:#?}", plan.actions);
    cluster.adopts(&moved);
    assert_eq!(cluster.path_of(1), tunnel(2));
    // Planned stops become advice too.
    let dead = healthy.dead(1, 500_000).points_at(1, 2);
    let actions = cluster.plan(&dead).actions;
    assert!(actions.iter().any(|planned| planned.action == crate::fixture::stop(1)), "{actions:#?}");
}

#[test]
fn an_unanswered_call_of_an_older_epoch_is_repeated_after_its_settle() {
    proves("takeover.otherwise-settle-and-read");
    let (mut cluster, healthy) = reference();
    let down = healthy.tunnel_down(1, 9);
    let id = cluster.intends(set(1, Some(eni(1)), 2), Cause::Failover, &down).unwrap();
    cluster.led_by(1);
    cluster.settles(vec![id]);
    cluster.after(1_000);
    assert_eq!(cluster.action_for(1, &down), Some((tunnel(2), Cause::Reissue)));
    // The settled call may take effect late. The state remembers that it is the cluster's own.
    assert!(cluster.state.assignments[&route(1)].own.back().unwrap().may_stray());
    let planned = cluster.only_action(&down);
    let id = cluster.grants(&planned, &down).unwrap();
    cluster.ended(id, no_answer());
    cluster.after(5_000);
    let planned = cluster.only_action(&down);
    let id = cluster.grants(&planned, &down).unwrap();
    cluster.ended(id, Outcome::Done);
    assert_eq!(cluster.action_for(1, &down.points_at(1, 2)), None);
}
