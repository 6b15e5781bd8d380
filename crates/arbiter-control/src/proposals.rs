//! What a leader writes into the log besides intents: its epoch, outcomes, notes, and the end of waits.
//!
//! Of each [`EntryKind`], only one proposal is in progress at a time, and one without effect is not repeated at once. There is always an
//! answer, because the task that proposes has a time limit. A new tenure does not wait for the answers to the old one.

use crate::lead::Tenure;
use crate::planted::{Bug, planted};
use crate::tasks::{AnswerTo, EntryKind, Proposed, Tasks};
use arbiter_core::command::{Applied, Command, Note, Stamp};
use arbiter_core::evidence::Evidence;
use arbiter_core::ids::{NodeId, Resource};
use arbiter_core::plan::{Plan, PlannedAction};
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};

/// The time before a proposal without an answer is repeated. An immediate "not the leader" must not cause a busy loop.
pub(crate) const UNANSWERED_WAIT_MS: u64 = 100;

/// The time before a proposal that `apply` refused is repeated. Each attempt adds an entry to the log.
pub(crate) const REFUSED_WAIT_MS: u64 = 1_000;

/// The maximum number of adoptions and notes in progress. A first start adopts a thousand routes. Raft accepts 128 proposals at a time, and
/// there must be room for intents.
const SMALL_LIMIT: usize = 32;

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
    noted: BTreeMap<EntryKind, Note>,
}

