//! What is true at one moment, and how much of it the nodes can see. T1 and T2 ask the simulated world for both, and not the cluster.

use super::l2::majority_probes;
use crate::cluster::bgp_session::RouterMode;
use crate::cluster::installation::{BGP_SESSION, site_of};
use crate::cluster::packets::{self, SITES, World};
use crate::cluster::partial::{Exchange, Packet};
use crate::cluster::policy::gateway_address;
use crate::cluster::sim::Sim;
use arbiter_bgp::SiteNetworks;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Policy, Probe, ProbeKind, ProbeRole, Route, Subject};
use arbiter_core::state::ClusterState;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// A disk with this latency stores an entry within two seconds, even if it must first end the write before it.
const STORES_WITHIN: Duration = Duration::from_millis(900);

/// A process must have run for this long before it counts: it starts, joins and hears the others.
const STARTED_MS: u64 = 3_000;

/// How often packets are followed.
pub(super) const LOOK_MS: u64 = 100;

/// A connection that loses more than this is no connection, in per mille.
const LOSES: u64 = 30;

/// Until then, a lost BGP session may only have had a blip.
const SESSION_RETURNS_MS: u64 = 5_000;

/// Until then, the other routers of a site may withdraw too.
const OTHERS_WITHDRAW_MS: u64 = 600;

/// What the nodes can see of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Signs {
    /// Its gateway is dead, or does not forward.
    Dead,
    /// A probe that had answers has none now.
    Fails,
    /// Its gateway's node is not among those that work together.
    Silent,
    /// Nothing has ever come back through it.
    Mute,
    Works,
}

pub(super) struct Sight {
    pub now_ms: u64,
    pub world: World,
    /// The nodes that work together, if they are a majority.
    pub majority: Option<Vec<NodeId>>,
    /// The newest state that a node has applied.
    pub state: Option<Arc<ClusterState>>,
    /// For each gateway and site.
    pub signs: Vec<[Signs; SITES]>,
    /// The same if all gateways' nodes count, also one that has only just started.
    pub own_signs: Vec<[Signs; SITES]>,
}

impl Sight {
    pub fn of(sim: &Sim) -> Self {
        let majority = working_majority(sim, |a, b| sim.net.is_sound(a, b, LOSES));
        let nodes = majority.clone().unwrap_or_else(|| sim.nodes());
        let state = nodes.iter().filter_map(|node| sim.state(*node)).max_by_key(|state| state.applied.index);
        let policy = state.as_ref().map_or(&sim.policy, |state| &state.policy);
        let working = majority.as_deref().unwrap_or_default();
        let signs = all_signs(sim, policy, working);
        let all_work = sim.gateways().iter().all(|node| working.contains(node));
        let own_signs = if all_work { signs.clone() } else { all_signs(sim, policy, sim.gateways()) };
        Self { now_ms: sim.trace.now_ms(), world: sim.world(), majority, state, signs, own_signs }
    }

    /// Whether a partial fault of this gateway or its router drops even the small packets of a route.
    pub fn drops_route(&self, gateway: usize, route: &Route) -> bool {
        self.world
            .drops(gateway, Exchange { table: route.table(), site: site_of(route), packet: Packet::Small })
    }

    /// The numbers of all gateways.
    pub fn gateways(&self) -> Range<usize> {
        0..self.world.gateways.len()
    }
}

/// Whether a majority would work if each connection counted that is not cut.
pub(super) fn has_majority_with_bad_connections(sim: &Sim) -> bool {
    working_majority(sim, |a, b| !sim.net.is_cut(a, b)).is_some()
}

fn all_signs(sim: &Sim, policy: &Policy, working: &[NodeId]) -> Vec<[Signs; SITES]> {
    let gateways = sim.gateways().iter();
    let mut all: Vec<_> =
        gateways.map(|node| std::array::from_fn(|site| signs(sim, policy, working, *node, site))).collect();
    if policy.bgp.is_some() {
        (0..SITES).for_each(|site| add_signs_of_bgp(sim, &mut all, site));
    }
    all
}

