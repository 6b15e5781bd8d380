//! What goes wrong with BGP, on a gateway or on a router.

use super::{LASTS_MS, Scene, wait};
use crate::cluster::installation::{BGP_SESSION, site_of};
use crate::cluster::packets::host;
use crate::cluster::truth::number_of;
use arbiter_core::command::Operation;
use arbiter_core::flow::Flow;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Route;
use std::time::Duration;
use tokio::time::Instant;

/// The router's withdrawal arrives, the gateway reads it, and EC2 moves the route. A long or full line adds its waits.
const LAN_LOST_COSTS_MS: u64 = 4_000;

/// Nodes that were all restarted have a leader again within this time.
const ELECTS_WITHIN_MS: u64 = 5_000;

impl Scene {
    /// Any route to a site with BGP, and the gateway at which it points.
    fn route_with_bgp(&mut self) -> Option<(Route, NodeId)> {
        let lines = self.sim.lines.clone()?;
        let route = self.route(|route| lines.site(site_of(route)).speaks_bgp())?;
        let node = self.gateway_of(&route)?;
        Some((route, node))
    }

    /// Without other faults, the leader must doubt a route that has left this gateway while its answers have stayed.
    async fn check_answers_are_doubted(&self, route: &Route, left: NodeId) -> Option<()> {
        let snapshot = self.sim.net.control(self.sim.leader()?)?.snapshot().await.ok()?;
        let is_doubted = snapshot.flows.get(&route.id)?.flow != Flow::Flows;

        let way_back = self.sim.world().way_back(route.table(), site_of(route));
        let have_stayed = self.gateway_of(route)? != left && way_back == number_of(left);
        if self.is_alone() && have_stayed && !is_doubted {
            let says = format!("the leader says `flows` of {}, whose answers stay on node {left}", route.id);
            self.sim.trace.violation("T3", says);
        }
        Some(())
    }
}

/// BIRD dies on the gateway in use, on another one, or on all. It is back in a moment, or stays dead while the tunnel in use is cut.
pub async fn bird_dead(mut scene: Scene) -> Option<()> {
    let ((route, node), sim) = (scene.route_with_bgp()?, scene.sim.clone());
    let (in_use, standby) = ([node], [sim.next_gateway(node)]);
    let dead = scene.random.pick(&[&in_use[..], &in_use, &standby, sim.gateways()])?;
    scene.say(&format!("BIRD dies on nodes {dead:?}"));
    dead.iter().for_each(|node| sim.truth.set_bird_runs(*node, false));

    wait(1_000).await;
    if scene.random.chance(750) {
        scene.lasts().await;
        scene.cut_in_use(&route).await;
    }
    dead.iter().for_each(|node| sim.truth.set_bird_runs(*node, true));
    Some(())
}

/// No node knows of any session with a site, as with a wrong AS number. Then the gateway in use is drained.
pub async fn never_up(mut scene: Scene) -> Option<()> {
    let ((route, in_use), sim) = (scene.route_with_bgp()?, scene.sim.clone());
    let gateway = sim.gateway(in_use)?.id;
    scene.say("no BIRD runs, and all nodes restart");
    sim.gateways().iter().for_each(|node| sim.truth.set_bird_runs(*node, false));
    // Any node that went on would remember the sessions.
    for node in sim.nodes() {
        sim.crash(node, usize::MAX, Duration::from_secs(1));
        sim.truth.forget_answer(node, host(site_of(&route), BGP_SESSION).into());
    }
    wait(ELECTS_WITHIN_MS).await;

    sim.ask(Operation::Drain { gateway: gateway.clone(), reason: "patches".to_owned() }).await;
    scene.lasts().await;
    scene.check_answers_are_doubted(&route, in_use).await;

    sim.gateways().iter().for_each(|node| sim.truth.set_bird_runs(*node, true));
    sim.retry(Operation::Undrain { gateway }).await;
    Some(())
}

/// The router of the tunnel in use loses its site. It still answers pings, and speaks BFD.
pub async fn lan_lost(mut scene: Scene) -> Option<()> {
    let (route, node) = scene.route_with_bgp()?;
    scene.say(&format!("the router of node {node} loses the network of {}", route.id));
    scene.sim.truth.set_has_lan(node, site_of(&route), false);
    scene.returns_within(&route, LAN_LOST_COSTS_MS + scene.sim.policy.timing.freeze_for_ms).await;
    scene.lasts().await;
    scene.sim.truth.set_has_lan(node, site_of(&route), true);
    Some(())
}

/// The node of the gateway in use is stopped or hangs, and its BIRD goes on. The routes leave it after `unknown_grace`.
pub async fn stale_claim(mut scene: Scene) -> Option<()> {
    let (_, node) = scene.route_with_bgp()?;
    let lasts_ms = scene.sim.policy.timing.unknown_grace_ms + LASTS_MS;
    scene.say(&format!("node {node} leaves its announcements behind"));
    if scene.random.chance(500) {
        scene.sim.crash(node, usize::MAX, Duration::from_millis(lasts_ms));
    } else {
        scene.sim.net.freeze(node, Instant::now() + Duration::from_millis(lasts_ms));
    }
    wait(lasts_ms).await;
    Some(())
}
