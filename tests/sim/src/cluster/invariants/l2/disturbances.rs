//! L2 under permanent disturbances, as real hosts have them for months. Each seed has one of four: hosts stand still for moments, clients
//! read all the time, the role of one node lacks a permission, or people move routes by hand.

use super::{BOUND_MS, Loss, check_failover, wait_until};
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::command::Operation;
use arbiter_core::ids::NodeId;
use arbiter_raft::NotConfirmed;
use std::future::Future;
use std::time::Duration;
use tokio::time::Instant;

/// How long a host stands still, like a busy host with few CPU credits.
const HALT_MS: (u64, u64) = (60, 150);

/// How much longer `unknown_grace` may take because of that.
const HALTS_ADD_MS: u64 = 3_000;

/// The interval and the timeout of the reads, as of three people who watch the status page.
const READ_EVERY: Duration = Duration::from_millis(100);
const READ_WAITS: Duration = Duration::from_millis(800);

/// The limit of a leadership transfer, with and without readers: the voters' leases expire, and there is one election. That takes
/// about 320 ms. A second election adds 200.
const HANDOVER_MS: u64 = 450;

/// A refused call, a leadership transfer, and the failover by the new leader.
const DENIED_BOUND_MS: u64 = 5_000;

/// Checks L2 under the disturbance of this seed.
pub(super) async fn examine(sim: &Sim) {
    let Some(leader) = sim.leader() else { return };
    let Some(gateway) = sim.gateways().iter().copied().find(|gateway| *gateway != leader) else { return };
    // The size of the cluster follows from `seed % 16`. Each size must meet each disturbance.
    match (sim.seed % 4 + sim.seed / 16) % 4 {
        0 => {
            let bound_ms = sim.policy.timing.unknown_grace_ms + HALTS_ADD_MS;
            let failover = check_failover(sim, gateway, Loss::Observer, bound_ms, "on hosts that halt");
            run_during(stall_hosts(sim), failover).await;
        }
        1 => run_during(read_repeatedly(sim), check_handover(sim, leader, gateway)).await,
        2 => {
            sim.trace.say(format!("node {leader}, which leads, may not change routes"));
            sim.cloud.deny_routes(Some(leader));
            let when = "which the leader's role may not change";
            check_failover(sim, gateway, Loss::Tunnel, DENIED_BOUND_MS, when).await;
            sim.cloud.deny_routes(None);
        }
        _ => {
            move_by_hand(sim).await;
            let when = "after people moved the routes by hand";
            check_failover(sim, gateway, Loss::Tunnel, BOUND_MS, when).await;
        }
    }
}

/// Runs the disturbance until the check has ended.
pub(super) async fn run_during<T>(disturbance: impl Future<Output = !>, check: impl Future<Output = T>) {
    tokio::select! {
        biased;
        _ = check => {}
        never = disturbance => never,
    }
}

async fn stall_hosts(sim: &Sim) -> ! {
    let mut random = Random::new(sim.seed, 7);
    // Each host stands still once in this time. So the leader halts within `unknown_grace`, whichever node it is.
    let round_ms = sim.policy.timing.unknown_grace_ms * 3 / 4;

    loop {
        let nodes = sim.nodes();
        for node in &nodes {
            tokio::time::sleep(Duration::from_millis(round_ms / nodes.len() as u64)).await;
            let halt = Duration::from_millis(random.between(HALT_MS.0, HALT_MS.1));
            sim.net.freeze(*node, Instant::now() + halt);
        }
    }
}

async fn read_repeatedly(sim: &Sim) -> ! {
    loop {
        if let Some(raft) = sim.leader().and_then(|leader| sim.raft(leader))
            && let Err(NotConfirmed::NoQuorum(why)) = raft.confirm_leadership(READ_WAITS).await
        {
            sim.trace.violation("L2", format!("a reader has no answer, during a handover: {why}"));
        }
        tokio::time::sleep(READ_EVERY).await;
    }
}

/// An operator moves each route to its other path and back, twice. That many automatic moves would freeze the route.
async fn move_by_hand(sim: &Sim) {
    let policy = sim.wanted();
    for away in [true, false, true, false] {
        for route in &policy.routes {
            let path = if away { route.paths.last() } else { route.paths.first() };
            let Some(path) = path.and_then(|path| policy.path(path)) else { continue };
            sim.retry(Operation::Switchover {
                route: route.id.clone(),
                path: path.id.clone(),
                reason: String::new(),
            })
            .await;
            if !wait_until(sim, BOUND_MS, || sim.cloud.target(route).as_ref() == Some(&path.target)).await {
                let what = format!("{} is not on {} {BOUND_MS} ms after a switchover", route.id, path.id);
                return sim.trace.violation("L2", what);
            }
        }
    }
}

/// An operator transfers the leadership.
async fn check_handover(sim: &Sim, leader: NodeId, successor: NodeId) {
    let Some(control) = sim.net.control(leader) else { return };
    let from_ms = sim.trace.now_ms();
    let handed = control.hand_over(successor).await;
    let in_office = || sim.state(successor).is_some_and(|state| state.tenure.node == successor);
    while !in_office() && sim.trace.now_ms() <= from_ms + HANDOVER_MS {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let took_ms = sim.trace.now_ms() - from_ms;
    sim.trace.say(format!("node {successor} is in office {took_ms} ms after it was asked for: {handed:?}"));
    if took_ms > HANDOVER_MS {
        let part = sim.describe(successor);
        sim.trace
            .violation("L2", format!("no successor after {HANDOVER_MS} ms, while somebody reads: {part}"));
    }
}
