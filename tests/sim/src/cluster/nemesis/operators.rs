//! Operators' commands, also several at the same time.

use super::between;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::command::{Applied, Operation};
use arbiter_core::ids::PolicyVersion;
use std::sync::Arc;
use std::time::Duration;

/// Longer than T4 allows an outage to go untold.
const SILENCED_MS: u64 = 90_000;

/// Sends a command, and counts it if it was accepted.
async fn ask(sim: &Sim, name: &'static str, operation: Operation) {
    if sim.ask(operation).await.is_some_and(|answer| answer.applied == Applied::Accepted) {
        sim.trace.landed(name);
    }
}

/// Pauses the cluster while a tunnel is down, so that there is a change that must not be made.
pub(super) async fn pause(sim: Arc<Sim>, mut random: Random) {
    let gateway = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    if random.chance(500) {
        sim.truth.set_tunnel_down(gateway, true);
    }
    if sim.pause_until_quiet().await {
        sim.trace.landed("operator-pause");
        sim.truth.set_tunnel_down(gateway, true);
        between(&mut random, 1_000, 8_000).await;
    }
    sim.truth.set_tunnel_down(gateway, false);
    sim.resume().await;
}

pub(super) async fn pin(sim: Arc<Sim>, mut random: Random) {
    let routes: Vec<_> = sim.policy.routes.iter().collect();
    let Some(route) = random.pick(&routes) else { return };
    let Some(path) = route.paths.last().cloned() else { return };
    ask(&sim, "operator-pin", Operation::Pin { route: route.id.clone(), path, reason: String::new() }).await;
    between(&mut random, 1_000, 8_000).await;
    sim.retry(Operation::Unpin { route: route.id.clone() }).await;
}

pub(super) async fn switchover(sim: Arc<Sim>, mut random: Random) {
    let routes: Vec<_> = sim.policy.routes.iter().collect();
    let Some(route) = random.pick(&routes) else { return };
    let to = |path| Operation::Switchover { route: route.id.clone(), path, reason: String::new() };
    if let (Some(home), Some(away)) = (route.paths.first().cloned(), route.paths.last().cloned()) {
        ask(&sim, "operator-switchover", to(away)).await;
        between(&mut random, 1_000, 8_000).await;
        sim.retry(to(home)).await;
    }
}

/// The gateway is also silenced, for longer than the drain. That must hold back no alert of stopped traffic, and no all-clear.
pub(super) async fn drain(sim: Arc<Sim>, mut random: Random) {
    let gateways: Vec<_> = sim.policy.gateways.iter().collect();
    let Some(gateway) = random.pick(&gateways) else { return };
    let (id, reason) = (gateway.id.clone(), "upgrade".to_owned());
    ask(&sim, "operator-drain", Operation::Drain { gateway: id.clone(), reason }).await;
    let silence =
        Operation::Silence { subject: id.to_string(), reason: "upgrade".to_owned(), for_ms: SILENCED_MS };
    tokio::join!(sim.ask(silence), between(&mut random, 1_000, 8_000));
    sim.retry(Operation::Undrain { gateway: id }).await;
}

pub(super) async fn restart(sim: Arc<Sim>, mut random: Random) {
    let gateways: Vec<_> = sim.policy.gateways.iter().collect();
    let Some(gateway) = random.pick(&gateways) else { return };
    let (gateway, reason) = (gateway.id.clone(), "new kernel".to_owned());
    ask(&sim, "operator-restart", Operation::RestartGateway { gateway, reason, force: false }).await;
}

/// Restarts both gateways, the second one as soon as the slot of the first one is open. By force, so that only the slot prevents the second
/// stop.
pub(super) async fn restart_both(sim: Arc<Sim>, mut random: Random) {
    let mut gateways: Vec<_> = sim.policy.gateways.iter().collect();
    if random.chance(500) {
        gateways.reverse();
    }
    for gateway in gateways {
        let (gateway, reason) = (gateway.id.clone(), "new kernels".to_owned());
        let operation = Operation::RestartGateway { gateway, reason, force: true };
        ask(&sim, "operator-restart-both", operation).await;
        let open = || {
            let state = sim.leader().and_then(|leader| sim.state(leader));
            state.is_some_and(|state| state.slot.is_some())
        };
        super::until(300, 10, open).await;
        between(&mut random, 10, 1_000).await;
    }
}

/// Applies the same policy under a new version. Intents that name the old version must be refused.
pub(super) async fn policy(sim: Arc<Sim>, _: Random) {
    let Some(state) = sim.leader().and_then(|leader| sim.state(leader)) else { return };
    let version = PolicyVersion(state.policy_version.0 + 1);
    let policy = Box::new(state.policy.as_ref().clone());
    ask(&sim, "operator-policy", Operation::ApplyPolicy { version, policy }).await;
}

pub(super) async fn handover(sim: Arc<Sim>, mut random: Random) {
    let Some(leader) = sim.leader() else { return };
    let (Some(to), Some(control)) = (random.pick(&super::others(&sim, leader)), sim.net.control(leader))
    else {
        return;
    };
    let asked = tokio::time::timeout(Duration::from_secs(12), control.hand_over(to)).await;
    if let Ok(Ok(())) = asked {
        sim.trace.landed("operator-handover");
    }
}
