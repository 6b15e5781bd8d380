//! L2: a route leaves a `Down` path in bounded time if a majority works and another path is `Up`. This also holds if the gateway's host is
//! the leader, although a new leader must be elected first. `disturbances.rs` tests the same under permanent disturbances.

mod address;
pub mod calm;
mod disturbances;

use crate::cluster::sim::Sim;
use arbiter_core::ids::NodeId;
use std::time::Duration;

/// The longest sum of a probe's window, a report, a commit and a call, in a healthy network. The report may have to take the way through a
/// third node.
const BOUND_MS: u64 = 1_500;

/// The same if the leader's host dies and a new leader is elected.
const LEADER_BOUND_MS: u64 = 1_000;

/// The time that this takes with a single candidate. Two nodes may become candidates at the same time now and then, but not every time. If
/// the new election began only after the normal election timeout, it would always take longer.
const FAST_MS: u64 = 550;

/// One of this many attempts must be as fast as that.
const FAST_TRIES: u32 = 3;

/// Behind NAT, a fault of a tunnel must outlast this before it is worth the reset of all connections.
pub const BLIP_BEHIND_NAT_MS: u64 = 3_000;

/// Longer than any bound here. The process returns when the check is over.
const PROCESS_DOWN: Duration = Duration::from_secs(60);

/// How long a killed process is down.
const RESTART: Duration = Duration::from_secs(1);

/// The longest leadership transfer, with all attempts.
const HANDOVER: Duration = Duration::from_secs(12);

/// A new epoch begins within milliseconds, and the others learn of it with the next heartbeat.
const EPOCH_BEGINS_MS: u64 = 3_000;

/// So many routes are explained in the timeline.
const EXPLAINED: usize = 12;

/// What fails.
#[derive(Clone, Copy, PartialEq)]
enum Loss {
    Tunnel,
    Host,
    /// The process that probes the tunnel, and the tunnel. No node reports on the path.
    Observer,
}

impl Loss {
    fn begins(self, sim: &Sim, gateway: NodeId) {
        let what = match self {
            Self::Tunnel => "tunnel",
            Self::Host => "host",
            Self::Observer => "process, with its tunnel,",
        };
        sim.trace.say(format!("the {what} of node {gateway} goes down"));
        match self {
            Self::Tunnel => sim.truth.set_tunnel_down(gateway, true),
            Self::Host => sim.host_dies(gateway),
            Self::Observer => {
                sim.crash(gateway, usize::MAX, PROCESS_DOWN);
                sim.truth.set_tunnel_down(gateway, true);
            }
        }
    }

    fn ends(self, sim: &Sim, gateway: NodeId) {
        match self {
            Self::Tunnel => sim.truth.set_tunnel_down(gateway, false),
            Self::Host => sim.host_returns(gateway),
            Self::Observer => {
                sim.truth.set_tunnel_down(gateway, false);
                sim.with(gateway, |host| host.not_before_ms = 0);
            }
        }
    }
}

/// Checks that routes leave a failed path in time: in a healthy cluster, right after they have returned to it, while the leader's host
/// dies, under a permanent disturbance, and while the leader and the gateway can't reach each other.
pub(crate) async fn examine(sim: &Sim, gateway: NodeId) {
    // A recovered cluster moves nothing in its first wait.
    let state = sim.leader().and_then(|leader| sim.state(leader));
    if let Some(state) = state.filter(|state| state.recovered_at.is_some()) {
        tokio::time::sleep(Duration::from_millis(state.first_wait_ms())).await;
    }
    // Frozen routes don't move. So this waits until earlier moves no longer count.
    wait_for_freezes(sim).await;
    let policy = sim.wanted();
    let first = policy.addresses().next();
    if let Some((route, address)) = first {
        return address::examine(sim, route, address).await;
    }
    check_failover(sim, gateway, Loss::Tunnel, BOUND_MS, "in a cluster at rest").await;
    if routes_return(sim).await {
        check_failover(sim, gateway, Loss::Tunnel, BOUND_MS, "right after the route has come home").await;
    }
    routes_return(sim).await;
    wait_for_freezes(sim).await;
    if majority_probes(sim) && sim.truth.answers_pings(gateway) {
        check_dead_leader(sim, gateway).await;
    }
    disturbances::examine(sim).await;
    routes_return(sim).await;
    wait_for_freezes(sim).await;
    let Some(leader) = sim.leader().filter(|leader| *leader != gateway) else { return };
    sim.net.part(&[gateway], &[leader], Some("cut-at-rest"));
    tokio::time::sleep(Duration::from_millis(sim.policy.timing.report_stale_after_ms * 3)).await;
    if sim.leader() == Some(leader) {
        check_failover(sim, gateway, Loss::Tunnel, BOUND_MS, "while its leader can't hear it").await;
    }
    sim.net.part(&[gateway], &[leader], None);
}

