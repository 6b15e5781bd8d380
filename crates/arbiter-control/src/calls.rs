//! The calls of this process, from a planned action to the outcome in the log. [`Calls`] is the only record of them.
//!
//! | step | function |
//! |---|---|
//! | The leader notes the time. *Then* it proposes planned actions as intents, once. | [`Calls::propose`] |
//! | `apply` has answered. The calls of accepted intents are sent at once, if the dispatch window is not over. | [`Calls::answered`] |
//! | A call has ended, and nothing more will be sent for it. | [`Calls::ended`] |
//! | The leader proposes the outcomes. | [`Calls::record_outcomes`] |
//! | The outcomes are in the log, and the intents are settled. | [`Calls::outcomes_answered`] |
//!
//! `docs/internals/proof.md` gives the reasons for this order.

use crate::counters::Counters;
use crate::dispatch::{PreparedCall, ProposedAt, role_for};
use crate::lead::Tenure;
use crate::planted::{Bug, planted};
use crate::ports::provider::CallKind;
use crate::proposals::{Proposals, Proposer, REFUSED_WAIT_MS, UNANSWERED_WAIT_MS};
use crate::provider_view::ProviderView;
use crate::stages::{Stages, count_failover, evidence_for_ms};
use crate::tasks::{AnswerTo, EntryKind, Proposed, Tasks};
use arbiter_core::check;
use arbiter_core::command::{
    Action, Applied, Cause, Command, EntryId, Intent, IntentBatch, NotSentCause, Outcome, Refusal,
};
use arbiter_core::evidence::Evidence;
use arbiter_core::ids::{Epoch, IntentId, LogIndex, ResourceId};
use arbiter_core::plan::{Plan, PlannedAction};
use arbiter_core::policy::Role;
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of calls in progress in one account, and of intents in one entry. It is the size of EC2's largest token bucket for
/// mutations.
const OPEN_LIMIT: usize = 50;

/// So many entries with moves may wait for their commit: one whose answer may be lost, and one more. On a slow disk, more would only queue
/// up in front of the next failover.
const ENTRIES_LIMIT: usize = 2;

/// The number of calls that status pages show. It is more than one batch.
const SHOWN: usize = 128;

/// How far this process is with a call.
#[derive(Debug)]
enum Progress {
    /// Another process has proposed the intent.
    Elsewhere,
    /// The intent is proposed. The call waits for its commit, and will take one token of the provider's rate limit.
    Proposed(Box<PreparedCall>),
    /// The intent is accepted, and the provider has the call.
    Sent,
    /// The call has ended, as the `order`th one of this process. Its outcome must be written into the log.
    Ended { order: u64 },
    /// The outcome is proposed.
    Recording { order: u64 },
    /// This process does nothing more for the call.
    Over,
}

/// Everything that this process knows of one call.
#[derive(Debug)]
struct Record {
    stages: Stages,
    progress: Progress,
    /// The role of its account, if this process makes the call.
    role: Option<Role>,
    /// After a refusal or a proposal without an answer: the same action is not proposed again before this time.
    not_before: Option<MonoMs>,
    /// When this process first saw the intent in its own state, as long as it is unsettled there.
    unsettled_since: Option<MonoMs>,
}

impl Record {
    fn new(intent: &Intent, progress: Progress, evidence_for_ms: u64, now: MonoMs) -> Self {
        let stages = Stages {
            id: intent.id,
            action: intent.action.clone(),
            cause: intent.cause,
            proposed: now,
            evidence_for_ms,
            committed_ms: None,
            called_ms: None,
            done_ms: None,
            outcome: None,
        };
        Self { stages, progress, role: None, not_before: None, unsettled_since: None }
    }

    fn resource(&self) -> ResourceId {
        self.stages.action.resource()
    }

    const fn is_own(&self) -> bool {
        !matches!(self.progress, Progress::Elsewhere)
    }

    const fn is_open(&self) -> bool {
        !matches!(self.progress, Progress::Elsewhere | Progress::Over)
    }

