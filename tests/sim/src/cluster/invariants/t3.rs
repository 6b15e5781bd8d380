//! T3: if a packet has not passed for five seconds, and probes or EC2 show the reason, no output says that it flows.
//!
//! The status, the page and the metrics only show the snapshot. So the snapshots of all working nodes are checked, and all messages.

use super::shown::Loss;
use super::sight::Sight;
use crate::cluster::sim::Sim;
use arbiter_core::ids::{NodeId, RouteId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

const BOUND_MS: u64 = 5_000;

/// How often the nodes are asked meanwhile. Each answer takes a plan.
const ASKED_EVERY_MS: u64 = 1_000;

/// A message is this much older when it arrives.
const UNDER_WAY_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct Claims {
    /// Since when the loss of each route has been shown, while the same nodes have worked together. Each direction has its own time:
    /// the repair of the tunnels can be the beginning of a loss on the way back, and probes need time to show that.
    since_ms: BTreeMap<(usize, bool), u64>,
    majority: Option<Vec<NodeId>>,
    asked_ms: u64,
    looked_ms: u64,
    /// What a node has answered wrongly.
    found: Arc<Mutex<Option<String>>>,
    reported: bool,
}

impl Claims {
    /// Returns a violation, if one is new.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, losses: &[Loss]) -> Option<String> {
        let mut before = std::mem::take(&mut self.since_ms);
        if std::mem::replace(&mut self.majority, sight.majority.clone()) != sight.majority {
            before.clear();
        }
        let key = |loss: &Loss| (loss.place, loss.is_of_answer);
        self.since_ms =
            losses.iter().map(|it| (key(it), before.remove(&key(it)).unwrap_or(sight.now_ms))).collect();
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
            nodes.iter().for_each(|node| self.ask(sim, sight, *node, lost.clone()));
        }
        let of_message = long_lost.first().and_then(|route| {
            sim.receivers.with(|inboxes| {
                let mut new = inboxes
                    .heard
                    .values()
                    .flat_map(|all| all.iter().rev().take_while(|it| it.at_ms > looked_ms));
                let wrong = new
                    .find(|it| nodes.contains(&it.from) && it.message.effect.starts_with("Traffic flows"))?;
                Some(format!(
                    "`{}` says that traffic flows, and that of {route} does not",
                    wrong.message.title
                ))
            })
        });
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner).take().or(of_message);
        found.filter(|_| !std::mem::replace(&mut self.reported, true))
    }

    /// Packets are followed meanwhile.
    fn ask(&self, sim: &Sim, sight: &Sight, node: NodeId, lost: Vec<RouteId>) {
        let (Some(control), Some(state)) = (sim.net.control(node), sight.state.as_ref()) else { return };
        let (found, tape, asked_ms, version) =
            (Arc::clone(&self.found), sim.tape.clone(), sight.now_ms, state.policy_version);
        tokio::spawn(async move {
            let snapshot = control.snapshot().await.ok();
            let snapshot =
                snapshot.filter(|it| tape.now_ms() == asked_ms && it.state.policy_version == version)?;
            let (route, traffic) = lost
                .iter()
                .find_map(|id| Some((id, snapshot.flows.get(id).filter(|it| it.flow.passes())?)))?;
            let says = format!(
                "node {node} says that the traffic of {route} flows ({}), and it does not",
                traffic.evidence
            );
            found.lock().unwrap_or_else(PoisonError::into_inner).replace(says)
        });
    }
}
