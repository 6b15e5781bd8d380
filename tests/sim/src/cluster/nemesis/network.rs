//! Faults of the network.

use super::{any_node, between, follower, leader, others};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::ids::NodeId;
use std::sync::Arc;
use std::time::Duration;

/// Cuts these directions for a while.
async fn cut(
    sim: &Sim,
    name: &'static str,
    lines: &[(NodeId, NodeId)],
    random: &mut Random,
    for_ms: (u64, u64),
) {
    for (from, to) in lines {
        sim.net.line(*from, *to, |line| line.cut = Some(name));
    }
    between(random, for_ms.0, for_ms.1).await;
    for (from, to) in lines {
        sim.net.line(*from, *to, |line| line.cut = None);
    }
}

fn around(sim: &Sim, node: NodeId) -> Vec<(NodeId, NodeId)> {
    apart(&[node], &others(sim, node))
}

pub(super) async fn cut_leader(sim: Arc<Sim>, mut random: Random) {
    let lines = around(&sim, leader(&sim, &mut random));
    cut(&sim, "cut-leader", &lines, &mut random, (300, 8_000)).await;
}

pub(super) async fn cut_follower(sim: Arc<Sim>, mut random: Random) {
    let lines = around(&sim, follower(&sim, &mut random));
    cut(&sim, "cut-follower", &lines, &mut random, (300, 8_000)).await;
}

/// A node is isolated several times, each time for longer than the pause between two faults, which can be an hour. Its process is killed
/// after each time.
pub(super) async fn isolated(sim: Arc<Sim>, mut random: Random) {
    let node = if random.chance(500) { leader(&sim, &mut random) } else { any_node(&sim, &mut random) };
    let pause_ms = u64::try_from(sim.pause.as_millis()).unwrap_or(u64::MAX);
    let lines = around(&sim, node);
    for _ in 0..random.between(2, 4) {
        cut(&sim, "isolated", &lines, &mut random, (pause_ms, 3 * pause_ms)).await;
        sim.crash(node, usize::MAX, Duration::from_millis(random.between(50, 4_000)));
    }
}

/// Two nodes can't reach each other. The others reach both.
pub(super) async fn cut_line(sim: Arc<Sim>, mut random: Random) {
    let a = any_node(&sim, &mut random);
    if let Some(b) = random.pick(&others(&sim, a)) {
        cut(&sim, "cut-line", &apart(&[a], &[b]), &mut random, (500, 15_000)).await;
    }
}

/// All connections between the two groups, in both directions.
fn apart(these: &[NodeId], those: &[NodeId]) -> Vec<(NodeId, NodeId)> {
    these.iter().flat_map(|a| those.iter().flat_map(move |b| [(*a, *b), (*b, *a)])).collect()
}

/// Separates a minority from the rest, with or without the leader.
async fn minority(sim: &Sim, name: &'static str, with_leader: bool, random: &mut Random) {
    let leader = leader(sim, random);
    let mut rest = others(sim, leader);
    random.shuffle(&mut rest);
    let largest = sim.nodes().len().saturating_sub(1) / 2;
    let size = usize::try_from(random.between(1, largest as u64)).unwrap_or(1);
    let mut few = rest.split_off(rest.len() - (size - usize::from(with_leader)));
    if with_leader {
        few.push(leader)
    } else {
        rest.push(leader)
    }
    cut(sim, name, &apart(&few, &rest), random, (300, 10_000)).await;
}

pub(super) async fn minority_with_leader(sim: Arc<Sim>, mut random: Random) {
    minority(&sim, "minority-with-leader", true, &mut random).await;
}

pub(super) async fn minority_without_leader(sim: Arc<Sim>, mut random: Random) {
    minority(&sim, "minority-without-leader", false, &mut random).await;
}

/// Two halves that only one node connects. With three nodes, this is the witness between the gateways.
pub(super) async fn bridge(sim: Arc<Sim>, mut random: Random) {
    let mut ends = sim.nodes();
    if ends.len() > 3 {
        random.shuffle(&mut ends);
    }
    ends.pop();
    let (these, those) = ends.split_at(ends.len() / 2);
    cut(&sim, "bridge", &apart(these, those), &mut random, (500, 15_000)).await;
}

