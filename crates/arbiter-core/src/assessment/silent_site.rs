//! A probed host that falls silent may be dead. If the users' servers fall silent with it, the only path in use is at fault.

use super::result::{Assessment, ByPath, Connections, Failure, Fault, Gap, Place, Source};
use crate::forwarded::Loss;
use crate::ids::PathId;
use crate::policy::Route;
use crate::state::ClusterState;

pub(super) fn add(all: &mut ByPath, state: &ClusterState) {
    let policy = &*state.policy;
    let mut faults = Vec::new();
    for route in &policy.routes {
        faults.extend(route.paths.iter().filter_map(|path| Some((route, fault(all, route, path)?))));
    }
    faults.retain(|(route, fault)| !uses_other_path(all, state, route, &fault.path));

    for (route, fault) in faults {
        all.entry(fault.path.clone()).or_default().insert(policy, route, Assessment::Fails(fault));
    }
}

fn fault(all: &ByPath, route: &Route, path: &PathId) -> Option<Fault> {
    let assessed = all.get(path)?;
    let Failure::Unanswered(_) = assessed.connections.get(&route.id).and_then(Connections::failure)? else {
        return None;
    };
    let Assessment::Unmeasured(Gap::HostSilent { host, for_ms }) = *assessed.routes.get(&route.id)? else {
        return None;
    };

    let source = Source::HostAndUsers { host };
    Some(Fault { loss: Loss::Everything, place: Place::Beyond, source, path: path.clone(), for_ms: for_ms? })
}

/// Whether a route to the same destination is probed on another path. Those probes decide, within seconds: either the host answers them,
/// or the site itself is down.
fn uses_other_path(all: &ByPath, state: &ClusterState, route: &Route, path: &PathId) -> bool {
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
