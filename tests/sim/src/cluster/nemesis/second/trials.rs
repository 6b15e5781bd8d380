//! Gateways whose probes are all answered, and that forward nothing. The probe of a route, connection attempts, or pings over the link show that.

use super::{Scene, wait};
use crate::cluster::connections::with_clients;
use crate::cluster::counters::BUSY_PACKETS;
use crate::cluster::installation::{probed_route, site_of};
use crate::cluster::invariants::attempts::KNOWN_AFTER_MS;
use crate::cluster::invariants::drops::{SHOWN_AFTER_MS, has_vain_rescue, is_pinged_through};
use crate::cluster::invariants::t1::PER_ROUTE_MS;
use crate::cluster::packets::SharedAddress;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sites::{can_tell_router, gateways_in_order, should_keep_answers};
use crate::cluster::truth::number_of;
use arbiter_core::command::{Action, Cause, Notice, Operation};
use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::policy::Route;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// What a bad target may cost: three seconds, and the two calls.
const COSTS_MS: u64 = 3_500;

/// The silence of a target's node has ended a trial within this time.
const SILENCE_SHOWS_MS: u64 = 2_500;

/// The traffic is watched for so long after a trigger. In these runs, a path is tried again after 15 s.
const WATCHED_MS: u64 = 14_000;

/// A stopped route is rescued within this time: its probe is lost for five seconds, and the answers follow.
const RESCUED_WITHIN_MS: u64 = 8_000;

/// Less than the wait after a rescue that has not helped.
const HOST_DEAD_MS: u64 = 35_000;

/// Answers that stay behind have ended a trial within this time.
const ANSWERS_STAY_MS: u64 = 9_000;

#[derive(Debug, Clone, Copy)]
enum Trigger {
    Drain,
    Pin,
    Switchover,
    MayGo,
    Notice,
    Drill,
}

/// What happens while the trial runs.
#[derive(Debug, Clone, Copy)]
enum Second {
    Nothing,
    LeaderCrashes,
    /// That of the gateway which the route leaves.
    NodeHangs,
    /// That of the gateway to which it goes.
    TargetHangs,
    /// That which sends the probe of the route.
    SenderHangs,
    /// The command is given again, without a repair.
    Repeated,
}

impl Scene {
    /// The route with a probe, while its traffic flows.
    fn probed(&self) -> Option<Route> {
        probed_route(&self.sim.wanted()).map(|(route, _)| route.clone()).filter(|route| self.flows(route))
    }

    /// Whether that probe can show anything. A change of members may have removed its only sender.
    fn has_route_probe(&self) -> bool {
        let members = self.sim.nodes();
        let is_sent = probed_route(&self.sim.wanted())
            .is_some_and(|(_, probe)| probe.observers.iter().any(|node| members.contains(node)));
        is_sent && self.probed().is_some()
    }

    /// Waits until the gateways have seen enough traffic. The node of an earlier event may still hang.
    async fn until_steady(&self) {
        for node in self.sim.gateways() {
            self.sim.net.thawed(*node).await;
        }
        wait(KNOWN_AFTER_MS).await;
    }

    /// That route, or else any that flows.
    fn probed_or_any(&mut self) -> Option<Route> {
        let world = self.sim.world();
        self.probed().or_else(|| self.route(|route| world.round_trip(route.table(), site_of(route)).is_ok()))
    }

    /// Whether its subnet opens connections all the time while the traffic is watched.
    fn has_connections(&self, route: &Route) -> bool {
        let Some(counters) =
            self.sim.counters.as_ref().filter(|counters| counters.per_subnet >= BUSY_PACKETS)
        else {
            return false;
        };
        let now_ms = self.sim.trace.now_ms();

        (now_ms..now_ms + WATCHED_MS).step_by(1_000).all(|at_ms| !counters.pauses_at(at_ms))
            && with_clients(&self.sim.policy, site_of(route)).any(|other| other.table() == route.table())
            && self.sim.gateways().len() == 2
    }

