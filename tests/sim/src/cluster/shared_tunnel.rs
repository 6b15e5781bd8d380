//! The tunnel of a shared address. The product's own [`Keeper`] opens and closes it on each gateway, and strongSwan is simulated.

use super::sim::Sim;
use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_core::address::{Keeper, KeeperInputs, Order};
use arbiter_core::command::Outcome;
use arbiter_core::detour::Tunnel;
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

const LOOK_EVERY: Duration = Duration::from_millis(40);

/// How long EC2 and strongSwan need after a move of the address. Probes would call a path `Down` much sooner.
pub const OPENS_AFTER: Duration = Duration::from_millis(800);

/// Dead peer detection removes keys after this long without an answer.
const DEAD_AFTER: Duration = Duration::from_secs(6);

/// How often `arbiterd` decides if the log does not change.
const DECIDES_EVERY: Duration = Duration::from_secs(1);

/// Lets negotiations succeed, and dead keys expire, until the run ends.
pub(super) async fn strongswan(sim: Arc<Sim>) {
    // For each gateway: whether its packets reach the router, and whether it has keys; and since when both have been so.
    let mut states: BTreeMap<NodeId, ([bool; 3], Instant)> = BTreeMap::new();
    loop {
        let holder = sim.holder();
        for &node in sim.gateways() {
            let reaches = holder == Some(node) && sim.truth.line_works(node, 0);
            sim.truth.shared(|shared| {
                shared.holder = holder;
                let succeeds =
                    reaches && shared.negotiating.contains(&node) && shared.wrong_key != Some(node);
                let is_dead = shared.open.contains(&node) && !(reaches && shared.keys == Some(node));
                let now = [reaches, succeeds, is_dead];
                let (before, since) = states.entry(node).or_insert((now, Instant::now()));
                if std::mem::replace(before, now) != now {
                    *since = Instant::now();
                }
                if succeeds && since.elapsed() >= OPENS_AFTER {
                    shared.negotiating.remove(&node);
                    shared.open.insert(node);
                    shared.keys = Some(node);
                } else if is_dead && since.elapsed() >= DEAD_AFTER {
                    shared.close(node);
                }
            });
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// What the process on a gateway has.
#[derive(Clone)]
pub(super) struct Process {
    pub node: NodeId,
    pub control: Control,
    pub prober: Arc<dyn Prober>,
    pub clock: Arc<dyn Clock>,
    pub states: watch::Receiver<Arc<ClusterState>>,
}

/// Gives strongSwan the orders of the keeper, until the process ends.
pub(super) async fn keep(sim: Arc<Sim>, mut process: Process) {
    let (node, mut keeper) = (process.node, Keeper::default());
    loop {
        let reads = process.control.snapshot().await.map(|it| it.evidence.routes).unwrap_or_default();
        sim.net.thawed(node).await;
        let state = Arc::clone(&process.states.borrow_and_update());
        let (policy, gateway) = (&state.policy, state.policy.gateway_of_node(node).map(|it| &it.id));
        if let Some((address, _)) = policy.addresses().next()
            && let Some(path) = address
                .paths
                .iter()
                .filter_map(|id| policy.path(id))
                .find(|it| it.gateway.as_ref() == gateway)
        {
            let tunnel = Tunnel::seen_by(node, policy, &path.id, &process.prober.snapshot());
            let inputs = KeeperInputs { state: &state, address, path, read: reads.get(&address.id), tunnel };
            if let Some(order) = keeper.decide(&inputs, process.clock.now()) {
                check_closing(&sim, node, order, &inputs);
                obey(&sim, node, order);
            }
        }
        if let Ok(Err(_ended)) = timeout(DECIDES_EVERY, process.states.changed()).await {
            return;
        }
    }
}

fn obey(sim: &Sim, node: NodeId, order: Order) {
    sim.truth.shared(|shared| {
        if order != Order::Open {
            shared.close(node);
        }
        if order != Order::Close && !shared.open.contains(&node) {
            shared.negotiating.insert(node);
        }
    });
}

/// T2: a gateway does not close its tunnel if it has the address, and knows of the call that has brought it.
fn check_closing(sim: &Sim, node: NodeId, order: Order, inputs: &KeeperInputs<'_>) {
    let newest = inputs.state.assignments.get(&inputs.address.id).and_then(|it| it.own.back());
    let brought = newest.filter(|own| own.after == inputs.path.target && own.outcome == Some(Outcome::Done));
    let is_open = sim.truth.shared(|it| it.open.contains(&node) || it.negotiating.contains(&node));
    if order == Order::Close
        && is_open == Some(true)
        && sim.holder() == Some(node)
        && brought.is_some_and(|own| sim.cloud.changed_by(inputs.address) == Some(own.id))
    {
        sim.trace.violation("T2", format!("node {node} has the address, and closes its tunnel"));
    }
}
