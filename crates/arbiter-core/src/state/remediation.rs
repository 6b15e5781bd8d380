//! The guards that limit stops and starts, and how each call changes their record.

use super::{ClusterState, MissedStop, RestartLock, START_SERIES_MS, StopEnd};
use crate::check;
use crate::command::{Action, Cause, Outcome, Refusal, RestartEnding};
use crate::evidence::Evidence;
use crate::ids::{GatewayId, InstanceId, IntentId, RouteId};
use crate::planted::{Bug, planted};
use crate::time::{HumanMs, LogMs};

/// How many stops of an instance are remembered: the largest value that a policy may have for `attempts`.
const STOPS_REMEMBERED: usize = 100;

/// The slot, if it prevents stops of other gateways.
pub(super) fn blocking_slot(state: &ClusterState) -> Option<&RestartLock> {
    let stands = |slot: &&RestartLock| match slot.stop_end {
        None if planted(Bug::UnsettledStopIgnored) => false,
        _ => !planted(Bug::SlotIgnored),
    };
    state.slot.as_ref().filter(stands)
}

fn left_alone(state: &ClusterState, gateway: &GatewayId) -> Refusal {
    let why =
        if state.is_revoked(gateway) { "is revoked" } else { "is drained: an operator is at work on it" };
    Refusal::Remediation(format!("{gateway} {why}"))
}

/// Checks everything except the evidence that can prevent a `Stop`: the slot, the limits, the cooldown and drains.
pub fn stop_guards(
    state: &ClusterState,
    gateway: &GatewayId,
    instance: &InstanceId,
    cause: Cause,
    now: LogMs,
) -> Result<(), Refusal> {
    let refuse = |text: String| Err(Refusal::Remediation(text));
    let in_slot = state.slot.as_ref().is_some_and(|slot| slot.instance == *instance);
    if let Some(slot) = blocking_slot(state).filter(|slot| slot.instance != *instance) {
        return refuse(format!("the slot is taken by {}", slot.gateway));
    }
    for (id, doubt) in &state.unsettled {
        match &doubt.intent.action {
            Action::Stop { .. } if !planted(Bug::UnsettledStopIgnored) => {
                return Err(Refusal::Unsettled(*id));
            }
            Action::Start { instance: other, .. }
                if other == instance && !planted(Bug::UnsettledStartIgnored) =>
            {
                return Err(Refusal::Unsettled(*id));
            }
            _ => {}
        }
    }
    if state.is_removed_witness(gateway) {
        return refuse(format!("{gateway} was removed from the cluster"));
    }
    // An operator who requests a restart knows about the drain. No other rule may stop a drained gateway.
    let drained = state.is_worked_on(gateway) && !planted(Bug::DrainIgnored);
    if drained && cause != Cause::OperatorRestart {
        return Err(left_alone(state, gateway));
    }
    if cause == Cause::ForceStop {
        return if in_slot { Ok(()) } else { refuse("there is no stop to force".to_owned()) };
    }
    let limits = &state.policy.remediation;
    let Some(record) = state.instances.get(instance) else { return Ok(()) };
    let recent = record.stops.iter().filter(|at| now.since_ms(**at) < limits.attempts_window_ms).count();
    let used_up = recent >= usize::try_from(limits.attempts).unwrap_or(usize::MAX);
    if used_up && !planted(Bug::BudgetIgnored) {
        return refuse(format!(
            "{recent} stops within {}: the budget is used up",
            HumanMs(limits.attempts_window_ms)
        ));
    }
    if let Some(missed) = &record.missed {
        let left_ms = missed.wait_ms(limits.cooldown_ms).saturating_sub(now.since_ms(missed.at));
        let why = missed.code.as_ref().map_or_else(
            || "its last stop was not sent".to_owned(),
            |code| format!("the provider refused its last stop ({code})"),
        );
        if left_ms > 0 {
            return refuse(format!("{why}; the next attempt is in {}", HumanMs(left_ms)));
        }
    }
    // An instance that has just replaced another one boots too, and may not be configured yet.
    let installed = record.installed.filter(|_| !planted(Bug::PredecessorBlamed));
    let started = record.started.max(installed).filter(|at| now.since_ms(*at) < limits.boot_grace_ms);
    if let Some(started) = started.filter(|_| !planted(Bug::BootGraceIgnored)) {
        let left = HumanMs(limits.boot_grace_ms - now.since_ms(started));
        let what = if record.started.max(installed) == record.started { "started" } else { "installed" };
        return refuse(format!("it was {what} lately and has {left} left to boot"));
    }
    let closed = record.closed.filter(|at| now.since_ms(*at) < limits.cooldown_ms);
    if let Some(closed) = closed.filter(|_| !in_slot && !planted(Bug::CooldownIgnored)) {
        let left = HumanMs(limits.cooldown_ms - now.since_ms(closed));
        return refuse(format!("cooldown: {left} left until it may be stopped again"));
    }
    Ok(())
}

