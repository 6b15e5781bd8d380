//! Runs many seeds and sums up the results.

use super::excused::{self, Excused, ExcusedOutage};
use super::lost::LostTraffic;
use super::nemesis::{NEMESES, Nemesis};
use super::policy::Nodes;
use super::run::{Run, run};
use super::shape::Shape;
use super::workers;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// From this number of seeds on, every kind of fault must have had an effect. Fewer seeds may miss one by chance.
const SEEDS_FOR_ALL: u64 = 40;

/// The same for second events, in runs with a drawn installation.
const DRAWN_FOR_ALL: usize = 600;

/// How many of the seeds are named in which the cluster is worst against static routes. Somebody is to read each of them.
const WORST_SEEDS: usize = 10;

/// Up to this time, TCP hides an interruption from most applications.
pub const NOTICEABLE_S: u64 = 3;

#[derive(Debug, Clone, Default)]
pub struct Plan {
    pub seeds: Vec<u64>,
    /// No new run begins after this much real time.
    pub limit: Option<Duration>,
    /// Run each seed twice and compare the traces (D1).
    pub twice: bool,
    /// How many runs take place at the same time.
    pub jobs: usize,
    pub shape: Shape,
}

/// A violated guarantee.
#[derive(Debug, Clone, Serialize)]
pub struct Failure {
    pub seed: u64,
    /// The guarantee, such as `S1`.
    pub invariant: &'static str,
    /// What happened.
    pub says: String,
    /// The command that repeats the run and shows its timeline.
    pub repeat: String,
}

/// A seed in which the cluster has lost more traffic than static routes.
#[derive(Debug, Clone, Serialize)]
pub struct Worse {
    pub seed: u64,
    pub lost: LostTraffic,
    /// The command that repeats the run and shows its timeline.
    pub repeat: String,
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct Summary {
    /// No guarantee was violated, and every kind of fault had an effect.
    pub ok: bool,
    pub seeds: u64,
    pub of_five_nodes: u64,
    pub of_seven_nodes: u64,
    pub virtual_hours: f64,
    /// Seeds per second of real time.
    pub seeds_per_second: f64,
    /// Seeds that gave the same trace twice.
    pub repeated_alike: u64,
    /// Accepted intents.
    pub decisions: usize,
    /// Calls to EC2 that left a node.
    pub calls: usize,
    pub epochs: usize,
    /// How often each kind of fault had an effect.
    pub landed: BTreeMap<&'static str, u64>,
    /// Kinds of faults that never had an effect, although they should have.
    pub never_landed: Vec<&'static str>,
    pub violations: Vec<Failure>,
    /// The lost traffic of all seeds.
    pub lost: LostTraffic,
    /// Seeds with an everyday network, and their part of the lost traffic.
    pub everyday_seeds: u64,
    pub everyday_lost: LostTraffic,
    /// In how many seeds the cluster has lost more than static routes, and the worst of them, the worst first.
    pub worse_than_static: u64,
    pub worst: Vec<Worse>,
    /// In how many of them it was more than [`NOTICEABLE_S`].
    pub noticeably_worse: u64,
    pub excused: Vec<ExcusedOutage>,
}

/// A campaign that is running.
#[derive(Debug, Default)]
pub struct Campaign {
    plan: Plan,
    summary: Summary,
    excused: Vec<Excused>,
    virtual_ms: u64,
}

impl Campaign {
    pub fn new(plan: Plan) -> Self {
        Self { plan, ..Self::default() }
    }

