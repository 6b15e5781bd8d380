//! New policies that rename things, and replacements of instances and interfaces, all while calls are in progress.

use super::between;
use super::takeover::Failover;
use crate::cluster::machines::{rename_all, swapped};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Subject;
use std::sync::Arc;

/// While a call on a route is in progress, the route is renamed, or is dropped and returns. Then the other path is the right one.
async fn change(sim: &Sim, name: &'static str, kind: usize, random: &mut Random) {
    let Some((mut failover, by)) = Failover::begin(sim, None, random).await else { return };
    if failover.call_sent(by, true).await {
        sim.cloud.call_faults(|it| (it.last_moment, it.write_stalls) = (0, 0));
        let wanted = sim.wanted();
        let owner = |path: &PathId| Some(wanted.gateway(wanted.path(path)?.gateway.as_ref()?)?.node);
        let mut policy = wanted.as_ref().clone();
        match kind {
            0 => policy = rename_all(&policy, swapped),
            1 => policy = rename_all(&policy, |name| format!("{name}-b")),
            _ => policy.routes.retain(|route| route.paths.first().and_then(&owner) != Some(failover.from)),
        }
        let routes: Vec<_> = policy.routes.iter().map(|route| route.id.clone()).collect();
        policy.probes.retain(|it| !matches!(&it.subject, Subject::Route(id) if !routes.contains(id)));
        if sim.apply_policy(&policy).await {
            sim.trace.landed(name);
        }
        failover.reverse(sim);
        if kind < 2 {
            between(random, 500, 6_000).await;
        }
        sim.apply_policy(&sim.wanted()).await;
        between(random, 1_000, 4_000).await;
    }
    failover.end(sim);
}

/// Routes, paths, gateways and probes get each other's names.
pub(super) async fn exchange(sim: Arc<Sim>, mut random: Random) {
    change(&sim, "names-exchanged", 0, &mut random).await;
}

pub(super) async fn renew(sim: Arc<Sim>, mut random: Random) {
    change(&sim, "names-new", 1, &mut random).await;
}

pub(super) async fn drop_and_return(sim: Arc<Sim>, mut random: Random) {
    change(&sim, "routes-dropped", 2, &mut random).await;
}

/// Terminates a gateway's instance, whatever calls on it are in progress. The new instance's process starts later.
pub(super) async fn machine(sim: Arc<Sim>, mut random: Random) {
    let node = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    if random.chance(700) {
        sim.host_dies(node);
        between(&mut random, 0, 9_000).await;
    }
    sim.replace_instance(node);
    if sim.report_replacement(node).await {
        sim.trace.landed("machine-replaced");
    }
    between(&mut random, 1_000, 8_000).await;
    sim.host_returns(node);
}

/// Replaces a gateway's interface, also while the gateway is being stopped and started.
pub(super) async fn interface(sim: Arc<Sim>, mut random: Random) {
    let node = random.pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
    if random.chance(700) {
        sim.host_dies(node);
        between(&mut random, 3_000, 12_000).await;
    }
    sim.replace_interface(node);
    if sim.report_replacement(node).await {
        sim.trace.landed("interface-replaced");
    }
    sim.returns_if_running(node);
}