/// Checks what can prevent a `Start`: an unsettled `Stop` or `Start`, or that a person may have stopped the instance.
///
/// What the cluster has stopped must be started again despite any pause or drain. What AWS has stopped waits for their end.
pub(super) fn start_guards(
    state: &ClusterState,
    gateway: &GatewayId,
    instance: &InstanceId,
    evidence: &Evidence,
    now: LogMs,
) -> Result<(), Refusal> {
    for (id, doubt) in &state.unsettled {
        match &doubt.intent.action {
            Action::Stop { instance: other, .. } | Action::Start { instance: other, .. }
                if other == instance && !planted(Bug::StartBeforeStopSettled) =>
            {
                return Err(Refusal::Unsettled(*id));
            }
            _ => {}
        }
    }
    if state.start_is_owed(instance, now) {
        return Ok(());
    }
    if !check::no_person_stopped(state, evidence, gateway, instance, now) {
        return Err(Refusal::Remediation(
            "we have not stopped it lately: it is not ours to start".to_owned(),
        ));
    }
    if state.is_worked_on(gateway) {
        return Err(left_alone(state, gateway));
    }
    state.halted(now).map_or(Ok(()), Err)
}

/// The record of stops that did not happen, after another stop has ended.
fn missed(
    before: Option<MissedStop>,
    end: StopEnd,
    outcome: Option<&Outcome>,
    now: LogMs,
) -> Option<MissedStop> {
    let code = match outcome {
        Some(refused @ Outcome::Failed { code, .. }) if !refused.is_throttled() => Some(code.clone()),
        _ => None,
    };
    let count = before.map_or(0, |missed| missed.count).saturating_add(1);
    (end == StopEnd::DidNotHappen).then_some(MissedStop { at: now, count, code })
}

impl ClusterState {
    /// Whether the cluster must start this instance if it is stopped: its slot is open, or the last stop was less than
    /// `start_owed_for` ago.
    pub fn start_is_owed(&self, instance: &InstanceId, now: LogMs) -> bool {
        let owed_ms = self.policy.remediation.start_owed_for_ms;
        let slot = self.slot.as_ref().is_some_and(|slot| slot.instance == *instance);
        let lately = self.instances.get(instance).and_then(|record| record.last_stop);
        let owed = lately.is_some_and(|at| now.since_ms(at) < owed_ms);
        // The lost nodes of a recovered cluster may have stopped it, and no record of that is left. A witness stays off all the same:
        // it carries no traffic, and its old disk could complete the old majority.
        let perhaps = self.recovered_at.is_some_and(|at| now.since_ms(at) < owed_ms)
            && !planted(Bug::RecoveryKnowsAll)
            && self.policy.gateway_of_instance(instance).is_some_and(|it| !self.is_drained(&it.id));
        slot || perhaps || owed && !planted(Bug::StartOwedInSlotOnly)
    }

    /// Whether an open slot gets no further stop, because no attempts are left or the gateway may no longer be stopped.
    pub fn gives_up(&self, slot: &RestartLock, now: LogMs) -> bool {
        let limits = &self.policy.remediation;
        let allowed =
            limits.enabled && self.policy.machine(&slot.gateway).is_some_and(|machine| machine.remediate);
        let used = self.instances.get(&slot.instance).map_or(0, |record| {
            record.stops.iter().filter(|at| now.since_ms(**at) < limits.attempts_window_ms).count()
        });
        let used_up = used >= usize::try_from(limits.attempts).unwrap_or(usize::MAX);
        !allowed || used_up || self.is_worked_on(&slot.gateway) || self.is_removed_witness(&slot.gateway)
    }

    /// Unlike the node of a gateway, a witness can be removed while the policy still has it.
    fn is_removed_witness(&self, id: &GatewayId) -> bool {
        let mut witnesses = self.policy.restartable_witnesses.iter();
        witnesses.any(|witness| witness.id == *id && self.was_removed(witness.node))
    }

    /// Remembers the silent gateway from which an accepted intent takes a route back. After the call, no read shows that any more.
    /// A late call of this cluster counts too, because no read tells it from somebody else's.
    pub(super) fn note_contested(&mut self, route: &RouteId, evidence: &Evidence) {
        let Some(gateway) = check::contested_by(self, evidence, route) else { return };

        let instance = gateway.instance.clone();
        let now = self.log_now();
        self.instances.entry(instance).or_default().contested = Some(now);
    }

