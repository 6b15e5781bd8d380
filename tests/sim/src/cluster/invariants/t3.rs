//! T3: if a packet has not passed for five seconds, and probes or EC2 show the reason, no output says that it flows.
//!
//! Nor may `unknown` stand for all: the leader calls a certain loss `stopped`, and in the end all nodes say that traffic flows.
//!
//! The status, the page and the metrics only show the snapshot. So the snapshots of all working nodes are checked, and all messages.

use super::effects;
use super::shown::Loss;
use super::sight::{LOOK_MS, Sight, Signs};
use crate::cluster::exemption::Exemption;
use crate::cluster::installation::{probed_route, site_of};
use crate::cluster::sim::Sim;
use arbiter_core::flow::Flow;
use arbiter_core::ids::{NodeId, RouteId};
use arbiter_core::policy::Route;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

const BOUND_MS: u64 = 5_000;

/// A loss that is certain must be called `stopped` after this time, in which T4 has a message due.
const CERTAIN_MS: u64 = 10_000;

/// When all faults have ended, the nodes have read the routes and heard each other within this time.
const FLOWS_WITHIN_S: u64 = 60;

/// How often the nodes are asked meanwhile. Each answer takes a plan.
const ASKED_EVERY_MS: u64 = 1_000;

/// A message is this much older when it arrives.
const UNDER_WAY_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct Claims {
    /// Since when the loss of each route has been shown, while the same nodes have worked together. Each direction has its own time:
    /// the repair of the tunnels can be the beginning of a loss on the return path, and probes need time to show that.
    since_ms: BTreeMap<(usize, bool), u64>,
    /// The same since the loss is certain.
    certain_since_ms: BTreeMap<usize, u64>,
    majority: Option<Vec<NodeId>>,
    /// How many processes each gateway has had. One can report and end between two looks.
    starts: Vec<Option<u64>>,
    asked_ms: u64,
    looked_ms: u64,
    /// What a node has answered wrongly.
    found: Arc<Mutex<Option<String>>>,
    reported: bool,
}

impl Claims {
    /// Returns a violation, if one is new.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, losses: &[Loss]) -> Option<String> {
        self.follow(sim, sight, losses);
        let lost_for = |ms: u64| -> Vec<RouteId> {
            let lasting = losses
                .iter()
                .filter(|it| self.since_ms.get(&key(it)).is_some_and(|at| sight.now_ms - at >= ms));
            lasting.filter(|it| !it.has_new_cause).map(|it| it.name.clone()).collect()
        };
        let (lost, long_lost) = (lost_for(BOUND_MS), lost_for(BOUND_MS + UNDER_WAY_MS));
        let looked_ms = std::mem::replace(&mut self.looked_ms, sight.now_ms);
        let nodes = sight.majority.as_deref()?;
        if !lost.is_empty() && sight.now_ms - self.asked_ms >= ASKED_EVERY_MS {
            self.asked_ms = sight.now_ms;
            let is_certain = |loss: &&Loss| {
                self.certain_since_ms.get(&loss.place).is_some_and(|at_ms| sight.now_ms - at_ms >= CERTAIN_MS)
            };
            let certain: Vec<RouteId> =
                losses.iter().filter(is_certain).map(|loss| loss.name.clone()).collect();
            for node in nodes {
                let certain = if sim.leader() == Some(*node) { certain.clone() } else { Vec::new() };
                self.ask(sim, sight, *node, lost.clone(), certain);
            }
        }
        let of_message = long_lost.first().and_then(|route| {
            sim.receivers.with(|inboxes| {
                let mut new = inboxes
                    .heard
                    .values()
                    .flat_map(|all| all.iter().rev().take_while(|it| it.at_ms > looked_ms));
                let wrong =
                    new.find(|it| nodes.contains(&it.from) && effects::says_all_flows(&it.message.effect))?;
                Some(format!(
                    "`{}` says that traffic flows, and that of {route} does not",
                    wrong.message.title
                ))
            })
        });
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner).take().or(of_message);
        found.filter(|_| !std::mem::replace(&mut self.reported, true))
    }

    /// Goes on with the time of each loss, or begins it.
    fn follow(&mut self, sim: &Sim, sight: &Sight, losses: &[Loss]) {
        let now_ms = sight.now_ms;
        let before = std::mem::take(&mut self.since_ms);
        let certain_before = std::mem::take(&mut self.certain_since_ms);
        let has_other_nodes = std::mem::replace(&mut self.majority, sight.majority.clone()) != sight.majority;
        let starts = sim.gateways().iter().map(|node| sim.with(*node, |host| host.boot)).collect();
        let starts_before = std::mem::replace(&mut self.starts, starts);

        for loss in losses {
            let since_ms = match (before.get(&key(loss)), before.get(&(loss.place, !loss.is_of_answer))) {
                (Some(since_ms), _) if !has_other_nodes => *since_ms,
                (Some(since_ms), _) => begin_anew(sim, Exemption::Stale, now_ms, *since_ms),
                (None, Some(since_ms)) => begin_anew(sim, Exemption::OtherDirection, now_ms, *since_ms),
                (None, None) => now_ms,
            };
            self.since_ms.insert(key(loss), since_ms);

            if loss.has_new_cause && now_ms - since_ms >= BOUND_MS {
                sim.excuse(Exemption::JustMoved, LOOK_MS);
            }
            let has_started =
                loss.suspects.iter().any(|gateway| starts_before.get(*gateway) != self.starts.get(*gateway));
            if let Some(certain_ms) = certain_before.get(&loss.place).filter(|_| has_started) {
                begin_anew(sim, Exemption::Stale, now_ms, *certain_ms);
            } else if loss.is_certain && !loss.has_new_cause {
                let certain_ms = certain_before.get(&loss.place).map_or(now_ms, |ms| since_ms.max(*ms));
                self.certain_since_ms.insert(loss.place, certain_ms);
            }
        }
    }

    /// Packets are followed meanwhile. The node must call the routes in `certain` stopped.
    fn ask(&self, sim: &Sim, sight: &Sight, node: NodeId, lost: Vec<RouteId>, certain: Vec<RouteId>) {
        let (Some(control), Some(state)) = (sim.net.control(node), sight.state.as_ref()) else { return };
        let (found, trace, asked_ms, version) =
            (Arc::clone(&self.found), sim.trace.clone(), sight.now_ms, state.policy_version);
        tokio::spawn(async move {
            let snapshot = control.snapshot().await.ok();
            let snapshot =
                snapshot.filter(|it| trace.now_ms() == asked_ms && it.state.policy_version == version)?;
            let is_wrong =
                |id: &RouteId, flow: Flow| flow.passes() || flow != Flow::Stopped && certain.contains(id);
            let (route, traffic) = lost
                .iter()
                .filter_map(|id| snapshot.flows.get_key_value(id))
                .find(|(id, it)| is_wrong(id, it.flow))?;

            let (flow, evidence) = (traffic.flow.name(), &traffic.evidence);
            let says =
                format!("node {node} says `{flow}` of {route} ({evidence}), and its traffic has stopped");
            found.lock().unwrap_or_else(PoisonError::into_inner).replace(says)
        });
    }
}

