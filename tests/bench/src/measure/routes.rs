//! Measures a thousand routes: the time to plan their moves, to check them, to apply a batch, and to copy the state.

use super::run::Run;
use crate::measurements::{Measurements, best, median, ms, words};
use crate::reference::{Case, ProbeTarget};
use crate::scenario::{EntryBuilder, after, aged_cluster, all_accepted, entry, first_path_down, plan_of};
use anyhow::Context;
use arbiter_core::check;
use arbiter_core::evidence::Evidence;
use arbiter_core::plan::PlannedAction;
use arbiter_core::state::ClusterState;
use arbiter_reference::LONG_MS;
use std::hint::black_box;
use tokio::time::Instant;

/// The number of routes in the figures.
pub(crate) const MANY: usize = 1_000;

/// The number of routes for comparison: the cost must not grow with the square of this number.
const FEW: usize = 100;

/// The maximum size of a batch: EC2's token bucket for changes.
pub(crate) const BATCH: usize = 50;

/// The times for all routes.
struct Costs {
    plan_ms: f64,
    check_ms: f64,
    apply_ms: f64,
    copy_ms: f64,
}

pub(crate) fn measure(run: &Run, measurements: &mut Measurements) -> anyhow::Result<()> {
    let (rounds, samples) = if run.quick { (1, 2) } else { (5, 20) };
    let mut many = Vec::new();
    let mut few = Vec::new();
    for _ in 0..rounds {
        many.push(costs(MANY, samples)?);
        few.push(costs(FEW, samples)?);
    }
    let how = format!("best of {rounds} rounds' medians of {samples}");
    let list = |costs: &[Costs], of: fn(&Costs) -> f64| costs.iter().map(of).collect::<Vec<_>>();
    let both = |costs: &Costs| costs.plan_ms + costs.check_ms;
    let sums = list(&many, both);
    measurements.put("routes.plan-and-check", best(&sums), format!("{how}; rounds: {}", words(&sums)));
    measurements.put("routes.plan", best(&list(&many, |costs| costs.plan_ms)), &how);
    measurements.put("routes.check", best(&list(&many, |costs| costs.check_ms)), &how);
    let growth = best(&sums) / best(&list(&few, both));
    measurements.put("routes.growth", growth, format!("{MANY} routes against {FEW}; {how}"));
    measurements.put(
        "routes.apply",
        best(&list(&many, |costs| costs.apply_ms)),
        format!("a batch of {BATCH}; {how}"),
    );
    measurements.put("routes.copy", best(&list(&many, |costs| costs.copy_ms)), &how);
    Ok(())
}

fn costs(routes: usize, samples: usize) -> anyhow::Result<Costs> {
    let policy = Case { routes, ..Case::at_rest(ProbeTarget::Icmp) }.config()?.policy;
    let (state, mut builder) = aged_cluster(&policy)?;
    let evidence = first_path_down(&policy)?;
    let actions = plan_of(&state, &evidence).actions;
    anyhow::ensure!(actions.len() == routes, "{} instead of {routes} routes would move", actions.len());
    let batches: Vec<_> = actions.chunks(BATCH).collect();
    let first = builder.batch(&state, &evidence, batches.first().context("there are planned actions")?);
    let at = after(&state);
    let (mut plans, mut checks, mut applies, mut copies) = (vec![], vec![], vec![], vec![]);
    for _ in 0..samples {
        plans.push(timed(|| black_box(plan_of(&state, &evidence))).0);
        let (took, checked) = timed(|| check_all(&state, &evidence, &batches));
        checked?;
        checks.push(took);
        let (took, mut copy) = timed(|| black_box(ClusterState::clone(&state)));
        copies.push(took);
        let proposal = entry(first.clone());
        let (took, applied) = timed(|| black_box(copy.apply(at, &proposal)));
        all_accepted(&applied)?;
        applies.push(took);
    }
    Ok(Costs {
        plan_ms: median(plans),
        check_ms: median(checks),
        apply_ms: median(applies),
        copy_ms: median(copies),
    })
}

fn timed<T>(work: impl FnOnce() -> T) -> (f64, T) {
    let start = Instant::now();
    let result = work();
    (ms(start.elapsed()), result)
}

/// Runs the checks of `apply` for the intents of all batches.
fn check_all(state: &ClusterState, evidence: &Evidence, batches: &[&[PlannedAction]]) -> anyhow::Result<()> {
    let mut builder = EntryBuilder::new(state.tenure.epoch);
    let now = state.log_at(LONG_MS);
    for batch in batches {
        let intents = builder.intents(batch);
        let part = check::evidence_for(state, evidence, intents.iter().map(|intent| &intent.action));
        for intent in &intents {
            check::intent(state, intent, &part, now)
                .map_err(|why| anyhow::anyhow!("the check rejects a planned move: {why}"))?;
        }
    }
    Ok(())
}