    async fn begin(&self, trigger: Trigger, route: &Route, [node, target]: [NodeId; 2]) -> Option<()> {
        let (wanted, reason) = (self.sim.wanted(), "patches".to_owned());
        let (gateway, to) = (self.sim.gateway(node)?.id, self.sim.gateway(target)?.id);
        let moved = wanted.moves_with(route).unwrap_or(route);
        let leads_there = |id: &&_| wanted.path(id).is_some_and(|path| path.gateway.as_ref() == Some(&to));
        let (route, path) = (moved.id.clone(), moved.paths.iter().find(leads_there)?.clone());

        let operation = match trigger {
            Trigger::Drain => Operation::Drain { gateway, reason },
            Trigger::Pin => Operation::Pin { route, path, reason },
            Trigger::Switchover => Operation::Switchover { route, path, reason },
            Trigger::MayGo => Operation::MayGo {
                node,
                reason,
                for_ms: 60_000,
                new_disk: false,
                owner: String::new(),
                is_down: false,
            },
            Trigger::Drill => Operation::Drill { route },
            Trigger::Notice => {
                self.allows_a_try();
                self.sim.net.control(node)?.report_notice(Some(Notice::Spot));
                return Some(());
            }
        };
        self.sim.ask(operation).await.map(drop)
    }

    /// Ends what any trigger has begun, and tells the cluster that the target is repaired.
    async fn end(&self, route: &Route, [node, target]: [NodeId; 2]) -> Option<()> {
        let (sim, wanted) = (&self.sim, self.sim.wanted());
        let moved = wanted.moves_with(route).unwrap_or(route);
        sim.net.control(node).map(|control| control.report_notice(None));
        sim.retry(Operation::Back { node, owner: String::new(), force: false }).await;
        for node in [node, target] {
            sim.retry(Operation::Undrain { gateway: sim.gateway(node)?.id }).await;
        }
        sim.retry(Operation::Unpin { route: moved.id.clone() }).await;

        if moved.address().is_none() {
            let (route, path) = (moved.id.clone(), moved.paths.first()?.clone());
            sim.retry(Operation::Switchover { route, path, reason: String::new() }).await;
        }
        Some(())
    }

    /// Crashes the leader, unless it is on one of the two gateways. Returns what that may cost.
    fn crash_leader(&self) -> u64 {
        let Some(leader) = self.sim.leader().filter(|it| !GATEWAYS[..2].contains(it)) else { return 0 };
        self.sim.crash(leader, 0, Duration::from_secs(1));
        self.sim.policy.timing.takeover_wait_ms()
    }

    /// Stops the process of a node while the traffic is watched. Returns what that may cost: it may be the leader. An address needs the node.
    fn hang(&self, route: &Route, node: NodeId) -> u64 {
        if self.sim.policy.moves_with(route).is_some() {
            return 0;
        }
        self.say(&format!("node {node} hangs"));
        self.sim.net.freeze(node, Instant::now() + Duration::from_millis(WATCHED_MS));
        self.sim.policy.timing.takeover_wait_ms()
    }

    /// For how long the traffic of a route is stopped within this time.
    async fn stopped_ms(&self, route: &Route, within_ms: u64) -> u64 {
        let mut stopped_ms = 0;
        for _ in 0..within_ms / 100 {
            wait(100).await;
            stopped_ms += if self.flows(route) { 0 } else { 100 };
        }
        stopped_ms
    }

    /// Where each move of a route has led since this time, and why.
    pub(super) fn moves_since(&self, route: &Route, began_ms: u64) -> Vec<(PathId, Cause)> {
        self.sim.trace.with(|record| {
            let later = record.accepted.values().filter(|it| it.at_ms >= began_ms);
            let moves = later.filter_map(|it| match &it.action {
                Action::SetRoute { route: id, path, .. } if *id == route.id => Some((path.clone(), it.cause)),
                _ => None,
            });
            moves.collect()
        })
    }

    /// What comes on top of a trial: the calls of many routes, and two openings of a shared tunnel.
    fn other_costs_ms(&self, route: &Route) -> u64 {
        let policy = &self.sim.policy;
        let address = policy.moves_with(route).and_then(Route::address);
        2 * (PER_ROUTE_MS * policy.routes.len().saturating_sub(50) as u64
            + address.map_or(0, |it| it.opens_within_ms))
    }