/// Each node reaches only its two neighbours. With three nodes these are all.
pub(super) async fn ring(sim: Arc<Sim>, mut random: Random) {
    let mut nodes = sim.nodes();
    random.shuffle(&mut nodes);
    let beside = |a: usize, b: usize| a.abs_diff(b) == 1 || a.abs_diff(b) == nodes.len() - 1;
    let mut lines = Vec::new();
    for (a, from) in nodes.iter().enumerate() {
        let far = nodes.iter().enumerate().filter(|(b, _)| *b != a && !beside(a, *b));
        lines.extend(far.map(|(_, to)| (*from, *to)));
    }
    cut(&sim, "ring", &lines, &mut random, (500, 15_000)).await;
}

pub(super) async fn cut_all(sim: Arc<Sim>, mut random: Random) {
    let lines: Vec<_> = sim.every_direction().collect();
    cut(&sim, "cut-all", &lines, &mut random, (300, 5_000)).await;
}

pub(super) async fn one_way_out(sim: Arc<Sim>, mut random: Random) {
    let node = leader(&sim, &mut random);
    let lines: Vec<_> = others(&sim, node).into_iter().map(|other| (node, other)).collect();
    cut(&sim, "one-way-out", &lines, &mut random, (300, 8_000)).await;
}

pub(super) async fn one_way_in(sim: Arc<Sim>, mut random: Random) {
    let node = leader(&sim, &mut random);
    let lines: Vec<_> = others(&sim, node).into_iter().map(|other| (other, node)).collect();
    cut(&sim, "one-way-in", &lines, &mut random, (300, 8_000)).await;
}

pub(super) async fn flapping_line(sim: Arc<Sim>, mut random: Random) {
    let lines = around(&sim, leader(&sim, &mut random));
    for _ in 0..random.between(3, 10) {
        cut(&sim, "flapping-line", &lines, &mut random, (100, 900)).await;
        between(&mut random, 100, 900).await;
    }
}

pub(super) async fn loss(sim: Arc<Sim>, mut random: Random) {
    let permille = random.between(20, 400);
    sim.every_direction().for_each(|(from, to)| sim.net.line(from, to, |line| line.lost = permille));
    between(&mut random, 1_000, 10_000).await;
    sim.every_direction().for_each(|(from, to)| sim.net.line(from, to, |line| line.lost = 0));
}

pub(super) async fn duplicates(sim: Arc<Sim>, mut random: Random) {
    let permille = random.between(50, 500);
    sim.every_direction().for_each(|(from, to)| sim.net.line(from, to, |line| line.twice = permille));
    between(&mut random, 1_000, 10_000).await;
    sim.every_direction().for_each(|(from, to)| sim.net.line(from, to, |line| line.twice = 0));
}

/// Delays differ so much that messages overtake each other, and that reports are old when they arrive.
pub(super) async fn slow_line(sim: Arc<Sim>, mut random: Random) {
    let slow_ms = random.between(20, 1_500);
    let node = any_node(&sim, &mut random);
    let lines = around(&sim, node);
    for (from, to) in &lines {
        sim.net.line(*from, *to, |line| line.slow_ms = slow_ms);
    }
    between(&mut random, 1_000, 10_000).await;
    for (from, to) in &lines {
        sim.net.line(*from, *to, |line| line.slow_ms = 0);
    }
}

/// All reports of a gateway's node arrive seconds late and in order, as from a full buffer. Meanwhile its tunnel fails and returns.
pub(super) async fn late_reports(sim: Arc<Sim>, mut random: Random) {
    let node = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    let late_ms = random.between(8_000, 12_000);
    sim.truth.set_tunnel_down(node, true);
    others(&sim, node).into_iter().for_each(|other| sim.net.line(node, other, |line| line.late_ms = late_ms));
    between(&mut random, 500, 1_500).await;
    sim.truth.set_tunnel_down(node, false);
    tokio::time::sleep(Duration::from_millis(late_ms)).await;
    between(&mut random, 1_500, 3_000).await;
    others(&sim, node).into_iter().for_each(|other| sim.net.line(node, other, |line| line.late_ms = 0));
}
