//! A probed host that falls silent may be dead. If the users' servers fall silent with it, the path is at fault.

use super::result::{Assessment, Assessments, ByPath, Connections, Failure, Fault, Gap, Place, Source};
use crate::forwarded::Loss;
use crate::ids::PathId;
use crate::policy::{Policy, Route};
use std::net::Ipv4Addr;

pub(super) fn add(all: &mut ByPath, policy: &Policy) {
    let mut faults = Vec::new();
    for route in &policy.routes {
        faults.extend(route.paths.iter().filter_map(|path| Some((route, fault(all, route, path)?))));
    }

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

    // If the routes of another path have lost it too, the site itself is down.
    if all.iter().any(|(other, assessed)| other != path && has_lost(assessed, host)) {
        return None;
    }
    let source = Source::HostAndUsers { host };
    Some(Fault { loss: Loss::Everything, place: Place::Beyond, source, path: path.clone(), for_ms: for_ms? })
}

fn has_lost(assessed: &Assessments, probed: Ipv4Addr) -> bool {
    assessed.routes.values().any(|assessment| matches!(assessment, Assessment::Unmeasured(Gap::HostSilent { host, .. }) if *host == probed))
}
