//! Faults of processes, disks and clocks.

use super::{any_node, between, follower, leader};
use crate::cluster::commit_faults::CommitFault;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::ids::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

fn crash(sim: &Sim, name: &'static str, node: NodeId, random: &mut Random) {
    sim.trace.landed(name);
    let survivors = usize::try_from(random.between(0, 3)).unwrap_or(0);
    sim.crash(node, survivors, Duration::from_millis(random.between(50, 4_000)));
}

pub(super) async fn crash_leader(sim: Arc<Sim>, mut random: Random) {
    let node = leader(&sim, &mut random);
    crash(&sim, "crash-leader", node, &mut random);
}

pub(super) async fn crash_follower(sim: Arc<Sim>, mut random: Random) {
    let node = follower(&sim, &mut random);
    crash(&sim, "crash-follower", node, &mut random);
}

pub(super) async fn crash_all(sim: Arc<Sim>, mut random: Random) {
    for node in sim.nodes() {
        crash(&sim, "crash-all", node, &mut random);
    }
}

/// Syncs are slow, and the power is cut before some writes are synced.
pub(super) async fn unsynced_lost(sim: Arc<Sim>, mut random: Random) {
    let node = any_node(&sim, &mut random);
    if let Some(disk) = sim.disk(node) {
        disk.set_sync_latency(Duration::from_millis(150));
        super::until(200, 10, || disk.unsynced() > 0).await;
        sim.crash(node, 0, Duration::from_millis(random.between(50, 2_000)));
        disk.set_sync_latency(Duration::ZERO);
    }
}

/// Syncs are slow, and a power cut leaves the first few of the writes since the last barrier.
pub(super) async fn torn_tail(sim: Arc<Sim>, mut random: Random) {
    let node = any_node(&sim, &mut random);
    let Some(disk) = sim.disk(node) else { return };
    disk.set_sync_latency(Duration::from_millis(150));
    let busy = Arc::clone(&sim);
    let busy = tokio::spawn(async move { super::writes::entries(&busy, 100).await });
    let wanted = usize::try_from(random.between(2, 5)).unwrap_or(2);
    super::until(300, 10, || disk.unsynced() >= wanted).await;
    busy.abort();
    if let Some(most) = disk.unsynced().checked_sub(1).filter(|most| *most > 0) {
        let kept = usize::try_from(random.between(1, most as u64)).unwrap_or(1);
        sim.crash(node, kept, Duration::from_millis(random.between(50, 2_000)));
    }
    disk.set_sync_latency(Duration::ZERO);
}

pub(super) async fn slow_disk(sim: Arc<Sim>, mut random: Random) {
    let node = any_node(&sim, &mut random);
    let Some(disk) = sim.disk(node) else { return };
    let before = disk.syncs();
    // Half of the time, a sync takes longer than the election timeout. The node is silent for seconds.
    let latency_ms = if random.chance(500) { random.between(10, 400) } else { random.between(1_000, 4_000) };
    disk.set_sync_latency(Duration::from_millis(latency_ms));
    between(&mut random, 1_000, 8_000).await;
    disk.set_sync_latency(Duration::ZERO);
    if disk.syncs() > before {
        sim.trace.landed("slow-disk");
    }
}

pub(super) async fn failing_disk(sim: Arc<Sim>, mut random: Random) {
    let node = any_node(&sim, &mut random);
    if let Some(disk) = sim.disk(node) {
        sim.trace.landed("failing-disk");
        disk.fail_syncs("the disk is full");
    }
}

pub(super) async fn wiped_disk(sim: Arc<Sim>, mut random: Random) {
    // Raft does not survive two lost disks of three, or three of five. So the node with the last lost disk must have all entries again.
    if !sim.net.waiting_for_admission().is_empty() || !sim.all_are_back() {
        return;
    }
    let node = any_node(&sim, &mut random);
    sim.trace.landed("wiped-disk");
    sim.wipe(node, Duration::from_millis(random.between(50, 3_000)));
    between(&mut random, 2_000, 6_000).await;
    // Without the leader, the others need another vote, but the wiped node must not give its own before it is admitted.
    if let Some(leader) = sim.leader().filter(|leader| *leader != node && random.chance(700)) {
        sim.crash(leader, 0, Duration::from_millis(random.between(1_500, 3_000)));
        between(&mut random, 2_000, 4_000).await;
    }
    sim.readmit(node).await;
}

async fn pause(sim: &Sim, name: &'static str, tenths: u64, random: &mut Random) {
    let node = leader(sim, random);
    sim.trace.landed(name);
    sim.trace.say(format!("node {node} stands still: {name}"));
    let ms = sim.policy.timing.dispatch_window_ms * tenths / 10;
    sim.net.freeze(node, Instant::now() + Duration::from_millis(ms));
}

pub(super) async fn pause_half_window(sim: Arc<Sim>, mut random: Random) {
    pause(&sim, "pause-half-window", 5, &mut random).await;
}

pub(super) async fn pause_two_windows(sim: Arc<Sim>, mut random: Random) {
    pause(&sim, "pause-two-windows", 20, &mut random).await;
}

pub(super) async fn pause_ten_windows(sim: Arc<Sim>, mut random: Random) {
    pause(&sim, "pause-ten-windows", 100, &mut random).await;
}

/// Sets a fault for the next intents, and lets a tunnel fail so that there are some.
async fn with_commit_fault(sim: &Sim, fault: CommitFault, random: &mut Random) {
    sim.commit_faults.set(Some(fault));
    let gateway = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    sim.truth.set_tunnel_down(gateway, true);
    between(random, 1_000, 6_000).await;
    sim.truth.set_tunnel_down(gateway, false);
    sim.commit_faults.set(None);
}

pub(super) async fn pause_before_dispatch(sim: Arc<Sim>, mut random: Random) {
    let window_ms = sim.policy.timing.dispatch_window_ms;
    let tenths = random.pick(&[3, 9, 15, 40, 100]).unwrap_or(15);
    with_commit_fault(&sim, CommitFault::AfterCommit(window_ms * tenths / 10), &mut random).await;
}

pub(super) async fn crash_before_dispatch(sim: Arc<Sim>, mut random: Random) {
    with_commit_fault(&sim, CommitFault::CrashAfterCommit, &mut random).await;
}

/// The hypervisor stops a host, and its BOOTTIME too.
pub(super) async fn stolen_time(sim: Arc<Sim>, mut random: Random) {
    let node = leader(&sim, &mut random);
    let ms = random.between(60, 5_000);
    if let Some(clock) = sim.clock(node) {
        sim.trace.landed("stolen-time");
        sim.trace.say(format!("the hypervisor stops node {node} for {ms} ms"));
        clock.steal(ms);
        sim.net.freeze(node, Instant::now() + Duration::from_millis(ms));
    }
}

pub(super) async fn wall_jump(sim: Arc<Sim>, mut random: Random) {
    let node = any_node(&sim, &mut random);
    let ms = i64::try_from(random.between(0, 7_200_000)).unwrap_or(0) - 3_600_000;
    if let Some(clock) = sim.clock(node) {
        sim.trace.landed("wall-jump");
        clock.jump(ms);
    }
}