    fn is_needed(&self, now: MonoMs) -> bool {
        self.is_open() || self.unsettled_since.is_some() || self.not_before.is_some_and(|at| now < at)
    }
}

/// The calls of this process, and the unsettled calls of all others.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    calls: BTreeMap<IntentId, Record>,
    /// The number of calls that have ended.
    ended: u64,
    pub counters: Counters,
}

impl Calls {
    /// Notes which intents are unsettled in the newest state. Returns the resources of earlier epochs' calls that were settled since the
    /// last time. The outcome of such a call is unknown, so its resource must be read again.
    pub fn observe(&mut self, state: &ClusterState, now: MonoMs) -> Vec<ResourceId> {
        for (id, unsettled) in &state.unsettled {
            let seen = || Record::new(&unsettled.intent, Progress::Elsewhere, 0, now);
            self.calls.entry(*id).or_insert_with(seen).unsettled_since.get_or_insert(now);
        }
        let mut to_read = Vec::new();
        for (id, call) in self.calls.iter_mut().filter(|(id, _)| !state.unsettled.contains_key(id)) {
            if call.unsettled_since.take().is_some() && id.epoch < state.tenure.epoch {
                to_read.push(call.resource());
            }
        }
        self.drop_oldest(now);
        to_read
    }

    /// Drops the calls of other processes that are settled, and the oldest of its own that are over.
    fn drop_oldest(&mut self, now: MonoMs) {
        let mut surplus = self.own().count().saturating_sub(SHOWN);
        self.calls.retain(|_, call| {
            let stays = call.is_needed(now) || call.is_own() && surplus == 0;
            surplus -= usize::from(call.is_own() && !stays);
            stays
        });
    }

    fn own(&self) -> impl DoubleEndedIterator<Item = &Record> {
        self.calls.values().filter(|call| call.is_own())
    }

    fn open(&self) -> impl Iterator<Item = &Record> {
        self.calls.values().filter(|call| call.is_open())
    }

    pub fn is_idle(&self) -> bool {
        self.open().next().is_none()
    }

    /// The resources that a plan must not change, because a proposal or a call for them is in progress.
    pub fn in_flight(&self) -> BTreeSet<ResourceId> {
        self.open().map(Record::resource).collect()
    }

    /// How long this process has known each unsettled intent. The settling time of an earlier leader's call begins then.
    pub fn known_for_ms(&self, provider: &ProviderView, now: MonoMs) -> BTreeMap<IntentId, u64> {
        let known = |(id, call): (&IntentId, &Record)| {
            let known_ms = now.since_ms(call.unsettled_since?);
            let read_back =
                || provider.read_at(&call.resource()).is_some_and(|at| now.since_ms(at) < known_ms);
            let at_once = planted(Bug::NoTakeoverWait) || planted(Bug::ReadBackSettles) && read_back();
            Some((*id, if at_once { u64::MAX } else { known_ms }))
        };
        self.calls.iter().filter_map(known).collect()
    }

    /// The newest calls of this process, oldest first.
    pub fn newest(&self) -> Vec<Stages> {
        let mut newest: Vec<_> = self.own().rev().take(SHOWN).map(|call| call.stages.clone()).collect();
        newest.reverse();
        newest
    }

    /// Proposes the planned actions: those of routes in one batch, each stop or start alone.
    pub fn propose(
        &mut self,
        mut planned: Vec<PlannedAction>,
        plan: &Plan,
        evidence: &Evidence,
        provider: &mut ProviderView,
        by: &mut Proposer<'_>,
    ) {
        self.leave_out_refused(&mut planned, by.now);
        let (routes, instances): (Vec<_>, Vec<_>) =
            planned.into_iter().partition(|planned| matches!(planned.action, Action::SetRoute { .. }));
        let half_window_ms = by.state.policy.timing.dispatch_window_ms / 2;
        let batch = self.within_limits(routes, half_window_ms, by);
        if !batch.is_empty() {
            self.propose_batch(batch, plan, evidence, by);
        }
        for planned in instances {
            let is_stop = matches!(planned.action, Action::Stop { .. });
            let kind = if is_stop { CallKind::Stop } else { CallKind::Start };
            if provider.has_dry_run(&planned, by.tasks, by.now)
                && by.tasks.ports.provider.allowance(
                    kind,
                    role_for(&by.state.policy, &planned.action),
                    half_window_ms,
                ) > 0
            {
                self.propose_batch(vec![planned], plan, evidence, by);
            }
        }
    }

