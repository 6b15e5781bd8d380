//! Cuts the power during a write: at each of three moments, for each kind of write of the store.

use super::{any_node, between, follower, others, until};
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::command::{Command, Operation, Proposal, Stamp};
use arbiter_core::ids::{Epoch, NodeId};
use arbiter_core::time::UnixMs;
use arbiter_raft::store::{FailPoint, MemStore, Moment, Written};
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for the write.
const PATIENCE: Duration = Duration::from_secs(5);

/// More entries than the log keeps after a snapshot.
const MORE_THAN_KEPT: usize = 30;

/// The three moments, each with the name under which its effects are counted.
type Moments = [(Moment, &'static str); 3];

macro_rules! moments {
    ($($nemesis:literal),* $(,)?) => {
        &[$(($nemesis, [
            (Moment::BeforeWrite, concat!($nemesis, ":before-write")),
            (Moment::BeforeBarrier, concat!($nemesis, ":before-barrier")),
            (Moment::AfterBarrier, concat!($nemesis, ":after-barrier")),
        ])),*]
    };
}

/// The names for each nemesis of this kind.
const MOMENTS: &[(&str, Moments)] = moments![
    "crash-at-identity",
    "crash-at-vote",
    "crash-at-entries",
    "crash-at-truncation",
    "crash-at-purge",
    "crash-at-hint",
    "crash-at-parts",
    "crash-at-snapshot",
    "crash-at-install",
];

/// The names under which the effects of this nemesis are counted. Empty if it cuts no power during writes.
pub(super) fn counted(nemesis: &str) -> impl Iterator<Item = &'static str> {
    let of_it = MOMENTS.iter().filter(move |(name, _)| *name == nemesis);
    of_it.flat_map(|(_, moments)| moments.iter().map(|(_, name)| *name))
}

/// A power cut that is set for a certain write.
pub(super) struct Armed(Option<MemStore>);

impl Armed {
    /// Sets a power cut for the next such write on this node, or with `after` for a later one. The moment is random.
    pub(super) fn set(
        sim: &Arc<Sim>,
        nemesis: &str,
        node: NodeId,
        (written, after): (Written, u32),
        down_ms: u64,
        random: &mut Random,
    ) -> Self {
        let moments = MOMENTS.iter().find(|(name, _)| *name == nemesis);
        let Some((moment, name)) = moments.and_then(|(_, moments)| random.pick(moments)) else {
            return Self(None);
        };
        let survivors = usize::try_from(random.between(0, 3)).unwrap_or(0);
        let point = FailPoint { written, moment, after };
        Self(sim.crash_in_write(node, point, name, survivors, Duration::from_millis(down_ms)))
    }

    /// Whether the node has crashed since.
    fn is_over(&self) -> bool {
        self.0.as_ref().is_none_or(MemStore::is_gone)
    }

    /// Waits for the crash. Returns whether there was one.
    pub(super) async fn waited_for(&self, patience: Duration) -> bool {
        tokio::time::timeout(patience, until(u32::MAX, 5, || self.is_over())).await.is_ok()
    }
}

impl Drop for Armed {
    /// Removes the power cut, unless there was a crash.
    fn drop(&mut self) {
        if let Some(disk) = self.0.take().filter(|disk| !disk.is_gone()) {
            disk.spare();
        }
    }
}

/// A command without an effect, because its epoch does not exist.
fn nothing() -> Proposal {
    let stamp = Stamp { epoch: Epoch(0), elapsed_ms: 0 };
    Proposal { wall_ms: UnixMs(0), command: Command::Tick { stamp } }
}

/// Commits this many entries, if there is a leader.
pub(super) async fn entries(sim: &Sim, count: usize) {
    for _ in 0..count {
        let Some((leader, raft)) = sim.leader().and_then(|leader| Some((leader, sim.raft(leader)?))) else {
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        // Entries that come faster than the disk writes them would queue up, and the node would not store within the time that L4 assumes.
        let write = sim.with(leader, |host| host.disk.sync_latency()).unwrap_or_default();
        drop(raft.propose(nothing(), Duration::from_millis(500).max(4 * write)).await);
    }
}

async fn snapshots(sim: &Sim, of: &[NodeId]) {
    for raft in of.iter().filter_map(|node| sim.raft(*node)) {
        drop(raft.trigger_snapshot().await);
    }
}

/// A node writes entries, and then the hints and snapshots that follow from them.
async fn while_writing(sim: &Arc<Sim>, nemesis: &str, written: Written, random: &mut Random) {
    let node = any_node(sim, random);
    let after = u32::try_from(random.between(0, 2)).unwrap_or(0);
    let snapshot = matches!(written, Written::Parts | Written::Built | Written::Purge);
    let down_ms = random.between(50, 3_000);
    let armed = Armed::set(sim, nemesis, node, (written, if snapshot { 0 } else { after }), down_ms, random);
    if snapshot {
        entries(sim, MORE_THAN_KEPT).await;
        snapshots(sim, &[node]).await;
    }
    entries(sim, 6).await;
    armed.waited_for(PATIENCE).await;
}

pub(super) async fn at_entries(sim: Arc<Sim>, mut random: Random) {
    if random.chance(500) {
        while_writing(&sim, "crash-at-entries", Written::Entries, &mut random).await;
    } else {
        by_a_bare_majority(&sim, &mut random).await;
    }
}

/// An operator's command is committed by the smallest possible majority. One of its nodes loses power. Then this node forms a majority with
/// all nodes that did not get the entry.
async fn by_a_bare_majority(sim: &Arc<Sim>, random: &mut Random) {
    let (Some(leader), Some(route)) = (sim.leader(), sim.policy.routes.first()) else { return };
    let Some(home) = route.paths.first().cloned() else { return };
    let mut deaf = others(sim, leader);
    random.shuffle(&mut deaf);
    let others_of_majority = sim.nodes().len() / 2;
    let mut hearing = deaf.split_off(deaf.len() - others_of_majority);
    let Some(victim) = hearing.pop() else { return };
    hearing.push(leader);
    let part = |these: &[NodeId], those: &[NodeId], name| sim.net.part(these, those, name);
    let cut = Some("cut-to-outvote");
    part(&hearing, &deaf, cut);
    part(&[victim], &deaf, cut);
    let down_ms = random.between(50, 1_000);
    let armed = Armed::set(sim, "crash-at-entries", victim, (Written::Entries, 0), down_ms, random);
    let pinned = sim.ask(Operation::Pin { route: route.id.clone(), path: home, reason: String::new() });
    drop(tokio::time::timeout(Duration::from_millis(700), pinned).await);
    part(&hearing, &[victim], cut);
    part(&[victim], &deaf, None);
    armed.waited_for(PATIENCE).await;
    until(500, 10, || sim.leader().is_some_and(|newest| !hearing.contains(&newest))).await;
    between(random, 200, 1_000).await;
    part(&hearing, &deaf, None);
    part(&hearing, &[victim], None);
    sim.retry(Operation::Unpin { route: route.id.clone() }).await;
}

pub(super) async fn at_hint(sim: Arc<Sim>, mut random: Random) {
    while_writing(&sim, "crash-at-hint", Written::Hint, &mut random).await;
}

pub(super) async fn at_purge(sim: Arc<Sim>, mut random: Random) {
    while_writing(&sim, "crash-at-purge", Written::Purge, &mut random).await;
}

pub(super) async fn at_parts(sim: Arc<Sim>, mut random: Random) {
    while_writing(&sim, "crash-at-parts", Written::Parts, &mut random).await;
}

pub(super) async fn at_snapshot(sim: Arc<Sim>, mut random: Random) {
    while_writing(&sim, "crash-at-snapshot", Written::Built, &mut random).await;
}

/// A node is down until the logs of the others begin after the end of its own log.
pub(super) async fn at_install(sim: Arc<Sim>, mut random: Random) {
    let node = follower(&sim, &mut random);
    sim.crash(node, usize::MAX, Duration::from_millis(random.between(2_000, 4_000)));
    let down_ms = random.between(50, 2_000);
    let armed = Armed::set(&sim, "crash-at-install", node, (Written::Installed, 0), down_ms, &mut random);
    entries(&sim, MORE_THAN_KEPT).await;
    snapshots(&sim, &sim.nodes()).await;
    entries(&sim, 2).await;
    armed.waited_for(2 * PATIENCE).await;
}

/// An isolated leader writes entries that no other node gets. Later it must remove them.
pub(super) async fn at_truncation(sim: Arc<Sim>, mut random: Random) {
    let Some((leader, raft)) = sim.leader().and_then(|leader| Some((leader, sim.raft(leader)?))) else {
        return;
    };
    let others = others(&sim, leader);
    sim.net.part(&[leader], &others, Some("cut-to-forget"));
    for _ in 0..3 {
        drop(raft.propose(nothing(), Duration::from_millis(20)).await);
    }
    until(800, 10, || sim.leader().is_some_and(|newest| newest != leader)).await;
    let down_ms = random.between(50, 2_000);
    let armed =
        Armed::set(&sim, "crash-at-truncation", leader, (Written::Truncation, 0), down_ms, &mut random);
    sim.net.part(&[leader], &others, None);
    entries(&sim, 2).await;
    armed.waited_for(PATIENCE).await;
}

/// A disk is lost, and the power is cut while the new one gets its identity, or while it is admitted.
pub(super) async fn at_identity(sim: Arc<Sim>, mut random: Random) {
    // No second disk may be lost before the first one's node has all entries again (see `wiped_disk`).
    if !until(100, 50, || sim.net.waiting_for_admission().is_empty() && sim.all_are_back()).await {
        return;
    }
    let node = any_node(&sim, &mut random);
    sim.wipe(node, Duration::from_millis(random.between(50, 500)));
    let after = u32::from(random.chance(500));
    let down_ms = random.between(50, 1_000);
    let armed = Armed::set(&sim, "crash-at-identity", node, (Written::Identity, after), down_ms, &mut random);
    between(&mut random, 100, 1_500).await;
    sim.readmit(node).await;
    armed.waited_for(PATIENCE).await;
}
