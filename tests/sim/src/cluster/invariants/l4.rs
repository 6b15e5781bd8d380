//! L4: no route stays on a `Down` path for longer than a bound, on any half bad day. It is checked all the time, and not only when all
//! faults have ended: whenever a majority stores entries in time, one of its nodes reaches `ReplaceRoute`, and another path is `Up`.
//!
//! The check asks the simulated world, and not the cluster, what works.

use super::l2::{explain, majority_probes};
use crate::cluster::policy::{GATEWAYS, gateway_address};
use crate::cluster::sim::Sim;
use arbiter_core::command::Mode;
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::{NodeId, RouteId};
use arbiter_core::policy::Route;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const EVERY: Duration = Duration::from_millis(100);

/// The longest way: a leader that can't act is replaced, and the new one waits for an unsettled call. If no node can tell that the path is
/// dead, `unknown_grace` comes first. So does `retry_after` of an address.
const BOUND_MS: u64 = 15_000;

/// A disk with this latency stores an entry within two seconds, even if it must first end the write before it.
const STORES_WITHIN: Duration = Duration::from_millis(900);

/// A process must have run for this long before it counts: it starts, joins and hears the others.
const STARTED_MS: u64 = 3_000;

/// A connection that loses more than this is no connection, in per mille.
const LOSES: u64 = 30;

/// How long a path must have carried traffic before it counts as `Up`.
const UP_MS: u64 = 1_500;

/// A route that could leave its dead path.
struct Held {
    since_ms: u64,
    /// Some node can tell that the path is dead.
    told: bool,
    reported: bool,
}

/// Checks the guarantee until the run ends.
pub(crate) async fn watch(sim: Arc<Sim>) {
    let mut held = BTreeMap::new();
    loop {
        tokio::time::sleep(EVERY).await;
        for violation in look(&sim, &mut held) {
            sim.nodes().into_iter().for_each(|node| sim.tape.say(sim.describe(node)));
            explain(&sim).await;
            sim.tape.violation("L4", violation);
        }
    }
}

/// Returns the violations that are new.
fn look(sim: &Sim, held: &mut BTreeMap<RouteId, Held>) -> Vec<String> {
    let mut violations = Vec::new();
    let now_ms = sim.tape.now_ms();
    let majority = working_majority(sim);
    for route in &sim.wanted().routes {
        let Some(told) = majority.as_ref().and_then(|nodes| could_move(sim, nodes, route)) else {
            held.remove(&route.id);
            continue;
        };
        let begins = || Held { since_ms: now_ms, told, reported: false };
        let stays = held.entry(route.id.clone()).or_insert_with(begins);
        if stays.told != told {
            *stays = begins();
        }
        let (stays_ms, grace_ms) = (now_ms - stays.since_ms, sim.policy.timing.unknown_grace_ms);
        let retry_ms = sim.policy.addresses().next().map_or(0, |(_, address)| address.retry_after_ms);
        let beyond_ms = stays_ms.saturating_sub(retry_ms + if told { 0 } else { grace_ms });
        sim.tape
            .with(|record| record.longest_on_dead_path_ms = record.longest_on_dead_path_ms.max(beyond_ms));
        if beyond_ms > BOUND_MS && !std::mem::replace(&mut stays.reported, true) {
            violations
                .push(format!("{} has been on a dead path for {stays_ms} ms, and could leave it", route.id));
        }
    }
    violations
}

