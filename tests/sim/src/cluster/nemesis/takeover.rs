//! A call is in progress when its leader is replaced, and the new leader wants another target. This tests the rules for takeovers.

use super::{between, others};
use crate::cluster::commit_faults::CommitFault;
use crate::cluster::notify::Subscription;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::command::Operation;
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::{GatewayId, NodeId};
use std::sync::Arc;
use std::time::Duration;

/// How long a nemesis waits for its next step. Then it gives up.
const PATIENCE: Duration = Duration::from_secs(5);

/// A failover from one gateway to the other, whose call takes effect as late as possible.
pub(super) struct Failover {
    pub(super) from: NodeId,
    to: NodeId,
    /// Notifies about calls to EC2, since the beginning.
    sent: Subscription,
}

impl Failover {
    /// Both tunnels are up, and then one fails. The leader proposes an intent, and its call takes effect just before the client's timeout.
    /// Returns the node that proposed the intent, as soon as it is committed.
    pub(super) async fn begin(
        sim: &Sim,
        fault: Option<CommitFault>,
        random: &mut Random,
    ) -> Option<(Self, NodeId)> {
        let from = random.pick(sim.gateways())?;
        let to = sim.next_gateway(from);
        let mut failover = Self { from, to, sent: sim.cloud.sent() };
        failover.end(sim);
        // Time for the routes to return home, unless another fault prevents it.
        between(random, 500, 5_500).await;
        sim.cloud.call_faults(|it| (it.last_moment, it.write_stalls) = (1_000, 1_000));
        let mut accepted = sim.commit_faults.accepted();
        failover.sent = sim.cloud.sent();
        sim.commit_faults.set(fault);
        sim.truth.set_tunnel_down(from, true);
        let by = tokio::time::timeout(PATIENCE, accepted.next()).await.ok();
        if by.is_none() {
            failover.end(sim);
        }
        by.map(|by| (failover, by))
    }

    /// The other tunnel fails and the first one is up again. Now the routes must go back.
    pub(super) fn reverse(&self, sim: &Sim) {
        sim.truth.set_tunnel_down(self.from, false);
        sim.truth.set_tunnel_down(self.to, true);
    }

    /// Waits for a call by this node (`itself`), or by another one. Returns false if none comes.
    pub(super) async fn call_sent(&mut self, node: NodeId, itself: bool) -> bool {
        let wanted = async { while (self.sent.next().await == node) != itself {} };
        tokio::time::timeout(PATIENCE, wanted).await.is_ok()
    }

    pub(super) fn end(&self, sim: &Sim) {
        sim.commit_faults.set(None);
        stop_delaying_calls(sim);
        sim.truth.set_tunnel_down(self.from, false);
        sim.truth.set_tunnel_down(self.to, false);
    }
}

/// Calls that have already left stay delayed.
fn stop_delaying_calls(sim: &Sim) {
    sim.cloud.call_faults(|faults| {
        faults.last_moment = 0;
        faults.write_stalls = 0;
    });
}

/// Isolates a node, or reconnects it.
fn cut(sim: &Sim, node: NodeId, name: Option<&'static str>) {
    sim.net.part(&[node], &others(sim, node), name);
}

/// The leader learns of the commit at the end of the dispatch window.
fn answer_just_in_time(sim: &Sim, random: &mut Random) -> CommitFault {
    CommitFault::LateAnswer(sim.policy.timing.dispatch_window_ms * random.between(950, 990) / 1_000)
}

/// The leader makes its call as late as it may, and is isolated when the call has left.
async fn overtake(sim: &Sim, name: &'static str, again: bool, random: &mut Random) {
    let fault = Some(answer_just_in_time(sim, random));
    let Some((mut failover, by)) = Failover::begin(sim, fault, random).await else { return };
    if failover.call_sent(by, true).await {
        stop_delaying_calls(sim);
        cut(sim, by, Some(name));
        if again {
            // The new leader makes the same call again. Only then the routes must go back.
            failover.call_sent(by, false).await;
        }
        failover.reverse(sim);
        between(random, 4_000, 7_000).await;
        cut(sim, by, None);
    }
    failover.end(sim);
}

pub(super) async fn overtaken(sim: Arc<Sim>, mut random: Random) {
    overtake(&sim, "overtaken", false, &mut random).await;
}

pub(super) async fn overtaken_again(sim: Arc<Sim>, mut random: Random) {
    overtake(&sim, "overtaken-again", true, &mut random).await;
}

/// A leader stands still between the commit and its call, for longer than the new leader waits.
pub(super) async fn overtaken_asleep(sim: Arc<Sim>, mut random: Random) {
    let asleep_ms = random.between(5_000, 12_000);
    let fault = Some(CommitFault::AfterCommit(asleep_ms));
    let Some((mut failover, by)) = Failover::begin(&sim, fault, &mut random).await else { return };
    sim.trace.landed("overtaken-asleep");
    failover.call_sent(by, false).await;
    failover.reverse(&sim);
    tokio::time::sleep(Duration::from_millis(asleep_ms)).await;
    failover.end(&sim);
}

