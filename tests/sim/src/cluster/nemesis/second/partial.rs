//! Faults that only forwarded probes show.

use super::{Scene, wait};
use crate::cluster::installation::{has_forwarded_probes, site_of};
use crate::cluster::partial::{Dropped, PartialFault};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sites::{can_tell_router, gateways_in_order};
use arbiter_core::command::{Cause, Operation};
use arbiter_core::policy::{Policy, Route};
use arbiter_core::state::Reason;

/// A fault is told and left within this time.
const SHOWN_WITHIN_MS: u64 = 10_000;

/// This comes on top for each route. While all fail, a path concludes two of their probes in a second.
const PER_ROUTE_MS: u64 = 1_000;

pub fn is_probed(policy: &Policy) -> bool {
    policy.routes.iter().any(|route| has_forwarded_probes(policy, route))
}

impl Scene {
    fn connects(&self, route: &Route) -> bool {
        let world = self.sim.world();
        let gateway = world.gateway(route.table(), site_of(route));
        gateway.is_some_and(|gateway| world.connects_from(gateway, route.table(), site_of(route)))
    }

    /// A route that is at home, and whose probes have had their turn there.
    async fn settled_route(&mut self) -> Option<Route> {
        self.until_shown().await;
        let wanted = self.sim.wanted();
        let route = self.route(|route| has_forwarded_probes(&wanted, route))?;
        let home = GATEWAYS[*gateways_in_order(&wanted, &route).first()?];
        (self.gateway_of(&route) == Some(home) && self.connects(&route)).then_some(route)
    }

    async fn until_shown(&self) {
        wait(SHOWN_WITHIN_MS + PER_ROUTE_MS * self.sim.policy.routes.len().saturating_sub(2) as u64).await;
    }

    /// Whether no other fault, load or limit for pings may delay the probes of this route.
    fn is_undisturbed(&self, route: &Route) -> bool {
        self.is_alone() && !self.sim.trace.with(|record| record.troubled_sites.contains(&site_of(route)))
    }

    fn begin_partial_fault(&mut self, gateway: usize, route: &Route) -> Option<PartialFault> {
        let table = || route.table().to_owned();
        let kinds = [
            Dropped::Subnet { table: table() },
            Dropped::NewConnections,
            Dropped::LargePackets,
            Dropped::ReturnTraffic { table: table(), site: site_of(route) },
        ];
        let fault = PartialFault { gateway, drops: self.random.pick(&kinds.each_ref())?.clone() };

        self.say(&format!("{fault:?}"));
        self.sim.truth.set_partial_fault(fault.clone(), true);
        Some(fault)
    }
}

/// The gateway in use, or its router, begins to drop a part of the traffic. If the router can be told, the route must work again.
pub async fn in_use(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let home = *gateways_in_order(&scene.sim.wanted(), &route).first()?;
    let is_free = scene.state()?.hold_downs.values().all(|hold| hold.reason == Reason::Outage);

    let fault = scene.begin_partial_fault(home, &route)?;
    scene.until_shown().await;
    let can_leave = is_free && can_tell_router(&scene.sim.wanted(), GATEWAYS[home], &route);
    if can_leave && scene.is_undisturbed(&route) && !scene.connects(&route) {
        scene.violates("T1", format!("{} still loses traffic to {fault:?}", route.id)).await;
    }

    scene.lasts().await;
    scene.sim.truth.set_partial_fault(fault, false);
    Some(())
}

/// The standby has such a fault, and the gateway in use is drained. A fault of the gateway must refuse the move. That of the router may
/// only show in the trial.
pub async fn on_standby(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let [home, standby] = *gateways_in_order(&scene.sim.wanted(), &route).first_chunk()?;
    let gateway = scene.sim.gateway(GATEWAYS[home])?.id;
    let bad_path = route.paths.get(1)?;

    let fault = scene.begin_partial_fault(standby, &route)?;
    scene.until_shown().await;
    let began_ms = scene.sim.trace.now_ms();
    scene.sim.ask(Operation::Drain { gateway: gateway.clone(), reason: "patches".to_owned() }).await;
    scene.until_shown().await;

    let has_moved = scene.moves_since(&route, began_ms).contains(&(bad_path.clone(), Cause::Drain));
    if has_moved && scene.is_undisturbed(&route) && !matches!(fault.drops, Dropped::ReturnTraffic { .. }) {
        scene.violates("T2", format!("a drain has moved {} to {fault:?}", route.id)).await;
    }

    scene.sim.truth.set_partial_fault(fault, false);
    scene
        .sim
        .retry(Operation::Undrain {
            gateway: scene.sim.gateway(GATEWAYS[home]).map_or(gateway, |now| now.id),
        })
        .await;
    Some(())
}

/// The probed hosts die, and return. Neither is a reason for a failover.
pub async fn host_dead(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let began_ms = scene.sim.trace.now_ms();

    scene.say("the probed hosts die");
    for is_dead in [true, false] {
        scene.sim.truth.set_route_target_dead(is_dead);
        scene.until_shown().await;
    }

    let first = scene.moves_since(&route, began_ms).first().map(|(_, cause)| *cause);
    if scene.is_alone() && first == Some(Cause::Failover) {
        scene.violates("T2", format!("a dead host has moved {}", route.id)).await;
    }
    Some(())
}
