//! Whether the cluster can do without a node, and whether it is whole. Only the leader's snapshot can tell.

use arbiter_control::Snapshot;
use arbiter_core::assessment::{Assessment, Gap};
use arbiter_core::evidence::{Ending, Verdict};
use arbiter_core::flow::Flow;
use arbiter_core::ids::{GatewayId, NodeId, PathId};
use arbiter_core::majority::majority_of;
use arbiter_core::policy::{Path, Probe, Route, Subject};
use arbiter_core::report::Denied;
use arbiter_core::time::HumanMs;
use arbiter_core::verdict;
use arbiter_core::verdict::bgp::BgpStatus;
use std::collections::{BTreeMap, BTreeSet};

/// What is missing to a whole cluster. Empty if every voter works, no traffic is stopped, and every path of every route could take it.
pub fn missing(snapshot: &Snapshot) -> Vec<String> {
    let policy = &snapshot.state.policy;
    let of_nodes = snapshot.view.voters.iter().filter_map(|node| flaw_of_node(snapshot, *node));
    let used: BTreeSet<&PathId> = policy.routes.iter().flat_map(|route| &route.paths).collect();
    let of_paths = used.into_iter().filter_map(|path| flaw_of_path(snapshot, path));
    let failed = policy.paths.iter().filter_map(|path| failed_try(snapshot, path));
    of_nodes.chain(of_paths).chain(failed).chain(flaw_of_traffic(snapshot)).collect()
}

/// Whether the traffic of a route is not known to flow, and no move would change that: all its paths are `Down`, or the host of its
/// destination answers on no path.
pub fn is_stopped_anyway(snapshot: &Snapshot, route: &Route) -> bool {
    let (state, plan) = (&snapshot.state, &snapshot.plan);
    if snapshot.flows.get(&route.id).is_none_or(|traffic| traffic.flow.passes()) {
        return false;
    }

    let used = state.assignments.get(&route.id).and_then(|assignment| plan.paths.get(&assignment.path));
    if let Some(Assessment::Unmeasured(Gap::HostSilent { .. } | Gap::NoReply { is_in_use: true })) =
        used.and_then(|path| path.assessed.routes.get(&route.id))
    {
        return true;
    }

    let address = state.policy.moves_with(route).unwrap_or(route);
    let is_tried = state.assignments.get(&address.id).is_some_and(|it| it.tries.on_trial);
    let is_down = |id: &PathId| plan.paths.get(id).is_some_and(|it| it.verdict == Verdict::Down);
    let mut lost = plan.lost_anyway().filter_map(|id| state.policy.route(id));
    !is_tried && route.paths.iter().all(is_down) || lost.any(|it| it.destination() == route.destination())
}

fn failed_try(snapshot: &Snapshot, path: &Path) -> Option<String> {
    let (state, id) = (&snapshot.state, &path.id);
    if state.policy.address_of(id).is_some() && state.has_failed_try(path) {
        return Some(format!("the last move to {id} had to be rolled back, and no drill has passed since"));
    }
    state
        .black_hole(id)
        .map(|_| format!("traffic has stopped on {id}, and no failback or drill has passed there since"))
}

/// The first route whose traffic is stopped, or whose move is still on trial.
fn flaw_of_traffic(snapshot: &Snapshot) -> Option<String> {
    let stopped = snapshot.flows.iter().find(|(_, traffic)| traffic.flow == Flow::Stopped);
    let tried = || snapshot.state.assignments.iter().find(|(_, it)| it.open_trial().is_some());
    stopped
        .map(|(route, traffic)| format!("the traffic of {route} is stopped: {}", traffic.evidence))
        .or_else(|| tried().map(|(route, _)| format!("the move of {route} is on trial")))
}

/// Why the cluster needs this node now.
pub(crate) fn why_needed(snapshot: &Snapshot, node: NodeId) -> Option<String> {
    let as_gateway = || needed_for_traffic(snapshot, &snapshot.state.policy.gateway_of_node(node)?.id);
    needed_to_act(snapshot, node).or_else(as_gateway)
}

fn needed_to_act(snapshot: &Snapshot, node: NodeId) -> Option<String> {
    let voters = &snapshot.view.voters;
    let others = || voters.iter().copied().filter(|other| *other != node);
    let flaw = others().find_map(|other| flaw_of_node(snapshot, other));
    let working = snapshot.working_voters();
    if others().filter(|other| working.contains(other)).count() < majority_of(voters.len()) {
        return Some(flaw.unwrap_or_else(|| "the other voters are no majority".to_owned()));
    }

    // Nothing more is lost with a node that does not help now, and work on it may be its repair. One that has only stalled will help again.
    let is_down = verdict::is_down(&snapshot.state.policy, &snapshot.evidence, node);
    if is_down || !voters.contains(&node) || snapshot.is_fresh(node) && !working.contains(&node) {
        return None;
    }
    if snapshot.view.joint.is_some() {
        return Some("a change of the members is under way".to_owned());
    }
    let can_move = |node| {
        snapshot.report_of(node).is_some_and(|(it, _)| !it.provider_unreachable && it.denied < Denied::Routes)
    };
    let is_last = can_move(node) && !others().any(can_move);
    flaw.or_else(|| is_last.then(|| "no other node can move routes: `arbiterctl doctor` says why".to_owned()))
}

