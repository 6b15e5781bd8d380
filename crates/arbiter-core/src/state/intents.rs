//! Accepting and settling intents: the guards of the safety protocol.
//!
//! An intent is accepted only if it passes [`ClusterState::may_accept`] and [`ClusterState::is_justified`]. From then on it is unsettled, on every node
//! and in every snapshot. Only an `Outcome` from its own epoch or a `Settle` from a newer one settles it.

use super::hold_down::Input;
use super::remediation::{start_guards, stop_guards};
use super::{Assignment, ClusterState, Event, OWN_INTENTS_REMEMBERED_MS, OwnIntent, Trial, Tries, Unsettled};
use crate::check;
use crate::command::{
    Action, Applied, Cause, EntryId, Intent, IntentBatch, Mode, Note, Outcome, Record, Refusal, RestartEnding,
};
use crate::evidence::Evidence;
use crate::ids::{GatewayId, IntentId, PathId, RouteId};
use crate::ownership::Claimant;
use crate::planted::{Bug, planted};
use crate::policy::{Route, Target};
use crate::stored;
use crate::time::{LogMs, UnixMs};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The maximum number of intents in a batch: EC2's largest burst. A leader that needs more has an error.
pub const BATCH_LIMIT: usize = 100;

/// The maximum number of own intents that are remembered for a route, whatever their age. For moves and repairs it is
/// at least as many as the policy allows, or its limits would have no effect.
const REMEMBERED_LIMIT: usize = 32;

type Answer = Result<Applied, Refusal>;

/// Decides whether there is a reason for an intent that the safety protocol allows.
pub(crate) type Justification = fn(&ClusterState, &Intent, &Evidence) -> Result<(), Refusal>;

impl ClusterState {
    pub(crate) fn apply_intents(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        batch: &IntentBatch,
        is_justified: Justification,
    ) -> Answer {
        // An id counts as used after its first entry, even if that is refused.
        let used = batch.intents.iter().map(|intent| intent.id).filter(|id| id.epoch == self.tenure.epoch);
        let (before, last) = (self.tenure.last_intent, used.map(|id| id.number).max().unwrap_or(0));
        if batch.policy_version != self.policy_version && !planted(Bug::StalePolicyAccepted) {
            self.tenure.last_intent = before.max(last);
            let (named, current) = (batch.policy_version, self.policy_version);
            return Err(Refusal::StalePolicy { named, current });
        }
        if batch.intents.len() > BATCH_LIMIT {
            self.tenure.last_intent = before.max(last);
            return Err(Refusal::Other(format!("a batch holds at most {BATCH_LIMIT} intents")));
        }
        let mut answers = Vec::with_capacity(batch.intents.len());
        for intent in &batch.intents {
            let answer = self
                .may_accept(intent, &batch.evidence)
                .and_then(|()| is_justified(self, intent, &batch.evidence));
            if intent.id.epoch == self.tenure.epoch {
                self.tenure.last_intent = self.tenure.last_intent.max(intent.id.number);
            }
            match &answer {
                Ok(()) => self.accept(at, wall_ms, intent, &batch.evidence),
                Err(refusal) => self.remember(
                    at,
                    wall_ms,
                    Event::Refused {
                        id: intent.id,
                        action: intent.action.clone(),
                        cause: intent.cause,
                        refusal: refusal.clone(),
                        again: 0,
                    },
                ),
            }
            answers.push((intent.id, answer));
        }
        Ok(Applied::Intents(answers))
    }

    /// All guards, in the order of the safety protocol. Epoch, term, node and policy version are checked before, for
    /// the whole entry.
    fn may_accept(&self, intent: &Intent, evidence: &Evidence) -> Result<(), Refusal> {
        let now = self.log_now();
        let of_this_epoch = intent.id.epoch == self.tenure.epoch || planted(Bug::StaleEpochAccepted);
        if !of_this_epoch || intent.id.number <= self.tenure.last_intent {
            return Err(Refusal::BadIntentId(intent.id));
        }
        let resource = intent.action.resource();
        for (id, doubt) in self.unsettled_on(&resource) {
            let older = doubt.intent.id.epoch < self.tenure.epoch;
            let same = doubt.intent.action.same_after(&intent.action);
            if !(older && same || self.bug_overlooks(&doubt.intent, &intent.action)) {
                return Err(Refusal::Unsettled(*id));
            }
        }
        match &intent.action {
            Action::SetRoute { route, key, .. } => {
                let known = self.policy.route(route).map(Route::key);
                if !planted(Bug::KnownByName) && known.is_some_and(|known| key.as_ref() != Some(&known)) {
                    let kind = "table and destination of route".to_owned();
                    return Err(Refusal::Unknown { kind, name: route.to_string() });
                }
                self.halted(now).map_or(Ok(()), Err)?;
            }
            Action::Stop { gateway, instance, .. } => {
                self.halted(now).map_or(Ok(()), Err)?;
                stop_guards(self, gateway, instance, intent.cause, now)?;
            }
            // A gateway that the cluster has stopped must be started again, despite any pause, limit or cooldown.
            Action::Start { gateway, instance } => {
                if planted(Bug::StartHalted) {
                    self.halted(now).map_or(Ok(()), Err)?;
                }
                self.too_young(now).map_or(Ok(()), Err)?;
                start_guards(self, gateway, instance, evidence, now)?;
            }
        }
        Ok(())
    }

