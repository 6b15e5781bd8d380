//! The majority is lost for good, and a surviving node is recovered.

use super::{others, until};
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::command::{Applied, Operation};
use arbiter_core::evidence::InstanceState;
use std::sync::Arc;

/// A node is isolated. Meanwhile the others stop a gateway, which the isolated node does not learn. Then they are lost before they start it
/// again. Two of three nodes may not stop the gateway of one of them: they move a route instead.
pub(super) async fn lost_majority(sim: Arc<Sim>, mut random: Random) {
    // A new cluster changes nothing yet, so the lost nodes would have done nothing that the survivor does not know.
    if sim.trace.now_ms() < 2 * sim.policy.timing.takeover_wait_ms() {
        return;
    }
    // Another disk that was lost before may have been the only one with some entry.
    if !sim.net.waiting_for_admission().is_empty() || !sim.all_are_back() {
        return;
    }
    // At most once in a run, because nothing moves for more than a minute afterwards.
    if sim.trace.with(|record| record.is_rebuilding || std::mem::replace(&mut record.recovering, true)) {
        return;
    }

    sim.trace.with(|record| record.is_rebuilding = true);
    lose_majority(&sim, &mut random).await;
    sim.trace.with(|record| record.is_rebuilding = false);
}

async fn lose_majority(sim: &Sim, random: &mut Random) {
    let Some(gateway) = random.pick(sim.gateways()) else { return };
    // An operator does not choose a node that is about to be removed.
    let staying: Vec<_> = sim.staying().into_iter().filter(|node| *node != gateway).collect();
    let Some(survivor) = random.pick(&staying) else { return };
    let rest = others(sim, survivor);
    sim.net.part(&[survivor], &rest, Some("cut-before-recovery"));
    let elsewhere = || sim.leader().is_some_and(|leader| leader != survivor);
    if until(100, 100, elsewhere).await
        && let Some(stopped) = sim.gateway(gateway)
    {
        let reason = "a new kernel".to_owned();
        let restart = Operation::RestartGateway { gateway: stopped.id, reason, force: true };
        if sim.ask(restart).await.is_some_and(|answer| answer.applied == Applied::Accepted) {
            until(200, 50, || sim.cloud.instance(&stopped.instance) != InstanceState::Running).await;
        } else if let Some((route, path)) =
            sim.policy.routes.iter().find_map(|it| Some((it, it.paths.last()?)))
        {
            sim.ask(Operation::Switchover {
                route: route.id.clone(),
                path: path.clone(),
                reason: String::new(),
            })
            .await;
        }
    }
    // It may have been chosen for removal meanwhile.
    if sim.staying().contains(&survivor) && sim.recover_alone(survivor, None, random) {
        sim.trace.landed("majority-lost");
    }
    sim.net.part(&[survivor], &rest, None);
    for node in rest {
        if !sim.add_member(node).await {
            return;
        }
    }
}
