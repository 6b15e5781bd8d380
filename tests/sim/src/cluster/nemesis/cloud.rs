//! Faults of EC2.

use super::{between, leader};
use crate::cluster::cloud::CallFaults;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use std::sync::Arc;

/// Changes the faults of calls for a while.
async fn with_call_faults(
    sim: &Sim,
    random: &mut Random,
    begin: impl FnOnce(&mut CallFaults),
    end: impl FnOnce(&mut CallFaults),
) {
    sim.cloud.call_faults(begin);
    between(random, 3_000, 15_000).await;
    sim.cloud.call_faults(end);
}

/// Only the leader does not reach EC2.
pub(super) async fn cut(sim: Arc<Sim>, mut random: Random) {
    let node = leader(&sim, &mut random);
    sim.cloud.reach(node, false);
    between(&mut random, 2_000, 12_000).await;
    sim.cloud.reach(node, true);
}

pub(super) async fn throttle(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.throttled = 600, |m| m.throttled = 0).await;
}

pub(super) async fn reply_lost(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.reply_lost = 500, |m| m.reply_lost = 0).await;
}

pub(super) async fn request_lost(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.request_lost = 500, |m| m.request_lost = 0).await;
}

pub(super) async fn late(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.late = 400, |m| m.late = 0).await;
}

pub(super) async fn doubled(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.doubled = 500, |m| m.doubled = 0).await;
}

pub(super) async fn write_stall(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.write_stalls = 700, |m| m.write_stalls = 0).await;
}

pub(super) async fn slow(sim: Arc<Sim>, mut random: Random) {
    with_call_faults(&sim, &mut random, |m| m.slow = 700, |m| m.slow = 0).await;
}

pub(super) async fn stale(sim: Arc<Sim>, mut random: Random) {
    let ms = random.between(200, 1_900);
    with_call_faults(&sim, &mut random, |m| m.stale_ms = ms, |m| m.stale_ms = 0).await;
}

/// The next stop of a gateway hangs until it is repeated by force. Some of the starts after it may fail.
pub(super) async fn stop_hangs(sim: Arc<Sim>, mut random: Random) {
    let wanted = sim.wanted();
    let gateways: Vec<_> = wanted.gateways.iter().collect();
    let Some(gateway) = random.pick(&gateways) else { return };
    sim.cloud.hang(&gateway.instance);
    sim.cloud.fail_starts(&gateway.instance, random.between(0, 3));
    between(&mut random, 5_000, 30_000).await;
}
