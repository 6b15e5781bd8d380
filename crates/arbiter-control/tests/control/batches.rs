//! Moves of many routes. A batch has at most as many calls as EC2's rate limit allows, the most important first.

use crate::world::{ONE, WITNESS, World, reference, route};
use arbiter_core::bad_days::bad_day;
use arbiter_core::command::{Action, Command, Intent, Outcome, Record};
use arbiter_core::evidence::Verdict;
use arbiter_core::health::Code;
use arbiter_core::policy::{Policy, Role};
use arbiter_core::rules::proves;
use std::collections::BTreeMap;
use std::time::Duration;

/// A policy with this many routes, whose home is tunnel 1. Later ones are more important.
fn many(count: u64) -> Policy {
    let mut policy = reference();
    policy.routes = (1..=count).map(|n| route(n, u32::try_from(1_000 - n).expect("few"), [1, 2])).collect();
    policy
}

fn batches(world: &World) -> Vec<Vec<Intent>> {
    let batch = |command| match command {
        Command::Intents(batch) => Some(batch.intents),
        _ => None,
    };
    world.log.commands().into_iter().filter_map(batch).collect()
}

/// The N in `private-N`.
fn number(action: &Action) -> u64 {
    let Action::SetRoute { route, .. } = action else { panic!("routes alone: {action:?}") };
    route.as_str().trim_start_matches("private-").parse().expect("a number")
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_limited_by_the_rate_limit_and_ordered_by_importance() {
    proves("batch.bounded-by-pace");
    proves("batch.each-resource-by-itself");
    let world = World::settled(many(40), WITNESS).await;
    world.cloud.allow(12);
    world.tunnel(ONE, Verdict::Down);
    let all = |w: &World| w.policy.routes.iter().all(|route| w.target(route.id.as_str()) == "eni-2");
    world.until("all have moved", 5_000, all).await;
    let batches = batches(&world);
    assert!(batches.len() >= 4, "{}", batches.len());
    assert!(batches.iter().all(|batch| batch.len() <= 12));
    let order: Vec<u64> = batches.iter().flatten().map(|intent| number(&intent.action)).collect();
    assert_eq!(order, (1..=40).rev().collect::<Vec<_>>(), "the most important first");
    assert_eq!(world.cloud.calls().len(), 40, "each by a call of its own");
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn unsent_intents_count_against_the_rate_limit() {
    proves("batch.bounded-by-pace");
    let world = World::settled(many(30), WITNESS).await;
    world.cloud.allow(10);
    // Commits take so long that many steps pass before the first batch is answered.
    world.log.decide(|_, command| {
        matches!(command, Command::Intents(_)).then_some(crate::world::Fate::Commits { after_ms: 200 })
    });
    world.tunnel(ONE, Verdict::Down);
    world.pass(190).await;
    let proposed: usize = world
        .log
        .proposed_by(WITNESS)
        .iter()
        .map(|(_, command)| if let Command::Intents(batch) = command { batch.intents.len() } else { 0 })
        .sum();
    assert_eq!(proposed, 10);
    // Without a token of the rate limit, no intent is proposed.
    world.cloud.allow(0);
    world.pass(5_000).await;
    assert_eq!(batches(&world).iter().flatten().count(), 10);
}

#[tokio::test(start_paused = true)]
async fn a_provider_without_limits_is_not_asked_for_more_than_apply_takes() {
    proves("batch.bounded-by-pace");
    let world = World::settled(many(120), WITNESS).await;
    world.cloud.allow(u32::MAX);
    world.tunnel(ONE, Verdict::Down);
    let all = |w: &World| w.policy.routes.iter().all(|route| w.target(route.id.as_str()) == "eni-2");
    world.until("all have moved", 10_000, all).await;
    assert!(batches(&world).iter().all(|batch| batch.len() <= 50));
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_failover_that_is_throttled_half_way_backs_off_keeps_the_order_and_ends() {
    bad_day("throttled-in-mid-failover");
    proves("batch.bounded-by-pace");
    proves("reconcile.reissue-is-no-repair");
    let world = World::settled(many(30), WITNESS).await;
    // The cluster expects ten calls at once, but other users of the account leave it only seven a second.
    world.cloud.allow(10);
    world.cloud.throttle(7);
    world.tunnel(ONE, Verdict::Down);
    let moved = |w: &World| w.policy.routes.iter().filter(|r| w.target(r.id.as_str()) == "eni-2").count();
    world.until("half of it is done", 5_000, |w| moved(w) >= 14).await;
    world.pass(1_000).await;
    let alarms = world.snapshot(WITNESS).await.alarms;
    assert!(
        !alarms.iter().any(|alarm| alarm.code == Code::CallFailed),
        "nothing is wrong with it: {alarms:?}"
    );
    let throttled =
        alarms.iter().find(|alarm| alarm.code == Code::ProviderThrottled).expect("an alarm says so");
    let words = "pointing it at eni-2: RequestLimitExceeded: Request limit exceeded.";
    assert_eq!(throttled.detail, words, "{throttled:?}");
    world.until("all have moved", 20_000, |w| moved(w) == 30).await;
    world.until("all is acknowledged", 1_000, |w| w.state().unsettled.is_empty()).await;

    let actions: BTreeMap<_, _> = world.intended().into_iter().map(|(id, action, ..)| (id, action)).collect();
    let done = world.outcomes().into_iter().filter(|(_, outcome)| *outcome == Outcome::Done);
    let order: Vec<_> = done.map(|(id, _)| number(&actions[&id])).collect();
    assert_eq!(order, (1..=30).rev().collect::<Vec<_>>(), "the most important first, whatever was refused");
    // All calls of a batch are refused together. Then there is no call for a while.
    let calls: Vec<_> = world.cloud.calls().iter().map(|called| called.at).collect();
    let pauses: Vec<_> = calls.windows(2).map(|two| two[1] - two[0]).collect();
    let bursts = pauses.iter().filter(|pause| **pause >= Duration::from_millis(500)).count();
    assert!(bursts >= 4 && calls.len() <= 30 * bursts, "{pauses:?}");
    let within_bursts = pauses.iter().filter(|pause| **pause < Duration::from_millis(500));
    assert!(within_bursts.clone().all(|pause| *pause <= Duration::from_millis(20)), "{pauses:?}");
    let state = world.state();
    assert!(state.assignments.values().all(|it| (it.moves.len(), it.repairs.len()) == (1, 0)));
    world.pass(1_000).await;
    let alarms = world.snapshot(WITNESS).await.alarms;
    assert!(!alarms.iter().any(|alarm| alarm.code == Code::ProviderThrottled), "{alarms:?}");
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn an_account_without_tokens_delays_no_route_of_another_one() {
    let mut policy = many(2);
    policy.routes[1].role =
        Some(Role { arn: "arn:aws:iam::444455556666:role/vpn".into(), external_id: None });
    let world = World::settled(policy, WITNESS).await;
    world.cloud.allow(1);
    world.tunnel(ONE, Verdict::Down);
    world.until("the less important route has moved", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert_eq!(world.cloud.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn many_changes_by_hand_are_noted_in_few_entries_and_delay_no_failover() {
    proves("batch.bookkeeping-in-one-entry");
    let world = World::settled(many(40), WITNESS).await;
    world.cloud.allow(100);
    // Bookkeeping takes longer than the failover may.
    world.log.decide(|_, command| {
        let is_noted = matches!(command, Command::Records { .. } | Command::Note { .. });
        is_noted.then_some(crate::world::Fate::Commits { after_ms: 1_500 })
    });
    for route in &world.policy.routes[1..] {
        world.cloud.set_target(route.table(), route.destination(), "eni-2");
    }
    let noted = |w: &World| {
        let notes = |(_, command)| match command {
            Command::Records { records, .. } if matches!(records[0], Record::Note(_)) => Some(records.len()),
            Command::Note { .. } => Some(1),
            _ => None,
        };
        w.log.proposed_by(WITNESS).into_iter().filter_map(notes).collect::<Vec<_>>()
    };
    world.until("the changes are seen", 30_000, |w| !noted(w).is_empty()).await;
    world.tunnel(ONE, Verdict::Down);
    world.until("the last route has moved", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert!(matches!(noted(&world)[..], [records] if records >= 39), "{:?}", noted(&world));
    world.check_safety();
}