    /// Whether the route's traffic would flow if all routes left this gateway, and nothing holds a rescue back.
    fn can_be_rescued(&self, route: &Route, node: NodeId) -> Option<bool> {
        let (state, site, here) = (self.state()?, site_of(route), number_of(node)?);
        let order = gateways_in_order(&self.sim.policy, route);
        let to = *order.iter().find(|gateway| **gateway != here)?;
        let mut vacated = self.sim.world();
        vacated.gateways[here].withdrawn[site] =
            order[0] == here && can_tell_router(&self.sim.wanted(), node, route);

        let is_tested =
            route.paths.iter().all(|path| state.policy.probes.iter().any(|it| it.measures() == Some(path)));
        let is_free = !has_vain_rescue(&state) && state.assignments.values().all(|it| it.moves.len() < 2);
        vacated.shared = vacated.shared.map(|_| SharedAddress { holder: Some(to), keys: Some(to) });
        Some(is_tested && is_free && vacated.round_trip_after_move(to, route.table(), site).is_ok())
    }
}

/// The other gateway forwards nothing, and something asks for a move there. Most times a second event follows.
pub async fn bad_target(mut scene: Scene) -> Option<()> {
    use Second::{LeaderCrashes, NodeHangs, Nothing, Repeated, SenderHangs};
    let second = scene.random.pick(&[Nothing, LeaderCrashes, NodeHangs, SenderHangs, Repeated])?;
    move_to_bad_target(scene, second).await
}

/// The same, and the node of that gateway hangs.
pub async fn silent_target(scene: Scene) -> Option<()> {
    move_to_bad_target(scene, Second::TargetHangs).await
}

async fn move_to_bad_target(mut scene: Scene, second: Second) -> Option<()> {
    use Trigger::{Drain, Drill, MayGo, Notice, Pin, Switchover};
    scene.until_steady().await;
    let (route, sim) = (scene.probed_or_any()?, scene.sim.clone());
    let node = scene.gateway_of(&route)?;
    let (target, trigger) =
        (sim.next_gateway(node), scene.random.pick(&[Drain, Pin, Switchover, MayGo, Notice, Drill])?);
    let second_after_ms = scene.random.between(0, 2_500);

    // The node that hangs is the one that pings through the target.
    let is_pinged =
        is_pinged_through(&sim, number_of(target)?, site_of(&route)) && !matches!(second, Second::NodeHangs);
    let has_evidence = scene.has_route_probe() || is_pinged || scene.has_connections(&route);

    let began_ms = sim.trace.now_ms();
    sim.truth.set_dropping(target, true);
    // The answers may take that gateway, and then the traffic has stopped before any move.
    if scene.stopped_ms(&route, 2_000).await == 0
        && scene.begin(trigger, &route, [node, target]).await.is_some()
    {
        scene.say(&format!("node {target} forwards nothing, and {} gets a {trigger:?}", route.id));
        let mut allowed_ms = COSTS_MS + scene.other_costs_ms(&route);
        let mut stopped_ms = scene.stopped_ms(&route, second_after_ms).await;
        match second {
            Second::Nothing => {}
            Second::LeaderCrashes => allowed_ms += scene.crash_leader(),
            Second::NodeHangs => allowed_ms += scene.hang(&route, node),
            Second::TargetHangs => {
                let longest_ms = if sim.leader() == Some(target) { u64::MAX } else { SILENCE_SHOWS_MS };
                allowed_ms += scene.hang(&route, target).min(longest_ms);
            }
            Second::SenderHangs => {
                let sender = probed_route(&sim.policy).and_then(|(_, probe)| probe.observers.first());
                allowed_ms += sender.map_or(0, |sender| scene.hang(&route, *sender));
            }
            Second::Repeated => {
                stopped_ms += scene.stopped_ms(&route, COSTS_MS).await;
                allowed_ms += scene.begin(trigger, &route, [node, target]).await.map_or(0, |()| allowed_ms);
            }
        }

        stopped_ms += scene.stopped_ms(&route, WATCHED_MS).await;
        // A third gateway has a trial of its own. It fails too if the site's answers take the second one.
        let moves = scene.moves_since(&route, began_ms);
        let tried: BTreeSet<_> =
            moves.iter().filter(|(_, cause)| cause.is_tried()).map(|(to, _)| to).collect();
        allowed_ms *= tried.len().max(1) as u64;
        if stopped_ms > allowed_ms && has_evidence && scene.is_alone() {
            scene.violates("T2", format!("a {trigger:?} has stopped {} for {stopped_ms} ms", route.id)).await;
        }
    }
    sim.truth.set_dropping(target, false);
    scene.end(&route, [node, target]).await
}

