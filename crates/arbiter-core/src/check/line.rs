//! The conditions on the loss and the round trip of paths.

use super::observed::Observed;
use crate::evidence::Verdict;
use crate::ids::NodeId;
use crate::line::LineQuality;
use crate::planted::{Bug, planted};
use crate::policy::Path;

/// A line, and the interval of the probe that has measured it.
type Measured<'a> = (&'a LineQuality, u64);

impl<'a> Observed<'a> {
    /// Whether this holds for what most observers of the path have measured.
    fn most_find(&self, path: &Path, holds: impl Fn(&[Measured<'a>]) -> bool) -> bool {
        let observers =
            self.gateway_of(path).map_or_else(|| path.observers.clone(), |owner| vec![owner.node]);
        let lines = |node: &NodeId| -> Vec<Measured<'a>> {
            let probes = self.policy.probes.iter().filter(|probe| probe.measures() == Some(&path.id));
            let said = probes
                .filter_map(|probe| Some((self.evidence.nodes.get(node)?.probes.get(&probe.id)?, probe)));
            let up = said.filter(|(fact, _)| fact.state == Verdict::Up);
            up.filter_map(|(fact, probe)| Some((fact.line.as_ref()?, probe.interval_ms))).collect()
        };
        observers.iter().filter(|node| self.hears(**node) && holds(&lines(node))).count() * 2
            > observers.len()
    }

    /// Whether the line is bad, or has not been good for long enough since it was.
    pub fn line_was_bad_lately(&self, path: &Path) -> bool {
        let must_wait = |(line, _): &Measured<'_>| {
            let needed_s = self.policy.timing.probation_ms(line.times_bad).div_ceil(1_000);
            line.is_bad() || line.good_for_s < needed_s
        };
        self.most_find(path, |lines| lines.iter().any(must_wait))
    }

    /// Whether the line of `from` is bad, and that of `to` is clearly better.
    pub fn line_is_clearly_worse(&self, from: &Path, to: &Path) -> bool {
        let is_worse = |(bad, _): &Measured<'_>| {
            let is_better = |(good, interval_ms): &Measured<'_>| {
                let is_slower =
                    bad.slow && u128::from(good.round_trip_us) * 3 <= u128::from(bad.round_trip_us) * 2;
                !good.is_bad() && (is_slower || loses_more(bad, good, *interval_ms))
            };
            self.most_find(to, |lines| !lines.is_empty() && lines.iter().all(is_better))
        };
        self.most_find(from, |lines| lines.iter().any(is_worse)) || planted(Bug::AnyLineIsBetter)
    }
}

/// Pearson's test of lost and answered probes on two lines: for all that is known of the good line, and for the time of the bad spell.
fn loses_more(bad: &LineQuality, good: &LineQuality, interval_ms: u64) -> bool {
    let Some(spell) = bad.lossy else { return false };
    let (a, b) = lost_and_answered(bad, spell.probes);
    [(u64::MAX, 36), (spell.for_ms / interval_ms.max(1), 10)].into_iter().all(|(probes, chi_squared)| {
        let (c, d) = lost_and_answered(good, probes);
        let margins = (a + b) * (c + d) * (a + c) * (b + d);
        a * (c + d) >= 2 * c * (a + b) && (a * d - b * c).pow(2) * (a + b + c + d) > chi_squared * margins
    })
}

/// Among the newest probes. Both have 16 bits, so no product above overflows.
fn lost_and_answered(line: &LineQuality, newest: u64) -> (i128, i128) {
    let Some(losses) = &line.losses else { return (0, 0) };
    let probes = u16::try_from(newest).unwrap_or(u16::MAX).min(losses.probes);
    let lost = losses.lost.iter().filter(|after| **after < probes).take(probes.into()).count() as i128;
    (lost, i128::from(probes) - lost)
}
