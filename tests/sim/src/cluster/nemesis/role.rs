//! Permissions that the nodes' role lacks.

use super::between;
use crate::cluster::cloud::Denied;
use crate::cluster::dice::Dice;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use arbiter_core::evidence::InstanceState;
use std::sync::Arc;

/// EC2 refuses stops, starts or both for a while. Dry runs may succeed all the same, because some refusals depend on the moment.
pub(super) async fn refused(sim: Arc<Sim>, mut dice: Dice) {
    let (stops, starts) = dice.pick(&[(true, false), (false, true), (true, true)]).unwrap_or((true, true));
    if sim.cloud.deny(Denied { stops, starts, unforeseen: dice.chance(700), for_good: false }) {
        between(&mut dice, 5_000, 40_000).await;
        sim.cloud.allow();
    }
}

/// The role may stop but not start instances, and a gateway dies. It must not be stopped.
pub(super) async fn start_denied(sim: Arc<Sim>, mut dice: Dice) {
    if !sim.cloud.deny(Denied { starts: true, ..Denied::default() }) {
        return;
    }
    let from_ms = sim.tape.now_ms();
    // Until every leader has learned it from a dry run.
    between(&mut dice, 70_000, 80_000).await;
    let node = dice.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    sim.host_dies(node);
    between(&mut dice, 8_000, 20_000).await;
    let until_ms = sim.tape.now_ms();
    sim.tape.landed("role-may-not-start");
    sim.tape.with(|record| record.start_denied.push((from_ms, until_ms)));
    sim.returns_if_running(node);
    sim.cloud.allow();
}

/// The role may neither stop nor start instances for the rest of the run. A gateway that seemed dead returns without a restart, and must be
/// used again. Only one of four attempts does this, because no gateway is restarted afterwards.
pub(super) async fn powerless(sim: Arc<Sim>, mut dice: Dice) {
    let calm = || {
        let state = sim.leader().and_then(|leader| sim.state(leader));
        let runs = |node| {
            sim.gateway(node).is_some_and(|it| sim.cloud.instance(&it.instance) == InstanceState::Running)
        };
        state.is_some_and(|it| it.slot.is_none() && it.unsettled.is_empty())
            && sim.gateways().iter().copied().all(runs)
    };
    if !dice.chance(250) || !super::until(100, 100, calm).await {
        return;
    }
    if !sim.cloud.deny(Denied { stops: true, starts: true, unforeseen: true, for_good: true }) {
        return;
    }
    sim.tape.landed("role-powerless");
    let node = dice.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    sim.host_dies(node);
    between(&mut dice, 6_000, 15_000).await;
    sim.returns_if_running(node);
}