    /// Whether the budgets of its route allow the intent, and the evidence supports it.
    pub(crate) fn is_justified(&self, intent: &Intent, evidence: &Evidence) -> Result<(), Refusal> {
        let now = self.log_now();
        if let Action::SetRoute { route, path, .. } = &intent.action {
            self.route_guards(route, path, intent.cause, evidence, now)?;
        }
        check::intent(self, intent, evidence, now).map_err(Refusal::Unsupported)
    }

    fn route_guards(
        &self,
        route: &RouteId,
        path: &PathId,
        cause: Cause,
        evidence: &Evidence,
        now: LogMs,
    ) -> Result<(), Refusal> {
        let stays = self.assignments.get(route).is_some_and(|assignment| assignment.path == *path);
        match cause {
            Cause::DriftRepair => {
                let repairs = self.repairs(route, now);
                if repairs < self.policy.timing.drift_repairs {
                    return Ok(());
                }
                Err(Refusal::Other(format!(
                    "{repairs} repairs within the window: drift is only reported now"
                )))
            }
            // The same path does not count as a move, even if its interface is new.
            _ if stays || planted(Bug::FreezeIgnored) => Ok(()),
            Cause::Failover | Cause::UnknownGrace if self.leaves_while_frozen(route, path, evidence) => {
                Ok(())
            }
            Cause::Failback if check::rejoins_untold_site(self, evidence, route, path) => Ok(()),
            _ => self.frozen_for(cause, route, now).map_or(Ok(()), |until| {
                let moves = self.policy.timing.freeze_moves;
                Err(Refusal::Frozen { moves, free_in_ms: until.since_ms(now) })
            }),
        }
    }

    /// Whether even a frozen route may fail over to this path.
    fn leaves_while_frozen(&self, route: &RouteId, path: &PathId, evidence: &Evidence) -> bool {
        !planted(Bug::FrozenOnDeadPath) && check::outweighs_freeze(self, evidence, route, path)
    }

    fn accept(&mut self, at: EntryId, wall_ms: UnixMs, intent: &Intent, evidence: &Evidence) {
        let wait_ms = self.policy.timing.takeover_wait_ms();
        let doubt = Unsettled { intent: intent.clone(), entry: at, at: self.log_now(), wait_ms };
        self.unsettled.insert(intent.id, doubt);
        let from = match &intent.action {
            Action::SetRoute { route, before, path, after, .. } => {
                let from = self.assignments.get(route).map(|assignment| assignment.path.clone());
                self.note_contested(route, evidence);
                self.assign(at, wall_ms, route, path, after, intent.cause);
                self.remember_own(route, intent.id, before.as_ref(), after);
                let from = from.filter(|from| from != path);
                if let Some(from) = &from {
                    self.follow_move(at, route, from, intent.cause, evidence);
                    self.note_failure_in_drill(route, from, intent);
                    self.count_failover(wall_ms, route, from, intent, evidence);
                }
                from
            }
            Action::Stop { gateway, instance, .. } => {
                self.stop_accepted(intent.id, gateway, instance, intent.cause);
                // One request allows one stop, whatever its cause: the gateway is being restarted now.
                self.overrides.restart.take_if(|asked| asked.instance == *instance);
                None
            }
            Action::Start { instance, .. } => {
                self.start_accepted(intent.id, instance);
                None
            }
        };
        self.remember(
            at,
            wall_ms,
            Event::Intended {
                id: intent.id,
                action: intent.action.clone(),
                from,
                cause: intent.cause,
                reasons: intent.reasons.clone(),
                evidence: Some(Box::new(evidence.clone())),
            },
        );
    }

