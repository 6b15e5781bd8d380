//! Decides when problems are recorded. Stopped traffic has rules of its own, in [`crate::outages`].

use crate::recurrence::Recurrences;
use arbiter_core::command::{Incident, is_traffic};
use arbiter_core::health::Severity;
use arbiter_core::problems::Problem;
use arbiter_core::state::OpenIncident;
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;

/// How often a node looks. Times in this crate that count looks are seconds.
pub(crate) const LOOK_EVERY_MS: u64 = 1_000;

/// A problem is recorded when it has lasted this long, and its end when it has been over for this long. By then its consequences have
/// shown, and most short faults are over. So people get one message, and not five.
pub(crate) const LASTS_MS: u64 = 5_000;

/// The same as `LASTS_MS` for another cause of a recorded problem. A gateway that boots passes through several, each for some seconds.
pub(crate) const OTHER_CAUSE_LASTS_MS: u64 = 30_000;

/// So many records can be written at once, and then one in each `EVERY`. A line that fails every few seconds needs no more: later changes
/// come in one record together.
const BURST: u64 = 10;
const EVERY_MS: u64 = 20_000;

/// What this leader has seen since the last record.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    /// The problems that differ from what is recorded, and since when. Each has its key, its recorded urgency, and whether that holds.
    differs: BTreeMap<(String, Option<Severity>, bool), MonoMs>,
    /// When all records of a burst can be written again.
    free_at: MonoMs,
    recurrences: Recurrences,
}

/// What to record now, each with how long it has been so. A problem that has become less urgent ends, and begins anew.
#[derive(Debug, Default)]
pub(crate) struct Due<'a> {
    pub began: Vec<(&'a Problem, u64)>,
    /// The keys of problems that are over.
    pub ended: Vec<(String, u64)>,
}

impl Due<'_> {
    pub fn is_empty(&self) -> bool {
        self.began.is_empty() && self.ended.is_empty()
    }
}

impl Recorder {
    /// Probes have measured when a problem began. Otherwise it counts from the first look that shows it.
    pub fn date(&mut self, problem: &Problem, began: MonoMs) {
        self.differs.entry((problem.key.clone(), None, false)).or_insert(began);
    }

