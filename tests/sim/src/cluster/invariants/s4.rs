//! S4: a route leaves a path that is not `Down` only for one of the allowed reasons, and does not move to a `Down` path while another one
//! is not `Down`. This is checked by the recorded evidence, and the evidence by the simulated world. Names have the meaning of the policy
//! that the intent names.

use crate::cluster::installation::site_of;
use crate::cluster::packets::{SITES, World};
use crate::cluster::partial::{Exchange, Packet};
use crate::cluster::sim::Sim;
use crate::cluster::trace::{Proposed, Record};
use arbiter_core::command::{Action, Cause};
use arbiter_core::evidence::{Evidence, Verdict};
use arbiter_core::ids::{IntentId, NodeId, PathId};
use arbiter_core::policy::{Path, Policy, Route};
use arbiter_core::verdict::{self, Freshness};
use arbiter_guarantees::Violation;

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

/// Whether probes may have found a real loss on this path.
fn has_lost_packets(record: &Record, proposed: &Proposed, route: &Route, path: &PathId) -> bool {
    let lately_s = proposed.at_ms.saturating_sub(FORWARDED_OUTDATED_MS) / 1_000..=proposed.at_ms / 1_000;
    let lost_s = proposed
        .policy
        .node_of_path(path)
        .and_then(|node| record.lost_packets_s.get(&(node, site_of(route))));
    lost_s.is_some_and(|seconds| seconds.range(lately_s).next().is_some())
}

/// Whether the gateway's own report was outdated, so that a path counted as `Down` that had carried traffic for long. Does not count if the
/// proposer or the gateway's process stood still.
fn is_outdated(record: &Record, policy: &Policy, id: IntentId, evidence: &Evidence, left: &PathId) -> bool {
    let owner = policy.path(left).and_then(|path| policy.gateway(path.gateway.as_ref()?));
    let (Some(owner), Some(proposed)) = (owner, record.proposed.get(&id)) else { return false };
    let (at_ms, by) = (proposed.at_ms, proposed.by);
    let is_detached = evidence.instances.get(&owner.id).is_some_and(|facts| !facts.interface_attached);
    let own_report = !is_detached && verdict::gateway(policy, evidence, owner).verdict != Verdict::Down;
    let from_ms = at_ms.saturating_sub(OUTDATED_MS);
    let stood_still = record
        .halts
        .iter()
        .any(|(node, _, until_ms)| (*node == by || *node == owner.node) && *until_ms >= from_ms);
    let since = record.carries_since(owner.node, at_ms);
    own_report && !stood_still && since.is_some_and(|since_ms| since_ms < from_ms)
}

/// A kernel that does not forward takes all paths of its gateway down, whichever of them has the probe.
fn verdict_on(policy: &Policy, evidence: &Evidence, path: &Path) -> Verdict {
    let node = path.gateway.as_ref().and_then(|id| policy.gateway(id)).map(|gateway| gateway.node);
    let heard = node.filter(|node| verdict::freshness(policy, evidence, *node) == Freshness::Fresh);
    let mut kernel = policy
        .forwarding_probes_beside(path)
        .filter_map(|it| evidence.nodes.get(&heard?)?.probes.get(&it.id));
    if kernel.any(|fact| fact.state == Verdict::Down) {
        return Verdict::Down;
    }
    verdict::path(policy, evidence, path).verdict
}

fn is_revoked(proposed: &Proposed, path: &PathId) -> bool {
    let gateway = proposed.policy.path(path).and_then(|path| path.gateway.as_ref());
    gateway.is_some_and(|gateway| proposed.revoked.contains(gateway))
}

/// Whether the gateway of this path is `Down`.
fn has_dead_gateway(policy: &Policy, evidence: &Evidence, path: &PathId) -> bool {
    let gateway = policy.path(path).and_then(|path| policy.gateway(path.gateway.as_ref()?));
    gateway.is_some_and(|gateway| verdict::gateway(policy, evidence, gateway).verdict == Verdict::Down)
}

/// Whether the path may get no route. A stop in doubt can't be rolled back. And a restart closes the tunnels, until probes show otherwise.
/// That excuses only a route that can't wait for them, because it leaves a dead gateway.
fn is_closed(proposed: &Proposed, evidence: &Evidence, path: &PathId, cannot_wait: bool) -> bool {
    let policy = &*proposed.policy;
    let Some(path) = policy.path(path) else { return false };
    let Some(gateway) = path.gateway.as_ref().and_then(|id| policy.gateway(id)) else { return false };

    let is_restarted = proposed.restarting.as_ref() == Some(&gateway.instance);
    proposed.about_to_stop.contains(&gateway.id)
        || cannot_wait && is_restarted && verdict_on(policy, evidence, path) != Verdict::Up
}

pub fn check(record: &Record) -> Vec<Violation> {
    let mut found = Vec::new();
    for (id, accepted) in &record.accepted {
        let Action::SetRoute { route, before, path, .. } = &accepted.action else { continue };
        let Some(proposed) = record.proposed.get(id) else { continue };
        let policy = &*proposed.policy;
        let (Some(evidence), Some(route)) = (&accepted.evidence, policy.route(route)) else { continue };
        // The probes of an address say little without knowing where it is. T1 and T2 judge its moves by the packets.
        if policy.address_of(path).is_some() {
            continue;
        }
        let says_of = |path: &PathId| match is_revoked(proposed, path) {
            true => Some(Verdict::Down),
            false => policy.path(path).map(|path| verdict_on(policy, evidence, path)),
        };
        // The assigned path, if the route leaves that. It may also leave one to which somebody has moved it by hand.
        let found_on =
            before.as_ref().and_then(|target| policy.path_by_target(route, target)).map(|it| &it.id);
        let left: Vec<&PathId> = accepted.from.iter().chain(found_on).filter(|left| *left != path).collect();
        if accepted.cause == Cause::Failover {
            let down: Vec<_> = left.iter().filter(|left| says_of(left) == Some(Verdict::Down)).collect();
            let loses_packets = left.iter().any(|left| {
                says_of(left) == Some(Verdict::Up) && has_lost_packets(record, proposed, route, left)
            });
            if down.is_empty() && !loses_packets {
                let says =
                    format!("{id} takes {} off {left:?}, which its evidence doesn't call Down", route.id);
                found.push(Violation::new("S4", says));
            } else if !loses_packets
                && down.iter().all(|left| {
                    !is_revoked(proposed, left) && is_outdated(record, policy, *id, evidence, left)
                })
            {
                let says = format!("{id} takes {} off {down:?}, which has long been working again", route.id);
                found.push(Violation::new("S4", says));
            }
        }
        let cannot_wait =
            left.iter().any(|left| has_dead_gateway(policy, evidence, left) || is_revoked(proposed, left));
        let is_open = |other: &PathId| !is_closed(proposed, evidence, other, cannot_wait);
        let others = || route.paths.iter().filter(|other| *other != path && is_open(other));
        let worse = says_of(path) == Some(Verdict::Down)
            && others().any(|other| says_of(other).is_some_and(|verdict| verdict != Verdict::Down));
        let moves = matches!(
            accepted.cause,
            Cause::Failover | Cause::Failback | Cause::UnknownGrace | Cause::BadLine
        );
        if worse && moves {
            let says = format!("{id} moves {} onto {path}, which is Down, while another is not", route.id);
            found.push(Violation::new("S4", says));
        }
    }
    found
}
