//! S4: a route leaves a path that is not `Down` only for one of the allowed reasons, and does not move to a `Down` path while another one
//! is not `Down`. This is checked by the recorded evidence, and the evidence by the simulated world. Names have the meaning of the policy
//! that the intent names.

use super::reported::{Reported, Reports};
use crate::cluster::installation::site_of;
use crate::cluster::packets::{SITES, World};
use crate::cluster::partial::{Exchange, Packet};
use crate::cluster::sim::Sim;
use crate::cluster::trace::{Accepted, Proposed, Record};
use arbiter_core::command::{Action, Cause};
use arbiter_core::ids::{IntentId, NodeId, PathId};
use arbiter_core::policy::{Gateway, Path, Route};
use arbiter_guarantees::Violation;
use std::collections::BTreeSet;

/// The age limit of what a node reports about its own tunnel: the longest sum of the report's age, the probes that must see the tunnel
/// return, and the proposal.
const OUTDATED_MS: u64 = 6_000;

/// The same for a forwarded probe. Its result stays until its next turn, and while routes move.
const FORWARDED_OUTDATED_MS: u64 = 15_000;

/// Records the gateways that drop a route's packets, or on which a route has no working connections.
pub(super) fn note_lost_packets(sim: &Sim, world: &World) {
    let now_s = sim.trace.now_ms() / 1_000;
    let note = |node: NodeId, site| {
        sim.trace.with(|record| record.lost_packets_s.entry((node, site)).or_default().insert(now_s));
    };

    for (node, _) in sim.gateways().iter().zip(&world.gateways).filter(|(_, gateway)| !gateway.forwards) {
        (0..SITES).for_each(|site| note(*node, site));
    }
    if sim.policy.forwarded_probes.is_none() {
        return;
    }

    for route in sim.policy.routes.iter().filter(|route| !route.subnets.is_empty()) {
        let losing = sim.gateways().iter().enumerate().filter(|(gateway, _)| {
            loses_packets(world, *gateway, route) || returns_unseen(sim, world, *gateway, route)
        });
        losing.for_each(|(_, node)| note(*node, site_of(route)));
    }
}

fn loses_packets(world: &World, gateway: usize, route: &Route) -> bool {
    let table = route.table();
    let site = site_of(route);
    let is_dropped = |packet| world.drops(gateway, Exchange { table, site, packet });

    // The interface of a replaced instance is a black hole.
    let Some(used) = world.gateway(table, site) else { return true };

    !world.carries(gateway, site)
        || Packet::ALL.into_iter().any(is_dropped)
        || used == gateway && !world.connects_from(gateway, table, site)
}

/// Whether the route uses this gateway, and its replies take one that is cut off from it. To all other nodes, that looks exactly like a dead
/// gateway together with a standby whose router has lost its LAN, which the route must leave.
fn returns_unseen(sim: &Sim, world: &World, gateway: usize, route: &Route) -> bool {
    let (table, site) = (route.table(), site_of(route));
    let is_cut_off = |other: usize| sim.net.is_cut(sim.gateways()[gateway], sim.gateways()[other]);

    world.gateway(table, site) == Some(gateway) && world.way_back(table, site).is_some_and(is_cut_off)
}

/// A move, with all that the record has about it.
struct Move<'a> {
    record: &'a Record,
    id: IntentId,
    cause: Cause,
    proposed: &'a Proposed,
    reports: Reports<'a>,
    route: &'a Route,
    /// The assigned path, if the route leaves that. It may also leave one to which somebody has moved it by hand.
    left: Vec<Way<'a>>,
    to: Way<'a>,
}

/// A path with its gateway.
#[derive(Clone, Copy)]
struct Way<'a> {
    path: &'a Path,
    gateway: &'a Gateway,
}

impl<'a> Way<'a> {
    fn of(proposed: &'a Proposed, id: &PathId) -> Option<Self> {
        let path = proposed.policy.path(id)?;
        Some(Self { path, gateway: proposed.policy.gateway(path.gateway.as_ref()?)? })
    }
}

pub fn check(record: &Record) -> Vec<Violation> {
    let moves = record.accepted.iter().filter_map(|(id, accepted)| Move::of(record, *id, accepted));
    let broken = moves.flat_map(|it| [it.leaves_without_reason(), it.goes_to_worse_path()]);
    broken.flatten().map(|says| Violation::new("S4", says)).collect()
}

