//! Half bad days: something works only in part, or slowly, and meanwhile a tunnel or a gateway fails.

use super::{any_node, between, follower, leader, others, until};
use crate::cluster::cloud::RefusedReads;
use crate::cluster::installation::NOBODY;
use crate::cluster::packets::{self, host};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::command::Operation;
use arbiter_core::ids::{NodeId, ProbeId};
use arbiter_core::policy::{ProbeKind, Subject};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A tunnel is down for longer than T1 allows a route to stay on it.
const FAILS_FOR_MS: (u64, u64) = (25_000, 35_000);

/// The gateway that carries the first route now, or any gateway.
fn in_use(sim: &Sim, random: &mut Random) -> NodeId {
    let target = sim.wanted().routes.first().and_then(|route| sim.cloud.target(route));
    let owner = |node: &NodeId| {
        sim.gateway(*node).is_some_and(|it| Some(it.interface) == target.as_ref().map(ToString::to_string))
    };
    sim.gateways().iter().copied().find(owner).or_else(|| random.pick(sim.gateways())).unwrap_or(GATEWAYS[0])
}

/// A tunnel in use fails for a while.
async fn tunnel_fails(sim: &Sim, random: &mut Random) {
    let node = in_use(sim, random);
    sim.trace.say(format!("the tunnel of node {node} goes down, on a half bad day"));
    sim.truth.set_tunnel_down(node, true);
    between(random, FAILS_FOR_MS.0, FAILS_FOR_MS.1).await;
    sim.truth.set_tunnel_down(node, false);
}

/// EC2 refuses one kind of describe call, or both; for instances, sometimes in one zone only.
/// Sometimes the leader dies with a call in progress.
pub(super) async fn reads_refused(sim: Arc<Sim>, mut random: Random) {
    let (routes, instances) =
        random.pick(&[(true, false), (false, true), (true, true)]).unwrap_or((true, true));
    let mut zones = Random::new(sim.seed, 11);
    let zone_of = zones.pick(sim.gateways()).filter(|_| instances && zones.chance(500));
    sim.cloud.refuse_reads(RefusedReads { routes, instances: instances && zone_of.is_none(), zone_of });
    if random.chance(500) {
        let mut sent = sim.cloud.sent();
        sim.cloud.call_faults(|it| it.last_moment = 1_000);
        let killed = async {
            if let Ok(by) = tokio::time::timeout(Duration::from_secs(8), sent.next()).await {
                sim.crash(by, usize::MAX, Duration::from_millis(random.between(500, 5_000)));
            }
            sim.cloud.call_faults(|it| it.last_moment = 0);
        };
        let mut random = Random::new(sim.seed, 9);
        tokio::join!(killed, tunnel_fails(&sim, &mut random));
    } else {
        // The first calls are refused too.
        sim.cloud.call_faults(|it| it.throttled = 1_000);
        let mut accepted = sim.commit_faults.accepted();
        let accepts = async {
            drop(tokio::time::timeout(Duration::from_secs(8), accepted.next()).await);
            between(&mut random, 50, 1_500).await;
            sim.cloud.call_faults(|it| it.throttled = 0);
        };
        let mut random = Random::new(sim.seed, 9);
        tokio::join!(accepts, tunnel_fails(&sim, &mut random));
    }
    sim.cloud.refuse_reads(RefusedReads::default());
}

/// Writes of one node are slow for a long time. It may be the leader or a witness.
pub(super) async fn disk_tires(sim: Arc<Sim>, mut random: Random) {
    let node = if random.chance(500) { leader(&sim, &mut random) } else { any_node(&sim, &mut random) };
    let Some(disk) = sim.disk(node) else { return };
    let latency_ms = random.between(50, 850);
    sim.trace.landed("disk-tires");
    sim.trace.say(format!("each write of node {node} takes {latency_ms} ms"));
    disk.set_sync_latency(Duration::from_millis(latency_ms));
    between(&mut random, 500, 8_000).await;
    tunnel_fails(&sim, &mut random).await;
    disk.set_sync_latency(Duration::ZERO);
}

/// One node gets only a part of the CPU time that it needs.
pub(super) async fn processor_short(sim: Arc<Sim>, mut random: Random) {
    let node = leader(&sim, &mut random);
    sim.trace.landed("processor-short");
    let (runs_ms, halts_ms) = (random.between(20, 80), random.between(60, 400));
    sim.trace.say(format!("node {node} runs for {runs_ms} ms, and then stands still for {halts_ms} ms"));
    let starved = async {
        loop {
            tokio::time::sleep(Duration::from_millis(runs_ms + halts_ms)).await;
            sim.net.freeze(node, Instant::now() + Duration::from_millis(halts_ms));
        }
    };
    let mut random = Random::new(sim.seed, 10);
    tokio::select! {
        biased;
        () = tunnel_fails(&sim, &mut random) => {}
        () = starved => {}
    }
}

