//! The last resorts of a Cisco router.
//!
//! IOS announces a static route only while that is in its routing table. Any route from BGP or OSPF to the same network displaces a
//! floating one, whatever its local preference. So the router that came first would keep a subnet, and not the preferred one.

use super::{Router, last_resorts};
use crate::tunnels::announcement::Announcement;
use crate::tunnels::cisco::tag;
use crate::tunnels::tunnel::Tunnel;
use arbiter_config::Returned;
use std::collections::BTreeMap;

/// The route maps that select them. A `network` statement would also announce the route to `Null0`, and what OSPF has learned.
pub(super) const INTO_BGP: &str = "arbiter-last-resort";
pub(super) const INTO_OSPF: &str = "arbiter-last-resort-ospf";

/// Each with its local preference. Only a subnet's preferred tunnel has one for it, and the others serve it by their wider one.
pub(super) fn of(tunnel: &Tunnel) -> impl Iterator<Item = (Announcement, usize)> {
    last_resorts(tunnel).filter(|(route, _)| route.rank == 0 || !has_wider_one(tunnel, *route))
}

fn has_wider_one(tunnel: &Tunnel, route: Announcement) -> bool {
    let mut rests = tunnel.returns.iter().filter(|other| other.kind == Returned::Rest);
    route.kind == Returned::Subnet && rests.any(|rest| rest.network.contains(&route.network))
}

pub(super) fn route_maps(router: &Router<'_>) -> Vec<String> {
    let all = router.sessions.iter().flat_map(|(tunnel, _)| of(tunnel));
    let by_rank: BTreeMap<_, _> = all.map(|(route, preference)| (route.rank, (route, preference))).collect();

    let mut lines = Vec::new();
    for (rank, (route, preference)) in by_rank {
        let entry = format!("permit {}\n match tag {}", 10 + rank, tag(route));
        lines.push(format!(
            "route-map {INTO_BGP} {entry}\n set local-preference {preference}\n set weight 0\nexit"
        ));
        lines.push(format!("route-map {INTO_OSPF} {entry}\n set metric {}\nexit", route.metric()));
    }
    lines
}
