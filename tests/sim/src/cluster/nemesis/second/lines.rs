//! Lines that work, but lose packets or are slow.

use super::{Scene, wait};
use crate::cluster::installation::site_of;
use crate::cluster::invariants::l2::explain;
use crate::cluster::invariants::t1::PER_ROUTE_MS;
use crate::cluster::nemesis::until;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::prober::ROUND_TRIP_MS;
use crate::cluster::sites::can_tell_router;
use crate::cluster::truth::{Flaw, number_of};
use arbiter_core::command::Cause;
use arbiter_core::flow::Flow;
use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::policy::{LineLimits, Route};

/// The test of the least of these flaws takes a quarter of this time on average.
const FOUND_WITHIN_MS: u64 = 20_000;

/// The lower its limit on loss, the more answers a degraded link needs to be good again: a minute at 2 %.
const FOUND_GOOD_AT_1_PERMILLE_MS: u64 = 1_200_000;

const fn slowed_to(round_trip_ms: u64) -> Flaw {
    Flaw { loses_permille: 0, delays_ms: round_trip_ms.saturating_sub(ROUND_TRIP_MS) }
}

impl Scene {
    /// A route whose lines are measured, and their limits.
    fn measured_route(&mut self) -> Option<(Route, LineLimits)> {
        let wanted = self.sim.wanted();
        let is_measured = |path: &PathId| wanted.probes.iter().any(|probe| probe.measures() == Some(path));
        let route = self.route(|route| route.paths.iter().all(is_measured))?;
        let limits = wanted.path(route.paths.first()?)?.limits;
        Some((route, limits))
    }

    fn beyond(&mut self, limits: LineLimits) -> Option<Flaw> {
        let lossy = limits
            .max_loss_permille
            .map(|_| Flaw { loses_permille: self.random.between(250, 360), delays_ms: 0 });
        let slow = limits.max_round_trip_ms.map(|delays_ms| Flaw { loses_permille: 0, delays_ms });
        self.random.pick(&lossy.into_iter().chain(slow).collect::<Vec<_>>())
    }

    fn spoil(&self, node: NodeId, route: &Route, flaw: Flaw) {
        self.say(&format!("the line of node {node} to site {} has {flaw:?}", site_of(route)));
        self.sim.truth.set_flaw(node, site_of(route), flaw);
    }

    pub(super) async fn violates(&self, guarantee: &'static str, says: String) {
        explain(&self.sim).await;
        self.sim.trace.violation(guarantee, format!("{}: {says}", self.name));
    }

    /// Without other faults, the packets and their answers must leave this line in time.
    async fn is_left(&self, node: NodeId, route: &Route) {
        let policy = &self.sim.policy;
        let bound_ms =
            FOUND_WITHIN_MS + policy.timing.freeze_for_ms + PER_ROUTE_MS * policy.routes.len() as u64;
        let has_left = || {
            let way_back = self.sim.world().way_back(route.table(), site_of(route));
            self.gateway_of(route).is_some_and(|gateway| gateway != node)
                && way_back.is_some()
                && way_back != number_of(node)
        };
        if !until(u32::try_from(bound_ms / 100).unwrap_or(u32::MAX), 100, has_left).await && self.is_alone() {
            self.violates("T1", format!("{} is on the degraded link after {bound_ms} ms", route.id)).await;
        }
    }

    /// Without other faults, no route may move because of its line for a while.
    async fn nothing_moves(&self) {
        let moves =
            || self.sim.trace.with(|it| it.accepted.values().filter(|it| it.cause == Cause::BadLine).count());
        let before = moves();
        self.lasts().await;
        if moves() > before && self.is_alone() {
            self.violates("T2", "a route has left its line, and had no reason or no better one".to_owned())
                .await;
        }
    }

    /// Without other faults, no node may say that all is well with this route while its packets or their answers meet a flaw.
    async fn is_told_truly(&self, route: &Route) {
        let (world, site) = (self.sim.world(), site_of(route));
        let mut ways =
            world.gateway(route.table(), site).into_iter().chain(world.way_back(route.table(), site));
        if !self.is_alone() || ways.all(|it| self.sim.truth.flaw(GATEWAYS[it], site) == Flaw::default()) {
            return;
        }
        for control in self.sim.nodes().into_iter().filter_map(|node| self.sim.net.control(node)) {
            let said = control.snapshot().await.ok().and_then(|mut it| it.flows.remove(&route.id));
            if let Some(wrong) = said.filter(|it| it.flow == Flow::Flows) {
                return self
                    .violates("T3", format!("{} is not called impaired: {}", route.id, wrong.evidence))
                    .await;
            }
        }
    }

