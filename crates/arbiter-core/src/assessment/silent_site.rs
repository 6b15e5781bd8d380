//! Probes without replies may mean a dead host. But the only path in use is at fault if the users' servers fall silent, too, or if the
//! replies have ceased with a failover.

use super::result::{Assessment, ByPath, Connections, Failure, Fault, Gap, Place, Source};
use crate::command::Cause;
use crate::evidence::Evidence;
use crate::forwarded::{Loss, far_end_probe, loss_of, sources};
use crate::ids::PathId;
use crate::policy::Route;
use crate::state::{Assignment, ClusterState};
use crate::time::LogMs;
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) fn add(all: &mut ByPath, state: &ClusterState, evidence: &Evidence, now: LogMs) {
    let policy = &*state.policy;
    let mut faults = Vec::new();
    for route in &policy.routes {
        faults.extend(route.paths.iter().filter_map(|path| Some((route, with_servers(all, route, path)?))));
    }
    faults.retain(|(route, fault)| !uses_other_path(all, state, route, &fault.path));
    for route in &policy.routes {
        faults.extend(since_failover(all, state, evidence, route, now).map(|fault| (route, fault)));
    }

    for (route, fault) in faults {
        all.entry(fault.path.clone()).or_default().routes.insert(route.id.clone(), Assessment::Fails(fault));
    }
}

fn with_servers(all: &ByPath, route: &Route, path: &PathId) -> Option<Fault> {
    let assessed = all.get(path)?;
    let Failure::Unanswered(_) = assessed.connections.get(&route.id).and_then(Connections::failure)? else {
        return None;
    };
    let Assessment::Unmeasured(Gap::HostSilent { host, for_ms }) = *assessed.routes.get(&route.id)? else {
        return None;
    };

    let source = Source::HostAndUsers { host };
    Some(Fault {
        loss: Loss::Everything,
        place: Place::Beyond,
        source,
        path: path.clone(),
        for_ms: for_ms?,
        age_ms: 0,
    })
}

/// The route has left a smaller loss on a path that is still measured, and has had fewer replies ever since.
fn since_failover(
    all: &ByPath,
    state: &ClusterState,
    evidence: &Evidence,
    route: &Route,
    now: LogMs,
) -> Option<Fault> {
    let policy = &*state.policy;
    let assignment = state.assignments.get(&route.id).filter(|last| last.cause == Some(Cause::Failover))?;
    let (path, arrived_ms) = (&assignment.path, now.since_ms(assignment.called()));
    let assessed = all.get(path)?;

    let are_users_answered = assessed.are_users_answered(&route.id);
    let (target, for_ms) = match *assessed.routes.get(&route.id)? {
        Assessment::Unmeasured(Gap::HostSilent { host, for_ms })
            if !uses_other_path(all, state, route, path) =>
        {
            (host, for_ms?)
        }
        Assessment::Unmeasured(Gap::NoReply { is_in_use: true }) if !are_users_answered => {
            let IpAddr::V4(far_end) = far_end_probe(policy, path)?.target else { return None };
            (far_end, arrived_ms)
        }
        _ => return None,
    };

    let is_measured = |path: &PathId| {
        let assessment = all.get(path).and_then(|assessed| assessed.routes.get(&route.id));
        assessment.is_some_and(|assessment| *assessment != Assessment::Unmeasured(Gap::NoResult))
    };
    let least = losses_left(state, route, assignment)?
        .iter()
        .filter(|(path, _)| is_measured(path))
        .map(|(_, loss)| *loss)
        .min()?;
    let loss = loss_of(state, evidence, route, path).filter(|loss| *loss > least)?;

    let source = Source::ForwardedProbe { source: sources(policy, route).next()?, target };
    let fault = Fault { loss, place: Place::Beyond, source, path: path.clone(), for_ms, age_ms: 0 };
    (!fault.began_after_arrival(arrived_ms)).then_some(fault)
}

/// `None` unless some probes still passed. A route that has left for the fault of others goes by what one of these has lost.
fn losses_left<'a>(
    state: &'a ClusterState,
    route: &Route,
    own: &'a Assignment,
) -> Option<&'a BTreeMap<PathId, Loss>> {
    let siblings = state.policy.routes.iter().filter(|other| other.paths == route.paths);
    let mut left_with_it = siblings
        .filter_map(|other| state.assignments.get(&other.id))
        .filter(|other| other.path == own.path && other.since <= own.since && other.has_left_a_loss());

    let measured = if own.losses.is_empty() { left_with_it.next()? } else { own };
    measured.has_left_a_loss().then_some(&measured.losses)
}

/// Whether a route to the same destination is probed on another path. Those probes decide, within seconds: either the host answers them,
/// or the site itself is down.
pub(super) fn uses_other_path(all: &ByPath, state: &ClusterState, route: &Route, path: &PathId) -> bool {
    let is_probed_elsewhere = |other: &Route| {
        let used = state.assignments.get(&other.id).filter(|assignment| assignment.path != *path);
        let assessment = used.and_then(|assignment| all.get(&assignment.path)?.routes.get(&other.id));
        assessment.is_some_and(|assessment| *assessment != Assessment::Unmeasured(Gap::NoResult))
    };
    state
        .policy
        .routes
        .iter()
        .any(|other| other.destination() == route.destination() && is_probed_elsewhere(other))
}
