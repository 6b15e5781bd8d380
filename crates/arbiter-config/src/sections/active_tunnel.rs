//! `active_tunnel` in `[cluster]`. It stands for an order of the paths of routes, and the policy has only that.

use crate::context::Context;
use crate::keys::{Holds::NameOf, Key};
use arbiter_core::ids::PathId;
use arbiter_core::policy::{Path, Policy, Route, suggestion};

pub(crate) const KEY: Key =
    Key::new("active_tunnel", NameOf("path"), "tunnel-1").or("none: each route has its own order");

/// Reorders the paths of the routes.
pub(super) fn apply(context: &mut Context, active: &PathId, policy: &mut Policy) {
    if let Some((message, help)) = mistake(active, policy) {
        return context.error_at(KEY.field, message, help);
    }

    let selected = policy.selections.iter_mut().map(|selection| &mut selection.route);
    for route in policy.routes.iter_mut().chain(selected) {
        route.paths = preferring(active, route, &policy.paths);
    }
}

/// Whether all routes of the policy have the order that the key stands for.
pub(crate) fn holds(active: &PathId, policy: &Policy) -> bool {
    let selected = policy.selections.iter().map(|selection| &selection.route);
    let mut routes = policy.routes.iter().chain(selected);

    mistake(active, policy).is_none()
        && routes.all(|route| route.paths == preferring(active, route, &policy.paths))
}

/// What is wrong with the key, and how to correct it.
fn mistake(active: &PathId, policy: &Policy) -> Option<(String, String)> {
    if !is_tunnel(active, &policy.paths) {
        let tunnels = policy.paths.iter().filter(|path| path.gateway.is_some());
        let help = suggestion(active.as_str(), tunnels.map(|path| path.id.as_str()));
        return Some((format!("no gateway has a path `{active}`"), help));
    }

    let address = policy.address_of(active)?;
    let message =
        format!("`{active}` belongs to the address `{}`, and all its routes move with that", address.id);
    Some((message, "leave it out".to_owned()))
}

/// The route's paths, with `active` in front of the other tunnels. A path without a gateway that came before all of them still does.
fn preferring(active: &PathId, route: &Route, paths: &[Path]) -> Vec<PathId> {
    let mut order = route.paths.clone();
    let first = order.iter().position(|path| is_tunnel(path, paths));
    let own = order.iter().position(|path| path == active);

    if let Some(passed) = first.zip(own).and_then(|(first, own)| order.get_mut(first..=own)) {
        passed.rotate_right(1);
    }
    order
}

fn is_tunnel(id: &PathId, paths: &[Path]) -> bool {
    paths.iter().any(|path| path.id == *id && path.gateway.is_some())
}