    /// Records an accepted stop. It opens the slot, or belongs to the open one.
    pub(super) fn stop_accepted(
        &mut self,
        id: IntentId,
        gateway: &GatewayId,
        instance: &InstanceId,
        cause: Cause,
    ) {
        let now = self.log_now();
        self.forget_instances(now);
        let record = self.instances.entry(instance.clone()).or_default();
        let before = record.last_stop.replace(now);
        let forced = cause == Cause::ForceStop;
        if !forced {
            // Only an instance that runs is stopped without force.
            record.end_series();
            if record.stops.len() >= STOPS_REMEMBERED {
                record.stops.pop_front();
            }
            record.stops.push_back(now);
        }
        let slot = self.slot.get_or_insert_with(|| RestartLock {
            gateway: gateway.clone(),
            instance: instance.clone(),
            opened: now,
            stop: (id, now),
            stop_end: None,
            earlier: None,
            unanswered: None,
            attempts: 0,
            start: None,
            start_acked: None,
            before,
        });
        // A stop is forced only if it takes too long, so an acknowledged start has not ended it.
        let stands = slot.start_acked.is_none() || forced;
        slot.earlier = slot.stop_end.filter(|(end, _)| stands && *end != StopEnd::DidNotHappen);
        slot.stop = (id, now);
        slot.stop_end = None;
        slot.attempts = slot.attempts.saturating_add(u32::from(!forced));
        if !planted(Bug::OldStartCounts) {
            slot.start = None;
            slot.start_acked = None;
        }
    }

    /// Forgets instances that the policy no longer has, when their stops no longer count.
    fn forget_instances(&mut self, now: LogMs) {
        let limits = &self.policy.remediation;
        let kept_ms = limits.attempts_window_ms.max(limits.start_owed_for_ms);
        let (policy, slot) = (&self.policy, &self.slot);
        self.instances.retain(|instance, record| {
            policy.machine_of_instance(instance).is_some()
                || slot.as_ref().is_some_and(|slot| slot.instance == *instance)
                || record.last_stop.is_some_and(|at| now.since_ms(at) < kept_ms)
        });
    }

    /// Records an accepted start. All stops are settled, or it would have been refused.
    pub(super) fn start_accepted(&mut self, id: IntentId, instance: &InstanceId) {
        let now = self.log_now();
        let record = self.instances.entry(instance.clone()).or_default();
        let last = record.last_start.replace(now);
        if last.is_none_or(|at| now.since_ms(at) >= START_SERIES_MS) {
            record.end_series();
        }
        record.start_tries = record.start_tries.saturating_add(1);
        if let Some(slot) = self.slot.as_mut().filter(|slot| slot.instance == *instance) {
            slot.start = Some(id);
            slot.start_acked = None;
        }
    }

    /// Records how a stop or start ended. `None` if a newer epoch settled it without knowing the outcome.
    pub(super) fn instance_call_ended(&mut self, id: IntentId, action: &Action, outcome: Option<&Outcome>) {
        let now = self.log_now();
        match action {
            Action::SetRoute { .. } => {}
            Action::Stop { instance, .. } => {
                let end = match outcome {
                    Some(Outcome::Done) => StopEnd::Acknowledged,
                    Some(Outcome::Failed { .. } | Outcome::NotSent { .. }) => StopEnd::DidNotHappen,
                    Some(Outcome::NoAnswer { .. }) | None => StopEnd::Unanswered,
                };
                if let Some(record) = self.instances.get_mut(instance) {
                    record.last_stop = Some(now);
                    record.missed = missed(record.missed.take(), end, outcome, now);
                }
                if let Some(slot) = self.slot.as_mut().filter(|slot| slot.instance == *instance) {
                    if end == StopEnd::Unanswered {
                        slot.unanswered = Some(now);
                    }
                    if slot.stop.0 == id {
                        let earlier = slot.earlier.filter(|_| end == StopEnd::DidNotHappen);
                        slot.stop_end = earlier.or(Some((end, now)));
                    }
                }
            }
            Action::Start { instance, .. } => {
                if let Some(Outcome::Failed { code, message }) = outcome.filter(|it| !it.is_throttled())
                    && let Some(record) = self.instances.get_mut(instance)
                {
                    record.start_refused = Some(format!("{code}: {message}"));
                }
                if !matches!(outcome, Some(Outcome::Done)) {
                    return;
                }
                let record = self.instances.entry(instance.clone()).or_default();
                record.started = Some(now);
                record.start_refused = None;
                if let Some(slot) = self.slot.as_mut().filter(|slot| slot.start == Some(id)) {
                    slot.start_acked = Some(now);
                }
            }
        }
    }

    /// Closes the slot of a stop that did not happen. It does not count as an attempt, and no start is owed for it.
    /// Earlier stops of the same slot did happen, and were followed by a start.
    pub(super) fn close_unstopped(&mut self) {
        if let Some(slot) = self.slot.take() {
            let record = self.instances.entry(slot.instance).or_default();
            let (_, newest) = slot.stop;
            record.stops.retain(|at| *at < newest);
            record.last_stop = slot.before.max(record.stops.back().copied());
        }
    }

    pub(crate) fn close_slot(&mut self, ending: RestartEnding) {
        let now = self.log_now();
        if let Some(slot) = self.slot.take() {
            let record = self.instances.entry(slot.instance).or_default();
            record.closed = Some(now);
            if ending == RestartEnding::Healthy {
                record.end_series();
            }
        }
    }
}
