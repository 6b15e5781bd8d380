//! What `--wait` waits for when routes move: traffic that flows on the new path.

use super::action::{Goal, Setback, all_drained, no_moves, route};
use super::trials;
use arbiter_core::health::Code;
use arbiter_core::words::name_list;
use arbiter_proto::v1::{PathStatus, RouteStatus, StatusReply, Verdict};
use std::time::Duration;
use tokio::time::Instant;

/// So many routes are named; the rest is counted.
const NAMED: usize = 10;

/// The traffic of the route flows on this path. For an address, so does that of all its routes.
pub(super) fn until_route_on(id: &str, path: &str) -> Goal {
    let (route_id, to) = (id.to_owned(), path.to_owned());
    let pending = move |status: &StatusReply, _index: u64| {
        let Ok(named) = route(status, &route_id) else {
            return Some(format!("{route_id} is no longer in the policy"));
        };
        let moves_too =
            |other: &&RouteStatus| named.is_address() && other.paths.iter().any(|path| path.id == to);
        std::iter::once(named).chain(status.routes.iter().filter(moves_too)).find_map(|route| {
            let elsewhere = route.committed != to || route.observed != to;
            let late = elsewhere.then(|| format!("{} is not on {to} yet", route.id));
            unread(status, route).or(late).or_else(|| no_traffic(status, route))
        })
    };
    let (route_id, to, mut trips) = (id.to_owned(), path.to_owned(), Trips::default());
    let obstacle = move |status: &StatusReply, within| {
        let seen = route(status, &route_id).ok()?;
        let wanted = seen.paths.iter().filter(|path| path.id == to && seen.committed != to);
        let undone = trips.came_back(seen, |path| path.id == to).map(Setback::Undone);
        undone.or_else(|| no_moves(status, within).or_else(|| all_drained(status, wanted)).map(Setback::Held))
    };
    Goal {
        pending: Box::new(pending),
        obstacle: Box::new(obstacle),
        says: format!("{id} is on {path}: committed, and EC2 shows it there"),
        hint: format!("`arbiterctl explain {id}` shows where the route is, and why"),
    }
}

/// The traffic of each route that could use the gateway flows on another path.
pub(super) fn until_unused(id: &str) -> Goal {
    let gateway = id.to_owned();
    let pending = move |status: &StatusReply, _index: u64| {
        let is_on_it = |route: &&RouteStatus| {
            let uses = |path: &PathStatus| [&route.committed, &route.observed].contains(&&path.id);
            let has_nowhere_to_go =
                route.stopped_anyway && route.paths.iter().all(|it| it.verdict() == Verdict::Down);
            route.paths.iter().any(|path| path.gateway == gateway && uses(path)) && !has_nowhere_to_go
        };
        let still: Vec<&str> = status.routes.iter().filter(is_on_it).map(|route| route.id.as_str()).collect();
        let has = (!still.is_empty())
            .then(|| format!("{gateway} still has {}", name_list(still.into_iter(), NAMED)));
        has.or_else(|| no_traffic_around(status, &gateway))
    };
    let (gateway, mut trips) = (id.to_owned(), Trips::default());
    let obstacle = move |status: &StatusReply, within| {
        // A route that is committed elsewhere already still gets there.
        let stays = |route: &RouteStatus| {
            let (own, others): (Vec<_>, Vec<_>) =
                route.paths.iter().partition(|path| path.gateway == gateway);
            all_drained(status, others.into_iter())
                .filter(|_| own.iter().any(|path| path.id == route.committed))
        };
        let undone = trips.came_back_to(status, &gateway).map(Setback::Undone);
        undone.or_else(|| {
            no_moves(status, within).or_else(|| status.routes.iter().find_map(stays)).map(Setback::Held)
        })
    };
    Goal {
        pending: Box::new(pending),
        obstacle: Box::new(obstacle),
        says: format!(
            "no route of the policy uses {id}: none is committed to it, and EC2 shows none of them on it"
        ),
        hint: format!("don't reboot {id} now; `arbiterctl explain ROUTE` shows what a route waits for"),
    }
}

/// The traffic of each route that could use the gateway flows, on whichever path.
pub(super) fn until_traffic_flows(id: &str, says: String) -> Goal {
    let gateway = id.to_owned();
    Goal {
        pending: Box::new(move |status, _index| no_traffic_around(status, &gateway)),
        obstacle: Box::new(|_, _| None),
        hint: format!("{says}; `arbiterctl explain ROUTE` shows what a route waits for"),
        says,
    }
}

/// The first reason to doubt the traffic of a route that has a path over this gateway.
fn no_traffic_around(status: &StatusReply, gateway: &str) -> Option<String> {
    let mut routes = status.routes.iter().filter(|it| it.paths.iter().any(|path| path.gateway == gateway));
    routes.find_map(|route| {
        // EC2 shows it on none of its paths, and the cluster has never taken it. The gateway makes no difference to it.
        let is_foreign = route.committed.is_empty() && route.observed.is_empty();
        unread(status, route).or_else(|| no_traffic(status, route).filter(|_| !is_foreign))
    })
}

/// A note if nobody knows where the route points now.
fn unread(status: &StatusReply, route: &RouteStatus) -> Option<String> {
    let is_old = status.alarms.iter().any(|it| it.code == Code::RouteUnread.name() && it.subject == route.id);
    (is_old || route.observed_age_ms.is_none()).then(|| format!("{} was not read recently", route.id))
}

/// A note unless the route rests on its committed path, and its traffic flows there or would flow nowhere.
fn no_traffic(status: &StatusReply, route: &RouteStatus) -> Option<String> {
    let id = &route.id;
    let Some(path) = committed(route).filter(|path| path.id == route.observed) else {
        return Some(format!("EC2 does not show {id} on its committed path"));
    };
    if status.unsettled.iter().any(|call| call.route.as_ref() == Some(id)) {
        return Some(format!("a call for {id} is unsettled"));
    }
    if let Some(open) = trials::open(route) {
        return Some(open);
    }
    let traffic = route.packets();
    let is_there = traffic.flow().passes() && !traffic.detour && traffic.path == path.id;
    (!is_there && !route.stopped_anyway).then(|| format!("{id} is on {}, but {}", path.id, traffic.evidence))
}

fn committed(route: &RouteStatus) -> Option<&PathStatus> {
    route.paths.iter().find(|path| path.id == route.committed)
}

/// Finds the moves that were rolled back.
#[derive(Default)]
pub(super) struct Trips {
    first_look: Option<Instant>,
}

impl Trips {
    /// A note if a route has left this gateway, and is on it again.
    pub fn came_back_to(&mut self, status: &StatusReply, gateway: &str) -> Option<String> {
        status.routes.iter().find_map(|route| self.came_back(route, |path| path.gateway != gateway))
    }

    fn came_back(&mut self, route: &RouteStatus, is_wanted: impl Fn(&PathStatus) -> bool) -> Option<String> {
        // A fault may have been repaired just before the command, so only a newer measurement refuses the move.
        let waited = self.first_look.get_or_insert_with(Instant::now).elapsed();
        let is_outdated =
            |path: &PathStatus| path.fault_age_ms.is_some_and(|ms| Duration::from_millis(ms) > waited);
        if route.paths.iter().any(|path| is_wanted(path) && is_outdated(path)) {
            return None;
        }

        trials::rolled_back(route, &is_wanted)
    }
}
