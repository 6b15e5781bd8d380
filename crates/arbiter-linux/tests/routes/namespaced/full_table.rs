//! A router with a large routing table, which changes all the time.
//!
//! For the figures with a full internet table, run this test with `ROUTES=1000000`, `--release` and `--nocapture`.

use super::host::{cables, ip, run};
use crate::fake::ours;
use crate::site::{CORE, policy, route, state};
use arbiter_isolation::in_namespaces;
use arbiter_linux::{Fence, HostRoutes, Kernel as _, Netlink, reconcile};
use rustix::time::{ClockId, clock_gettime};
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, interval, sleep, timeout};

/// So many that a read which collects them, or which runs on the runtime's thread, exceeds the bounds ten times.
const ROUTES: u32 = 100_000;

/// The memory for a read, in KiB.
const MEMORY_MAX: u64 = 4 * 1024;

/// The work of the runtime's thread for each step. It is CPU time, so that other programs make no difference.
const WORK_MAX: Duration = Duration::from_millis(100);

/// The limit for everything that the test waits for. Only a fault takes so long.
const PATIENCE: Duration = Duration::from_secs(60);

/// Adds or removes routes of another program, from 20.0.0.0 on.
fn change(what: &str, count: u32) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("routes");
    let mut lines = BufWriter::new(File::create(&file).unwrap());
    for n in 0..count {
        let network = Ipv4Addr::from((20 << 24) + (n << 8));
        writeln!(lines, "route {what} {network}/24 via 10.10.1.7 proto 186 metric 20").unwrap();
    }
    drop(lines.into_inner().unwrap());
    ip(&format!("-batch {}", file.display()));
}

/// A value of this process in KiB.
fn memory(name: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

/// The CPU time of this thread, on which the whole runtime runs.
fn worked() -> Duration {
    let now = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(now.tv_sec.unsigned_abs(), u32::try_from(now.tv_nsec).unwrap())
}

/// Measures a step, prints its figures, and checks its memory and the work of the runtime.
async fn measured<T>(step: &str, work: impl Future<Output = T>) -> T {
    // Resets the peak.
    std::fs::write("/proc/self/clear_refs", "5").unwrap();
    let (at_rest, before, start) = (memory("VmRSS:"), worked(), Instant::now());
    let (longest, mut blocked) = watch::channel(Duration::ZERO);
    let ticker = tokio::spawn(async move {
        let mut ticks = interval(Duration::from_millis(5));
        loop {
            let last = ticks.tick().await;
            longest.send_if_modified(|longest| {
                let late = last.elapsed();
                let longer = late > *longest;
                *longest = late.max(*longest);
                longer
            });
        }
    });
    let result = work.await;
    let took = start.elapsed();
    // The ticker runs once more, after the last block.
    sleep(Duration::from_millis(10)).await;
    ticker.abort();
    let worked = worked().checked_sub(before).unwrap();
    let (peak, blocked) = (memory("VmHWM:"), *blocked.borrow_and_update());
    println!(
        "{step}: {took:?}; the runtime worked {worked:?} and was blocked for at most {blocked:?}; memory {at_rest} KiB, \
         at most {peak} KiB"
    );
    assert!(peak.saturating_sub(at_rest) < MEMORY_MAX, "{step}: the table is held in memory");
    assert!(worked < WORK_MAX + took / 10, "{step}: the table is read on the runtime's thread");
    result
}

#[test]
fn a_large_table_neither_fills_the_memory_nor_blocks_the_runtime() {
    in_namespaces(|| {
        cables();
        let count = std::env::var("ROUTES").map_or(ROUTES, |count| count.parse().unwrap());
        change("add", count);
        let part = "172.16.3.128/25 via 10.10.1.7 dev lan1 proto 4 metric 20 table 254";
        ip("route add 172.16.3.128/25 via 10.10.1.7 proto 4 metric 20");
        run(async {
            let folder = tempfile::tempdir().unwrap();
            let host_routes = HostRoutes::new(CORE, Arc::new(Netlink), Fence::open(folder.path()).unwrap());
            let host_routes = Arc::new(host_routes);
            for (entry, tunnel) in [(7, 1), (8, 2), (9, 1)] {
                let set =
                    measured("a route is set", host_routes.carry_out(&state(tunnel, entry), &route(1))).await;
                assert!(set.unwrap().changed);
            }
            let shadowed_by = async {
                loop {
                    let shown = measured("the leader asks", host_routes.show(&policy())).await;
                    assert_eq!(shown.routes[&route(1)].via, ours(1).via);
                    if let Some(by) = &shown.routes[&route(1)].shadowed_by {
                        break by.clone();
                    }
                }
            };
            assert_eq!(timeout(PATIENCE, shadowed_by).await.unwrap(), part);

            let (_states, receiver) = watch::channel(Arc::new(state(1, 9)));
            tokio::spawn(reconcile(host_routes, receiver));
            sleep(Duration::from_secs(1)).await;
            spawn_blocking(|| ip("route del 172.16.3.0/24 proto 90")).await.unwrap();
            let restored = async {
                while !Netlink.has(&ours(1)).await.unwrap() {
                    sleep(Duration::from_millis(1)).await;
                }
            };
            measured("a lost route is restored", timeout(PATIENCE, restored)).await.unwrap();
            let removed = spawn_blocking(move || change("del", count.min(ROUTES)));
            measured("another program removes 100,000 routes", removed).await.unwrap();
        });
    });
}
