//! Looks for each planted bug, seed after seed, until a guarantee is violated. Then runs the same seeds without a bug.

use super::super::nemesis::NEMESES;
use super::super::run::{Run, replay, run};
use super::super::shape::Shape;
use super::super::stored::Stored;
use super::super::workers;
use super::Planted;
use serde::Serialize;
use std::collections::BTreeMap;

/// The result for one bug.
#[derive(Debug, Clone, Serialize)]
pub struct Found {
    pub name: &'static str,
    /// The seed that found the bug. `None` if no seed did.
    pub seed: Option<u64>,
    pub seeds_tried: u64,
    /// The violated guarantee, such as `S1`.
    pub broke: Option<&'static str>,
    /// What happened.
    pub says: Option<String>,
    /// The command that repeats the run and shows its timeline.
    pub repeat: Option<String>,
}

/// The results for all bugs.
#[derive(Debug, Clone, Serialize)]
pub struct Hunt {
    /// Each bug was found within its number of seeds, and no guarantee was violated without a bug.
    pub ok: bool,
    pub planted: Vec<Found>,
    /// The number of runs without a bug.
    pub clean_seeds: u64,
    /// Guarantees that were violated without a bug.
    pub clean_violations: Vec<String>,
}

/// Looks for these bugs, beginning with the seed `from`. `say` gets each result and its last run. `progress` gets the number
/// of runs without a bug that have ended, and of all.
pub fn hunt(
    bugs: &[&'static Planted],
    from: u64,
    shape: &Shape,
    jobs: usize,
    mut say: impl FnMut(&Found, &Run),
    progress: impl Fn(u64, u64),
) -> std::io::Result<Hunt> {
    let mut planted: Vec<Found> = Vec::new();
    let each = |number: usize| bugs.get(number).map(|bug| look_for(bug, from, shape)).transpose();
    workers::in_order(
        jobs,
        bugs.len(),
        || true,
        each,
        |looked| {
            let Some((found, last)) = looked else { return };
            say(&found, &last);
            planted.push(found);
        },
    )?;

    let clean = clean_runs(bugs, &planted, from, shape);
    let clean_seeds = clean.len() as u64;
    let mut clean_violations = Vec::new();
    let mut ended = 0;
    workers::in_order(
        jobs,
        clean.len(),
        || true,
        |number| clean.get(number).map(|(seed, shape)| run(*seed, shape)).transpose(),
        |run| {
            clean_violations.extend(run.iter().flat_map(broken));
            ended += 1;
            progress(ended, clean_seeds);
        },
    )?;

    let all = !planted.is_empty() && planted.iter().all(|found| found.seed.is_some());
    Ok(Hunt { ok: all && clean_violations.is_empty(), planted, clean_seeds, clean_violations })
}

/// The settings of the runs with this bug.
fn shape_for(bug: &'static Planted, shape: &Shape) -> Shape {
    let nemeses = bug.nemesis.map_or_else(|| shape.nemeses.clone(), |name| vec![name]);
    let nodes = bug.nodes.or(shape.nodes);
    let needs_everyday =
        NEMESES.iter().any(|nemesis| nemesis.is_everyday && Some(nemesis.name) == bug.nemesis);
    Shape {
        planted: Some(bug),
        nemeses,
        nodes,
        address: bug.address || shape.address,
        drawn: bug.drawn || shape.drawn,
        everyday: needs_everyday || bug.bgp || bug.forwarded || shape.everyday,
        forwarded: bug.forwarded || shape.forwarded,
        bgp: bug.bgp || shape.bgp,
        calm_h: bug.calm_h.max(shape.calm_h),
        ..shape.clone()
    }
}

/// The same seeds with the same faults and without a bug, each once.
fn clean_runs(bugs: &[&'static Planted], found: &[Found], from: u64, shape: &Shape) -> Vec<(u64, Shape)> {
    // By the command that repeats the first seed: it names all settings.
    let mut most: BTreeMap<String, (u64, Shape)> = BTreeMap::new();
    for (bug, found) in bugs.iter().zip(found) {
        let shape = Shape { planted: None, ..shape_for(bug, shape) };
        let (seeds, _) = most.entry(shape.repeat(from)).or_insert((0, shape));
        *seeds = found.seeds_tried.max(*seeds);
    }
    let seeds = |(seeds, shape): (u64, Shape)| (from..from + seeds).map(move |seed| (seed, shape.clone()));
    most.into_values().flat_map(seeds).collect()
}

/// Returns the result for this bug, and the last run with it.
fn look_for(bug: &'static Planted, from: u64, shape: &Shape) -> std::io::Result<(Found, Run)> {
    let shape = shape_for(bug, shape);
    let mut found =
        Found { name: bug.name, seed: None, seeds_tried: 1, broke: None, says: None, repeat: None };
    let stored = Stored::folder().join(format!("{}.json", bug.name));
    let mut done = match bug.within {
        0 if stored.exists() => replay(&Stored::read(&stored)?.scenario, Some(bug))?,
        _ => run(from, &shape)?,
    };
    while done.violations.is_empty() && found.seeds_tried < bug.within {
        done = run(from.saturating_add(found.seeds_tried), &shape)?;
        found.seeds_tried += 1;
    }
    if let Some(violation) = done.violations.first() {
        found.seed = Some(done.seed);
        found.broke = Some(violation.invariant);
        found.says = Some(violation.says.clone());
        found.repeat = Some(shape.repeat(done.seed));
    }
    Ok((found, done))
}

fn broken(run: &Run) -> Vec<String> {
    let words = |violation: &super::super::Violation| {
        format!("seed {}: {}: {}", run.seed, violation.invariant, violation.says)
    };
    run.violations.iter().map(words).collect()
}