impl<'a> Move<'a> {
    fn of(record: &'a Record, id: IntentId, accepted: &'a Accepted) -> Option<Self> {
        let Action::SetRoute { route, before, path, .. } = &accepted.action else { return None };
        let proposed = record.proposed.get(&id)?;
        let policy = &*proposed.policy;
        // The probes of an address say little without knowing where it is. T1 and T2 judge its moves by the packets.
        if policy.address_of(path).is_some() {
            return None;
        }

        let route = policy.route(route)?;
        let found_on =
            before.as_ref().and_then(|target| policy.path_by_target(route, target)).map(|it| &it.id);
        let left: BTreeSet<&PathId> =
            accepted.from.iter().chain(found_on).filter(|left| *left != path).collect();
        Some(Self {
            record,
            id,
            cause: accepted.cause,
            proposed,
            reports: Reports { policy, evidence: accepted.evidence.as_deref()? },
            route,
            left: left.into_iter().filter_map(|left| Way::of(proposed, left)).collect(),
            to: Way::of(proposed, path)?,
        })
    }

    fn leaves_without_reason(&self) -> Option<String> {
        if self.cause != Cause::Failover || self.left.iter().any(|left| self.has_lost_packets(*left)) {
            return None;
        }

        let (id, route) = (self.id, &self.route.id);
        let left: Vec<&PathId> = self.left.iter().map(|left| &left.path.id).collect();
        let down: Vec<_> =
            self.left.iter().filter(|left| self.reported(**left) != Reported::NotDown).collect();
        if down.is_empty() {
            return Some(format!("{id} takes {route} off {left:?}, which its evidence doesn't call Down"));
        }
        let is_outdated = down.into_iter().all(|left| self.is_outdated(*left));
        is_outdated.then(|| format!("{id} takes {route} off {left:?}, which has long been working again"))
    }

    fn goes_to_worse_path(&self) -> Option<String> {
        let is_chosen =
            matches!(self.cause, Cause::Failover | Cause::Failback | Cause::UnknownGrace | Cause::BadLine);
        let mut ways = self.route.paths.iter().filter_map(|path| Way::of(self.proposed, path));
        let is_worse = self.reported(self.to) == Reported::Down
            && ways.any(|other| self.reported(other) == Reported::NotDown && !self.is_closed(other));

        let (id, route, path) = (self.id, &self.route.id, &self.to.path.id);
        (is_chosen && is_worse)
            .then(|| format!("{id} moves {route} onto {path}, which is Down, while another is not"))
    }

    fn reported(&self, way: Way<'_>) -> Reported {
        if self.is_revoked(way) { Reported::Down } else { self.reports.of_path(way.path, way.gateway) }
    }

    fn is_revoked(&self, way: Way<'_>) -> bool {
        self.proposed.revoked.contains(&way.gateway.id)
    }

    /// Whether probes may have found a real loss on a path that is not `Down`, and whose node is heard.
    fn has_lost_packets(&self, way: Way<'_>) -> bool {
        let at_ms = self.proposed.at_ms;
        let lately_s = at_ms.saturating_sub(FORWARDED_OUTDATED_MS) / 1_000..=at_ms / 1_000;
        let lost_s = self.record.lost_packets_s.get(&(way.gateway.node, site_of(self.route)));

        self.reports.fresh(way.gateway.node).is_some()
            && self.reported(way) != Reported::Down
            && lost_s.is_some_and(|seconds| seconds.range(lately_s).next().is_some())
    }

    /// Whether the gateway's own report was outdated, so that a path counted as `Down` that had carried traffic for long. Does not count if
    /// the proposer or the gateway's process stood still.
    fn is_outdated(&self, way: Way<'_>) -> bool {
        let (Proposed { at_ms, by, .. }, gateway) = (self.proposed, way.gateway);
        let instance = self.reports.evidence.instances.get(&gateway.id);
        let is_own_report = !self.is_revoked(way)
            && instance.is_none_or(|instance| instance.interface_attached)
            && self.reports.of_gateway(gateway) == Reported::NotDown;

        let from_ms = at_ms.saturating_sub(OUTDATED_MS);
        let mut halts = self.record.halts.iter();
        let stood_still =
            halts.any(|(node, _, until_ms)| [*by, gateway.node].contains(node) && *until_ms >= from_ms);
        let since = self.record.carries_since(gateway.node, *at_ms);
        is_own_report && !stood_still && since.is_some_and(|since_ms| since_ms < from_ms)
    }

    /// Whether the path may get no route. A stop in doubt can't be rolled back. And a restart closes the tunnels, until probes show
    /// otherwise. That excuses only a route that can't wait for them, because it leaves a dead gateway.
    fn is_closed(&self, way: Way<'_>) -> bool {
        let is_dead = |left: &Way<'_>| {
            self.is_revoked(*left) || self.reports.of_gateway(left.gateway) != Reported::NotDown
        };
        let is_restarted = self.proposed.restarting.as_ref() == Some(&way.gateway.instance);

        self.proposed.about_to_stop.contains(&way.gateway.id)
            || is_restarted
                && self.left.iter().any(is_dead)
                && !self.reports.all_probes_pass(way.path, way.gateway)
    }
}
