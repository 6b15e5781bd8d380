//! What goes wrong with BGP, on a gateway or on a router.

use super::{LASTS_MS, Scene, wait};
use crate::cluster::bgp_session::RouterMode;
use crate::cluster::installation::{BGP_SESSION, has_forwarded_probes, probed_route, site_of};
use crate::cluster::packets::host;
use crate::cluster::truth::number_of;
use arbiter_core::command::Operation;
use arbiter_core::flow::Flow;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Route;
use arbiter_core::verdict::bgp::RETURNS_MS;
use std::time::Duration;
use tokio::time::Instant;

/// The router's withdrawal arrives, the gateway reads it, and EC2 moves the route. A long or congested link adds its waits.
const LAN_LOST_COSTS_MS: u64 = 4_000;

/// Nodes that were all restarted have a leader again within this time.
const ELECTS_WITHIN_MS: u64 = 5_000;

/// The simulated routers apply a new mode within this time.
const SITE_CHOOSES_MS: u64 = 100;

impl Scene {
    /// Any route to a site with BGP, and the gateway at which it points.
    fn route_with_bgp(&mut self) -> Option<(Route, NodeId)> {
        let lines = self.sim.lines.clone()?;
        let route = self.route(|route| lines.site(site_of(route)).speaks_bgp())?;
        let node = self.gateway_of(&route)?;
        Some((route, node))
    }

    fn set_all_birds_run(&self, run: bool) {
        self.sim.gateways().iter().for_each(|node| self.sim.truth.set_bird_runs(*node, run));
    }

    fn set_all_routers(&self, route: &Route, mode: RouterMode) {
        self.sim
            .gateways()
            .iter()
            .for_each(|node| self.sim.truth.set_router_mode(*node, site_of(route), mode));
    }

    /// No BIRD runs afterwards.
    async fn forget_sessions(&self, route: &Route) {
        self.say("no BIRD runs, and all nodes restart");
        self.set_all_birds_run(false);
        // Any node that went on would remember the sessions.
        for node in self.sim.nodes() {
            self.sim.crash(node, usize::MAX, Duration::from_secs(1));
            self.sim.truth.forget_answer(node, host(site_of(route), BGP_SESSION).into());
        }
        wait(ELECTS_WITHIN_MS).await;
    }

    /// A gateway is drained for a while, and the site does not learn of it.
    async fn drain_unheeded(&mut self, route: &Route, node: NodeId) -> Option<()> {
        let gateway = self.sim.gateway(node)?.id;
        self.sim.ask(Operation::Drain { gateway: gateway.clone(), reason: "patches".to_owned() }).await;
        self.lasts().await;
        self.check_answers_are_doubted(route, node).await;
        self.sim.retry(Operation::Undrain { gateway }).await;
        Some(())
    }

    /// Without other faults, the leader must doubt a route that has left this gateway while its answers have stayed. Only the route's own
    /// probe can show that no firewall drops them.
    async fn check_answers_are_doubted(&self, route: &Route, left: NodeId) -> Option<()> {
        let is_doubted = self.flow_at_leader(route).await? != Flow::Flows;

        let (world, table, site) = (self.sim.world(), route.table(), site_of(route));
        let have_stayed = self.gateway_of(route)? != left && world.way_back(table, site) == number_of(left);
        let is_probed = probed_route(&self.sim.policy).is_some_and(|(probed, _)| probed.id == route.id);
        let is_proved = is_probed && world.round_trip(table, site).is_ok();

        if self.is_alone() && have_stayed && !is_doubted && !is_proved {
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
    let (route, in_use) = scene.route_with_bgp()?;
    scene.forget_sessions(&route).await;
    scene.drain_unheeded(&route, in_use).await;
    scene.set_all_birds_run(true);
    Some(())
}

/// The routers of a new installation have no policy. Their sessions are established, and carry no routes.
pub async fn without_policy(mut scene: Scene) -> Option<()> {
    let (route, in_use) = scene.route_with_bgp()?;
    scene.forget_sessions(&route).await;
    scene.say("the routers have no policy, and all BIRDs start");
    scene.set_all_routers(&route, RouterMode::WithoutPolicy);
    scene.set_all_birds_run(true);
    wait(RETURNS_MS).await;

    scene.drain_unheeded(&route, in_use).await;
    scene.set_all_routers(&route, RouterMode::Normal);
    Some(())
}

/// The router of the tunnel in use announces a graceful shutdown. The tunnel that takes over may be cut meanwhile, or drop a part of
/// the traffic.
pub async fn router_shuts_down(mut scene: Scene) -> Option<()> {
    let (route, node) = scene.route_with_bgp()?;
    scene.say(&format!("the router of node {node} announces a graceful shutdown to {}", route.id));
    scene.sim.truth.set_router_mode(node, site_of(&route), RouterMode::ShutsDown);
    wait(SITE_CHOOSES_MS).await;
    scene
        .returns_within(&route, LAN_LOST_COSTS_MS + scene.blip_ms() + scene.sim.policy.timing.freeze_for_ms)
        .await;

    scene.lasts().await;
    if scene.random.chance(300) {
        if scene.random.chance(500) {
            scene.say("the site prefers any last resort to that router");
            scene.sim.truth.set_router_mode(node, site_of(&route), RouterMode::ShutsDownBelowLastResorts);
        }
        scene.cut_in_use(&route).await;
    } else if has_forwarded_probes(&scene.sim.wanted(), &route) && scene.random.chance(400) {
        scene.break_path_after_failover(&route).await;
    }
    scene.sim.truth.set_router_mode(node, site_of(&route), RouterMode::Normal);
    Some(())
}

/// The router of the tunnel in use loses its site. It still answers pings, and speaks BFD.
pub async fn lan_lost(mut scene: Scene) -> Option<()> {
    let (route, node) = scene.route_with_bgp()?;
    scene.say(&format!("the router of node {node} loses the network of {}", route.id));
    scene.sim.truth.set_has_lan(node, site_of(&route), false);
    scene
        .returns_within(&route, LAN_LOST_COSTS_MS + scene.blip_ms() + scene.sim.policy.timing.freeze_for_ms)
        .await;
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