    /// The assignment changes here, when the intent is accepted, and not when it is planned or when EC2 answers.
    fn assign(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        route: &RouteId,
        path: &PathId,
        target: &Target,
        cause: Cause,
    ) {
        let now = self.log_now();
        let timing = self.policy.timing.clone();
        let flaps = self.flaps(route, now);
        let old = self.assignments.get(route);
        let counted = |most: u32| {
            let most = usize::try_from(most).unwrap_or(usize::MAX);
            if planted(Bug::ShortMemory) { REMEMBERED_LIMIT } else { most.max(REMEMBERED_LIMIT) }
        };
        let moves = |path_changed: bool| {
            let recent = old.map(|a| a.moves.clone()).unwrap_or_default();
            let kept = recent.into_iter().filter(|at| now.since_ms(*at) <= timing.freeze_window_ms);
            let kept = kept.chain(path_changed.then_some(now));
            newest(kept.collect(), counted(timing.freeze_moves))
        };
        let repairs = |repaired: bool| {
            let recent = old.map(|a| a.repairs.clone()).unwrap_or_default();
            let kept = recent.into_iter().filter(|at| now.since_ms(*at) < timing.drift_window_ms);
            newest(kept.chain(repaired.then_some(now)).collect(), counted(timing.drift_repairs))
        };
        let changed = old.is_none_or(|assignment| assignment.path != *path);
        let failed = changed && cause.is_failure();
        let reversed = old.and_then(Assignment::undoable_trial).filter(|_| cause == Cause::TakenBack);
        let ends_rescue = reversed.is_some_and(Trial::is_rescue);
        let flap = failed && reversed.is_none() && !old.is_some_and(Assignment::tries_a_plan);
        let is_try = changed && self.policy.address_of(path).is_some_and(|it| it.id == *route);
        let tries = old.map(|old| if is_try { old.tries_after_move(cause, now) } else { old.tries.clone() });
        let assignment = Assignment {
            path: path.clone(),
            target: target.clone(),
            since: if changed { now } else { old.map_or(now, |a| a.since) },
            wall_ms: if changed { wall_ms } else { old.map_or(wall_ms, |a| a.wall_ms) },
            cause: if changed { Some(cause) } else { old.and_then(|a| a.cause) },
            index: at.index,
            epoch: self.tenure.epoch,
            moves: moves(changed && old.is_some() && cause.can_be_frozen()),
            flaps: flaps.saturating_add(u32::from(flap)),
            flapped: if flap { now } else { self.flap_clock(route, now) },
            repairs: repairs(cause == Cause::DriftRepair),
            own: old.map(|a| a.own.clone()).unwrap_or_default(),
            tries: tries.unwrap_or_default(),
            trial: old.and_then(|a| a.trial.clone()),
            losses: old.map(|a| a.losses.clone()).unwrap_or_default(),
        };
        let old = self.assignments.insert(route.clone(), assignment);
        if let Some(old) = old.as_ref().filter(|_| flap) {
            self.hold(&old.path, Input::FailedOver { since: old.since });
        }
        if let Some(old) = old.as_ref().filter(|old| is_try && old.plan_fails_by(cause)) {
            self.note_black_hole(&old.path);
        }

        let from = old.map(|old| old.path);
        let home = self.policy.route(route).and_then(|route| self.home(route)) == Some(path);
        // A switchover holds until its path fails. One that leads home is finished. It outlasts what a drill does on other paths.
        let over = match self.drill_of(route) {
            Some(drill) => failed && from.as_ref() == Some(&drill.start),
            None => failed || cause == Cause::Switchover && home,
        };
        if over && !ends_rescue {
            self.overrides.switchovers.remove(route);
        }
    }

    /// The time from which the decay of flaps continues, after the whole periods that [`ClusterState::flaps`] has
    /// already subtracted.
    fn flap_clock(&self, route: &RouteId, now: LogMs) -> LogMs {
        self.assignments.get(route).map_or(now, |assignment| {
            let decay_ms = self.policy.timing.flap_decay_ms.max(1);
            let periods = now.since_ms(assignment.flapped) / decay_ms;
            assignment.flapped.plus_ms(periods.saturating_mul(decay_ms))
        })
    }

    fn remember_own(&mut self, route: &RouteId, id: IntentId, before: Option<&Target>, after: &Target) {
        let now = self.log_now();
        let by = Some(self.tenure.node);
        if let Some(assignment) = self.assignments.get_mut(route) {
            assignment.own.retain(|own| now.since_ms(own.at) < OWN_INTENTS_REMEMBERED_MS);
            let own =
                OwnIntent { id, before: before.cloned(), after: after.clone(), at: now, outcome: None, by };
            assignment.own.push_back(own);
            assignment.own = newest(std::mem::take(&mut assignment.own), REMEMBERED_LIMIT);
        }
    }