const fn key(loss: &Loss) -> (usize, bool) {
    (loss.place, loss.is_of_answer)
}

/// Counts the time that is given up. Returns the new beginning.
fn begin_anew(sim: &Sim, exemption: Exemption, now_ms: u64, since_ms: u64) -> u64 {
    sim.excuse(exemption, (now_ms - since_ms).min(BOUND_MS));
    now_ms
}

/// Waits until all nodes say of each route that its traffic flows, if its probes show that. All faults have ended.
pub async fn flowing_is_said(sim: &Sim) {
    for _ in 0..FLOWS_WITHIN_S {
        if unsaid(sim).await.is_none() {
            return;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    if let Some(says) = unsaid(sim).await {
        sim.trace.violation("T3", says);
    }
}

async fn unsaid(sim: &Sim) -> Option<String> {
    let (sight, wanted) = (Sight::of(sim), sim.wanted());
    let passes = |route: &Route| sight.world.round_trip(route.table(), site_of(route)).is_ok();
    // If the only probe of a site is lost, nothing shows that its other routes work.
    let in_doubt = probed_route(&sim.policy).filter(|(route, _)| !passes(route)).map(|(it, _)| site_of(it));
    let is_seen_to_flow = |route: &&Route| {
        let site = site_of(route);
        let is_probed =
            sight.world.gateway(route.table(), site).is_some_and(|it| sight.signs[it][site] == Signs::Works);
        route.is_in_table() && is_probed && passes(route) && in_doubt != Some(site)
    };

    for node in sim.nodes() {
        let snapshot = sim.net.control(node)?.snapshot().await.ok()?;
        let mut said = wanted
            .routes
            .iter()
            .filter(is_seen_to_flow)
            .filter_map(|it| snapshot.flows.get_key_value(&it.id));
        if let Some((route, traffic)) = said.find(|(_, traffic)| !traffic.flow.passes()) {
            let (flow, evidence) = (traffic.flow.name(), &traffic.evidence);
            return Some(format!("all is well, and node {node} says `{flow}` of {route} ({evidence})"));
        }
    }
    None
}
