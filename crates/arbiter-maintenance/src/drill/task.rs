//! The leader's task during a drill: it takes snapshots, reads the route, and records the end of each step.

use super::stopwatch::Stopwatch;
use arbiter_control::Control;
use arbiter_control::provider::{Provider, Scope};
use arbiter_core::command::{Applied, Record};
use arbiter_core::ids::NodeId;
use arbiter_core::site_signal::{Reaction, Signal};
use arbiter_core::state::{ClusterState, Drill};
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The time between two snapshots, and so the precision of the figures.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The time between two reads, for each hundred routes. That takes a quarter of the reads that EC2 allows.
const READ_EVERY: Duration = Duration::from_millis(200);

/// Watches the drills that run while this node leads, until the log ends.
pub fn run(
    me: NodeId,
    control: Control,
    provider: Arc<dyn Provider>,
    mut states: watch::Receiver<Arc<ClusterState>>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        while states.wait_for(|it| it.running_drill().is_some() && it.tenure.node == me).await.is_ok() {
            let Some(records) = watch_step(&control, &*provider, states.clone()).await else {
                sleep(LOOK_EVERY).await;
                continue;
            };
            for record in records {
                let answer = control.record(record).await.map(|answer| answer.applied);
                if !matches!(answer, Ok(Applied::Accepted)) {
                    tracing::warn!(
                        ?answer,
                        "the end of a drill's step was not recorded; it is watched again"
                    );
                    sleep(READ_EVERY).await;
                    break;
                }
            }
        }
    })
}

/// What the site has done, and the end of the step. `None` if this node does not lead, or something else has ended the step.
async fn watch_step(
    control: &Control,
    provider: &dyn Provider,
    states: watch::Receiver<Arc<ClusterState>>,
) -> Option<Vec<Record>> {
    let first = control.snapshot_in_turn().await.filter(|it| it.leads())?;
    let began = first.state.running_drill()?;
    let route = first.state.policy.route(&began.route)?;
    let mut stopwatch = Stopwatch::new(&first, began, route);
    let (mut reads, mut is_shown) = (Box::pin(until_shown(provider, states, began)), false);
    loop {
        tokio::select! {
            biased;
            shown = &mut reads, if !is_shown => is_shown = shown.map(|()| true)?,
            () = sleep(LOOK_EVERY) => {}
        }
        let snapshot = control.snapshot_in_turn().await.filter(|it| it.epoch == first.epoch)?;
        let drill = snapshot.state.running_drill().filter(|it| it.step_began == began.step_began)?;
        if let Some(step) = stopwatch.look(&snapshot, drill, route, is_shown) {
            let reaction = stopwatch.replies.reaction.filter(|_| snapshot.state.takes_new_entries());
            // A drill that was cut short has not shown that the signal is harmless.
            let is_cut_short = drill.withholds_pings && step.failure.is_some();
            let reaction = reaction.filter(|it| !(is_cut_short && matches!(it, Reaction::Follows { .. })));

            let signal = match drill.signal() {
                Signal::Move if snapshot.plan.groups.is_untold(&drill.route) => Signal::UntoldMove,
                signal => signal,
            };
            let path = drill.start.clone();
            let of_site = reaction.map(|reaction| Record::SiteReaction { path, signal, reaction });
            return Some(of_site.into_iter().chain([Record::DrillStep(step)]).collect());
        }
    }
}

/// Reads until the route is shown on the path of this step. The control loop takes an answered call for granted, and reads less often.
async fn until_shown(
    provider: &dyn Provider,
    mut states: watch::Receiver<Arc<ClusterState>>,
    drill: &Drill,
) -> Option<()> {
    let target = |state: &ClusterState| {
        let assignment = state.assignments.get(&drill.route)?;
        (drill.ahead.front() == Some(&assignment.path)).then(|| assignment.target.clone())
    };
    loop {
        let state = Arc::clone(&*states.wait_for(|it| target(it).is_some()).await.ok()?);
        match provider.observe(&state.policy, Scope::Routes).await {
            Ok(seen) if seen.routes.get(&drill.route).is_some_and(|it| it.target == target(&state)) => {
                return Some(());
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, "can't read the route of a drill"),
        }
        sleep(READ_EVERY * u32::try_from(state.policy.routes.len().div_ceil(100)).ok()?).await;
    }
}