/// The largest set of voters that all work and hear each other, if it is a majority. During a change: of the old and of the new voters.
fn working_majority(sim: &Sim) -> Option<Vec<NodeId>> {
    if sim.commit_faults.is_set() {
        return None;
    }
    let views = sim.nodes().into_iter().filter_map(|node| Some(sim.raft(node)?.view().borrow().clone()));
    let view = views.max_by_key(|view| view.committed)?;
    let working: Vec<NodeId> = view.voters.iter().copied().filter(|node| works(sim, *node)).collect();
    let sets = (1_u32..1 << working.len()).map(|bits| {
        let is_in = |(place, _): &(usize, &NodeId)| bits & (1 << place) != 0;
        working.iter().enumerate().filter(is_in).map(|(_, node)| *node).collect::<Vec<_>>()
    });
    let connected =
        |set: &Vec<NodeId>| set.iter().all(|a| set.iter().all(|b| a == b || sim.net.is_sound(*a, *b, LOSES)));
    let is_majority = |set: &Vec<NodeId>| {
        let mut electorates = view.joint.iter().flatten().chain([&view.voters]);
        electorates.all(|voters| set.iter().filter(|it| voters.contains(it)).count() * 2 > voters.len())
    };
    sets.filter(is_majority).filter(connected).max_by_key(Vec::len)
}

/// Whether the node's process runs, gets its processor time, and stores entries in time.
fn works(sim: &Sim, node: NodeId) -> bool {
    let now_ms = sim.tape.now_ms();
    let runs = sim.with(node, |host| {
        let started = host.process.as_ref().map(|process| process.started_ms);
        started.is_some_and(|at_ms| now_ms >= at_ms + STARTED_MS)
            && !host.disk_lost
            && host.disk.sync_latency() <= STORES_WITHIN
    });
    let halts = |record: &mut crate::cluster::tape::Record| {
        let lately = record.halts.iter().rev().take(64);
        lately.into_iter().any(|(halted, _, until_ms)| *halted == node && until_ms + 1_000 > now_ms)
    };
    runs == Some(true)
        && !sim.truth.host_is_dead(node)
        && !sim.tape.with(halts)
        && !sim.net.waiting_for_admission().contains(&node)
}

/// Whether the route is on a dead path, another path works, and nobody has forbidden the move. If so: whether a node can tell that the path
/// is dead.
fn could_move(sim: &Sim, majority: &[NodeId], route: &Route) -> Option<bool> {
    let now_ms = sim.tape.now_ms();
    let target = sim.cloud.target(route).filter(|target| !sim.cloud.hides_edit(route, target))?;
    let owner = |node: &NodeId| sim.gateway(*node).is_some_and(|it| it.interface == target.to_string());
    let here = GATEWAYS.into_iter().find(owner)?;
    let works = |node: &NodeId| {
        let since_ms = sim.tape.with(|record| record.carries_since(*node, now_ms));
        *node != here && majority.contains(node) && since_ms.is_some_and(|at_ms| now_ms >= at_ms + UP_MS)
    };
    let other = GATEWAYS.into_iter().find(works)?;
    let told = match sim.truth.host_is_dead(here) {
        true => {
            let address = gateway_address(here.0).into();
            majority_probes(sim) && majority.iter().all(|node| sim.truth.has_answered(*node, address))
        }
        false => majority.contains(&here),
    };
    let could = !sim.truth.carries(here)
        && majority.iter().any(|node| sim.cloud.takes_calls_of(*node))
        && may_move(sim, majority, route, other);
    could.then_some(told)
}

/// Whether the replicated state allows the move: no pause, no restart of the other gateway, and the policy that the world has.
fn may_move(sim: &Sim, majority: &[NodeId], route: &Route, other: NodeId) -> bool {
    let states = majority.iter().filter_map(|node| sim.state(*node));
    let Some(state) = states.max_by_key(|state| state.applied.index) else { return false };
    let known = state.policy.route_by_key(&route.key());
    let gateway = state.policy.gateway_of_node(other);
    let current =
        gateway.zip(sim.gateway(other)).is_some_and(|(known, now)| known.interface == now.interface);
    let runs = gateway.is_some_and(|gateway| sim.cloud.instance(&gateway.instance) == InstanceState::Running);
    state.overrides.pause.is_none()
        && state.overrides.mode == Mode::Act
        && state.too_young(state.log_now()).is_none()
        && current
        && runs
        && known.is_some_and(|route| state.assignments.contains_key(&route.id))
        && gateway.is_some_and(|gateway| !state.is_blocked(&gateway.id))
}