    /// Compares the problems with the recorded ones. `is_over` says whether the absence of a recorded one proves that it is over.
    /// `news_after_ms` says whether a problem that is as urgent as its record is to be recorded again, and for how long this must be so.
    pub fn due<'a>(
        &mut self,
        recorded: &BTreeMap<String, OpenIncident>,
        problems: &'a [Problem],
        is_over: impl Fn(&Incident) -> bool,
        news_after_ms: impl Fn(&Problem, &Incident) -> Option<u64>,
        now: MonoMs,
    ) -> Due<'a> {
        let problems = problems.iter().filter(|problem| !is_traffic(&problem.key));
        let seen: BTreeMap<&str, &Problem> = problems.clone().map(|it| (it.key.as_str(), it)).collect();
        let urgency = |key: &str| seen.get(key).map(|it| it.urgency());
        let worth_telling = seen.iter().filter(|(_, problem)| problem.urgency() >= Severity::Warning);
        self.recurrences.look(&worth_telling.map(|(key, _)| *key).collect(), now);

        let recurrences = &self.recurrences;
        let ends = |known: &Incident| {
            let is_less_urgent = urgency(&known.key) < Some(known.urgency);
            let only_pauses = recurrences.recurs(&known.key) && urgency(&known.key) < Some(Severity::Warning);
            !is_traffic(&known.key) && is_less_urgent && !only_pauses && is_over(known)
        };
        let begins_after_ms = |problem: &Problem| match recorded.get(&problem.key).map(|open| &open.incident)
        {
            _ if problem.urgency() < Severity::Warning => None,
            Some(known) if known.urgency == problem.urgency() => news_after_ms(problem, known),
            Some(known) => (known.urgency < problem.urgency() || ends(known)).then_some(LASTS_MS),
            None if recurrences.recurs(&problem.key) => Some(0),
            None => Some(LASTS_MS),
        };
        let before = std::mem::take(&mut self.differs);
        let mut lasted_ms = |key: &String, at_least_ms: u64| {
            let known = recorded.get(key).map(|open| open.incident.urgency);
            let difference = (key.clone(), known, known == urgency(key));
            let since = before.get(&difference).copied().unwrap_or(now);
            self.differs.insert(difference, since);
            Some(now.since_ms(since)).filter(|ms| *ms >= at_least_ms)
        };
        let ended = recorded.iter().filter(|(_, open)| ends(&open.incident));
        let due = Due {
            began: problems.filter_map(|it| Some((it, lasted_ms(&it.key, begins_after_ms(it)?)?))).collect(),
            ended: ended.filter_map(|(key, _)| Some((key.clone(), lasted_ms(key, LASTS_MS)?))).collect(),
        };
        if due.is_empty() || !self.take_place(now) { Due::default() } else { due }
    }

    /// Whether one more record can be written now.
    fn take_place(&mut self, now: MonoMs) -> bool {
        let free_at = self.free_at.max(now).plus_ms(EVERY_MS);
        let has_place = free_at <= now.plus_ms(EVERY_MS * BURST);
        if has_place {
            self.free_at = free_at;
        }
        has_place
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::news::tests::incident;
    use arbiter_core::health::{Alarm, Code};
    use arbiter_core::ids::LogIndex;
    use arbiter_core::time::LogMs;

    fn problem(key: &str, code: Code) -> Problem {
        Problem::new(key.to_owned(), Alarm::new(code, key, ""), vec![])
    }

    fn recorded(keys: &[&str], urgency: Severity) -> BTreeMap<String, OpenIncident> {
        let open = |key: &&str| {
            let incident = Incident { key: (*key).to_owned(), ..incident(1, urgency) };
            (incident.key.clone(), OpenIncident { incident, began: LogIndex(1), since: LogMs(0) })
        };
        keys.iter().map(open).collect()
    }

    /// The keys that begin and those that end, if the problems last.
    fn in_the_end(
        open: &BTreeMap<String, OpenIncident>,
        problems: &[Problem],
        is_known: bool,
    ) -> [Vec<String>; 2] {
        let mut recorder = Recorder::default();
        recorder.due(open, problems, |_| is_known, |_, _| None, MonoMs(0));
        let due = recorder.due(open, problems, |_| is_known, |_, _| None, MonoMs(LASTS_MS));
        [
            due.began.iter().map(|(it, _)| it.key.clone()).collect(),
            due.ended.into_iter().map(|it| it.0).collect(),
        ]
    }

    #[test]
    fn only_what_lasts_is_recorded() {
        let (mut recorder, none) = (Recorder::default(), BTreeMap::new());
        let down = [problem("gateway a", Code::PathDown), problem("x", Code::AwayFromHome)];
        let mut at = |ms, problems| {
            let due = recorder.due(&none, problems, |_| true, |_, _| None, MonoMs(ms));
            due.began.iter().map(|(problem, _)| problem.key.clone()).collect::<Vec<_>>()
        };
        assert!(at(0, &down).is_empty() && at(4_999, &down).is_empty());
        assert!(at(5_000, &[]).is_empty() && at(6_000, &down).is_empty(), "it was over in between");
        assert_eq!(at(11_000, &down), ["gateway a"], "what is only for information is left out");
    }

    #[test]
    fn the_time_in_which_probes_confirm_a_fault_counts_towards_its_problem() {
        let mut recorder = Recorder::default();
        let problems = [problem("a", Code::PathAvoided), problem("b", Code::PathAvoided)];
        let mut at = |ms| {
            recorder.date(&problems[0], MonoMs(0));
            recorder.due(&BTreeMap::new(), &problems, |_| true, |_, _| None, MonoMs(ms)).began
        };

        assert_eq!(at(3_000), []);
        assert_eq!(at(4_999), []);
        assert_eq!(at(5_000), [(&problems[0], 5_000)]);
    }

    #[test]
    fn a_line_that_fails_for_a_second_in_every_seven_is_one_problem() {
        let (mut recorder, mut open) = (Recorder::default(), BTreeMap::new());
        let mut records = Vec::new();
        for second in 0..300 {
            let fails = second % 7 == 0 && second <= 140;
            let problems = [problem("a", if fails { Code::PathDown } else { Code::AwayFromHome })];
            let due = recorder.due(&open, &problems, |_| true, |_, _| None, MonoMs(second * 1_000));
            if !due.is_empty() {
                records.push(second);
                open = recorded(&vec!["a"; due.began.len()], Severity::Warning);
            }
        }
        assert_eq!(records, [35, 165]);
    }

    #[test]
    fn the_end_must_last_too_if_it_comes_right_after_the_record() {
        let (mut recorder, down) = (Recorder::default(), [problem("a", Code::PathDown)]);
        let mut is_due = |ms, open: &[&str], problems| {
            !recorder
                .due(&recorded(open, Severity::Warning), problems, |_| true, |_, _| None, MonoMs(ms))
                .is_empty()
        };
        assert!(!is_due(0, &[], &down) && is_due(5_000, &[], &down));
        assert!(!is_due(6_000, &["a"], &[]) && is_due(11_000, &["a"], &[]));
    }

    #[test]
    fn a_change_of_urgency_is_recorded_in_both_directions() {
        let now = [
            problem("a", Code::NoBetterPath),
            problem("b", Code::PathDown),
            problem("c", Code::AwayFromHome),
        ];
        let all = ["a", "b", "c"];
        assert_eq!(in_the_end(&recorded(&all, Severity::Warning), &now, true), [vec!["a"], vec!["c"]]);
        assert_eq!(in_the_end(&recorded(&all, Severity::Critical), &now, true), [vec!["b"], vec!["b", "c"]]);
    }

    #[test]
    fn what_is_not_known_to_be_over_stays() {
        for is_known in [false, true] {
            let [_, ended] = in_the_end(&recorded(&["a"], Severity::Warning), &[], is_known);
            assert_eq!(ended.len(), usize::from(is_known), "{ended:?}");
        }
    }

    /// A line that is up and down all the time.
    #[test]
    fn records_are_bounded() {
        let (mut recorder, down) = (Recorder::default(), [problem("a", Code::PathDown)]);
        let mut open = BTreeMap::new();
        let mut records = 0;
        for second in 0..3_600 {
            let problems = if second / 10 % 2 == 0 { &down[..] } else { &[] };
            let due = recorder.due(&open, problems, |_| true, |_, _| None, MonoMs(second * 1_000));
            if !due.is_empty() {
                records += 1;
                open =
                    if due.began.is_empty() { BTreeMap::new() } else { recorded(&["a"], Severity::Warning) };
            }
        }
        assert!((100..=3_600 / 20 + BURST).contains(&records), "{records}");
    }
}
