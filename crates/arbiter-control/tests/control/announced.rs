//! A route moves at the time that was announced.

use crate::world::{ONE, WITNESS, World, reference};
use arbiter_core::evidence::Verdict;
use arbiter_core::plan::next;
use arbiter_core::rules::proves;

/// The time between two steps of the loop, a call, and the rounding of the announced time.
const TOLERANCE_MS: u64 = 400;

/// The route is announced to move in some seconds, which follow these words. Then it moves to this target at that time.
async fn moves_as_announced(world: &World, words: &str, target: &str) {
    let snapshot = world.snapshot(WITNESS).await;
    let said = next(&snapshot.situation(), &snapshot.plan, &world.policy.routes[0]).unwrap_or_default();
    let (_, time) = said.split_once(words).unwrap_or_else(|| panic!("`{said}`"));
    let tenths: String = time.chars().take_while(|it| *it != 's').filter(|it| *it != '.').collect();
    let announced_ms = tenths.parse::<u64>().expect("seconds with one decimal") * 100;
    let ms = world.until("it moves", 60_000, |w| w.target("private-1") == target).await;
    assert!(announced_ms > 2_000 && ms.abs_diff(announced_ms) <= TOLERANCE_MS, "`{said}`, and {ms} ms");
}

#[tokio::test(start_paused = true)]
async fn a_route_returns_and_leaves_an_unknown_path_at_the_announced_time() {
    proves("explain.no-false-promise");
    let mut policy = reference();
    (policy.timing.failback_after_ms, policy.timing.unknown_grace_ms) = (10_000, 20_000);
    let mut world = World::settled(policy, WITNESS).await;
    world.tunnel(ONE, Verdict::Down);
    world.until("it leaves", 1_000, |w| w.target("private-1") == "eni-2").await;
    world.tunnel(ONE, Verdict::Up);
    world.pass(3_000).await;
    moves_as_announced(&world, "it returns to tunnel-1 in ", "eni-1").await;
    world.kill(ONE);
    world.pass(3_000).await;
    moves_as_announced(&world, "it moves to a path that is Up in ", "eni-2").await;
}
