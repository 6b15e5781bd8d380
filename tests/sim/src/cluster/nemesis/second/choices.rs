//! No path is perfect, and the cluster must take the better one.

use super::{Scene, over_two_tunnels, wait};
use crate::cluster::installation::site_of;
use crate::cluster::invariants::l2::majority_probes;
use crate::cluster::invariants::t1::PER_ROUTE_MS;
use crate::cluster::nemesis::until;
use crate::cluster::packets::{SITES, host};
use arbiter_core::command::Operation;
use arbiter_core::ids::{NodeId, ProbeId};
use arbiter_core::policy::{DriftAction, Probe, ProbeKind, ProbeRole, Route, Subject, Target};

/// A failover in a cluster without other faults, with an election.
const FAILOVER_MS: u64 = 2_000;

impl Scene {
    /// The host dies, and stays dead unless the cluster restarts it.
    async fn host_dies(&self, node: NodeId, route: &Route, bound_ms: Option<u64>) {
        self.say(&format!("the host of node {node} dies"));
        self.sim.host_dies(node);
        if let Some(bound_ms) =
            bound_ms.filter(|_| majority_probes(&self.sim) && self.sim.truth.answers_pings(node))
        {
            self.returns_within(route, bound_ms + PER_ROUTE_MS * self.sim.policy.routes.len() as u64).await;
        }
        self.lasts().await;
        self.sim.returns_if_running(node);
    }
}

/// The probed hosts of a site stop answering, while traffic flows. Then the gateway in use dies.
pub async fn probed_host_dead(mut scene: Scene) -> Option<()> {
    let route = scene.route(|_| true)?;
    let is_judged = over_two_tunnels(&scene.sim.policy).is_some_and(|it| site_of(it) == site_of(&route));
    scene.sim.truth.set_silent(site_of(&route), true);
    wait(scene.random.between(1_000, 6_000)).await;
    if let Some(node) = scene.gateway_of(&route) {
        scene.host_dies(node, &route, is_judged.then_some(FAILOVER_MS)).await;
    }
    scene.sim.truth.set_silent(site_of(&route), false);
    Some(())
}

/// A tunnel is down, and a new policy gives it a new ping and a probe of the kernel's forwarding. Then the other gateway is drained.
pub async fn never_answered(mut scene: Scene) -> Option<()> {
    let (sim, wanted) = (scene.sim.clone(), scene.sim.wanted());
    let route = over_two_tunnels(&wanted)?;
    let (node, site) = (scene.random.pick(scene.sim.gateways())?, site_of(route));
    let (broken, drained) = (sim.gateway(node)?.id, sim.gateway(scene.sim.next_gateway(node))?.id);
    let path =
        route.paths.iter().find(|id| wanted.path(id).is_some_and(|it| it.gateway == Some(broken.clone())))?;
    let subject = Subject::Path(path.clone());
    let like = Probe {
        role: ProbeRole::Required,
        other_targets: Vec::new(),
        ..wanted.probes_of(&subject).next()?.clone()
    };
    let mut policy = wanted.as_ref().clone();
    policy.probes.retain(|probe| probe.subject != subject);
    let ping = ProbeKind::Icmp { size_bytes: 56, dont_fragment: false };
    for (name, kind, number) in [("new-ping", ping, 200), ("new-forwarding", ProbeKind::Forwarding, 210)] {
        policy.probes.push(Probe {
            id: ProbeId::from(name),
            kind,
            target: host(site, number).into(),
            ..like.clone()
        });
    }
    sim.truth.set_cut(node, site, true);
    wait(8_000).await;
    if sim.apply_policy(&policy).await {
        scene.say(&format!("{path} has never answered, and {drained} is drained"));
        sim.retry(Operation::Drain { gateway: drained.clone(), reason: "patches".to_owned() }).await;
        wait(8_000).await;
        sim.retry(Operation::Undrain { gateway: drained }).await;
    }
    sim.truth.set_cut(node, site, false);
    sim.apply_policy(&sim.wanted()).await;
    Some(())
}

