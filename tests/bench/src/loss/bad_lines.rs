//! When a route leaves a line that loses packets. Two lines have the real probe code, and the real planner decides, all with the defaults.

use super::detection::{START, Simulation};
use super::network::{Line, Traffic};
use crate::scenario::{aged_cluster, plan_of};
use anyhow::Context;
use arbiter_core::command::Action;
use arbiter_core::evidence::{Evidence, ProbeFact};
use arbiter_core::policy::{Policy, Subject};
use arbiter_core::probe::ProbeTiming;
use arbiter_core::state::{ClusterState, RULES_VERSION};
use arbiter_core::time::MonoMs;
use arbiter_reference::{a_route, healthy, probe, route, tunnel, without_probes};
use serde::Serialize;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 3_600_000;

/// The interval of reports.
const STEP_MS: u64 = 100;

/// While both probes say the same and the route is at home, a plan is made only this often.
const ALIKE_EVERY_MS: u64 = 10_000;

/// For each virtual hour of the study, a line turns bad so many times.
const ONSETS_PER_HOUR: u64 = 10;

const CLEAN: Line = Line { name: "", loss_percent: 0.0, bursts: None, rtt_ms: 20, jitter_ms: 4 };

/// One figure.
#[derive(Debug, Serialize)]
pub(super) struct Row {
    pub what: String,
    pub value: u64,
    pub bound: Option<u64>,
}

impl Row {
    pub fn is_missed(&self) -> bool {
        self.bound.is_some_and(|bound| self.value > bound)
    }
}

/// One route, whose home is the first of two lines.
struct TwoLines {
    lines: [Simulation; 2],
    state: ClusterState,
    evidence: Evidence,
    now: MonoMs,
}

impl TwoLines {
    /// Both have lost nothing for a minute.
    fn new(seed: u64) -> anyhow::Result<Self> {
        let probes = [1, 2]
            .map(|n| probe(&format!("inner-{n}"), Subject::Path(tunnel(n)), &[n], &format!("169.254.{n}.1")));
        let timing = ProbeTiming::from(&probes[0]);
        let policy =
            Policy { probes: probes.into(), routes: vec![a_route(1, &[1, 2])].into(), ..without_probes() };
        let state =
            ClusterState { rules_version: RULES_VERSION, ..ClusterState::clone(&aged_cluster(&policy)?.0) };
        let mut lines = [0, 1].map(|n| Simulation::new(timing, Traffic::new(CLEAN, 2 * seed + n, START)));
        let now = START.plus_ms(MINUTE_MS);
        lines.iter_mut().for_each(|line| line.run_until(now));

        // Routes leave a degraded link if their replies follow.
        let mut evidence = healthy(&policy);
        evidence.nodes.values_mut().for_each(|facts| facts.has_follower = true);
        Ok(Self { lines, state, evidence, now })
    }

    /// The lines lose so many percent each way for this long. Yields the time of each move.
    fn lose(&mut self, percents: [u8; 2], for_ms: u64) -> impl Iterator<Item = u64> {
        for (line, percent) in self.lines.iter_mut().zip(percents) {
            line.traffic.line.loss_percent = percent.into();
        }
        (1..=for_ms / STEP_MS).filter(|_| self.step().is_some()).map(|steps| steps * STEP_MS)
    }

    /// `Some` if the route moves. No freeze and no memory of failovers holds it back.
    fn step(&mut self) -> Option<()> {
        self.now = self.now.plus_ms(STEP_MS);
        self.lines.iter_mut().for_each(|line| line.run_until(self.now));
        let [first, second] =
            self.lines.each_ref().map(|it| (it.machine.state(), it.machine.finds_line_bad()));
        let is_home = self.state.assignments.values().next()?.path == self.state.policy.paths.first()?.id;
        if first == second && is_home && !self.now.0.is_multiple_of(ALIKE_EVERY_MS) {
            return None;
        }
        let facts = self.evidence.nodes.values_mut().flat_map(|node| node.probes.values_mut());
        for (fact, status) in facts.zip(self.lines.iter().map(|line| line.machine.status())) {
            *fact = ProbeFact {
                line: status.line,
                ..ProbeFact::new(status.state, self.now.since_ms(status.since))
            };
        }
        let Action::SetRoute { path, after, .. } = plan_of(&self.state, &self.evidence).actions.pop()?.action
        else {
            return None;
        };
        self.evidence.routes.get_mut(&route(1))?.target = Some(after.clone());
        let assignment = self.state.assignments.get_mut(&route(1))?;
        (assignment.path, assignment.target) = (path, after);
        Some(())
    }
}

/// The time to the first move, for each of so many onsets that has one within the time. The shortest first.
fn first_moves_ms(percents: [u8; 2], onsets: u64, within_ms: u64) -> anyhow::Result<Vec<u64>> {
    let mut times = Vec::new();
    for seed in 0..onsets {
        times.extend(TwoLines::new(seed)?.lose(percents, within_ms).next());
    }
    times.sort_unstable();
    Ok(times)
}

pub(super) fn study(hours: u64) -> anyhow::Result<Vec<Row>> {
    let (onsets, mut rows) = (hours * ONSETS_PER_HOUR, Vec::new());
    let mut row = |what: String, value, bound| rows.push(Row { what, value, bound });
    // A report, a commit, a call and the router get 300 ms of the 3 s and the 10 s.
    for (percent, bound) in [(20, Some(2_700)), (10, Some(9_700)), (5, None)] {
        let times = first_moves_ms([percent, 0], onsets, HOUR_MS)?;
        let of_share = |percent: u64| times.get(usize::try_from(onsets * percent / 100).ok()?).copied();
        let stays = || format!("the route stays on a line that loses {percent} %");
        row(
            format!("{percent} % each way: ms until the move is planned, the median of {onsets}"),
            of_share(50).with_context(stays)?,
            bound,
        );
        row("the same, for 19 of 20".to_owned(), of_share(95).with_context(stays)?, None);
    }
    for (seed, percents) in (0..).zip([[1, 0], [3, 0], [3, 3], [4, 4], [5, 5], [7, 7], [10, 10], [20, 20]]) {
        let moves = TwoLines::new(seed)?.lose(percents, hours * HOUR_MS).count() as u64;
        row(
            format!("{} % and {} % each way: moves in {hours} hours", percents[0], percents[1]),
            moves,
            Some(0),
        );
    }
    for percent in [10, 20] {
        let wrong = first_moves_ms([percent; 2], onsets, MINUTE_MS)?.len() as u64;
        row(
            format!("both lines begin to lose {percent} % at the same moment, {onsets} times: moves"),
            wrong,
            None,
        );
    }
    let mut lines = TwoLines::new(0)?;
    let mut five_minutes =
        |_| (lines.lose([20, 0], MINUTE_MS).count() + lines.lose([0, 0], 4 * MINUTE_MS).count()) as u64;
    let most = (0..hours.min(10)).map(|_| (0..12).map(&mut five_minutes).sum()).max().unwrap_or(0);
    row("20 % for one minute in every five: the most moves in an hour".to_owned(), most, Some(4));
    Ok(rows)
}
