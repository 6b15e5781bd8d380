//! Faults that only forwarded probes or connection attempts show.

use super::{Scene, wait};
use crate::cluster::connections::with_clients;
use crate::cluster::counters::BUSY_PACKETS;
use crate::cluster::installation::{PROBED_HOST, has_forwarded_probes, site_of};
use crate::cluster::invariants::attempts::KNOWN_AFTER_MS;
use crate::cluster::nemesis::until;
use crate::cluster::packets::host;
use crate::cluster::partial::{Dropped, PartialFault};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sites::{can_tell_router, gateways_in_order};
use arbiter_core::command::{Cause, Operation};
use arbiter_core::flow::Flow;
use arbiter_core::policy::{Policy, Route};
use arbiter_core::state::Reason;
use std::time::Duration;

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

    fn shown_within_ms(&self) -> u64 {
        SHOWN_WITHIN_MS + PER_ROUTE_MS * self.sim.policy.routes.len().saturating_sub(2) as u64
    }

    async fn until_shown(&self) {
        wait(self.shown_within_ms()).await;
    }

    /// Whether no other fault, load or limit for pings may delay the probes of this route.
    fn is_undisturbed(&self, route: &Route) -> bool {
        self.is_alone() && !self.sim.trace.with(|record| record.troubled_sites.contains(&site_of(route)))
    }

    /// Whether the route is away from this gateway, and would work there. With BGP, its return traffic would follow.
    fn would_gain_at(&self, home: usize, route: &Route) -> bool {
        let has_bgp = route.paths.iter().all(|path| self.sim.policy.bgp_session(path).is_some());
        self.gateway_of(route) != Some(GATEWAYS[home])
            && (has_bgp || self.sim.world().connects_from(home, route.table(), site_of(route)))
    }

    /// Whether the probes of another route show, away from this gateway, that the host of this one lives.
    fn has_living_host(&self, route: &Route, silent: usize) -> bool {
        let (wanted, world, site) = (self.sim.wanted(), self.sim.world(), site_of(route));
        let is_answered = |other: &Route| {
            has_forwarded_probes(&wanted, other)
                && site_of(other) == site
                && world.way_back(other.table(), site).is_some_and(|back| back != silent)
                && self.connects(other)
        };
        wanted.routes.iter().any(is_answered)
    }

    fn has_probed_host(&self, route: &Route) -> bool {
        self.sim.wanted().is_probed_host(host(site_of(route), PROBED_HOST))
    }

    /// Whether both ends have opened connections without a pause around this time.
    fn was_busy(&self, route: &Route, around_ms: u64) -> bool {
        let Some(counters) = self.sim.counters.as_ref() else { return false };
        counters.per_subnet >= BUSY_PACKETS
            && with_clients(&self.sim.policy, site_of(route)).any(|other| other.id == route.id)
            && (around_ms.saturating_sub(KNOWN_AFTER_MS)..around_ms + SHOWN_WITHIN_MS)
                .step_by(100)
                .all(|at_ms| !counters.pauses_at(at_ms))
    }

    /// Drains a gateway, and waits until a fault would have shown. Returns when that began.
    async fn drain(&self, gateway: usize) -> Option<u64> {
        let began_ms = self.sim.trace.now_ms();
        let gateway = self.sim.gateway(GATEWAYS[gateway])?.id;
        self.sim.ask(Operation::Drain { gateway, reason: "patches".to_owned() }).await;
        self.until_shown().await;
        Some(began_ms)
    }

    async fn undrain(&self, gateway: usize) -> Option<()> {
        self.sim.retry(Operation::Undrain { gateway: self.sim.gateway(GATEWAYS[gateway])?.id }).await;
        Some(())
    }

    /// The path to which a route has failed over begins to drop a part of the traffic. All routes must work again, until a trial
    /// after the hold-down. A restart of that gateway's node changes nothing.
    pub(super) async fn break_path_after_failover(&mut self, route: &Route) -> Option<()> {
        let gateway = self.sim.world().gateway(route.table(), site_of(route))?;
        let wanted = self.sim.wanted();
        let is_watched =
            |other: &&Route| site_of(other) == site_of(route) && has_forwarded_probes(&wanted, other);
        let working: Vec<&Route> =
            wanted.routes.iter().filter(is_watched).filter(|it| self.connects(it)).collect();

        let fault = self.begin_partial_fault(gateway, route)?;
        self.until_shown().await;
        if self.gateway_of(route) != Some(GATEWAYS[gateway]) && self.random.chance(500) {
            self.say(&format!("node {} restarts", GATEWAYS[gateway]));
            self.sim.crash(GATEWAYS[gateway], usize::MAX, Duration::ZERO);
        }

        let lost = || working.iter().find(|other| !self.connects(other));
        until(100, 100, || lost().is_some()).await;

        let is_on_trial = self.state().is_some_and(|state| state.has_open_trial());
        if let Some(lost) = lost().filter(|_| !is_on_trial && self.is_undisturbed(route)) {
            self.violates("T1", format!("{} still loses traffic beside {fault:?}", lost.id)).await;
        }

        self.sim.truth.set_partial_fault(fault, false);
        Some(())
    }

    /// The route has nowhere else to go. The leader must still say that it has no traffic, also when both gateways have restarted.
    async fn cut_home_of_faulty_standby(&self, route: &Route, home: usize) {
        self.say(&format!(
            "the tunnel of node {} is cut, and the gateways' nodes restart in turn",
            GATEWAYS[home]
        ));
        self.sim.truth.set_cut(GATEWAYS[home], site_of(route), true);
        for gateway in gateways_in_order(&self.sim.wanted(), route) {
            self.until_shown().await;
            self.sim.crash(GATEWAYS[gateway], usize::MAX, Duration::ZERO);
        }
        self.until_shown().await;

        let can_tell = self.has_probed_host(route) && self.has_living_host(route, home);
        let is_lost = can_tell && self.is_undisturbed(route) && !self.connects(route);
        if is_lost && self.flow_at_leader(route).await == Some(Flow::Flows) {
            self.violates("T3", format!("the leader says `flows` of {}, whose replies are lost", route.id))
                .await;
        }
        self.sim.truth.set_cut(GATEWAYS[home], site_of(route), false);
    }

    pub(super) async fn flow_at_leader(&self, route: &Route) -> Option<Flow> {
        let snapshot = self.sim.net.control(self.sim.leader()?)?.snapshot().await.ok()?;
        Some(snapshot.flows.get(&route.id)?.flow)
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

/// The node of the standby is stopped, and then the gateway in use drops a subnet. Its route has nothing to lose by a failover.
pub async fn with_silent_standby(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let [home, standby] = *gateways_in_order(&scene.sim.wanted(), &route).first_chunk()?;
    let is_free = scene.state()?.hold_downs.values().all(|hold| hold.reason == Reason::Outage);
    let fault = PartialFault { gateway: home, drops: Dropped::Subnet { table: route.table().to_owned() } };

    scene.say(&format!("node {} is stopped, and then {fault:?}", GATEWAYS[standby]));
    let stopped_ms = SHOWN_WITHIN_MS + scene.shown_within_ms();
    scene.sim.crash(GATEWAYS[standby], usize::MAX, Duration::from_millis(stopped_ms));
    wait(SHOWN_WITHIN_MS).await;

    scene.sim.truth.set_partial_fault(fault.clone(), true);
    scene.until_shown().await;
    if is_free && scene.is_undisturbed(&route) && scene.gateway_of(&route) == Some(GATEWAYS[home]) {
        scene.violates("T1", format!("{} still loses all its traffic to {fault:?}", route.id)).await;
    }

    scene.sim.truth.set_partial_fault(fault, false);
    Some(())
}

/// The router in use drops SYNs, while that of the standby loses the return route. If the route fails over, it must return.
pub async fn with_worse_standby(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let [home, standby] = *gateways_in_order(&scene.sim.wanted(), &route).first_chunk()?;
    let (table, site) = (route.table(), site_of(&route));
    let faults = [
        PartialFault { gateway: home, drops: Dropped::SynsAtRouter },
        PartialFault { gateway: standby, drops: Dropped::ReturnTraffic { table: table.to_owned(), site } },
    ];

    // Otherwise its replies take the standby's router on either path, and a return would gain nothing.
    let has_replies_at_home = scene.sim.world().way_back(table, site) == Some(home);

    scene.say(&format!("{faults:?}"));
    faults.iter().for_each(|fault| scene.sim.truth.set_partial_fault(fault.clone(), true));

    let is_stranded = || {
        scene.gateway_of(&route) == Some(GATEWAYS[standby])
            && scene.sim.world().way_back(table, site) == Some(standby)
    };
    let apart_ms = scene.shown_within_ms() / 100;
    let stays = until(100, apart_ms, is_stranded).await && !until(100, apart_ms, || !is_stranded()).await;
    if stays && has_replies_at_home && scene.is_undisturbed(&route) {
        scene
            .violates("T2", format!("{} has failed over, and stays where it loses everything", route.id))
            .await;
    }

    if scene.random.chance(300) {
        scene.cut_home_of_faulty_standby(&route, home).await;
    }
    faults.into_iter().for_each(|fault| scene.sim.truth.set_partial_fault(fault, false));
    Some(())
}

/// The standby has a partial fault, and the gateway in use is drained. A fault of the gateway must refuse the move. That of the router may
/// only show in the trial.
pub async fn on_standby(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let [home, standby] = *gateways_in_order(&scene.sim.wanted(), &route).first_chunk()?;
    let bad_path = route.paths.get(1)?;

    let fault = scene.begin_partial_fault(standby, &route)?;
    scene.until_shown().await;
    let stays_at_home = scene.gateway_of(&route) == Some(GATEWAYS[home]) && scene.connects(&route);
    if scene.random.chance(500) {
        scene.say(&format!("node {} restarts", GATEWAYS[standby]));
        scene.sim.crash(GATEWAYS[standby], usize::MAX, Duration::ZERO);
    }
    let stops = until(100, scene.shown_within_ms() / 100, || !scene.connects(&route));
    let (began_ms, has_stopped) = tokio::join!(biased; scene.drain(home), stops);

    let has_moved =
        began_ms.is_some_and(|ms| scene.moves_since(&route, ms).contains(&(bad_path.clone(), Cause::Drain)));
    // With a third path, the route moves, and that may lose packets for a moment.
    let is_harmed = has_moved || route.paths.len() == 2 && stays_at_home && has_stopped;
    if is_harmed && scene.is_undisturbed(&route) && !matches!(fault.drops, Dropped::ReturnTraffic { .. }) {
        scene.violates("T2", format!("a drain has sent the traffic of {} into {fault:?}", route.id)).await;
    }

    scene.sim.truth.set_partial_fault(fault, false);
    scene.undrain(home).await
}

/// The standby drops the SYNs of the site, their replies, or those of one service, and the gateway in use is drained. That move must be
/// rolled back.
pub async fn inbound_dropped(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let [home, standby] = *gateways_in_order(&scene.sim.wanted(), &route).first_chunk()?;

    let drops = if scene.random.chance(500) {
        Dropped::InboundConnections
    } else {
        scene.random.pick(&[&Dropped::InboundReplies, &Dropped::ServiceReplies])?.clone()
    };
    let fault = PartialFault { gateway: standby, drops };
    scene.say(&format!("{fault:?}"));
    scene.sim.truth.set_partial_fault(fault.clone(), true);
    let drained_ms = scene.drain(home).await;

    let is_spared = || {
        scene.gateway_of(&route) != Some(GATEWAYS[standby])
            || scene.sim.world().way_back(route.table(), site_of(&route)) != Some(standby)
    };
    if !until(100, 100, is_spared).await
        && scene.is_undisturbed(&route)
        && drained_ms.is_some_and(|at_ms| scene.was_busy(&route, at_ms))
    {
        scene.violates("T2", format!("a drain has left {} on {fault:?}", route.id)).await;
    }

    scene.sim.truth.set_partial_fault(fault, false);
    scene.undrain(home).await
}

/// The node of the gateway in use is stopped, while the standby's router lacks the return route or the probed host is dead for a while. If
/// the route leaves, it must return.
pub async fn silent_home(mut scene: Scene) -> Option<()> {
    let route = scene.settled_route().await?;
    let [home, standby] = *gateways_in_order(&scene.sim.wanted(), &route).first_chunk()?;
    let drops = Dropped::ReturnTraffic { table: route.table().to_owned(), site: site_of(&route) };
    let fault = PartialFault { gateway: standby, drops };
    let kills_host = scene.random.chance(500);

    scene.say(&format!("node {} is stopped; the probed host dies: {kills_host}", GATEWAYS[home]));
    let (grace_ms, stopped_ms) = (scene.sim.policy.timing.unknown_grace_ms, scene.sim.trace.now_ms());
    scene.sim.crash(GATEWAYS[home], usize::MAX, Duration::from_millis(2 * grace_ms + 3 * SHOWN_WITHIN_MS));
    if kills_host {
        scene.sim.truth.set_route_target_dead(true);
    } else {
        scene.sim.truth.set_partial_fault(fault.clone(), true);
    }

    wait(2 * grace_ms).await;
    scene.sim.truth.set_route_target_dead(false);
    let revived_ms = scene.sim.trace.now_ms();
    let is_settled = || scene.connects(&route) || !scene.would_gain_at(home, &route);
    let has_users = || [stopped_ms, revived_ms].iter().all(|at_ms| scene.was_busy(&route, *at_ms));
    if !until(200, 100, is_settled).await
        && scene.is_undisturbed(&route)
        && scene.has_probed_host(&route)
        && (scene.has_living_host(&route, home) || has_users())
    {
        scene.violates("T2", format!("{} has left a silent node, and stays without traffic", route.id)).await;
    }

    scene.sim.truth.set_partial_fault(fault, false);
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
