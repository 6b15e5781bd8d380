//! The one step that mends or proves the return path.

use arbiter_control::Snapshot;
use arbiter_core::ids::{PathId, RouteId};
use arbiter_core::site_signal::Reaction;
use arbiter_core::state::Drill;
use std::collections::BTreeMap;

const ADD_SIGNAL: &str =
    "let the routers use BFD, or track the gateway's inside address by ping: docs/return-path.md";

/// `None` if the replies have followed, or no router chooses their tunnel.
pub fn advice(snapshot: &Snapshot, drill: &Drill) -> Option<String> {
    let (policy, Drill { route, start, .. }) = (&snapshot.state.policy, drill);
    match drill.reaction {
        Some(Reaction::Follows { .. }) => None,
        Some(Reaction::StaysWithOthers) => {
            let gateway = policy.path(start)?.gateway.as_ref()?;
            Some(format!(
                "BFD moves the replies of all routes of {start} together: test that with `arbiterctl drain {gateway} --wait`"
            ))
        }
        _ if drill.withholds_pings => drill.reaction.and_then(|_| next_step(snapshot, route, start)),
        _ => next_step(snapshot, route, start),
    }
}

/// For each path in use on which the site has not followed, or is not known to: the step.
pub fn unproved_return_paths(snapshot: &Snapshot) -> BTreeMap<&PathId, String> {
    let drill = |route| {
        format!("find out whether the routers accept the gateways' routes: `arbiterctl drill {route}`")
    };
    let mut steps: BTreeMap<&PathId, String> =
        snapshot.undrilled_bgp_paths().into_iter().map(|(path, route)| (path, drill(route))).collect();

    for (route, assignment) in &snapshot.state.assignments {
        if !steps.contains_key(&assignment.path) {
            steps.extend(next_step(snapshot, route, &assignment.path).map(|step| (&assignment.path, step)));
        }
    }
    steps
}

fn next_step(snapshot: &Snapshot, route: &RouteId, path: &PathId) -> Option<String> {
    let policy = &snapshot.state.policy;
    let known = snapshot.state.reactions.get(path).copied().unwrap_or_default();
    if !snapshot.plan.groups.is_untold(route) {
        return (known.to_move == Some(Reaction::Stays)).then(|| {
            format!(
                "make the router's routes to the VPC depend on its BFD or BGP session (docs/router-examples.md), \
                 then repeat `arbiterctl drill {route}`"
            )
        });
    }

    let has_host = policy.has_probed_hosts();
    Some(match known.to_withheld_pings {
        Some(Reaction::Follows { .. }) => return None,
        Some(Reaction::Renegotiates) => "let the routers use BFD: docs/bfd.md".to_owned(),
        Some(Reaction::Stays | Reaction::StaysWithOthers) => ADD_SIGNAL.to_owned(),
        None if policy.node_of_path(path).is_none() => return None,
        None if policy.router_of(path).is_none() => ADD_SIGNAL.to_owned(),
        None if has_host => format!(
            "find out whether the router tracks {path} by ping: `arbiterctl drill {route} --withhold-pings`"
        ),
        None => {
            "add a host at the site to `hosts` in `[forwarded_probes]`, so that a drill can see its replies"
                .to_owned()
        }
    })
}