/// The gateway that the route uses begins to drop what it should forward.
pub async fn drops_in_use(mut scene: Scene) -> Option<()> {
    let route = scene.probed_or_any()?;
    let node = scene.gateway_of(&route)?;
    let gateway = number_of(node)?;
    // If connection attempts must confirm them, T1's usual bound applies.
    let pings_suffice = is_pinged_through(&scene.sim, gateway, site_of(&route))
        && !should_keep_answers(&scene.sim.wanted(), gateway, &route);
    let has_evidence = scene.has_route_probe() || pings_suffice;
    scene.say(&format!("node {node} drops the packets of {}", route.id));
    scene.sim.truth.set_dropping(node, true);

    if has_evidence && scene.can_be_rescued(&route, node) == Some(true) {
        scene
            .returns_within(&route, RESCUED_WITHIN_MS + scene.blip_ms() + scene.other_costs_ms(&route))
            .await;
    } else if scene.is_alone() {
        // T1's bound begins only when the pings have shown the fault.
        wait(SHOWN_AFTER_MS).await;
    }
    scene.lasts().await;
    scene.sim.truth.set_dropping(node, false);
    Some(())
}

/// The host that the route's probe asks is dead. Half of the time the standby also forwards nothing, so the route must not stay there.
pub async fn target_dead(mut scene: Scene) -> Option<()> {
    let route = scene.probed()?;
    let standby = scene.sim.next_gateway(scene.gateway_of(&route)?);
    let has_bad_standby = scene.random.chance(500);
    if has_bad_standby {
        scene.say(&format!("node {standby} forwards nothing"));
        scene.sim.truth.set_dropping(standby, true);
    }

    // The replies may take that gateway, and then the traffic has stopped before any move.
    if scene.stopped_ms(&route, 2_000).await == 0 {
        lose_probed_host(&scene, &route).await;
    }
    if has_bad_standby {
        scene.sim.truth.set_dropping(standby, false);
    }
    Some(())
}

async fn lose_probed_host(scene: &Scene, route: &Route) {
    let began_ms = scene.sim.trace.now_ms();
    scene.say("the probed host of the route dies");
    scene.sim.truth.set_route_target_dead(true);
    wait(HOST_DEAD_MS).await;

    let rescues =
        scene.moves_since(route, began_ms).iter().filter(|(_, cause)| *cause == Cause::Rescue).count();
    if scene.is_alone() && (rescues > 1 || !scene.flows(route)) {
        scene.violates("T2", format!("a dead host has cost {} more than one trial", route.id)).await;
    }
    scene.sim.truth.set_route_target_dead(false);
}

/// The router of the other tunnel does not announce the VPC, and a gateway is drained. Its traffic flows on, because the answers stay. But
/// it must keep its routes, or an operator would reboot it.
pub async fn unannounced(mut scene: Scene) -> Option<()> {
    scene.until_steady().await;
    let (route, sim) = (scene.probed_or_any()?, scene.sim.clone());
    let (node, site) = (scene.gateway_of(&route)?, site_of(&route));
    let target = sim.next_gateway(node);

    // Behind firewalls, the other gateway's subnets would have no traffic at all.
    let is_told = !sim.lines.as_ref()?.site(site).has_firewalls
        && sim.policy.moves_with(&route).is_none()
        && can_tell_router(&scene.sim.wanted(), node, &route);
    if !(is_told && scene.has_connections(&route)) {
        return None;
    }

    scene.say(&format!("the router of node {target} does not announce the VPC, and node {node} is drained"));
    sim.truth.set_announced(target, site, false);
    if scene.begin(Trigger::Drain, &route, [node, target]).await.is_some() {
        wait(ANSWERS_STAY_MS + scene.other_costs_ms(&route)).await;
        if scene.is_alone() && scene.gateway_of(&route) != Some(node) {
            scene
                .violates("T2", format!("{} has left a gateway that its answers still need", route.id))
                .await;
        }
    }
    sim.truth.set_announced(target, site, true);
    scene.end(&route, [node, target]).await
}
