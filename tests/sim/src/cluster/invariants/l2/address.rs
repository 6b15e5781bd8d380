//! L2 and S4 for an address: after each fault it is where it works, with all routes, and it has not moved more often than needed.

use super::{BOUND_MS, Loss, explain, majority_probes, wait_for_freezes, wait_until};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use arbiter_core::command::{Action, Operation};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Address, Route};
use std::time::Duration;

/// For how many times `retry_after` the peer is dead.
const RETRIES: u64 = 3;

pub(super) async fn examine(sim: &Sim, route: &Route, address: &Address) {
    let Some(first) = sim.holder() else { return };
    let second = other(first);
    let check = Check { sim, route, address };

    let path = arbiter_reference::tunnel(second.0);
    let before = check.moves();
    sim.retry(Operation::Switchover { route: route.id.clone(), path, reason: String::new() }).await;
    check.moves_once(before, second, BOUND_MS, "after a switchover").await;

    check.fails_over(second, Loss::Tunnel).await;
    if majority_probes(sim) && sim.truth.answers_pings(first) {
        check.fails_over(first, Loss::Host).await;
    }

    let before = check.moves();
    sim.gateways().iter().for_each(|&node| sim.truth.set_router_dead(node, true));
    tokio::time::sleep(Duration::from_millis(RETRIES * address.retry_after_ms - BOUND_MS)).await;
    let moves = check.moves() - before;
    // Two tries, each with its move back.
    if moves > 4 {
        sim.trace.violation("S4", format!("the address has moved {moves} times while its peer was dead"));
    }
    let standby = sim.holder().map_or(first, other);
    sim.truth.set_router_dead(standby, false);
    check
        .moves_once(
            check.moves(),
            standby,
            RETRIES * address.retry_after_ms + BOUND_MS,
            "when only the standby reaches the peer",
        )
        .await;
    sim.truth.heal();
}

fn other(gateway: NodeId) -> NodeId {
    GATEWAYS[usize::from(gateway == GATEWAYS[0])]
}

struct Check<'a> {
    sim: &'a Sim,
    route: &'a Route,
    address: &'a Address,
}

impl Check<'_> {
    /// How often the address has changed its path.
    fn moves(&self) -> u64 {
        let is_ours =
            |action: &Action| matches!(action, Action::SetRoute { route, .. } if *route == self.route.id);
        self.sim.trace.with(|record| {
            record.accepted.values().filter(|it| it.from.is_some() && is_ours(&it.action)).count() as u64
        })
    }

    async fn fails_over(&self, from: NodeId, loss: Loss) {
        let before = self.moves();
        loss.begins(self.sim, from);
        self.arrives(other(from), BOUND_MS, "after a fault").await;
        loss.ends(self.sim, from);
        wait_for_freezes(self.sim).await;
        self.moves_once(before, other(from), 0, "when the fault is over").await;
    }

    async fn arrives(&self, on: NodeId, bound_ms: u64, when: &str) {
        let sim = self.sim;
        let together =
            || sim.policy.routes.iter().all(|it| sim.cloud.target(it) == sim.cloud.target(self.route));
        if !wait_until(sim, bound_ms, || sim.holder() == Some(on) && together()).await {
            explain(sim).await;
            sim.trace.violation(
                "L2",
                format!("the address and its routes are not on node {on} within {bound_ms} ms, {when}"),
            );
        }
    }

    async fn moves_once(&self, before: u64, to: NodeId, bound_ms: u64, when: &str) {
        self.arrives(to, bound_ms, when).await;
        tokio::time::sleep(Duration::from_millis(self.address.opens_within_ms + BOUND_MS)).await;
        let moves = self.moves() - before;
        if moves > 1 {
            self.sim.trace.violation("S4", format!("the address has moved {moves} times, {when}"));
        }
    }
}