    /// The line in use is a tenth beyond the limit, and the others are a tenth within it. That is not worth a move.
    async fn straddle(&self, route: &Route, limit_ms: u64) -> Option<()> {
        let used = self.gateway_of(route)?;
        for &other in self.sim.gateways().iter().filter(|other| **other != used) {
            self.spoil(other, route, slowed_to(limit_ms * 9 / 10));
        }
        wait(FOUND_WITHIN_MS).await;

        self.spoil(used, route, slowed_to(limit_ms * 11 / 10));
        self.nothing_moves().await;
        self.mend_lines(route).await;
        Some(())
    }

    /// Mends both lines. Without other faults, waits until the nodes have seen that.
    async fn mend_lines(&self, route: &Route) {
        self.sim
            .gateways()
            .iter()
            .copied()
            .for_each(|node| self.sim.truth.set_flaw(node, site_of(route), Flaw::default()));
        if self.is_alone() {
            let wanted = self.sim.wanted();
            let limits = route.paths.iter().filter_map(|id| wanted.path(id)?.limits.max_loss_permille);
            let found_good_ms = FOUND_GOOD_AT_1_PERMILLE_MS / u64::from(limits.min().unwrap_or(1_000).max(1));
            wait(FOUND_WITHIN_MS + found_good_ms.max(FOUND_WITHIN_MS)).await;
        }
    }
}

/// The line in use turns bad. Sometimes the better one is cut afterwards.
pub async fn one_is_bad(mut scene: Scene) -> Option<()> {
    let (route, limits) = scene.measured_route()?;
    let (node, flaw) = (scene.gateway_of(&route)?, scene.beyond(limits)?);
    scene.spoil(node, &route, flaw);
    if scene.sim.policy.moves_with(&route).is_some() {
        scene.nothing_moves().await;
    } else if can_tell_router(&scene.sim.wanted(), node, &route) {
        scene.is_left(node, &route).await;
    } else {
        // The answers stay on the line, so the route may stay, too. T2 judges a move that parts them.
        wait(FOUND_WITHIN_MS).await;
    }
    // Losses in a row may have moved the route before the test has ended.
    wait(if scene.is_alone() { FOUND_WITHIN_MS } else { scene.random.between(0, 10_000) }).await;
    scene.is_told_truly(&route).await;
    if scene.random.chance(500) {
        scene.cut_in_use(&route).await;
    }
    scene.mend_lines(&route).await;
    Some(())
}

/// All lines turn equally bad, one a little before the others. Without other faults, they then turn almost equally slow.
pub async fn both_are_bad(mut scene: Scene) -> Option<()> {
    let (route, limits) = scene.measured_route()?;
    let (node, flaw) = (scene.random.pick(scene.sim.gateways())?, scene.beyond(limits)?);
    scene.spoil(node, &route, flaw);
    wait(scene.random.between(0, 5_000)).await;
    for &other in scene.sim.gateways().iter().filter(|other| **other != node) {
        scene.spoil(other, &route, flaw);
    }
    wait(FOUND_WITHIN_MS).await;
    scene.nothing_moves().await;
    scene.is_told_truly(&route).await;
    scene.mend_lines(&route).await;
    if scene.is_alone()
        && let Some(limit_ms) = limits.max_round_trip_ms
    {
        scene.straddle(&route, limit_ms).await?;
    }
    Some(())
}

/// The line in use is as bad as its limits allow, and the other one is perfect.
pub async fn within_limits(mut scene: Scene) -> Option<()> {
    let (route, limits) = scene.measured_route()?;
    // What an earlier flaw has begun must be over.
    scene.mend_lines(&route).await;
    let flaw = Flaw { loses_permille: limits.max_loss_permille.unwrap_or(0).into(), delays_ms: 30 };
    scene.spoil(scene.gateway_of(&route)?, &route, flaw);
    scene.nothing_moves().await;
    scene.mend_lines(&route).await;
    Some(())
}