fn needed_for_traffic(snapshot: &Snapshot, gateway: &GatewayId) -> Option<String> {
    let (state, policy) = (&snapshot.state, &snapshot.state.policy);
    let is_own = |id: &PathId| policy.path(id).is_some_and(|path| path.gateway.as_ref() == Some(gateway));
    // Hundreds of routes share a few paths.
    let doubts: BTreeMap<&PathId, String> =
        policy.paths.iter().filter_map(|path| Some((&path.id, doubt_about(snapshot, path)?))).collect();
    let needs = |route: &Route| {
        let assigned = state.assignments.get(&route.id).map(|it| &it.path);
        let traffic = snapshot.flows.get(&route.id).and_then(|it| it.path.as_ref());
        let is_on_it = [assigned, traffic].into_iter().flatten().any(is_own);
        let (own, others): (Vec<_>, Vec<_>) = route.paths.iter().partition(|path| is_own(path));
        let may_carry =
            |path: &&PathId| snapshot.plan.paths.get(*path).is_some_and(|it| it.verdict != Verdict::Down);
        if assigned.or(traffic).is_none() || !own.iter().any(may_carry) {
            return None;
        }
        if let Some(held) = snapshot.situation().blocker_of(&route.id).filter(|_| is_on_it) {
            return Some(format!("{} can't leave {gateway}: {held}", route.id));
        }
        let why: Vec<&str> =
            others.iter().map(|path| doubts.get(path).map(String::as_str)).collect::<Option<_>>()?;
        Some(format!("{} needs {gateway}: {}", route.id, why.first().unwrap_or(&"it has no other path")))
    };
    policy.routes.iter().find_map(needs)
}

/// Why traffic should not depend on this path alone. One that has just come up waits as for a failback: the site must learn its routes.
fn doubt_about(snapshot: &Snapshot, path: &Path) -> Option<String> {
    let (state, id) = (&snapshot.state, &path.id);
    if let Some(flaw) = flaw_of_path(snapshot, id) {
        return Some(flaw);
    }
    if let Some(gateway) = path.gateway.as_ref().filter(|gateway| state.is_worked_on(gateway)) {
        return Some(format!("{gateway} is drained"));
    }
    // A session that was never established is no flaw of the path: `may-go --done` would wait for it in vain.
    if BgpStatus::of(&state.policy, &snapshot.evidence, id).is_some_and(BgpStatus::is_missing) {
        return Some(format!("{id} has no BGP session"));
    }
    let mut stopped =
        snapshot.flows.iter().filter(|(_, it)| it.flow == Flow::Stopped && it.path.as_ref() == Some(id));
    if let Some((route, traffic)) =
        stopped.find(|(route, _)| snapshot.plan.lost_anyway().all(|lost| lost != *route))
    {
        return Some(format!("the traffic of {route} is stopped on {id}: {}", traffic.evidence));
    }
    let judgement = snapshot.plan.paths.get(id)?;
    let (since, wait) = (HumanMs(judgement.for_ms), HumanMs(state.policy.timing.failback_after_ms));
    let is_new =
        || (since.0 < wait.0).then(|| format!("{id} has been ready for {since}, and must be for {wait}"));
    judgement.why_bad().cloned().or_else(is_new)
}

fn flaw_of_node(snapshot: &Snapshot, node: NodeId) -> Option<String> {
    let flaw = match snapshot.report_of(node).filter(|_| snapshot.is_fresh(node)) {
        None => "is unreachable",
        Some((report, _)) if report.ending != Ending::None => "shuts down",
        Some((report, _)) if report.not_admitted || snapshot.state.recorded_disk(node).is_none() => {
            "has no admitted disk"
        }
        Some(_) if snapshot.view.lagging_voters().contains(&node) => "does not store the log in time",
        Some(_) => return None,
    };
    Some(format!("{} {flaw}", snapshot.state.policy.node_name(node)))
}

fn flaw_of_path(snapshot: &Snapshot, id: &PathId) -> Option<String> {
    let (state, judgement) = (&snapshot.state, snapshot.plan.paths.get(id)?);
    if !judgement.viability.can_take() {
        return Some(format!("{id} is {}", judgement.verdict));
    }
    if let Some(fault) = judgement.assessed.fault() {
        return Some(fault.to_string());
    }
    if judgement.assessed.is_pending() {
        return Some(format!("the probes of {id} have no result yet"));
    }

    // A standby has no session, and a drained gateway holds its own down.
    let gateway = state.policy.gateway(state.policy.path(id)?.gateway.as_ref()?)?;
    if judgement.verdict != Verdict::Up || state.is_drained(&gateway.id) {
        return None;
    }
    // Without its session, the router sends no answers through this path. But the gateway holds it down itself while no route is there.
    let is_withdrawn = |probe: &Probe| {
        let said = snapshot.report_of(gateway.node).and_then(|(report, _)| report.probes.get(&probe.id));
        said.is_some_and(|it| it.withdrawn)
    };
    let (subject, facts) = (Subject::Path(id.clone()), snapshot.evidence.nodes.get(&gateway.node)?);
    let mut sessions =
        state.policy.probes_of(&subject).filter(|probe| probe.kind.is_session() && !is_withdrawn(probe));
    let down = sessions.find(|probe| {
        facts.probes.get(&probe.id).is_some_and(|it| !it.unproven && it.state != Verdict::Up)
    })?;
    Some(format!("the session {} of {id} is not up", down.id))
}
