//! Faults of processes, disks and clocks.

use super::{any_node, between, follower, leader};
use crate::cluster::commit_faults::CommitFault;
use crate::cluster::dice::Dice;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use arbiter_core::ids::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

fn crash(sim: &Sim, name: &'static str, node: NodeId, dice: &mut Dice) {
    sim.tape.landed(name);
    let survivors = usize::try_from(dice.between(0, 3)).unwrap_or(0);
    sim.crash(node, survivors, Duration::from_millis(dice.between(50, 4_000)));
}

pub(super) async fn crash_leader(sim: Arc<Sim>, mut dice: Dice) {
    let node = leader(&sim, &mut dice);
    crash(&sim, "crash-leader", node, &mut dice);
}

pub(super) async fn crash_follower(sim: Arc<Sim>, mut dice: Dice) {
    let node = follower(&sim, &mut dice);
    crash(&sim, "crash-follower", node, &mut dice);
}

pub(super) async fn crash_all(sim: Arc<Sim>, mut dice: Dice) {
    for node in sim.nodes() {
        crash(&sim, "crash-all", node, &mut dice);
    }
}

/// Syncs are slow, and the power is cut before some writes are synced.
pub(super) async fn unsynced_lost(sim: Arc<Sim>, mut dice: Dice) {
    let node = any_node(&sim, &mut dice);
    if let Some(disk) = sim.disk(node) {
        disk.set_sync_latency(Duration::from_millis(150));
        super::until(200, 10, || disk.unsynced() > 0).await;
        sim.crash(node, 0, Duration::from_millis(dice.between(50, 2_000)));
        disk.set_sync_latency(Duration::ZERO);
    }
}

/// Syncs are slow, and a power cut leaves the first few of the writes since the last barrier.
pub(super) async fn torn_tail(sim: Arc<Sim>, mut dice: Dice) {
    let node = any_node(&sim, &mut dice);
    let Some(disk) = sim.disk(node) else { return };
    disk.set_sync_latency(Duration::from_millis(150));
    let busy = Arc::clone(&sim);
    let busy = tokio::spawn(async move { super::writes::entries(&busy, 100).await });
    let wanted = usize::try_from(dice.between(2, 5)).unwrap_or(2);
    super::until(300, 10, || disk.unsynced() >= wanted).await;
    busy.abort();
    if let Some(most) = disk.unsynced().checked_sub(1).filter(|most| *most > 0) {
        let kept = usize::try_from(dice.between(1, most as u64)).unwrap_or(1);
        sim.crash(node, kept, Duration::from_millis(dice.between(50, 2_000)));
    }
    disk.set_sync_latency(Duration::ZERO);
}

pub(super) async fn slow_disk(sim: Arc<Sim>, mut dice: Dice) {
    let node = any_node(&sim, &mut dice);
    let Some(disk) = sim.disk(node) else { return };
    let before = disk.syncs();
    // Half of the time, a sync takes longer than the election timeout. The node is silent for seconds.
    let latency_ms = if dice.chance(500) { dice.between(10, 400) } else { dice.between(1_000, 4_000) };
    disk.set_sync_latency(Duration::from_millis(latency_ms));
    between(&mut dice, 1_000, 8_000).await;
    disk.set_sync_latency(Duration::ZERO);
    if disk.syncs() > before {
        sim.tape.landed("slow-disk");
    }
}

pub(super) async fn failing_disk(sim: Arc<Sim>, mut dice: Dice) {
    let node = any_node(&sim, &mut dice);
    if let Some(disk) = sim.disk(node) {
        sim.tape.landed("failing-disk");
        disk.fail_syncs("the disk is full");
    }
}

pub(super) async fn wiped_disk(sim: Arc<Sim>, mut dice: Dice) {
    // Raft does not survive two lost disks of three, or three of five. So the node with the last lost disk must have all entries again.
    if !sim.net.waiting_for_admission().is_empty() || !sim.all_are_back() {
        return;
    }
    let node = any_node(&sim, &mut dice);
    sim.tape.landed("wiped-disk");
    sim.wipe(node, Duration::from_millis(dice.between(50, 3_000)));
    between(&mut dice, 2_000, 6_000).await;
    // Without the leader, the others need another vote, but the wiped node must not give its own before it is admitted.
    if let Some(leader) = sim.leader().filter(|leader| *leader != node && dice.chance(700)) {
        sim.crash(leader, 0, Duration::from_millis(dice.between(1_500, 3_000)));
        between(&mut dice, 2_000, 4_000).await;
    }
    sim.readmit(node).await;
}

async fn pause(sim: &Sim, name: &'static str, tenths: u64, dice: &mut Dice) {
    let node = leader(sim, dice);
    sim.tape.landed(name);
    sim.tape.say(format!("node {node} stands still: {name}"));
    let ms = sim.policy.timing.dispatch_window_ms * tenths / 10;
    sim.net.freeze(node, Instant::now() + Duration::from_millis(ms));
}

pub(super) async fn pause_half_window(sim: Arc<Sim>, mut dice: Dice) {
    pause(&sim, "pause-half-window", 5, &mut dice).await;
}

pub(super) async fn pause_two_windows(sim: Arc<Sim>, mut dice: Dice) {
    pause(&sim, "pause-two-windows", 20, &mut dice).await;
}

pub(super) async fn pause_ten_windows(sim: Arc<Sim>, mut dice: Dice) {
    pause(&sim, "pause-ten-windows", 100, &mut dice).await;
}

/// Sets a fault for the next intents, and lets a tunnel fail so that there are some.
async fn with_commit_fault(sim: &Sim, fault: CommitFault, dice: &mut Dice) {
    sim.commit_faults.set(Some(fault));
    let gateway = dice.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    sim.truth.set_tunnel_down(gateway, true);
    between(dice, 1_000, 6_000).await;
    sim.truth.set_tunnel_down(gateway, false);
    sim.commit_faults.set(None);
}

pub(super) async fn pause_before_dispatch(sim: Arc<Sim>, mut dice: Dice) {
    let window_ms = sim.policy.timing.dispatch_window_ms;
    let tenths = dice.pick(&[3, 9, 15, 40, 100]).unwrap_or(15);
    with_commit_fault(&sim, CommitFault::AfterCommit(window_ms * tenths / 10), &mut dice).await;
}

pub(super) async fn crash_before_dispatch(sim: Arc<Sim>, mut dice: Dice) {
    with_commit_fault(&sim, CommitFault::CrashAfterCommit, &mut dice).await;
}

/// The hypervisor stops a host, and its BOOTTIME too.
pub(super) async fn stolen_time(sim: Arc<Sim>, mut dice: Dice) {
    let node = leader(&sim, &mut dice);
    let ms = dice.between(60, 5_000);
    if let Some(clock) = sim.clock(node) {
        sim.tape.landed("stolen-time");
        sim.tape.say(format!("the hypervisor stops node {node} for {ms} ms"));
        clock.steal(ms);
        sim.net.freeze(node, Instant::now() + Duration::from_millis(ms));
    }
}

pub(super) async fn wall_jump(sim: Arc<Sim>, mut dice: Dice) {
    let node = any_node(&sim, &mut dice);
    let ms = i64::try_from(dice.between(0, 7_200_000)).unwrap_or(0) - 3_600_000;
    if let Some(clock) = sim.clock(node) {
        sim.tape.landed("wall-jump");
        clock.jump(ms);
    }
}