/// The process on a gateway crashes again and again, and its tunnel is dead.
pub(super) async fn crash_loop(sim: Arc<Sim>, mut random: Random) {
    let node = in_use(&sim, &mut random);
    sim.trace.landed("crash-loop");
    let runs_ms = if random.chance(500) { random.between(40, 200) } else { random.between(200, 4_000) };
    sim.crash(node, usize::MAX, Duration::from_millis(300));
    sim.truth.set_tunnel_down(node, true);
    let over = Instant::now() + Duration::from_millis(random.between(FAILS_FOR_MS.0, FAILS_FOR_MS.1));
    while Instant::now() < over {
        until(50, 20, || sim.raft(node).is_some()).await;
        tokio::time::sleep(Duration::from_millis(runs_ms)).await;
        sim.crash(node, usize::MAX, Duration::from_millis(random.between(100, 1_500)));
    }
    sim.truth.set_tunnel_down(node, false);
}

/// A path between two nodes loses large packets. Then another node fails.
pub(super) async fn large_lost(sim: Arc<Sim>, mut random: Random) {
    let leader = leader(&sim, &mut random);
    let Some(other) = random.pick(&others(&sim, leader)) else { return };
    for (a, b) in [(leader, other), (other, leader)] {
        sim.net.line(a, b, |line| line.large_lost = true);
    }
    between(&mut random, 500, 3_000).await;
    tunnel_fails(&sim, &mut random).await;
    for (a, b) in [(leader, other), (other, leader)] {
        sim.net.line(a, b, |line| line.large_lost = false);
    }
}

/// The two tunnels fail in turn, until their routes are frozen. Then the host of the gateway in use dies.
pub(super) async fn fails_in_turn(sim: Arc<Sim>, mut random: Random) {
    sim.trace.landed("fails-in-turn");
    for _ in 0..random.between(3, 6) {
        let node = in_use(&sim, &mut random);
        sim.truth.set_tunnel_down(node, true);
        between(&mut random, 800, 2_500).await;
        sim.truth.set_tunnel_down(node, false);
        between(&mut random, 500, 2_000).await;
    }
    let node = in_use(&sim, &mut random);
    if !sim.truth.host_is_dead(node) {
        sim.trace.say(format!("the host of node {node} dies, after its routes have moved often"));
        sim.host_dies(node);
    }
    between(&mut random, FAILS_FOR_MS.0, FAILS_FOR_MS.1).await;
    sim.returns_if_running(node);
}

/// A node is down for a while, and an operator asks for the restart of a gateway.
pub(super) async fn restart_while_short(sim: Arc<Sim>, mut random: Random) {
    let down = follower(&sim, &mut random);
    sim.trace.landed("restart-while-short");
    sim.crash(down, usize::MAX, Duration::from_millis(random.between(40_000, 70_000)));
    between(&mut random, 500, 3_000).await;
    let gateways: Vec<_> = sim.policy.gateways.iter().filter(|gateway| gateway.node != down).collect();
    let Some(gateway) = random.pick(&gateways) else { return };
    let (gateway, reason) = (gateway.id.clone(), "new kernel".to_owned());
    sim.ask(Operation::RestartGateway { gateway, reason, force: random.chance(300) }).await;
    between(&mut random, 15_000, 30_000).await;
}

/// A policy adds a required probe that nobody ever answers.
pub(super) async fn mute_probe(sim: Arc<Sim>, mut random: Random) {
    let mut policy = sim.wanted().as_ref().clone();
    let of_paths: Vec<usize> = (0..policy.probes.len())
        .filter(|at| matches!(policy.probes[*at].subject, Subject::Path(_)))
        .collect();
    let Some(at) = random.pick(&of_paths) else { return };
    let mut probe = policy.probes[at].clone();
    let IpAddr::V4(target) = probe.target else { return };
    let Some(site) = packets::site_of(target) else { return };
    probe.kind = ProbeKind::Icmp { size_bytes: 56, dont_fragment: false };
    (probe.id, probe.target) = (ProbeId("mute".to_owned()), host(site, NOBODY).into());
    policy.probes.push(probe);
    if sim.apply_policy(&policy).await {
        sim.trace.landed("mute-probe");
        between(&mut random, 10_000, 25_000).await;
    }
    sim.apply_policy(&sim.wanted()).await;
}
