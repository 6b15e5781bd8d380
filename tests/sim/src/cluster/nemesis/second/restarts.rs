//! Which hosts the cluster stops and starts by itself.

use super::{LASTS_MS, Scene, over_two_tunnels, wait};
use crate::cluster::nemesis::{others, until};
use arbiter_core::evidence::InstanceState;
use arbiter_core::policy::{Gateway, Target};

impl Scene {
    async fn is_stopped_within(&self, machine: &Gateway, ms: u64) -> bool {
        let looks = u32::try_from(ms / 100).unwrap_or(u32::MAX);
        until(looks, 100, || self.sim.cloud.instance(&machine.instance) != InstanceState::Running).await
    }
}

/// A gateway is cut off, and somebody who still reaches it points a route back at it. Like a recovered survivor that has used up its
/// repairs, it then rests for a whole `drift_window`.
pub async fn contested(scene: Scene) -> Option<()> {
    let sim = &scene.sim;
    let route = over_two_tunnels(&sim.wanted())?.clone();
    let gateway = sim.gateway(scene.gateway_of(&route)?)?;
    let rest = others(sim, gateway.node);

    scene.say(&format!("node {} is cut off, and somebody points {} back at it", gateway.node, route.id));
    sim.net.part(&[gateway.node], &rest, Some(scene.name));

    // After a later failover, no read need show the change within the short `remediate_after` of these runs.
    if until(15, 100, || scene.gateway_of(&route) != Some(gateway.node)).await {
        wait(300).await;
        sim.cloud.set_by_hand(&route, Target::Interface(gateway.interface.clone()));
        let is_stopped = scene.is_stopped_within(&gateway, sim.policy.timing.drift_window_ms).await;
        scene.expects("S5", !is_stopped, "the cluster has stopped a gateway that somebody else uses");
    }
    sim.net.part(&[gateway.node], &rest, None);
    Some(())
}

/// The host of a witness dies, and EC2 still reports it as running.
pub async fn witness_dead(mut scene: Scene) -> Option<()> {
    let sim = scene.sim.clone();
    let mut offered = sim.staying();
    offered.retain(|node| sim.policy.restartable_witness(*node).is_some());
    let witness = sim.machine(scene.random.pick(&offered)?)?;

    scene.say(&format!("the host of node {} dies", witness.node));
    sim.host_dies(witness.node);

    // Earlier faults may have used up its attempts.
    let waits_ms = if scene.is_alone() { sim.policy.remediation.attempts_window_ms } else { 0 };
    let is_stopped = scene.is_stopped_within(&witness, waits_ms + LASTS_MS).await;

    // Members that the policy does not have send no probes, and those that have left look like a failed zone.
    let has_first_members = sim.nodes().into_iter().eq(sim.policy.nodes.iter().map(|node| node.id));
    let is_possible = has_first_members && !sim.cloud.denies_for_good();
    scene.expects("L1", is_stopped || !is_possible, "the cluster has not restarted its witness");
    sim.returns_if_running(witness.node);
    Some(())
}