/// An intent is committed, but the leader does not learn of it. It is isolated after its next call.
pub(super) async fn answer_lost(sim: Arc<Sim>, mut random: Random) {
    let fault = Some(CommitFault::AnswerLost);
    let Some((mut failover, by)) = Failover::begin(&sim, fault, &mut random).await else { return };
    sim.trace.landed("answer-lost");

    sim.commit_faults.set(Some(answer_just_in_time(&sim, &mut random)));
    let has_tried_again = tokio::time::timeout(PATIENCE, sim.commit_faults.accepted().next()).await.is_ok();
    if has_tried_again && failover.call_sent(by, true).await {
        stop_delaying_calls(&sim);
        cut(&sim, by, Some("answer-lost"));
        failover.reverse(&sim);
        between(&mut random, 3_000, 6_000).await;
        cut(&sim, by, None);
    }
    failover.end(&sim);
}

/// The leader dies, and the new one gets no answer to its `BeginEpoch`.
pub(super) async fn epoch_answer_lost(sim: Arc<Sim>, mut random: Random) {
    let Some(leader) = sim.leader() else { return };
    sim.commit_faults.set(Some(CommitFault::EpochAnswerLost));
    sim.crash(leader, usize::MAX, Duration::from_millis(random.between(1_000, 4_000)));
    tokio::time::sleep(PATIENCE).await;
    sim.commit_faults.set(None);
}

/// A process is killed while its call is in progress, and restarts before another leader is elected.
pub(super) async fn restart_in_call(sim: Arc<Sim>, mut random: Random) {
    let Some((mut failover, by)) = Failover::begin(&sim, None, &mut random).await else { return };
    if failover.call_sent(by, true).await {
        stop_delaying_calls(&sim);
        sim.trace.landed("restart-in-call");
        sim.crash(by, usize::MAX, Duration::from_millis(random.between(1, 60)));
        failover.reverse(&sim);
        between(&mut random, 3_000, 6_000).await;
    }
    failover.end(&sim);
}

/// The connection to EC2 is cut after a call was written to it, and is repaired long after the call's timeout.
pub(super) async fn late_bytes(sim: Arc<Sim>, mut random: Random) {
    let Some((mut failover, by)) = Failover::begin(&sim, None, &mut random).await else { return };
    sim.cloud.reach(by, false);
    if failover.call_sent(by, true).await {
        stop_delaying_calls(&sim);
        sim.trace.landed("late-bytes");
        failover.reverse(&sim);
        between(&mut random, 4_000, 15_000).await;
    }
    sim.cloud.reach(by, true);
    between(&mut random, 100, 1_000).await;
    failover.end(&sim);
}

/// An operator restarts both gateways by force, the second one while the first one's stop is in progress and EC2 still reports both as
/// running.
pub(super) async fn second_stop(sim: Arc<Sim>, mut random: Random) {
    let mut gateways: Vec<_> = sim.policy.gateways.iter().map(|gateway| gateway.id.clone()).collect();
    random.shuffle(&mut gateways);
    let restart = |gateway: &GatewayId| {
        let (gateway, reason) = (gateway.clone(), "new kernels".to_owned());
        sim.ask(Operation::RestartGateway { gateway, reason, force: true })
    };
    let [first, second] = &gateways[..] else { return };
    let mut stopping = sim.commit_faults.stopping();
    sim.cloud.call_faults(|it| (it.last_moment, it.stale_ms) = (1_000, 1_900));
    restart(first).await;
    if tokio::time::timeout(PATIENCE, stopping.next()).await.is_ok() {
        sim.trace.landed("second-stop");
        restart(second).await;
        between(&mut random, 1_000, 3_000).await;
    }
    sim.cloud.call_faults(|it| (it.last_moment, it.stale_ms) = (0, 0));
}

/// A silent gateway is stopped. EC2 carries out the stop long after the client's timeout, when the gateway has already recovered.
pub(super) async fn late_stop(sim: Arc<Sim>, mut random: Random) {
    let Some(node) = random.pick(sim.gateways()).filter(|node| !sim.truth.host_is_dead(*node)) else {
        return;
    };
    let Some(gateway) = sim.gateway(node) else { return };
    let mut stopping = sim.commit_faults.stopping();
    sim.host_dies(node);
    let patience = Duration::from_millis(3 * sim.policy.remediation.remediate_after_ms);
    if tokio::time::timeout(patience, stopping.next()).await.is_ok() {
        sim.trace.landed("late-stop");
        sim.cloud.call_faults(|it| it.late = 1_000);
        between(&mut random, 400, 900).await;
        sim.cloud.call_faults(|it| it.late = 0);
        between(&mut random, 0, 2_000).await;
    }
    if sim.cloud.instance(&gateway.instance) == InstanceState::Running {
        sim.host_returns(node);
    }
}
