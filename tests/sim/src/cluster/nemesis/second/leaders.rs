//! The leader does not get its work done, and then a tunnel fails.

use super::{LASTS_MS, Scene, wait};
use crate::cluster::accounts::{Outage, Trouble};
use crate::cluster::installation::role;
use crate::cluster::nemesis::{others, until};
use arbiter_core::policy::Target;
use std::time::Duration;
use tokio::time::Instant;

/// So many routes are moved by hand at most.
const EDITS: usize = 40;

/// Four looks of the watchdog, and a transfer.
const REPLACED_WITHIN_S: u32 = 6;

/// Each write takes 100 ms on all nodes, and somebody moves many routes.
pub async fn slow_disks(mut scene: Scene) -> Option<()> {
    let (route, sim) = (scene.route(|_| true)?, scene.sim.clone());
    let set_latency = |latency| {
        sim.nodes().into_iter().filter_map(|it| sim.disk(it)).for_each(|it| it.set_sync_latency(latency))
    };
    set_latency(Duration::from_millis(100));
    let wanted = sim.wanted();
    for moved in wanted.routes.iter().filter(|it| it.is_in_table() && it.id != route.id).take(EDITS) {
        let gateway = scene.gateway_of(moved).and_then(|node| sim.gateway(sim.next_gateway(node)));
        gateway.into_iter().for_each(|it| sim.cloud.set_by_hand(moved, Target::Interface(it.interface)));
    }
    wait(sim.policy.timing.reconcile_interval_ms).await;
    let cut = scene.cut_in_use(&route).await;
    set_latency(Duration::ZERO);
    cut
}

/// A firewall drops the connections to the leader. Its own connections work.
pub async fn deaf(mut scene: Scene) -> Option<()> {
    let (route, leader) = (scene.route(|_| true)?, scene.sim.leader()?);
    let nodes = others(&scene.sim, leader);
    let drop_them =
        |on| nodes.iter().for_each(|from| scene.sim.net.line(*from, leader, |it| it.no_connections = on));
    drop_them(true);
    wait(500).await;
    let cut = scene.cut_in_use(&route).await;
    drop_them(false);
    cut
}

/// The leader's control loop hangs, and its heartbeats go on.
pub async fn loop_hangs(mut scene: Scene) -> Option<()> {
    let (route, leader) = (scene.route(|_| true)?, scene.sim.leader()?);
    let sim = &scene.sim;
    scene.say(&format!("the control loop of node {leader} hangs"));
    sim.net.hang(leader, Instant::now() + Duration::from_millis(LASTS_MS));

    let is_replaced = until(REPLACED_WITHIN_S, 1_000, || sim.leader().is_some_and(|new| new != leader));
    let (cut, is_replaced) = tokio::join!(scene.cut_in_use(&route), is_replaced);
    if scene.is_alone() && !is_replaced {
        sim.trace.violation("L1", format!("node {leader} hangs, and leads after {REPLACED_WITHIN_S} s"));
    }
    cut
}

/// Only the leader gets 503 from EC2.
pub async fn unavailable(scene: Scene) -> Option<()> {
    let node = Some(scene.sim.leader()?);
    during(scene, Outage { node, role: None, trouble: Trouble::Unavailable }).await
}

/// Only the leader has no credentials for the other account.
pub async fn no_credentials(scene: Scene) -> Option<()> {
    let node = Some(scene.sim.leader()?);
    during(scene, Outage { node, role: Some(role()), trouble: Trouble::NoCredentials }).await
}

/// The other account answers no node. Each node may try once, and then the leadership must rest (L3).
pub async fn account_silent(mut scene: Scene) -> Option<()> {
    let (route, sim) = (scene.route(|it| it.role.is_some())?, scene.sim.clone());
    scene.until_read().await;
    let before = sim.trace.with(|record| record.epochs());
    sim.cloud.set_outage(Some(Outage { node: None, role: Some(role()), trouble: Trouble::Silent }));
    let cut = tokio::join!(scene.cut_in_use(&route), wait(45_000)).0;
    sim.cloud.set_outage(None);
    let began = sim.trace.with(|record| record.epochs()) - before;
    if scene.is_alone() && began > sim.nodes().len() {
        sim.trace
            .violation("L3", format!("{began} leaders in a row, although the account answers none of them"));
    }
    cut
}

async fn during(mut scene: Scene, outage: Outage) -> Option<()> {
    let route = scene.route(|it| outage.role.is_none() || it.role == outage.role)?;
    scene.sim.cloud.set_outage(Some(outage));
    wait(scene.random.between(0, 6_000)).await;
    let cut = scene.cut_in_use(&route).await;
    scene.sim.cloud.set_outage(None);
    cut
}
