//! What a leader writes into the log besides intents: its epoch, outcomes, notes, and the end of waits.
//!
//! Of each [`EntryKind`], only one proposal is in progress at a time, and one without effect is not repeated at once. There is always an
//! answer, because the task that proposes has a time limit. A new tenure does not wait for the answers to the old one.

use crate::lead::Tenure;
use crate::planted::{Bug, planted};
use crate::tasks::{AnswerTo, EntryKind, Proposed, Tasks};
use arbiter_core::command::{Applied, Command, Note, Record, Stamp};
use arbiter_core::evidence::Evidence;
use arbiter_core::ids::{NodeId, ResourceId, RouteId};
use arbiter_core::plan::{Adoption, Plan, PlannedAction};
use arbiter_core::state::{BATCH_LIMIT, ClusterState};
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};

/// The time before a proposal without an answer is repeated. An immediate "not the leader" must not cause a busy loop.
pub(crate) const UNANSWERED_WAIT_MS: u64 = 100;

/// The time before a proposal that `apply` refused is repeated. Each attempt adds an entry to the log.
pub(crate) const REFUSED_WAIT_MS: u64 = 1_000;

/// A detour that returns within this time is the same event. On a flapping link, one begins each second.
const SAME_DETOUR_MS: u64 = 60_000;

/// What a leader needs for a proposal. It exists only while this node leads under its own epoch.
pub(crate) struct Proposer<'a> {
    pub state: &'a ClusterState,
    pub tenure: &'a mut Tenure,
    pub tasks: &'a mut Tasks,
    pub now: MonoMs,
}

impl Proposer<'_> {
    pub const fn stamp(&self) -> Stamp {
        self.tenure.stamp(self.now)
    }
}

/// The proposals in progress, and what was noted.
#[derive(Debug, Default)]
pub(crate) struct Proposals {
    /// Each with its number.
    in_progress: BTreeMap<EntryKind, u64>,
    not_before: BTreeMap<EntryKind, MonoMs>,
    last_number: u64,
    /// The notes of this tenure in the log. A note is not repeated as long as it says the same.
    noted: BTreeMap<Topic, Note>,
    /// When each gateway last reported a detour.
    detour_seen: BTreeMap<NodeId, MonoMs>,
    /// The notes in the proposal of records that is in progress.
    noting: Vec<(Topic, Note)>,
    /// The routes that this proposal adopts.
    adopting: Vec<RouteId>,
}

/// What a note is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Topic {
    Drift(RouteId),
    Detour(NodeId),
    Advice(ResourceId),
}

/// The reasons of an advice change all the time.
fn says_the_same(new: &Note, old: &Note) -> bool {
    match (new, old) {
        (Note::Advice { action, cause, .. }, Note::Advice { action: before, cause: why, .. }) => {
            (action, cause) == (before, why)
        }
        _ => new == old,
    }
}

impl Proposals {
    /// Begins a proposal of this kind, if one may be made now. Returns its number.
    fn begin(&mut self, kind: EntryKind, now: MonoMs) -> Option<u64> {
        if !self.is_free(kind, now) {
            return None;
        }
        self.not_before.retain(|_, at| now < *at);
        self.last_number += 1;
        self.in_progress.insert(kind, self.last_number);
        Some(self.last_number)
    }

    fn is_free(&self, kind: EntryKind, now: MonoMs) -> bool {
        self.not_before.get(&kind).is_none_or(|at| now >= *at) && !self.in_progress.contains_key(&kind)
    }

    /// Proposes an entry, unless one of this kind is in progress or must wait.
    pub fn propose(
        &mut self,
        kind: EntryKind,
        tasks: &mut Tasks,
        now: MonoMs,
        command: impl FnOnce() -> Command,
    ) {
        let Some(number) = self.begin(kind, now) else { return };
        tasks.propose(AnswerTo::Leader { kind, number }, command(), now);
    }

    /// The same for an entry with these records, if there are any.
    pub fn propose_records(&mut self, kind: EntryKind, records: Vec<Record>, by: &mut Proposer<'_>) {
        if !records.is_empty() {
            let stamp = by.stamp();
            self.propose(kind, by.tasks, by.now, || Command::Records { stamp, records });
        }
    }

