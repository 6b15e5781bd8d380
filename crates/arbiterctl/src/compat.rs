//! What the client must do itself for a cluster of an earlier release, which has no trials.

use arbiter_core::compat::feature::Feature;
use arbiter_core::flow::Flow;
use arbiter_proto::v1::{RouteStatus, StatusReply};

/// Says so, if the cluster can't check its moves.
pub(crate) fn lack_of_trials(status: &StatusReply) -> Option<String> {
    (!has_trials(status)).then(|| "moves are unverified until all nodes are upgraded".to_owned())
}

/// Names a route that could use the gateway, and whose traffic is stopped. Without trials, only the move of an address is rolled back.
pub(crate) fn stopped_route(status: &StatusReply, gateway: &str) -> Option<String> {
    if has_trials(status) {
        return None;
    }

    let addresses = status.routes.iter().filter(|route| route.is_address());
    let of_addresses: Vec<_> = addresses.flat_map(|address| &address.paths).map(|path| &path.id).collect();

    let route = status.routes.iter().filter(|route| is_stopped(route)).find(|route| {
        route.paths.iter().any(|path| path.gateway == gateway && !of_addresses.contains(&&path.id))
    })?;
    Some(format!("the traffic of {} is stopped: {}", route.id, route.packets().evidence))
}

fn is_stopped(route: &RouteStatus) -> bool {
    route.packets().flow() == Flow::Stopped && !route.stopped_anyway
}

const fn has_trials(status: &StatusReply) -> bool {
    Feature::Trials.is_in(status.rules_version)
}