/// A path also fails if its router has withdrawn the site's network or shuts down, and another path works, or if only other paths have had a session for a while.
fn add_signs_of_bgp(sim: &Sim, signs: &mut [[Signs; SITES]], site: usize) {
    let has_shown = |node: NodeId, what: Option<SiteNetworks>, for_ms: u64| {
        sim.truth
            .bgp_session(node, site)
            .is_some_and(|(shown, since_ms)| shown == what && sim.trace.now_ms() - since_ms >= for_ms)
    };
    let has_session = |(node, signs): (&NodeId, &[Signs; SITES])| {
        signs[site] == Signs::Works && has_shown(*node, Some(SiteNetworks::Announced), SESSION_RETURNS_MS)
    };
    let any_has_session = sim.gateways().iter().zip(&*signs).any(has_session);
    let may_reach_site = |(node, signs): (&NodeId, &[Signs; SITES])| {
        signs[site] == Signs::Works
            && sim.truth.has_lan(*node, site)
            && sim.truth.router_mode(*node, site) == RouterMode::Normal
    };
    let any_is_better = sim.gateways().iter().zip(&*signs).any(may_reach_site);

    for (node, signs) in sim.gateways().iter().zip(signs).filter(|(_, signs)| signs[site] == Signs::Works) {
        let is_passed_over = any_has_session
            && has_shown(*node, None, SESSION_RETURNS_MS)
            && sim.truth.has_answered(*node, packets::host(site, BGP_SESSION).into());
        let has_left = [SiteNetworks::Withdrawn, SiteNetworks::ShuttingDown]
            .into_iter()
            .any(|networks| has_shown(*node, Some(networks), OTHERS_WITHDRAW_MS));
        if is_passed_over || any_is_better && has_left {
            signs[site] = Signs::Fails;
        }
    }
}

fn signs(sim: &Sim, policy: &Policy, working: &[NodeId], node: NodeId, site: usize) -> Signs {
    if sim.truth.host_is_dead(node) {
        let address = gateway_address(node.0).into();
        let told = majority_probes(sim) && working.iter().all(|it| sim.truth.has_answered(*it, address));
        return if told { Signs::Dead } else { Signs::Silent };
    }
    if !working.contains(&node) {
        return Signs::Silent;
    }
    let decides = |probe: &&Probe| {
        matches!(probe.subject, Subject::Path(_))
            && probe.role == ProbeRole::Required
            && probe.observers.contains(&node)
            && !probe.kind.is_bgp()
            && (probe.kind != ProbeKind::Bfd || sim.truth.speaks_bfd(site))
            && (probe.kind == ProbeKind::Forwarding
                || matches!(probe.target, IpAddr::V4(target) if packets::site_of(target) == Some(site)))
    };
    let probes = || policy.probes.iter().filter(decides);
    // The router may have switched BFD off while the node was away.
    let may_be_off = |probe: &Probe| {
        probe.kind == ProbeKind::Bfd && sim.lines.is_some() && !sim.truth.has_seen_bfd(node, site)
    };
    let fails = |probe: &&Probe| {
        sim.truth.has_answered(node, probe.target) && !may_be_off(probe) && !sim.truth.succeeds(node, probe)
    };
    let is_local = |probe: &&Probe| matches!(probe.kind, ProbeKind::Forwarding | ProbeKind::Ipsec { .. });
    // strongSwan's word counts only if no probe sends packets.
    let sends = probes().any(|probe| !is_local(&probe));
    let can_show =
        |probe: &&Probe| if sends { !is_local(probe) } else { probe.kind != ProbeKind::Forwarding };
    match probes().filter(fails).map(|probe| probe.kind == ProbeKind::Forwarding).max() {
        Some(true) => Signs::Dead,
        Some(false) => Signs::Fails,
        None if probes().filter(can_show).any(|probe| sim.truth.succeeds(node, probe)) => Signs::Works,
        None => Signs::Mute,
    }
}

/// The largest set of voters that all work and hear each other, if it is a majority. During a change: of the old and of the new voters.
fn working_majority(sim: &Sim, is_connected: impl Fn(NodeId, NodeId) -> bool) -> Option<Vec<NodeId>> {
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
        |set: &Vec<NodeId>| set.iter().all(|a| set.iter().all(|b| a == b || is_connected(*a, *b)));
    let is_majority = |set: &Vec<NodeId>| {
        let mut electorates = view.joint.iter().flatten().chain([&view.voters]);
        electorates.all(|voters| set.iter().filter(|it| voters.contains(it)).count() * 2 > voters.len())
    };
    // If two nodes can't work with each other, the leader decides which of them belongs to it.
    let leader = sim.leader();
    sets.filter(is_majority)
        .filter(connected)
        .max_by_key(|set| (set.len(), leader.is_some_and(|it| set.contains(&it))))
}

/// Whether the node's process runs, gets its CPU time, stores entries in time, and is trusted.
fn works(sim: &Sim, node: NodeId) -> bool {
    let now_ms = sim.trace.now_ms();
    let runs = sim.with(node, |host| {
        let started = host.process.as_ref().map(|process| process.started_ms);
        started.is_some_and(|at_ms| now_ms >= at_ms + STARTED_MS)
            && !host.disk_lost
            && host.disk.sync_latency() <= STORES_WITHIN
    });
    let halts = |record: &mut crate::cluster::trace::Record| {
        let lately = record.halts.iter().rev().take(64);
        lately.into_iter().any(|(halted, _, until_ms)| *halted == node && until_ms + 1_000 > now_ms)
    };
    runs == Some(true)
        && !sim.truth.host_is_dead(node)
        && !sim.is_revoked(node)
        && !sim.trace.with(halts)
        && !sim.net.waiting_for_admission().contains(&node)
}