    /// Handles the answer to a proposal. Returns false for a proposal of an earlier tenure, for which nothing waits.
    pub fn answered(&mut self, kind: EntryKind, number: u64, result: &Proposed, now: MonoMs) -> bool {
        let never_ends =
            planted(Bug::NeverInOffice) && result.is_err() && matches!(kind, EntryKind::BeginEpoch(_));
        if self.in_progress.get(&kind) != Some(&number) || never_ends {
            return false;
        }
        self.in_progress.remove(&kind);
        if kind == EntryKind::Records {
            self.adopting.clear();
            self.noted.extend(self.noting.drain(..).filter(|_| result.is_ok()));
        }
        let wait_ms = match result {
            Ok((_, Applied::Refused(_))) => REFUSED_WAIT_MS,
            Ok(_) => return true,
            Err(_) => UNANSWERED_WAIT_MS,
        };
        self.not_before.insert(kind, now.plus_ms(wait_ms));
        true
    }

    /// Forgets the tenure that has ended. Epochs belong to a term, not to a tenure.
    pub fn end_tenure(&mut self) {
        self.in_progress.retain(|kind, _| matches!(kind, EntryKind::BeginEpoch(_)));
        self.not_before.retain(|kind, _| matches!(kind, EntryKind::BeginEpoch(_)));
        self.noted.clear();
        self.noting.clear();
        self.adopting.clear();
    }

    /// The routes whose observed path is being adopted. A plan must not change them.
    pub fn adopting(&self, state: &ClusterState) -> impl Iterator<Item = ResourceId> {
        self.adopting.iter().filter_map(|route| state.policy.route(route).map(|route| route.resource()))
    }

    /// Records everything in a plan that needs no call. `advised` are the actions that are not made in observe mode.
    pub fn record(
        &mut self,
        plan: &Plan,
        advised: &[PlannedAction],
        evidence: &Evidence,
        detours: Vec<(NodeId, Note)>,
        by: &mut Proposer<'_>,
    ) {
        let (stamp, now) = (by.stamp(), by.now);
        if !plan.settle.is_empty() {
            self.propose(EntryKind::Settle, by.tasks, now, || {
                let count = plan.settle.len();
                tracing::info!(count, "settling intents of older epochs: their settling time is over");
                Command::Settle { stamp, intents: plan.settle.clone() }
            });
        }
        // The choice of the followed cluster is committed before this cluster acts on it.
        if !plan.follow.is_empty() {
            self.propose(EntryKind::Follow, by.tasks, now, || {
                for (route, preference) in &plan.follow {
                    tracing::info!(%route, "{}", preference.words());
                }
                Command::Follow { stamp, preferences: plan.follow.clone() }
            });
        }
        // The next gateway may be restarted only after this.
        if let Some((gateway, ending)) = &plan.close {
            let (gateway, ending) = (gateway.clone(), *ending);
            self.propose(EntryKind::CloseSlot, by.tasks, now, || {
                tracing::info!(%gateway, ?ending, "the remediation has ended");
                let gateways = BTreeSet::from([gateway.clone()]);
                let evidence = evidence.restricted_to(&by.state.policy, &BTreeSet::new(), &gateways);
                Command::CloseSlot { stamp, gateway, ending, evidence: Box::new(evidence) }
            });
        }
        let notes = self.new_notes(plan, advised, detours, now);
        self.keep_books(plan, notes, by);
    }

    /// Proposes what is to be written down, in one entry. Raft stores entries one by one, and sends no heartbeats while more of them wait.
    /// So on a slow disk many small entries would cost the leadership.
    fn keep_books(&mut self, plan: &Plan, notes: Vec<(Topic, Note)>, by: &mut Proposer<'_>) {
        if !self.is_free(EntryKind::Records, by.now) {
            return;
        }
        let mut records: Vec<Record> =
            plan.trials.results.iter().chain(&plan.yielded_moves).take(BATCH_LIMIT).cloned().collect();
        for Adoption { route, path, reason } in
            plan.adoptions.iter().take(BATCH_LIMIT - records.len()).cloned()
        {
            tracing::info!(%route, %path, %reason, "adopting the observed path");
            self.adopting.push(route.clone());
            records.push(Record::Adoption { route, path, reason });
        }
        for (topic, note) in notes.into_iter().take(BATCH_LIMIT - records.len()) {
            if let Note::Advice { action, cause, reasons } = &note {
                let reasons = reasons.join("; ");
                tracing::info!(?action, %cause, %reasons, "observe mode: not doing this");
            }
            self.noting.push((topic, note.clone()));
            records.push(Record::Note(note));
        }
        if !records.is_empty() {
            let stamp = by.stamp();
            self.propose(EntryKind::Records, by.tasks, by.now, || Command::Records { stamp, records });
        }
    }

