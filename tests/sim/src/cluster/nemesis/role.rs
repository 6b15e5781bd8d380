//! Permissions that the nodes' role lacks.

use super::between;
use crate::cluster::cloud::Denied;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::evidence::InstanceState;
use std::sync::Arc;

/// EC2 refuses stops, starts or both for a while. Dry runs may succeed all the same, because some refusals depend on the moment.
pub(super) async fn refused(sim: Arc<Sim>, mut random: Random) {
    let (stops, starts) = random.pick(&[(true, false), (false, true), (true, true)]).unwrap_or((true, true));
    if sim.cloud.deny(Denied { stops, starts, unforeseen: random.chance(700), for_good: false }) {
        between(&mut random, 5_000, 40_000).await;
        sim.cloud.allow();
    }
}

/// The role may stop but not start instances, and a gateway dies. It must not be stopped.
pub(super) async fn start_denied(sim: Arc<Sim>, mut random: Random) {
    if !sim.cloud.deny(Denied { starts: true, ..Denied::default() }) {
        return;
    }
    let from_ms = sim.trace.now_ms();
    // Until every leader has learned it from a dry run.
    between(&mut random, 70_000, 80_000).await;
    let node = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    sim.host_dies(node);
    between(&mut random, 8_000, 20_000).await;
    let until_ms = sim.trace.now_ms();
    sim.trace.landed("role-may-not-start");
    sim.trace.with(|record| record.start_denied.push((from_ms, until_ms)));
    sim.returns_if_running(node);
    sim.cloud.allow();
}

/// The role may neither stop nor start instances for the rest of the run. A gateway that seemed dead returns without a restart, and must be
/// used again. Only one of four attempts does this, because no gateway is restarted afterwards.
pub(super) async fn powerless(sim: Arc<Sim>, mut random: Random) {
    let calm = || {
        let state = sim.leader().and_then(|leader| sim.state(leader));
        let runs = |node| {
            sim.gateway(node).is_some_and(|it| sim.cloud.instance(&it.instance) == InstanceState::Running)
        };
        state.is_some_and(|it| it.slot.is_none() && it.unsettled.is_empty())
            && sim.gateways().iter().copied().all(runs)
    };
    if !random.chance(250) || !super::until(100, 100, calm).await {
        return;
    }
    if !sim.cloud.deny(Denied { stops: true, starts: true, unforeseen: true, for_good: true }) {
        return;
    }
    sim.trace.landed("role-powerless");
    let node = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    sim.host_dies(node);
    between(&mut random, 6_000, 15_000).await;
    sim.returns_if_running(node);
}