    /// Runs the campaign. `elapsed` returns the real time since its beginning. `say` gets each finished run.
    pub fn go(
        mut self,
        elapsed: impl Fn() -> Duration + Sync,
        mut say: impl FnMut(&Run),
    ) -> std::io::Result<Summary> {
        let plan = self.plan.clone();
        workers::in_order(
            plan.jobs,
            plan.seeds.len(),
            || plan.limit.is_none_or(|limit| elapsed() < limit),
            |number| {
                let done = run(plan.seeds[number], &plan.shape)?;
                if plan.twice { compared(done, &plan.shape) } else { Ok((done, false)) }
            },
            |(done, alike)| {
                say(&done);
                self.add(&done, alike);
            },
        )?;
        let seconds = elapsed().as_secs_f64().max(0.001);
        self.summary.excused = excused::table(&self.excused);
        let (seeds, summary) = (self.summary.seeds, &mut self.summary);
        summary.virtual_hours = (self.virtual_ms as f64 / 36_000.0).round() / 100.0;
        summary.seeds_per_second = (seeds as f64 / seconds * 100.0).round() / 100.0;
        if seeds >= SEEDS_FOR_ALL {
            let shape = &self.plan.shape;
            let largest = shape.nodes.unwrap_or(Nodes::Five).count();
            // A second event needs an installation that fits it. Few have many routes.
            let drawn =
                self.plan.seeds.iter().take(seeds as usize).filter(|seed| shape.draws(**seed)).count();
            let occurs = |it: &Nemesis| match it.is_everyday {
                true => summary.everyday_seeds >= SEEDS_FOR_ALL,
                false => it.fits.is_none() || drawn >= DRAWN_FOR_ALL,
            };
            let wanted = NEMESES.iter().filter(|it| shape.wants(it.name) && it.suits(largest) && occurs(it));
            let names = wanted.flat_map(|nemesis| nemesis.counted());
            summary.never_landed = names.filter(|name| !summary.landed.contains_key(name)).collect();
        }
        summary.ok = seeds > 0 && summary.violations.is_empty() && summary.never_landed.is_empty();
        Ok(self.summary)
    }

    fn add(&mut self, run: &Run, alike: bool) {
        self.excused.push(run.excused.clone());
        self.add_lost_traffic(run);
        let summary = &mut self.summary;
        summary.seeds += 1;
        summary.of_five_nodes += u64::from(run.nodes == 5);
        summary.of_seven_nodes += u64::from(run.nodes == 7);
        summary.repeated_alike += u64::from(alike);
        self.virtual_ms += run.virtual_ms;
        summary.decisions += run.decisions;
        summary.calls += run.calls;
        summary.epochs += run.epochs;
        for (kind, count) in &run.landed {
            *summary.landed.entry(kind).or_default() += count;
        }
        for violation in &run.violations {
            summary.violations.push(Failure {
                seed: run.seed,
                invariant: violation.invariant,
                says: violation.says.clone(),
                repeat: self.plan.shape.repeat(run.seed),
            });
        }
    }

    fn add_lost_traffic(&mut self, run: &Run) {
        let summary = &mut self.summary;
        summary.lost += run.lost;
        if self.plan.shape.is_everyday(run.seed) {
            summary.everyday_seeds += 1;
            summary.everyday_lost += run.lost;
        }

        if run.lost.beyond_static_us() > 0 {
            summary.worse_than_static += 1;
            summary.noticeably_worse += u64::from(run.lost.beyond_static_us() > NOTICEABLE_S * 1_000_000);
            summary.worst.push(Worse {
                seed: run.seed,
                lost: run.lost,
                repeat: self.plan.shape.repeat(run.seed),
            });
            summary.worst.sort_by_key(|worse| Reverse(worse.lost.beyond_static_us()));
            summary.worst.truncate(WORST_SEEDS);
        }
    }
}

/// Runs the seed again. Returns the first run, and whether both traces are equal.
fn compared(mut first: Run, shape: &Shape) -> std::io::Result<(Run, bool)> {
    let second = run(first.seed, shape)?;
    if second.digest == first.digest {
        return Ok((first, true));
    }
    let lines = first.timeline.iter().zip(&second.timeline);
    let differ =
        |(a, b): (&(u64, String), &(u64, String))| format!("the second run differs: {b:?} instead of {a:?}");
    let first_difference = lines.filter(|(a, b)| a != b).map(differ).next();
    let says =
        first_difference.unwrap_or_else(|| "the second run differs, with the same timeline".to_owned());
    first.violations.push(super::Violation::new("D1", says));
    Ok((first, false))
}