    /// An `Outcome` is accepted only from the intent's own epoch.
    pub(super) fn apply_outcomes(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        outcomes: &[(IntentId, Outcome)],
    ) -> Answer {
        let foreign = outcomes.iter().find(|(id, _)| id.epoch != self.tenure.epoch);
        if let Some((foreign, _)) = foreign.filter(|_| !planted(Bug::ForeignOutcomeAccepted)) {
            return Err(Refusal::BadIntentId(*foreign));
        }
        for (id, outcome) in outcomes {
            if let Some(doubt) = self.unsettled.remove(id) {
                if planted(Bug::BatchEndsTogether) {
                    self.unsettled.retain(|_, other| other.entry != doubt.entry);
                }
                let action = doubt.intent.action;
                if planted(Bug::ReissueSettles) {
                    self.unsettled.retain(|_, other| !other.intent.action.same_after(&action));
                }
                self.call_ended(*id, &action, Some(outcome));
                if *outcome == Outcome::Done {
                    self.count_arrival(wall_ms, &action);
                }
                let ended = Event::Ended { id: *id, action, outcome: outcome.clone(), repeats: 0 };
                self.remember(at, wall_ms, ended);
            }
        }
        Ok(Applied::Accepted)
    }

    /// A `Settle` is accepted only from a newer epoch. Only the process that has waited knows that W has passed.
    pub(super) fn apply_settle(&mut self, at: EntryId, wall_ms: UnixMs, intents: &[IntentId]) -> Answer {
        if let Some(own) = intents.iter().find(|id| id.epoch >= self.tenure.epoch) {
            return Err(Refusal::BadIntentId(*own));
        }
        for id in intents {
            if let Some(doubt) = self.unsettled.remove(id) {
                let action = doubt.intent.action;
                self.call_ended(*id, &action, None);
                self.remember(at, wall_ms, Event::Settled { id: *id, action });
            }
        }
        Ok(Applied::Accepted)
    }

    fn call_ended(&mut self, id: IntentId, action: &Action, outcome: Option<&Outcome>) {
        if let Action::SetRoute { route, key, .. } = action {
            let key = key.as_ref().filter(|_| !planted(Bug::KnownByName));
            // The route may have another name now, or none.
            let name = match key {
                Some(key) => self.policy.route_by_key(key).map(|route| route.id.clone()),
                None => Some(route.clone()),
            };
            let now = self.log_now();
            let assigned = name.and_then(|name| self.assignments.get_mut(&name));
            let retired = self.retired.iter_mut().find(|retired| Some(&retired.key) == key);
            let assigned = assigned.or_else(|| retired.map(|retired| &mut retired.assignment));
            if let Some(assigned) = assigned {
                assigned.call_ended(id, outcome, now);
            }
        }
        self.instance_call_ended(id, action, outcome);
        // A route that the policy has dropped is remembered only until its last intent is settled.
        if let Action::SetRoute { route, key, .. } = action
            && self.unsettled_on(&action.resource()).next().is_none()
        {
            self.retired.retain(|retired| Some(&retired.key) != key.as_ref());
            if self.policy.route(route).is_none() {
                self.assignments.remove(route);
            }
        }
    }

    pub(super) fn apply_adopt(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        route: &RouteId,
        path: &PathId,
        reason: &str,
    ) -> Answer {
        let target = self.adoptable_target(route, path)?;
        if self.assignments.contains_key(route) && self.overrides.mode != Mode::Observe {
            return Err(Refusal::Other(format!(
                "route {route} has an assignment: only an intent can change it"
            )));
        }

        self.adopt(at, wall_ms, route, path, target, reason);
        Ok(Applied::Accepted)
    }

    /// The assignment follows the owner's move. So the gateways signal the site alike, and a takeover undoes nothing.
    fn apply_yielded(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        route: &RouteId,
        path: &PathId,
        owner: &Claimant,
    ) -> Answer {
        let target = self.adoptable_target(route, path)?;
        let reason = format!("cluster {owner} owns it, and it points at {target}");

        self.adopt(at, wall_ms, route, path, target, &reason);
        Ok(Applied::Accepted)
    }

    fn adoptable_target(&self, route: &RouteId, path: &PathId) -> Result<Target, Refusal> {
        let known = self.policy.route(route).filter(|r| r.paths.contains(path));
        let target = known.zip(self.policy.path(path)).map(|(route, path)| (route, path.target.clone()));
        let Some((known, target)) = target else {
            return Err(Refusal::Unknown { kind: "path of the route".to_owned(), name: path.to_string() });
        };
        if let Some((id, _)) = self.unsettled_on(&known.resource()).next() {
            return Err(Refusal::Unsettled(*id));
        }
        Ok(target)
    }