/// The stop of a dead gateway gets no answer, and the gateway comes back by itself. Then the tunnels of all others fail.
pub async fn stop_unanswered(mut scene: Scene) -> Option<()> {
    let (route, sim) = (scene.route(|_| true)?, scene.sim.clone());
    let (node, site) = (scene.gateway_of(&route)?, site_of(&route));
    let is_judged = over_two_tunnels(&sim.policy).is_some_and(|it| site_of(it) == site);
    sim.host_dies(node);
    wait(2_000).await;
    sim.cloud.call_faults(|it| it.request_lost = 1_000);
    let is_stopped = || sim.leader().and_then(|it| sim.state(it)).is_some_and(|it| it.slot.is_some());
    let stopped = until(100, 100, is_stopped).await;
    wait(200).await;
    sim.cloud.call_faults(|it| it.request_lost = 0);
    sim.returns_if_running(node);
    wait(2_500).await;
    stopped.then_some(())?;
    scene.say(&format!("node {node} is back, and the other tunnels are cut"));
    let others = || sim.gateways().iter().filter(|other| **other != node);
    others().for_each(|other| sim.truth.set_cut(*other, site, true));
    if is_judged && !sim.truth.host_is_dead(node) {
        // Earlier faults may have frozen it, and then it waits until the path has been `Up` for a while.
        let state = sim.leader().and_then(|it| sim.state(it));
        let is_frozen = state
            .is_some_and(|it| it.assignments.keys().any(|id| it.frozen_until(id, it.log_now()).is_some()));
        let waits_ms = if is_frozen { sim.policy.timing.frozen_leaves_after_ms() } else { 0 };
        scene
            .returns_within(
                &route,
                waits_ms + scene.blip_ms() + FAILOVER_MS + PER_ROUTE_MS * sim.policy.routes.len() as u64,
            )
            .await;
    }
    scene.lasts().await;
    others().for_each(|other| sim.truth.set_cut(*other, site, false));
    Some(())
}

/// Somebody moves a route to its other path, and this path fails.
pub async fn moved_and_cut(mut scene: Scene) -> Option<()> {
    let site = site_of(over_two_tunnels(&scene.sim.policy)?);
    let reported = scene.route(|it| site_of(it) == site && it.drift == DriftAction::Report);
    let route = reported.or_else(|| scene.route(|it| site_of(it) == site))?;
    let to = scene.sim.gateway(scene.sim.next_gateway(scene.gateway_of(&route)?))?;
    scene.sim.cloud.set_by_hand(&route, Target::Interface(to.interface));
    wait(scene.random.between(0, 5_000)).await;
    scene.cut_in_use(&route).await
}

/// The tunnels of a site fail in turn until its routes are frozen. Then the gateway in use dies.
pub async fn frozen_and_dead(scene: Scene) -> Option<()> {
    let route = over_two_tunnels(&scene.sim.wanted())?.clone();
    for _ in 0..scene.sim.policy.timing.freeze_moves {
        let node = scene.gateway_of(&route)?;
        scene.sim.truth.set_cut(node, site_of(&route), true);
        wait(1_500).await;
        scene.sim.truth.set_cut(node, site_of(&route), false);
        wait(500).await;
    }
    scene.host_dies(scene.gateway_of(&route)?, &route, Some(FAILOVER_MS)).await;
    Some(())
}

/// The kernel of a gateway stops forwarding, while its tunnels work.
pub async fn not_forwarding(mut scene: Scene) -> Option<()> {
    let node = scene.random.pick(scene.sim.gateways())?;
    scene.say(&format!("node {node} forwards nothing"));
    scene.sim.truth.set_forwarding(node, false);
    scene.lasts().await;
    scene.sim.truth.set_forwarding(node, true);
    Some(())
}

/// The routers switch BFD off, while pings are answered. Then a tunnel in use fails.
pub async fn bfd_off(mut scene: Scene) -> Option<()> {
    let route = scene.route(|_| true)?;
    scene.say("the routers say AdminDown");
    (0..SITES).for_each(|site| scene.sim.truth.set_speaks_bfd(site, false));
    wait(scene.random.between(1_000, 8_000)).await;
    let played = scene.cut_in_use(&route).await;
    (0..SITES).for_each(|site| scene.sim.truth.set_speaks_bfd(site, true));
    played
}

/// The many routes of the first site are on their way home, when the tunnel to another site fails.
pub async fn crowd(mut scene: Scene) -> Option<()> {
    let (first, route) = (scene.route(|it| site_of(it) == 0)?, scene.route(|it| site_of(it) > 0)?);
    scene.cut_in_use(&first).await?;
    let calls = || scene.sim.trace.with(|record| record.calls.len());
    let before = calls();
    until(200, 100, || calls() > before).await;
    scene.cut_in_use(&route).await
}

/// The tunnel in use to one site fails. Sometimes its node ends, the tunnel is repaired, and the other gateway's tunnel fails.
pub async fn site_cut(mut scene: Scene) -> Option<()> {
    let (route, sim) = (scene.route(|_| true)?, scene.sim.clone());
    let (node, site) = (scene.gateway_of(&route)?, site_of(&route));
    scene.say(&format!("the tunnel of node {node} to site {site} is cut"));
    sim.truth.set_cut(node, site, true);
    wait(8_000).await;
    let ends = scene.random.chance(500);
    if ends {
        sim.crash(node, usize::MAX, std::time::Duration::from_secs(10));
    }
    sim.truth.set_cut(node, site, false);
    if ends {
        sim.truth.set_cut(scene.sim.next_gateway(node), site, true);
        scene.lasts().await;
        sim.truth.set_cut(scene.sim.next_gateway(node), site, false);
    }
    Some(())
}