    /// The drift, advice and detours that are not in the history yet. Each is written once, as long as it stays the same.
    fn new_notes(
        &mut self,
        plan: &Plan,
        advised: &[PlannedAction],
        detours: Vec<(NodeId, Note)>,
        now: MonoMs,
    ) -> Vec<(Topic, Note)> {
        self.detour_seen.retain(|_, seen| now.since_ms(*seen) < SAME_DETOUR_MS);
        self.detour_seen.extend(detours.iter().map(|(node, _)| (*node, now)));

        let drift = plan.drift.iter().map(|(route, seen)| {
            (Topic::Drift(route.clone()), Note::Drift { route: route.clone(), seen: seen.clone() })
        });
        let advice = advised.iter().map(|PlannedAction { action, cause, reasons, .. }| {
            let note = Note::Advice { action: action.clone(), cause: *cause, reasons: reasons.clone() };
            (Topic::Advice(action.resource()), note)
        });
        let detours = detours.into_iter().map(|(node, note)| (Topic::Detour(node), note));
        let mut notes: Vec<_> = drift.chain(advice).chain(detours).collect();
        let current: BTreeSet<_> = notes.iter().map(|(topic, _)| topic).collect();
        self.noted.retain(|topic, _| match topic {
            Topic::Detour(node) => self.detour_seen.contains_key(node),
            Topic::Drift(_) | Topic::Advice(_) => current.contains(topic),
        });
        notes.retain(|(topic, note)| !self.noted.get(topic).is_some_and(|old| says_the_same(note, old)));
        notes
    }

    /// Writes log time, if it is due, and a new version of the rules, if all nodes support it.
    pub fn maintain(
        &mut self,
        supported_by: Option<Vec<NodeId>>,
        restless: &[RouteId],
        by: &mut Proposer<'_>,
    ) {
        let stamp = by.stamp();
        if by.tenure.must_write_time(by.state, restless, by.now) {
            self.propose(EntryKind::Tick, by.tasks, by.now, || Command::Tick { stamp });
        }
        if let Some(supported_by) = supported_by {
            let version = by.state.rules_version + 1;
            let command = || Command::RaiseRules { stamp, version, supported_by };
            self.propose(EntryKind::RaiseRules, by.tasks, by.now, command);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::consensus::ProposeError;
    use arbiter_core::command::{EntryId, Refusal};

    const T0: MonoMs = MonoMs(1_000);

    fn accepted() -> Proposed {
        Ok((EntryId::default(), Applied::Accepted))
    }

    #[test]
    fn there_is_one_proposal_at_a_time_and_no_wait_after_success() {
        let mut proposals = Proposals::default();
        let first = proposals.begin(EntryKind::Tick, T0).expect("free");
        assert_eq!(proposals.begin(EntryKind::Tick, T0), None);
        assert!(proposals.begin(EntryKind::Settle, T0).is_some());
        assert!(proposals.answered(EntryKind::Tick, first, &accepted(), T0));
        assert!(proposals.begin(EntryKind::Tick, T0).is_some());
    }

    #[test]
    fn a_proposal_without_effect_is_repeated_only_after_a_wait() {
        let refused = Ok((EntryId::default(), Applied::Refused(Refusal::NotFormed)));
        for (result, wait_ms) in
            [(refused, REFUSED_WAIT_MS), (Err(ProposeError::Unknown(1)), UNANSWERED_WAIT_MS)]
        {
            let mut proposals = Proposals::default();
            let first = proposals.begin(EntryKind::Outcomes, T0).expect("free");
            proposals.answered(EntryKind::Outcomes, first, &result, T0);
            assert_eq!(proposals.begin(EntryKind::Outcomes, T0.plus_ms(wait_ms - 1)), None);
            assert!(proposals.begin(EntryKind::Outcomes, T0.plus_ms(wait_ms)).is_some());
        }
    }

    #[test]
    fn an_answer_to_an_earlier_tenure_frees_nothing() {
        let mut proposals = Proposals::default();
        let old = proposals.begin(EntryKind::Settle, T0).expect("free");
        proposals.end_tenure();
        assert!(
            proposals.begin(EntryKind::Settle, T0).is_some(),
            "a new tenure does not wait for the old one"
        );
        assert!(!proposals.answered(EntryKind::Settle, old, &accepted(), T0));
        assert_eq!(proposals.begin(EntryKind::Settle, T0), None, "the new one is still under way");
    }
}