    /// The moves that the rate limits allow within this time. An account without tokens delays no other one.
    fn within_limits(
        &self,
        moves: Vec<PlannedAction>,
        within_ms: u64,
        by: &Proposer<'_>,
    ) -> Vec<PlannedAction> {
        let waiting = self.open().filter(|call| matches!(call.progress, Progress::Proposed(_)));
        let entries: BTreeSet<MonoMs> = waiting.map(|call| call.stages.proposed).collect();
        if moves.is_empty() || entries.len() >= ENTRIES_LIMIT {
            return Vec::new();
        }
        let tokens = |role: Option<&Role>| {
            // Only a call that has ended is known to have taken its token.
            let may_take_one = |call: &&Record| {
                matches!(call.progress, Progress::Proposed(_) | Progress::Sent) && call.role.as_ref() == role
            };
            let allowed = by.tasks.ports.provider.allowance(CallKind::Route, role, within_ms);
            let allowed = usize::try_from(allowed).unwrap_or(usize::MAX).min(OPEN_LIMIT);
            allowed.saturating_sub(self.open().filter(may_take_one).count())
        };
        let roles: BTreeMap<_, _> = by
            .state
            .policy
            .routes
            .iter()
            .filter_map(|route| Some((&route.id, route.role.as_ref()?)))
            .collect();
        let mut left = BTreeMap::new();
        let gets_token = |planned: &PlannedAction| {
            let Action::SetRoute { route, .. } = &planned.action else { return false };
            let role = roles.get(route).copied();
            let left = left.entry(role).or_insert_with(|| tokens(role));
            std::mem::replace(left, left.saturating_sub(1)) > 0
        };
        // The plan lists the most important actions first.
        moves.into_iter().filter(gets_token).take(OPEN_LIMIT).collect()
    }

    /// Leaves out actions that were refused a moment ago. Another action on the same resource may be proposed: a refused failback must not
    /// delay a failover.
    fn leave_out_refused(&self, planned: &mut Vec<PlannedAction>, now: MonoMs) {
        let refused =
            self.calls.values().filter_map(|call| Some((call.resource(), (call, call.not_before?))));
        // Of several refusals on one resource, the newest counts.
        let newest: BTreeMap<_, _> = refused.collect();
        planned.retain(|planned| {
            newest.get(&planned.action.resource()).is_none_or(|(call, not_before)| {
                let same = (&call.stages.action, call.stages.cause) == (&planned.action, planned.cause);
                !same || now >= *not_before
            })
        });
    }

    /// Proposes intents in one entry, and prepares their calls.
    fn propose_batch(
        &mut self,
        planned: Vec<PlannedAction>,
        plan: &Plan,
        evidence: &Evidence,
        by: &mut Proposer<'_>,
    ) {
        let mut intents = Vec::with_capacity(planned.len());
        for PlannedAction { action, cause, reasons, .. } in planned {
            let intent = Intent { id: by.tenure.next_intent(), action, cause, reasons };
            let Some(prepared) = PreparedCall::new(by.state, &intent, evidence) else { continue };
            let (id, action, reasons) = (intent.id, &intent.action, intent.reasons.join("; "));
            tracing::info!(intent = %id, ?action, %cause, %reasons, "proposing an intent");
            let evidence_for_ms = evidence_for_ms(&intent, plan, &by.state.policy);
            let (role, progress) = (prepared.call.role.clone(), Progress::Proposed(Box::new(prepared)));
            self.calls.insert(id, Record { role, ..Record::new(&intent, progress, evidence_for_ms, by.now) });
            intents.push(intent);
        }
        let actions = intents.iter().map(|intent| &intent.action);
        propose_intents(check::evidence_for(by.state, evidence, actions), intents, by);
    }