/// The gateway's host dies while it is the leader. This is repeated until a failover is fast. After `FAST_TRIES` slow ones, L2 is violated.
async fn check_dead_leader(sim: &Sim, gateway: NodeId) {
    for tries in 1..=FAST_TRIES {
        if !make_leader(sim, gateway).await {
            return;
        }
        let took_ms = check_failover(sim, gateway, Loss::Host, LEADER_BOUND_MS, "while it leads").await;
        routes_return(sim).await;
        wait_for_freezes(sim).await;
        if took_ms <= FAST_MS {
            return;
        }
        if tries == FAST_TRIES {
            let what = format!("a leader that dies with its gateway costs more than {FAST_MS} ms each time");
            sim.trace.violation("L2", what);
        }
    }
}

async fn wait_for_freezes(sim: &Sim) {
    let timing = &sim.policy.timing;
    tokio::time::sleep(Duration::from_millis(timing.freeze_window_ms + timing.freeze_for_ms)).await;
}

/// Waits until every route is on its home path. Returns false if that takes longer than the longest failback.
async fn routes_return(sim: &Sim) -> bool {
    wait_until(sim, 2 * sim.policy.timing.failback_max_ms, || super::l1::problem(sim).is_none()).await
}

/// Waits at most this long until the condition is true. Returns whether it is.
async fn wait_until(sim: &Sim, most_ms: u64, has_come: impl Fn() -> bool) -> bool {
    let until_ms = sim.trace.now_ms() + most_ms;
    while !has_come() {
        if sim.trace.now_ms() > until_ms {
            return false;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    true
}

/// Whether a majority can find that a gateway is dead. That takes two other voters. Members that were added later send no probes in these
/// runs.
pub(crate) fn majority_probes(sim: &Sim) -> bool {
    let voters =
        sim.leader().and_then(|leader| sim.raft(leader)).map(|raft| raft.view().borrow().voters.clone());
    voters.is_some_and(|voters| {
        voters.len() >= 3 && voters.iter().all(|voter| sim.policy.node(*voter).is_some())
    })
}

/// Makes the gateway the leader, and waits until all nodes have its log, because a witness without the newest entry could not succeed it.
/// The witnesses are restarted first. Otherwise one of them would get the leadership back at once.
async fn make_leader(sim: &Sim, gateway: NodeId) -> bool {
    for witness in sim.nodes().into_iter().filter(|node| sim.policy.is_witness(*node)) {
        sim.crash(witness, usize::MAX, RESTART);
        tokio::time::sleep(2 * RESTART).await;
    }
    if let Some(control) = sim.leader().and_then(|leader| sim.net.control(leader)) {
        drop(tokio::time::timeout(HANDOVER, control.hand_over(gateway)).await);
    }
    let until_ms = sim.trace.now_ms() + EPOCH_BEGINS_MS;
    while sim.trace.now_ms() < until_ms {
        let of = |node| sim.state(node).map(|state| (state.tenure.node, state.applied.index));
        let led = of(gateway).filter(|(leader, _)| *leader == gateway);
        if led.is_some() && sim.nodes().into_iter().all(|node| of(node) == led) {
            return sim.leader() == Some(gateway);
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    false
}

/// Adds to the timeline what the leader plans for the routes, and when it planned last.
pub(crate) async fn explain(sim: &Sim) {
    let Some(control) = sim.leader().and_then(|leader| sim.net.control(leader)) else { return };
    let Ok(snapshot) = control.snapshot().await else { return };
    let under_way = &snapshot.inputs.in_flight;
    sim.trace.say(format!("the leader planned {:?} ms ago; under way: {under_way:?}", snapshot.plan_age_ms));
    for (route, view) in snapshot.plan.routes.iter().take(EXPLAINED) {
        sim.trace.say(format!(
            "{route} is seen on {:?}, and is to be on {:?}: {:?}",
            view.observed, view.desired, view.why
        ));
    }
    for (path, judgement) in &snapshot.plan.paths {
        sim.trace.say(format!("{path} is {}: {:?}", judgement.verdict, judgement.reasons));
    }
}

/// Lets something fail and waits until no route points at this gateway. Returns how long that took, in milliseconds.
async fn check_failover(sim: &Sim, gateway: NodeId, loss: Loss, bound_ms: u64, when: &str) -> u64 {
    let from_ms = sim.trace.now_ms();
    let bound_ms = bound_ms + if loss == Loss::Tunnel && sim.masquerades() { BLIP_BEHIND_NAT_MS } else { 0 };
    let Some(owner) = sim.gateway(gateway) else { return 0 };
    loss.begins(sim, gateway);
    let on_it = || {
        let targets = sim.policy.routes.iter().filter_map(|route| sim.cloud.target(route));
        targets.filter(|target| target.to_string() == owner.interface).count()
    };
    if !wait_until(sim, bound_ms, || on_it() == 0).await {
        let left = format!("{} routes are on a failed path after {bound_ms} ms, {when}", on_it());
        sim.nodes().into_iter().for_each(|node| sim.trace.say(sim.describe(node)));
        explain(sim).await;
        sim.trace.violation("L2", left);
    }
    let took_ms = sim.trace.now_ms() - from_ms;
    sim.trace.say(format!("no route is on it after {took_ms} ms, {when}"));
    loss.ends(sim, gateway);
    took_ms
}
