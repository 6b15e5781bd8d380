//! The tags of route tables change.

use super::{Scene, wait};
use arbiter_core::command::Operation;
use arbiter_core::selection::completed;

/// A pinned route's table loses its tags for a while, or the policy names other tags. No route and no pin may be lost.
pub async fn change(mut scene: Scene) -> Option<()> {
    let (route, sim) = (scene.route(|it| it.selected_by.is_some())?, scene.sim.clone());
    let state = || sim.leader().and_then(|leader| sim.state(leader));
    let path = route.paths.last()?.clone();
    sim.retry(Operation::Pin { route: route.id.clone(), path, reason: String::new() }).await;
    if scene.random.chance(500) {
        scene.say(&format!("{} loses its tags", route.table()));
        sim.cloud.with(|inner| inner.untagged.insert(route.table().to_owned()));
    } else if let Some(state) = state() {
        scene.say("the policy names other tags");
        let mut policy = sim.wanted().as_ref().clone().with_tables(|_| Default::default());
        policy
            .selections
            .iter_mut()
            .for_each(|it| it.filter.tags = [("tier".to_owned(), "p*".to_owned())].into());
        let listed = if scene.random.chance(500) { sim.list_tables(&policy) } else { Default::default() };
        sim.apply_policy(&completed(policy, &state, &listed)).await;
    }
    wait(3 * sim.policy.timing.reconcile_interval_ms).await;
    if scene.is_alone() && state().is_some_and(|state| !state.overrides.pins.contains_key(&route.id)) {
        sim.trace.violation("S6", format!("the pin of {} is lost with a change of tags", route.id));
    }
    let cut = scene.cut_in_use(&route).await;
    sim.cloud.with(|inner| inner.untagged.clear());
    sim.apply_policy(&sim.wanted()).await;
    sim.retry(Operation::Unpin { route: route.id }).await;
    cut
}
