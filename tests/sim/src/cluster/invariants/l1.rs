//! L1: when all faults have ended, every route is on its home path, its assignment and EC2's table agree, and nothing is unsettled.

use crate::cluster::sim::Sim;
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::{InstanceId, NodeId};
use arbiter_core::policy::{DriftAction, Policy, Probe, ProbeKind, ProbeRole, Route, Subject};
use arbiter_core::state::RestartLock;
use std::time::Duration;

/// The longest sum of waits with the shortened times: a remediation with its cooldown, the window of its attempts, a freeze, a
/// failback, the grace and the window of drift, and W.
const BOUND_MS: u64 = 300_000;

const EVERY: Duration = Duration::from_millis(100);

/// Waits until the cluster is healthy. Returns whether it is.
pub(crate) async fn examine(sim: &Sim) -> bool {
    let from_ms = sim.trace.now_ms();
    let bound_ms = bound_ms(&sim.policy);
    let mut what = String::new();
    while sim.trace.now_ms() < from_ms + bound_ms {
        undo_reported_drift(sim);
        match problem(sim) {
            None => {
                sim.trace.say(format!("all is well, {} ms after the healing", sim.trace.now_ms() - from_ms));
                return true;
            }
            Some(problem) => what = problem,
        }
        tokio::time::sleep(EVERY).await;
    }
    sim.nodes().into_iter().for_each(|node| sim.trace.say(sim.describe(node)));
    sim.trace.violation("L1", format!("{} s after the last fault healed: {what}", bound_ms / 1_000));
    false
}

/// With the default times, a restart and a failback alone take longer.
fn bound_ms(policy: &Policy) -> u64 {
    BOUND_MS.max(policy.remediation.boot_grace_ms + policy.timing.failback_max_ms)
}

/// The cluster only reports some changes by people. They undo these themselves. So they do in a table that is not taken by its tags.
fn undo_reported_drift(sim: &Sim) {
    let Some(state) = sim.leader().and_then(|leader| sim.state(leader)) else { return };
    // To a recovered cluster, the moves of the lost nodes are changes by others.
    let (wanted, is_recovered) = (sim.wanted(), sim.trace.with(|record| record.recovered > 0));
    let left_out =
        wanted.routes.iter().filter(|it| it.selected_by.is_some() && state.policy.route(&it.id).is_none());
    for route in state.policy.routes.iter().filter(|route| route.drift == DriftAction::Report).chain(left_out)
    {
        let home = route.paths.first().and_then(|path| state.policy.path(path)).map(|path| &path.target);
        let right = state.assignments.get(&route.id).map(|assigned| &assigned.target).or(home);
        if let Some(right) = right.filter(|right| sim.cloud.target(route).as_ref() != Some(right))
            && (sim.cloud.changed_by(route).is_none()
                || is_recovered
                || !state.assignments.contains_key(&route.id))
        {
            sim.cloud.set_by_hand(route, right.clone());
        }
    }
}

fn can_be_up(policy: &Policy, route: &Route) -> bool {
    let shows = |probe: &Probe| probe.role == ProbeRole::Required && probe.kind != ProbeKind::Forwarding;
    route.paths.iter().all(|path| policy.probes_of(&Subject::Path(path.clone())).any(shows))
}

/// The first reason why the cluster is not healthy yet.
pub fn problem(sim: &Sim) -> Option<String> {
    let Some((raft, leader)) = sim.leader().and_then(|leader| Some((sim.raft(leader)?, sim.state(leader)?)))
    else {
        return Some("nobody leads".to_owned());
    };
    let voters: Vec<NodeId> = raft.view().borrow().voters.iter().copied().collect();
    if voters != sim.nodes() {
        return Some(format!("the voters are {voters:?}, and should be {:?}", sim.nodes()));
    }
    for node in sim.nodes() {
        let Some(state) = sim.state(node) else { return Some(format!("node {node} does not run")) };
        if state.applied.index.0 + 20 < leader.applied.index.0 {
            return Some(format!("node {node} has applied {} only", state.applied.index));
        }
        if !state.unsettled.is_empty() {
            return Some(format!(
                "node {node}: {:?} is unsettled",
                state.unsettled.keys().collect::<Vec<_>>()
            ));
        }
        // Without the permission to start it, an instance that has left the policy is given up only after `start_owed_for`.
        let wanted = sim.wanted();
        let is_gateway = |instance: &InstanceId| wanted.machine_of_instance(instance).is_some();
        let given_up_late =
            |slot: &&RestartLock| sim.cloud.starts_nothing_any_more() && !is_gateway(&slot.instance);
        if let Some(slot) = state.slot.as_ref().filter(|slot| !given_up_late(slot)) {
            return Some(format!("the slot of {} is open", slot.gateway));
        }
        if *state.policy != *wanted {
            return Some(format!("node {node}: the policy is not the one that was asked for"));
        }
        for route in &wanted.routes {
            let assigned = state.assignments.get(&route.id);
            // An address does not return home by itself. Nor does a route whose probes can't show that its home path works, or may not.
            let led_by = route.paths.iter().find_map(|path| wanted.address_of(path));
            let stays =
                led_by.or(Some(route).filter(|route| !sim.fails_back() || !can_be_up(&wanted, route)));
            let right = stays.and_then(|it| state.assignments.get(&it.id)).map(|it| &it.path);
            if assigned.map(|assigned| &assigned.path) != right.or(route.paths.first()) {
                return Some(format!(
                    "node {node}: {} is assigned {:?}",
                    route.id,
                    assigned.map(|a| &a.path)
                ));
            }
            let observed = sim.cloud.target(route);
            if observed.as_ref() != assigned.map(|assigned| &assigned.target) {
                return Some(format!("{} points at {observed:?}", route.id));
            }
        }
    }
    sim.wanted().machines().find_map(|gateway| {
        let state = sim.cloud.instance(&gateway.instance);
        (state != InstanceState::Running).then(|| format!("{} is {state}", gateway.instance))
    })
}
