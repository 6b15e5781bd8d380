//! Starts stopped instances: which ones, how often, and the alarm if EC2 does not start them.

use super::situation::busy;
use super::stops::IMPORTANCE;
use super::{Act, Plan, PlannedAction, Situation};
use crate::command::{Action, Cause};
use crate::evidence::{FAILED_STARTS, InstanceFacts, InstanceState, READ_STALENESS_MS, SCHEDULED_STOP};
use crate::health::{Alarm, Code};
use crate::ids::ResourceId;
use crate::policy::Gateway;
use crate::state::{InstanceRecord, START_SERIES_MS, retry_wait_ms};
use crate::time::HumanMs;
use crate::verdict;

/// Why an instance without an open slot must be started, if it must: the cluster may have stopped it, or certainly no person has.
pub(super) fn why_due(situation: &Situation<'_>, gateway: &Gateway, facts: &InstanceFacts) -> Option<String> {
    if facts.state != InstanceState::Stopped {
        return None;
    }
    if situation.state.start_is_owed(&gateway.instance, situation.now) {
        return Some("its instance is stopped, and this cluster may have stopped it".to_owned());
    }
    let reason = facts.state_reason.as_ref()?;
    let stopped_by_nobody = reason.code == SCHEDULED_STOP
        || FAILED_STARTS.contains(&reason.code.as_str()) && was_started_lately(situation, gateway);
    (stopped_by_nobody && may_start(situation, gateway))
        .then(|| format!("its instance is stopped, and not by a person: {reason}"))
}

/// Whether the cluster itself has tried to start the instance within `start_owed_for`.
fn was_started_lately(situation: &Situation<'_>, gateway: &Gateway) -> bool {
    let state = situation.state;
    let last = state.instances.get(&gateway.instance).and_then(|record| record.last_start);
    last.is_some_and(|at| situation.now.since_ms(at) < state.policy.remediation.start_owed_for_ms)
}

/// Whether an instance may be started that the cluster has not stopped.
fn may_start(situation: &Situation<'_>, gateway: &Gateway) -> bool {
    let state = situation.state;
    state.policy.remediation.enabled
        && gateway.remediate
        && !state.is_worked_on(&gateway.id)
        && state.halted(situation.now).is_none()
}

/// Whether the provider was read late enough to show the effect of the cluster's newest start.
pub(super) fn shown_since_start(situation: &Situation<'_>, gateway: &Gateway, facts: &InstanceFacts) -> bool {
    let last = situation.state.instances.get(&gateway.instance).and_then(|record| record.last_start);
    last.is_none_or(|at| situation.now.since_ms(at) > facts.age_ms.saturating_add(READ_STALENESS_MS))
}

pub(super) fn start(situation: &Situation<'_>, gateway: &Gateway, reasons: Vec<String>, plan: &mut Plan) {
    let resource = ResourceId::Instance(gateway.instance.clone());
    // An unsettled stop or start must be settled first, also one of an older epoch.
    let doubtful = situation.state.unsettled_on(&resource).next().is_some();
    if busy(situation, gateway) || doubtful || situation.state.too_young(situation.now).is_some() {
        return;
    }
    // Nothing else limits the number of starts: EC2 may lack capacity for an hour.
    if let Some(record) = situation.state.instances.get(&gateway.instance)
        && let Some(last) = record.last_start
        && situation.now.since_ms(last) < start_wait_ms(record.start_tries)
    {
        return;
    }
    let action = Action::Start { gateway: gateway.id.clone(), instance: gateway.instance.clone() };
    plan.actions.push(PlannedAction { action, cause: Cause::StartOwed, reasons, importance: IMPORTANCE });
}

/// The time from one start to the next. It doubles with each start that did not help, up to a minute. So the gateway starts soon
/// after the cause is removed, and one call a minute is no load for EC2.
fn start_wait_ms(tries: u32) -> u64 {
    const LONGEST_MS: u64 = 60_000;
    retry_wait_ms(tries.saturating_sub(1), LONGEST_MS)
}

/// Raises an alarm while EC2 refuses to start the instance, or lets it fall back to `stopped`.
pub(super) fn warn(situation: &Situation<'_>, gateway: &Gateway, plan: &mut Plan) {
    let state = situation.state;
    let Some(facts) = verdict::fresh_instance(&state.policy, situation.evidence, gateway) else { return };
    let record = state.instances.get(&gateway.instance);
    let in_series = |record: &&InstanceRecord| {
        record.last_start.is_some_and(|at| situation.now.since_ms(at) < START_SERIES_MS)
    };
    let Some(record) = record.filter(in_series) else { return };
    // A person may have stopped it since, or forbidden its start. Then no further start follows.
    let in_slot = state.slot.as_ref().is_some_and(|slot| slot.instance == gateway.instance);
    if facts.state == InstanceState::Stopped && !in_slot && why_due(situation, gateway, facts).is_none() {
        return;
    }
    let acknowledged = record.started >= record.last_start;
    let why = match (facts.state, &record.start_refused) {
        (InstanceState::Stopped, Some(refused)) => format!("EC2 refuses to start it: {refused}"),
        (InstanceState::Stopped, None) if acknowledged && shown_since_start(situation, gateway, facts) => {
            format!("it was started, and is {} again", facts.state_and_reason())
        }
        // Otherwise the alarm would end and begin with each attempt.
        (InstanceState::Pending, _) if record.start_tries > 1 => "it is being started again".to_owned(),
        _ => return,
    };
    let tries = record.start_tries.max(1);
    let next = match situation.blocker(Act::Start) {
        None => format!("the next one after {}", HumanMs(start_wait_ms(record.start_tries))),
        Some(blocker) => format!("and there is none now: {}", blocker.why),
    };
    let detail = format!("instance {}: {why}; attempt {tries}, {next}", gateway.instance);
    plan.alarms.push(Alarm::new(Code::StartFails, &gateway.id, detail));
}