    /// A planted bug: intents without an answer are proposed again under the same ids.
    pub fn propose_again(&self, ids: &[IntentId], evidence: Evidence, by: &mut Proposer<'_>) {
        let intent = |id| {
            let Stages { id, action, cause, .. } = self.calls.get(id)?.stages.clone();
            Some(Intent { id, action, cause, reasons: vec!["it went unanswered".to_owned()] })
        };
        propose_intents(evidence, ids.iter().filter_map(intent).collect(), by);
    }

    /// Handles the answer to a proposal of intents. Accepted intents are sent at once, if the tenure that proposed them has not ended.
    pub fn answered(
        &mut self,
        ids: &[IntentId],
        at: ProposedAt,
        result: Proposed,
        tenure: Option<&Tenure>,
        tasks: &mut Tasks,
        now: MonoMs,
    ) {
        let at = match planted(Bug::WindowFromCommit) {
            true => ProposedAt { mono: now, wall: tasks.ports.clock.wall_ms() },
            false => at,
        };
        // The entry must have the term and the node of this tenure, and the intents must have its epoch.
        let is_ours = |entry: EntryId| {
            tenure.is_some_and(|tenure| {
                (entry.term, entry.node) == (tenure.term, tasks.me)
                    && ids.iter().all(|id| id.epoch == tenure.epoch)
            })
        };
        let (entry, answers) = match result {
            Ok((entry, Applied::Intents(answers))) if is_ours(entry) => (entry.index, answers),
            Ok((_, applied)) => {
                tracing::warn!(?applied, "a batch of intents was refused");
                return ids.iter().for_each(|id| self.refused(id, REFUSED_WAIT_MS, now));
            }
            Err(error) => {
                // They may still be committed. Then they appear as unsettled and get the outcome `NotSent`.
                tracing::warn!(%error, "a proposal of intents got no answer; none of them is sent");
                return ids.iter().for_each(|id| self.refused(id, UNANSWERED_WAIT_MS, now));
            }
        };
        let answers: BTreeMap<_, _> = answers.into_iter().collect();
        for id in ids {
            match answers.get(id) {
                Some(Ok(())) => self.send(id, entry, at, tasks, now),
                Some(Err(Refusal::BadIntentId(_))) if planted(Bug::ProposesAgain) => {
                    self.send(id, entry, at, tasks, now);
                }
                refusal => {
                    tracing::warn!(intent = %id, ?refusal, "an intent was refused");
                    self.refused(id, REFUSED_WAIT_MS, now);
                }
            }
        }
    }

    /// Nothing was sent for this call, and nothing will be.
    fn refused(&mut self, id: &IntentId, wait_ms: u64, now: MonoMs) {
        if let Some(call) = self.calls.get_mut(id) {
            (call.progress, call.not_before) = (Progress::Over, Some(now.plus_ms(wait_ms)));
        }
    }

    /// Gives the call of an accepted intent to the provider, once, unless it is too late for that.
    fn send(&mut self, id: &IntentId, entry: LogIndex, at: ProposedAt, tasks: &mut Tasks, now: MonoMs) {
        let Some(call) = self.calls.get_mut(id) else { return };
        match std::mem::replace(&mut call.progress, Progress::Sent) {
            Progress::Proposed(mut prepared) => {
                call.stages.committed_ms = Some(now.since_ms(call.stages.proposed));
                prepared.call.entry = entry;
                tasks.call(*prepared, at);
            }
            other => call.progress = other,
        }
    }

