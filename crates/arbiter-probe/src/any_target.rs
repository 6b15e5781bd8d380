//! Probes with several targets, of which any is enough. Each target has a machine of its own, because it has its own round trip.

use arbiter_core::evidence::Verdict;
use arbiter_core::ids::ProbeId;
use arbiter_core::policy::Probe;
use arbiter_core::probe::ProbeStatus;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The parts of each such probe.
#[derive(Default)]
pub struct AnyTarget(BTreeMap<ProbeId, Vec<ProbeId>>);

impl AnyTarget {
    /// Returns probes with one target each.
    pub fn split(&mut self, probes: Vec<Probe>) -> Vec<Probe> {
        self.0.clear();
        let (mut single, several): (Vec<_>, Vec<_>) =
            probes.into_iter().partition(|it| it.other_targets.is_empty());
        for probe in several {
            for target in probe.targets() {
                // No name in a policy has a blank.
                let id = ProbeId(format!("{} to {target}", probe.id));
                self.0.entry(probe.id.clone()).or_default().push(id.clone());
                single.push(Probe { id, target, other_targets: Vec::new(), ..probe.clone() });
            }
        }
        single
    }

    /// Replaces the states of the parts by that of their probe.
    pub fn join(&self, states: &mut BTreeMap<ProbeId, ProbeStatus>) {
        for (id, parts) in &self.0 {
            let parts: Vec<ProbeStatus> = parts.iter().filter_map(|part| states.remove(part)).collect();
            states.extend(best(&parts).map(|status| (id.clone(), status)));
        }
    }
}

/// The part that has been `Up` for the longest time, or the last one that went `Down`.
fn best(parts: &[ProbeStatus]) -> Option<ProbeStatus> {
    let with = |state| parts.iter().filter(move |it| it.state == state);
    let best = (with(Verdict::Up).min_by_key(|it| it.since))
        .or_else(|| with(Verdict::Unknown).next())
        .or_else(|| with(Verdict::Down).min_by_key(|it| (Reverse(it.since), it.last_answer.is_none())))?;

    // No part is `Up` while a router limits its answers. A target that never answers knows nothing about that, or about the line.
    let measured =
        if best.state == Verdict::Up { best } else { parts.iter().max_by_key(|it| it.last_answer)? };

    // What only one target loses is not lost on the line.
    let lines = with(Verdict::Up).filter_map(|it| it.line.as_ref());
    let line = lines.min_by_key(|it| (it.is_bad(), it.times_bad)).or(measured.line.as_ref());

    Some(ProbeStatus {
        state: best.state,
        since: best.since,
        line: line.cloned(),
        lost: parts.iter().map(|it| it.lost).min()?,
        doubtful: best.doubtful && with(Verdict::Up).all(|it| it.doubtful),
        packets: [0, 1].map(|way| parts.iter().map(|part| part.packets[way]).sum()),
        few_answers_since: parts
            .iter()
            .filter_map(|part| part.few_answers_since)
            .min()
            .filter(|_| best.state != Verdict::Up),
        last_answer: parts.iter().filter_map(|it| it.last_answer).max(),
        ..measured.clone()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{Down, Unknown, Up};
    use arbiter_core::line::LineQuality;
    use arbiter_core::time::MonoMs;

    #[test]
    fn a_probe_is_down_when_its_last_target_is() {
        let part = |(state, since, doubtful)| ProbeStatus {
            state,
            since: MonoMs(since),
            doubtful,
            ..ProbeStatus::default()
        };
        for (parts, joined) in [
            ([(Down, 1, false), (Up, 2, false)], (Up, 2, false)),
            ([(Up, 1, true), (Up, 2, false)], (Up, 1, false)),
            ([(Up, 1, true), (Down, 2, false)], (Up, 1, true)),
            ([(Down, 1, false), (Unknown, 2, false)], (Unknown, 2, false)),
            ([(Down, 1, false), (Down, 2, false)], (Down, 2, false)),
        ] {
            assert_eq!(best(&parts.map(part)), Some(part(joined)), "{parts:?}");
        }
    }

    #[test]
    fn a_dead_target_does_not_hide_the_rate_limit_of_another() {
        let limited = ProbeStatus {
            state: Down,
            since: MonoMs(1),
            last_answer: Some(MonoMs(2)),
            few_answers_since: Some(MonoMs(1)),
            may_be_limited: true,
            line: Some(LineQuality { few_answers: true, ..LineQuality::default() }),
            ..ProbeStatus::default()
        };

        // After a restart, the dead target can be the last to go `Down`.
        for (dead_since, since) in [(MonoMs(0), limited.since), (MonoMs(3), MonoMs(3))] {
            let dead = ProbeStatus { state: Down, since: dead_since, ..ProbeStatus::default() };
            assert_eq!(best(&[dead, limited.clone()]), Some(ProbeStatus { since, ..limited.clone() }));
        }
    }
}