    fn adopt(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        route: &RouteId,
        path: &PathId,
        target: Target,
        reason: &str,
    ) {
        let old = self.assignments.get(route);
        let now = self.log_now();
        let assignment = Assignment {
            path: path.clone(),
            target,
            since: now,
            wall_ms,
            cause: None,
            index: at.index,
            epoch: self.tenure.epoch,
            moves: old.map(|a| a.moves.clone()).unwrap_or_default(),
            flaps: old.map_or(0, |a| a.flaps),
            flapped: old.map_or(now, |a| a.flapped),
            repairs: old.map(|a| a.repairs.clone()).unwrap_or_default(),
            own: old.map(|a| a.own.clone()).unwrap_or_default(),
            tries: Tries::default(),
            trial: None,
            losses: BTreeMap::new(),
        };
        self.assignments.insert(route.clone(), assignment);
        let (route, path, reason) = (route.clone(), path.clone(), reason.to_owned());
        self.remember(at, wall_ms, Event::Adopted { route, path, reason });
    }

    pub(super) fn apply_close_slot(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        gateway: &GatewayId,
        ending: RestartEnding,
        evidence: &Evidence,
    ) -> Answer {
        let slot = self.slot.as_ref().filter(|slot| slot.gateway == *gateway);
        let Some(slot) = slot else {
            return Err(Refusal::Unknown { kind: "open slot of".to_owned(), name: gateway.to_string() });
        };
        check::close_slot(self, slot, ending, evidence).map_err(Refusal::Unsupported)?;
        if ending == RestartEnding::NotStopped {
            self.close_unstopped()
        } else {
            self.close_slot(ending)
        }
        self.remember(at, wall_ms, Event::SlotClosed { gateway: gateway.clone(), ending });
        Ok(Applied::Accepted)
    }

    /// The entry counts as refused only if all its records are.
    pub(super) fn apply_records(&mut self, at: EntryId, wall_ms: UnixMs, records: &[Record]) -> Answer {
        let mut answer = Err(Refusal::Other(format!("a batch holds 1 to {BATCH_LIMIT} records")));
        for record in records.iter().filter(|_| records.len() <= BATCH_LIMIT) {
            let applied = match record {
                Record::Adoption { route, path, reason } => {
                    self.apply_adopt(at, wall_ms, route, path, reason)
                }
                Record::Note(note) => self.apply_note(at, wall_ms, note),
                Record::Proved { address, index } => self.apply_proved(wall_ms, address, *index),
                Record::Host { node, disk, fact } => self.apply_host(*node, *disk, fact),
                Record::Notice { node, notice } => Ok(self.apply_notice(at, wall_ms, *node, *notice)),
                Record::DrillStep(step) => self.apply_drill_step(at, wall_ms, step),
                Record::Forwarding { path, forwards } => stored::apply_forwarding(self, path, *forwards),
                Record::SiteReaction { path, signal, reaction } => {
                    self.apply_reaction(path, *signal, *reaction)
                }
                Record::Repair { path, news } => self.apply_repair(at, wall_ms, path, news),
                Record::Claim { table, generation } => self.apply_claim(table, *generation),
                Record::Yielded { route, path, owner } => self.apply_yielded(at, wall_ms, route, path, owner),
                Record::Baseline(changes) => {
                    Arc::make_mut(&mut self.baseline).apply(changes);
                    Ok(Applied::Accepted)
                }
                Record::Trial { route, began, is_verified } => {
                    self.apply_trial_result(at, wall_ms, route, *began, *is_verified)
                }
            };
            answer = answer.or(applied);
        }
        answer
    }

    pub(super) fn apply_note(&mut self, at: EntryId, wall_ms: UnixMs, note: &Note) -> Answer {
        let event = match note.clone() {
            Note::Advice { action, cause, reasons } => Event::Advised { action, cause, reasons },
            Note::Drift { route, seen } => Event::DriftSeen { route, seen },
            Note::Detour { gateway, through } => Event::Detour { gateway, through },
        };
        self.remember(at, wall_ms, event);
        Ok(Applied::Accepted)
    }
}

/// The newest entries of a list, up to a limit.
fn newest<T>(mut list: VecDeque<T>, most: usize) -> VecDeque<T> {
    let surplus = list.len().saturating_sub(most);
    list.drain(..surplus);
    list
}