    /// Called when a call has ended and nothing more will be sent for it. `sent` is the time when it was sent, if it was.
    pub fn ended(&mut self, id: IntentId, sent: Option<MonoMs>, outcome: Outcome, now: MonoMs) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let stages = &mut call.stages;
        stages.called_ms = sent.map(|sent| sent.since_ms(stages.proposed));
        stages.done_ms = sent.map(|_| now.since_ms(stages.proposed));
        self.counters.call_ended(&stages.action, &outcome);
        if (stages.cause, &outcome) == (Cause::Failover, &Outcome::Done) {
            count_failover(&mut self.counters, stages);
        }
        stages.outcome = Some(outcome);
        if call.is_open() {
            self.ended += 1;
            call.progress = Progress::Ended { order: self.ended };
        }
    }

    /// Ends intents of this tenure that were committed although their proposal got no answer. They were never sent and never will be.
    pub fn end_unanswered(&mut self, epoch: Epoch) {
        for (id, call) in &mut self.calls {
            if id.epoch == epoch && call.unsettled_since.is_some() && !call.is_open() {
                let reason = "its proposal was not answered in time";
                call.stages.outcome = Some(Outcome::not_sent(NotSentCause::Late, reason));
                self.ended += 1;
                call.progress = Progress::Ended { order: self.ended };
            }
        }
    }

    /// Writes all new outcomes into the log, in one entry and in the order in which the calls have ended.
    pub fn record_outcomes(&mut self, proposals: &mut Proposals, by: &mut Proposer<'_>) {
        let ended = self.calls.values_mut().filter_map(|call| match call.progress {
            Progress::Ended { order } => Some((order, call)),
            _ => None,
        });
        let ended: BTreeMap<_, _> = ended.collect();
        if ended.is_empty() {
            return;
        }
        let stamp = by.stamp();
        proposals.propose(EntryKind::Outcomes, by.tasks, by.now, || {
            let outcome = |(order, call): (u64, &mut Record)| {
                call.progress = Progress::Recording { order };
                Some((call.stages.id, call.stages.outcome.clone()?))
            };
            Command::Outcomes { stamp, outcomes: ended.into_iter().filter_map(outcome).collect() }
        });
    }

    /// Handles the answer to a proposal of outcomes.
    pub fn outcomes_answered(&mut self, state: &ClusterState) {
        for (id, call) in &mut self.calls {
            if let Progress::Recording { order } = call.progress {
                // If the entry was not committed, or this is not known, it is safe to record the outcome again: only the first one settles
                // the intent.
                let settled = !state.unsettled.contains_key(id);
                call.progress = if settled { Progress::Over } else { Progress::Ended { order } };
            }
        }
    }

    /// Gives up everything in progress. A later epoch settles it, not this process.
    pub fn end_tenure(&mut self) {
        for call in self.calls.values_mut() {
            call.not_before = None;
            if call.is_open() {
                call.progress = Progress::Over;
            }
        }
    }
}

/// Proposes intents in one entry. Their calls wait for its answer.
fn propose_intents(evidence: Evidence, intents: Vec<Intent>, by: &mut Proposer<'_>) {
    let ids = intents.iter().map(|intent| intent.id).collect();
    let (stamp, policy_version) = (by.stamp(), by.state.policy_version);
    let batch = IntentBatch { stamp, policy_version, evidence, intents };
    by.tasks.propose(AnswerTo::Calls(ids), Command::Intents(Box::new(batch)), by.now);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_the_calls_that_are_over_only_the_newest_are_kept() {
        let mut calls = Calls::default();
        let ids = (1..=1_000).map(|number| IntentId { epoch: Epoch(1), number });
        for id in ids {
            let action = Action::Start { gateway: "g".into(), instance: "i".into() };
            let intent = Intent { id, action, cause: Cause::Failover, reasons: Vec::new() };
            let progress = if id.number == 1 { Progress::Sent } else { Progress::Over };
            calls.calls.insert(id, Record::new(&intent, progress, 0, MonoMs(0)));
        }
        calls.observe(&ClusterState::default(), MonoMs(0));
        let kept: Vec<_> = calls.calls.keys().map(|id| id.number).collect();
        assert_eq!((kept.len(), kept[..2].to_vec(), kept.last()), (SHOWN, vec![1, 874], Some(&1_000)));
    }
}
