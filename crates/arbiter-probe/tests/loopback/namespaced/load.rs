//! A thousand targets on one node.

use crate::support::{PATIENCE, echo, prober, until, within};
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::policy::Probe;
use arbiter_isolation::in_namespaces_async;
use arbiter_probe::SocketProber;
use std::sync::mpsc;
use std::time::Duration;
use tokio::time::Instant;

const TARGETS: u64 = 1_000;

/// Once a second: far below what one busy core can do in an unoptimized program. Otherwise these tests would measure
/// the machine.
const INTERVAL_MS: u64 = 1_000;
/// Enough rounds to notice probes that accumulate.
const ROUNDS: u64 = 5;

#[tokio::test]
async fn a_thousand_targets_neither_drift_nor_pile_up() {
    in_namespaces_async(async {
        let prober = prober();
        let probes = (0..TARGETS).map(|number| {
            let target = format!("127.7.{}.{}", number / 250, number % 250 + 1);
            // Long timeouts, so that a slow machine causes no bursts.
            Probe {
                interval_ms: INTERVAL_MS,
                timeout_min_ms: 400,
                timeout_max_ms: 2_000,
                ..echo(&target, &target)
            }
        });
        prober.set_probes(probes.collect());
        until(&prober, "all Up", || prober.snapshot().values().all(|status| status.state == Verdict::Up))
            .await;
        // Other load may disturb some rounds. Accumulation or drift would disturb all of them.
        let deadline = Instant::now() + PATIENCE;
        while let Err(wrong) = some_rounds(&prober).await {
            eprintln!("{wrong}");
            assert!(Instant::now() < deadline, "{wrong}");
        }
    })
    .await;
}

/// Watches some rounds, and returns what was wrong.
async fn some_rounds(prober: &SocketProber) -> Result<(), String> {
    let (started, before, turned) = (Instant::now(), prober.counters(), *prober.transitions().borrow());
    let mut most_in_flight = 0;
    until(prober, "some rounds", || {
        let now = prober.counters();
        most_in_flight = most_in_flight.max(now.in_flight);
        now.sent - before.sent >= ROUNDS * TARGETS
    })
    .await;
    let slots = started.elapsed().as_millis() as u64 * TARGETS / INTERVAL_MS;
    let sent = prober.counters().sent - before.sent;
    let turns = *prober.transitions().borrow() - turned;
    let seen =
        format!("{sent} sent in {slots} slots, {most_in_flight} in flight at most, {turns} transitions");
    // A busy machine skips some slots, so fewer probes are possible, but more would be a burst. Each answer takes a
    // fraction of the interval, so one probe in flight for each target means accumulation. No probe changes its state.
    let steady = sent <= slots + slots / 10 + TARGETS && sent >= slots / 3;
    if steady && most_in_flight < TARGETS as usize * 2 && turns == 0 { Ok(()) } else { Err(seen) }
}

/// A thousand targets with this interval.
fn thousand(interval_ms: u64) -> SocketProber {
    let prober = prober();
    let probes = (0..TARGETS).map(|number| {
        let target = format!("127.8.{}.{}", number / 250, number % 250 + 1);
        Probe { interval_ms, fall: 2, timeout_min_ms: 20, ..echo(&target, &target) }
    });
    prober.set_probes(probes.collect());
    prober
}

/// Whether all targets are Up at the same time, without accumulated answers, within ten seconds.
async fn all_come_up(prober: &SocketProber) -> bool {
    let up = || prober.snapshot().values().all(|status| status.state == Verdict::Up);
    within(Duration::from_secs(10), || up() && prober.counters().in_flight < TARGETS as usize).await
}

/// Blocks the thread for longer than any window, so that answers wait and accumulate.
async fn starve(prober: &SocketProber) {
    let hog = |ms| {
        let (_never, nothing) = mpsc::channel::<()>();
        assert!(nothing.recv_timeout(Duration::from_millis(ms)).is_err());
    };
    for _ in 0..100 {
        hog(60);
        tokio::time::sleep(Duration::from_millis(1)).await;
        if prober.snapshot().values().any(|status| status.state == Verdict::Down) {
            break;
        }
    }
}

/// The bug that this test looks for appears only near the limit of the machine, and other load may move this limit. So
/// the test fails only if a prober stays Down after an overload while a new one comes Up with the same interval, three
/// times. If the new one does not come Up either, the interval is too short at the moment.
#[tokio::test]
async fn a_thousand_targets_are_up_again_once_a_starved_host_has_recovered() {
    in_namespaces_async(async {
        let (mut interval_ms, mut faults) = (200, 0);
        loop {
            let prober = thousand(interval_ms);
            if all_come_up(&prober).await {
                starve(&prober).await;
                if all_come_up(&prober).await {
                    return;
                }
                drop(prober);
                if all_come_up(&thousand(interval_ms)).await {
                    faults += 1;
                    assert!(
                        faults < 3,
                        "once starved it stays Down, every {interval_ms} ms, and a new one does not"
                    );
                    continue;
                }
            }
            assert!(interval_ms < 5_000, "a thousand targets are never Up, even every {interval_ms} ms");
            interval_ms *= 2;
        }
    })
    .await;
}
