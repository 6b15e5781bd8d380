//! A cluster at the first site, reduced to what it does to the return routes. Its own nodes never fail.

use super::lines::Lines;
use super::sim::Sim;
use super::sites::{gateways_in_order, subnets};
use super::truth::number_of;
use arbiter_core::policy::Route;
use arbiter_core::state::ClusterState;
use std::sync::Arc;
use std::time::Duration;

/// An assignment crosses the line, and the site's cluster commits twice.
const FOLLOWS_AFTER: Duration = Duration::from_millis(100);

/// Goes on until the run ends. It hears only the gateways, each through its own tunnel.
pub async fn follow(sim: Arc<Sim>, lines: Lines) {
    let mut known = None;
    loop {
        let reached = sim.gateways().iter().filter(|node| sim.truth.tunnel_works(**node, 0));
        for control in reached.clone().filter_map(|node| sim.net.control(*node)) {
            control.report_follower();
        }
        let heard = reached.filter_map(|node| sim.state(*node)).max_by_key(|state| state.applied.index);
        tokio::time::sleep(FOLLOWS_AFTER).await;

        let Some(state) = heard.filter(|state| Some(state.applied.index) > known) else { continue };
        known = Some(state.applied.index);
        let routes =
            subnets(&sim.policy, 0).map(|route| (route.table().to_owned(), order(&sim, &state, route)));
        lines.set_return_routes(0, routes.collect());
    }
}

/// The gateway of the assigned path comes first.
fn order(sim: &Sim, state: &ClusterState, route: &Route) -> Vec<usize> {
    let assigned = state.assignments.get(&route.id).and_then(|it| sim.policy.node_of_path(&it.path));
    let mut order = gateways_in_order(&sim.policy, route);
    order.sort_by_key(|gateway| Some(*gateway) != assigned.and_then(number_of));
    order
}