/// Whether there is one of this kind for each route.
const fn is_small(kind: &EntryKind) -> bool {
    matches!(kind, EntryKind::Adopt(_) | EntryKind::Drift(_) | EntryKind::Detour(_) | EntryKind::Advice(_))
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
    fn begin(&mut self, kind: &EntryKind, now: MonoMs) -> Option<u64> {
        let early = self.not_before.get(kind).is_some_and(|at| now < *at);
        let crowded =
            is_small(kind) && self.in_progress.keys().filter(|it| is_small(it)).count() >= SMALL_LIMIT;
        if early || crowded || self.in_progress.contains_key(kind) {
            return None;
        }
        self.not_before.retain(|_, at| now < *at);
        self.last_number += 1;
        self.in_progress.insert(kind.clone(), self.last_number);
        Some(self.last_number)
    }

    /// Proposes an entry, unless one of this kind is in progress or must wait.
    pub fn propose(
        &mut self,
        kind: EntryKind,
        tasks: &mut Tasks,
        now: MonoMs,
        command: impl FnOnce() -> Command,
    ) {
        let Some(number) = self.begin(&kind, now) else { return };
        let command = command();
        let note = match &command {
            Command::Note { note, .. } => Some(Box::new(note.clone())),
            _ => None,
        };
        tasks.propose(AnswerTo::Leader { kind, number, note }, command, now);
    }

    /// Handles the answer to a proposal. Returns false for a proposal of an earlier tenure, for which nothing waits.
    pub fn answered(
        &mut self,
        kind: EntryKind,
        number: u64,
        note: Option<Box<Note>>,
        result: &Proposed,
        now: MonoMs,
    ) -> bool {
        if let Some(note) = note.filter(|_| result.is_ok()) {
            self.noted.insert(kind.clone(), *note);
        }
        let never_ends =
            planted(Bug::NeverInOffice) && result.is_err() && matches!(kind, EntryKind::BeginEpoch(_));
        if self.in_progress.get(&kind) != Some(&number) || never_ends {
            return false;
        }
        self.in_progress.remove(&kind);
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
    }

    /// The routes whose observed path is being adopted. A plan must not change them.
    pub fn adopting(&self, state: &ClusterState) -> impl Iterator<Item = Resource> {
        self.in_progress.keys().filter_map(|kind| match kind {
            EntryKind::Adopt(route) => state.policy.route(route).map(|route| state.resource_of(route)),
            _ => None,
        })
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
        for adoption in &plan.adoptions {
            let (route, path, reason) =
                (adoption.route.clone(), adoption.path.clone(), adoption.reason.clone());
            self.propose(EntryKind::Adopt(route.clone()), by.tasks, now, || {
                tracing::info!(%route, %path, %reason, "adopting the observed path");
                Command::Adopt { stamp, route, path, reason }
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
        self.note(plan, advised, detours, by);
    }

    /// Writes drift, advice and detours into the history, once as long as they stay the same.
    fn note(
        &mut self,
        plan: &Plan,
        advised: &[PlannedAction],
        detours: Vec<(NodeId, Note)>,
        by: &mut Proposer<'_>,
    ) {
        let drift = plan.drift.iter().map(|(route, seen)| {
            (EntryKind::Drift(route.clone()), Note::Drift { route: route.clone(), seen: seen.clone() })
        });
        let advice = advised.iter().map(|PlannedAction { action, cause, reasons, .. }| {
            let note = Note::Advice { action: action.clone(), cause: *cause, reasons: reasons.clone() };
            (EntryKind::Advice(action.resource()), note)
        });
        let detours = detours.into_iter().map(|(node, note)| (EntryKind::Detour(node), note));
        let notes: Vec<_> = drift.chain(advice).chain(detours).collect();
        let current: BTreeSet<_> = notes.iter().map(|(kind, _)| kind).collect();
        self.noted.retain(|kind, _| current.contains(kind));
        let stamp = by.stamp();
        for (kind, note) in notes {
            if self.noted.get(&kind).is_some_and(|old| says_the_same(&note, old)) {
                continue;
            }
            self.propose(kind, by.tasks, by.now, || {
                if let Note::Advice { action, cause, reasons } = &note {
                    let reasons = reasons.join("; ");
                    tracing::info!(?action, %cause, %reasons, "observe mode: not doing this");
                }
                Command::Note { stamp, note }
            });
        }
    }

    /// Writes log time, if it is due, and a new version of the rules, if all nodes support it.
    pub fn maintain(&mut self, supported_by: Option<Vec<NodeId>>, by: &mut Proposer<'_>) {
        let stamp = by.stamp();
        if by.tenure.must_write_time(by.state, by.now) {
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
    use arbiter_core::ids::RouteId;

    const T0: MonoMs = MonoMs(1_000);

    fn accepted() -> Proposed {
        Ok((EntryId::default(), Applied::Accepted))
    }

    #[test]
    fn there_is_one_proposal_at_a_time_and_no_wait_after_success() {
        let mut proposals = Proposals::default();
        let first = proposals.begin(&EntryKind::Tick, T0).expect("free");
        assert_eq!(proposals.begin(&EntryKind::Tick, T0), None);
        assert!(proposals.begin(&EntryKind::Settle, T0).is_some());
        assert!(proposals.answered(EntryKind::Tick, first, None, &accepted(), T0));
        assert!(proposals.begin(&EntryKind::Tick, T0).is_some());
    }

    #[test]
    fn a_proposal_without_effect_is_repeated_only_after_a_wait() {
        let refused = Ok((EntryId::default(), Applied::Refused(Refusal::NotFormed)));
        for (result, wait_ms) in
            [(refused, REFUSED_WAIT_MS), (Err(ProposeError::Unknown(1)), UNANSWERED_WAIT_MS)]
        {
            let mut proposals = Proposals::default();
            let first = proposals.begin(&EntryKind::Outcomes, T0).expect("free");
            proposals.answered(EntryKind::Outcomes, first, None, &result, T0);
            assert_eq!(proposals.begin(&EntryKind::Outcomes, T0.plus_ms(wait_ms - 1)), None);
            assert!(proposals.begin(&EntryKind::Outcomes, T0.plus_ms(wait_ms)).is_some());
        }
    }

    #[test]
    fn an_answer_to_an_earlier_tenure_frees_nothing() {
        let mut proposals = Proposals::default();
        let old = proposals.begin(&EntryKind::Settle, T0).expect("free");
        proposals.end_tenure();
        assert!(
            proposals.begin(&EntryKind::Settle, T0).is_some(),
            "a new tenure does not wait for the old one"
        );
        assert!(!proposals.answered(EntryKind::Settle, old, None, &accepted(), T0));
        assert_eq!(proposals.begin(&EntryKind::Settle, T0), None, "the new one is still under way");
    }

    #[test]
    fn small_proposals_are_bounded_together() {
        let mut proposals = Proposals::default();
        let route = |i: usize| EntryKind::Adopt(RouteId(format!("r{i}")));
        assert_eq!((0..1_000).filter(|i| proposals.begin(&route(*i), T0).is_some()).count(), SMALL_LIMIT);
        assert_eq!(proposals.begin(&EntryKind::Drift("x".into()), T0), None);
        assert!(proposals.begin(&EntryKind::Outcomes, T0).is_some(), "an outcome finds its place");
    }
}
