//! The remediation of a gateway or witness that is `Down`: it is stopped, after a while by force, and started, until it is healthy.

use super::situation::busy;
use super::starts::{self, shown_since_start, start};
use super::stops::{
    contested, costs_majority, may_deliver_replies, no_other_gateway, owes_start, serves_other_owner,
    still_boots, stop, unfit, why_forbidden,
};
use super::{Act, Plan, Situation, restart};
use crate::command::{Cause, Mode, RestartEnding};
use crate::evidence::{InstanceFacts, InstanceState, READ_STALENESS_MS, Verdict};
use crate::health::{Alarm, Code};
use crate::ids::{GatewayId, NodeId, ResourceId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::Gateway;
use crate::state::{RestartLock, StopEnd, stop_guards};
use crate::time::{HumanMs, LogMs};
use crate::verdict;

/// EC2 needs less than this to stop an instance. After that, a start is tried even if EC2 does not show whether the instance has stopped.
const STOPPED_WITHIN_MS: u64 = 60_000;

pub(super) fn plan(situation: &Situation<'_>, plan: &mut Plan) {
    // Hosts on premises are no EC2 instances.
    if situation.state.policy.linux.is_some() {
        return;
    }
    if let Some(slot) = &situation.state.slot {
        carry_on(situation, slot, plan);
    }
    for gateway in situation.state.policy.machines() {
        starts::warn(situation, gateway, plan);
        if situation.state.slot.as_ref().is_some_and(|slot| slot.instance == gateway.instance) {
            continue;
        }
        let asked = situation.state.restart_of(&gateway.id);
        let Some(facts) = verdict::fresh_instance(&situation.state.policy, situation.evidence, gateway)
        else {
            if let Some(asked) = asked {
                restart::unseen(situation, asked, plan);
            } else if plan
                .gateways
                .get(&gateway.id)
                .is_some_and(|judgement| judgement.verdict == Verdict::Down)
            {
                let why = "EC2 has not reported the state of its instance recently";
                plan.alarms.push(Alarm::new(Code::RemediationHeld, &gateway.id, why));
            }
            continue;
        };
        if let Some(why) = starts::why_due(situation, gateway, facts) {
            if shown_since_start(situation, gateway, facts) {
                start(situation, gateway, vec![why], plan);
            }
        } else if let Some(asked) = asked {
            restart::plan(situation, gateway, facts, asked, plan);
        } else {
            begin(situation, gateway, facts, plan);
        }
    }
}

fn begin(situation: &Situation<'_>, gateway: &Gateway, facts: &InstanceFacts, plan: &mut Plan) {
    let Some(judgement) = plan.gateways.get(&gateway.id).filter(|j| j.verdict == Verdict::Down).cloned()
    else {
        return;
    };
    let limits = &situation.state.policy.remediation;
    let after_ms = if facts.impaired { limits.remediate_after_ms / 2 } else { limits.remediate_after_ms };
    if let Some(why) = blocker(situation, gateway, facts, plan) {
        let alarm = Alarm::new(Code::RemediationHeld, &gateway.id, why);
        let has_ended = verdict::instance_end(&situation.state.policy, situation.evidence, gateway).is_some();
        plan.alarms.push(if has_ended {
            alarm.with_remedy(Code::InstanceTerminated.remedy())
        } else {
            alarm
        });
        return;
    }
    let record = situation.state.instances.get(&gateway.instance);
    let for_ms = judgement.for_ms.min(record.map_or(u64::MAX, |it| it.answerable_ms(situation.now)));
    let prevented = situation.blocker(Act::Restart).map(|blocker| blocker.why);
    if let Some(why) = &prevented {
        plan.alarms.push(Alarm::new(Code::RemediationHeld, &gateway.id, why));
    }
    if for_ms < after_ms {
        let (since, after) = (HumanMs(for_ms), HumanMs(after_ms));
        let why = format!("Down for {since}; it is stopped and started after {after}");
        let due = prevented.is_none().then(|| due_alarm(situation, gateway, why));
        plan.alarms.extend(due);
        return;
    }
    if busy(situation, gateway) {
        return;
    }
    let mut reasons = judgement.reasons;
    if facts.impaired {
        reasons.push("EC2's status checks report it as impaired".to_owned());
    }
    plan.actions.push(stop(gateway, false, Cause::Remediate, reasons));
}

fn due_alarm(situation: &Situation<'_>, machine: &Gateway, why: String) -> Alarm {
    let alarm = Alarm::new(Code::RemediationDue, &machine.id, why);
    if situation.state.policy.is_witness(machine.node) {
        return alarm.with_remedy(format!("wait, or prevent it: `arbiterctl may-go {}`", machine.id));
    }
    alarm
}

/// Why a gateway that is `Down` can't be stopped. The time that it has been `Down` is checked elsewhere.
fn blocker(
    situation: &Situation<'_>,
    gateway: &Gateway,
    facts: &InstanceFacts,
    plan: &Plan,
) -> Option<String> {
    let state = situation.state;
    let policy = &state.policy;
    if let Some(why) = why_forbidden(policy, gateway) {
        return Some(why);
    }
    if policy.is_witness(gateway.node) && planted(Bug::WitnessLeftDead) {
        return Some("it is a witness".to_owned());
    }
    if let Some(end) = verdict::instance_end(policy, situation.evidence, gateway) {
        return Some(end);
    }
    if facts.state != InstanceState::Running {
        return Some(format!("EC2 reports its instance as {}", facts.state_and_reason()));
    }
    if let Some(why) = unfit(facts).or_else(|| still_boots(facts)) {
        return Some(why);
    }
    if verdict::can_be_seen(policy, situation.evidence, gateway) {
        return Some("its host announced a shutdown, but it still answers".to_owned());
    }
    let down_ms = plan.gateways.get(&gateway.id).map_or(0, |judgement| judgement.for_ms);
    if let Some(why) = serves_other_owner(situation, gateway)
        .or_else(|| no_other_gateway(situation, gateway))
        .or_else(|| owes_start(situation, gateway))
        .or_else(|| costs_majority(situation, gateway))
        .or_else(|| contested(situation, gateway, down_ms))
        .or_else(|| may_deliver_replies(situation, gateway, facts, plan))
    {
        return Some(why);
    }
    if let Some(route) = held_route(situation, gateway, plan) {
        return Some(format!("route {route} is still on it, and could move to another path"));
    }
    // In observe mode, the planned stop becomes advice.
    if let Some(refusal) = state.halted(situation.now).filter(|_| state.overrides.mode != Mode::Observe) {
        return Some(refusal.to_string());
    }
    stop_guards(state, &gateway.id, &gateway.instance, Cause::Remediate, situation.now)
        .err()
        .map(|r| r.to_string())
}

/// A route that is still on this gateway although another of its paths is not `Down`.
fn held_route(situation: &Situation<'_>, gateway: &Gateway, plan: &Plan) -> Option<RouteId> {
    let policy = &situation.state.policy;
    let on = |path: &crate::ids::PathId| {
        policy.path(path).is_some_and(|p| p.gateway.as_ref() == Some(&gateway.id))
    };
    let held = |(id, assignment): &(&RouteId, &crate::state::Assignment)| {
        on(&assignment.path)
            && policy
                .route(id)
                .is_some_and(|route| route.paths.iter().any(|path| !on(path) && plan.may_work(path)))
    };
    situation.state.assignments.iter().find(held).map(|(id, _)| id.clone())
}

/// Continues an open slot, also one that an earlier leader has opened.
fn carry_on(situation: &Situation<'_>, slot: &RestartLock, plan: &mut Plan) {
    let state = situation.state;
    let opened = HumanMs(situation.now.since_ms(slot.opened));
    plan.alarms.push(Alarm::new(Code::Remediating, &slot.gateway, format!("for {opened}: {}", stage(slot))));
    // The policy may no longer have the gateway, or may name another instance for it. The slot belongs to the old instance.
    let current = state.policy.machine(&slot.gateway).filter(|gateway| gateway.instance == slot.instance);
    let gateway = current.cloned().unwrap_or_else(|| Gateway {
        id: slot.gateway.clone(),
        node: NodeId(0),
        zone: String::new(),
        instance: slot.instance.clone(),
        interface: String::new(),
        remediate: false,
        role: None,
    });
    let facts = current.and_then(|it| verdict::fresh_instance(&state.policy, situation.evidence, it));
    if let Some(facts) = facts.filter(|facts| facts.state == InstanceState::Stopping) {
        warn_of_hanging(situation, slot, facts.state_for_ms, plan);
    }
    let resource = ResourceId::Instance(slot.instance.clone());
    if situation.in_flight.contains(&resource) || state.unsettled_on(&resource).next().is_some() {
        return;
    }
    let Some((end, ended)) = slot.stop_end else { return };
    if end == StopEnd::DidNotHappen && slot.start.is_none() && !planted(Bug::RefusedStopHolds) {
        if unanswered_grace_ms(situation, slot) == 0 {
            plan.close = Some((slot.gateway.clone(), RestartEnding::NotStopped));
        }
        return;
    }
    if facts.is_some_and(|facts| verdict::is_gone(&state.policy, facts)) {
        plan.close = Some((slot.gateway.clone(), RestartEnding::Gone));
        return;
    }
    match (current, slot.start_acked) {
        (None, _) => finish_dropped(situation, slot, &gateway, plan),
        (Some(gateway), Some(acked)) => await_health(situation, slot, gateway, acked, plan),
        (Some(gateway), None) => await_stop(situation, slot, gateway, (end, ended), facts, plan),
    }
}

/// Raises an alarm when EC2 has reported `stopping` for too long. The forced stop may not help.
fn warn_of_hanging(situation: &Situation<'_>, slot: &RestartLock, hangs_ms: u64, plan: &mut Plan) {
    let limit_ms = situation.state.policy.remediation.force_stop_after_ms;
    if hangs_ms < limit_ms {
        return;
    }
    let hangs = HumanMs(hangs_ms);
    let why = match situation.blocker(Act::Restart) {
        Some(blocker) => {
            format!("its stop hangs for {hangs}, and is not repeated by force: {}", blocker.why)
        }
        None => format!(
            "its stop hangs for {hangs}, and is repeated by force every {}, without waiting for its operating system. If that \
             does not help, the host is faulty: ask AWS, or replace the instance with `arbiterctl gateway replace`",
            HumanMs(limit_ms)
        ),
    };
    plan.alarms.push(Alarm::new(Code::RemediationHeld, &slot.gateway, why));
}

/// The policy no longer has the instance, so its state is not read. The cluster has stopped it, so it is started all the same.
fn finish_dropped(situation: &Situation<'_>, slot: &RestartLock, gateway: &Gateway, plan: &mut Plan) {
    let limits = &situation.state.policy.remediation;
    let waited_ms = situation.now.since_ms(slot.stop.1);
    let did_not_happen = slot.stop_end.is_some_and(|(end, _)| end == StopEnd::DidNotHappen);
    if slot.start_acked.is_some() {
        if unanswered_grace_ms(situation, slot) == 0 {
            plan.close = Some((slot.gateway.clone(), RestartEnding::Healthy));
        }
    } else if slot.start.is_some() && waited_ms >= limits.start_owed_for_ms {
        // It can't be started. Most likely it was terminated when it left the policy.
        plan.close = Some((slot.gateway.clone(), RestartEnding::Gone));
    } else if did_not_happen || waited_ms >= limits.force_stop_after_ms {
        start(situation, gateway, vec!["it is no longer in the policy".to_owned()], plan);
    }
}

/// How much longer the slot stays open, because a stop without an answer may still take effect.
fn unanswered_grace_ms(situation: &Situation<'_>, slot: &RestartLock) -> u64 {
    let grace_ms = situation.state.policy.remediation.force_stop_after_ms;
    slot.unanswered.map_or(0, |ended| grace_ms.saturating_sub(situation.now.since_ms(ended)))
}

/// Probes see the gateway up. They do so for a while after its stop, too, and a stop without an answer may have taken effect at its last
/// moment. So if EC2 shows the instance, a read from after that moment must show that it runs.
fn closes_as_healthy(
    situation: &Situation<'_>,
    slot: &RestartLock,
    facts: Option<&InstanceFacts>,
) -> Option<(GatewayId, RestartEnding)> {
    let shown_after_ms =
        situation.state.policy.remediation.force_stop_after_ms.saturating_add(READ_STALENESS_MS);
    let is_sure = slot.unanswered.zip(facts).is_none_or(|(ended, facts)| {
        facts.state == InstanceState::Running
            && situation.now.since_ms(ended) >= shown_after_ms.saturating_add(facts.age_ms)
    });
    is_sure.then(|| (slot.gateway.clone(), RestartEnding::Healthy))
}

/// The instance was stopped and not started yet: decides what to do next, by its state and the outcome of the stop.
fn await_stop(
    situation: &Situation<'_>,
    slot: &RestartLock,
    gateway: &Gateway,
    (end, ended): (StopEnd, LogMs),
    facts: Option<&InstanceFacts>,
    plan: &mut Plan,
) {
    let limit_ms = situation.state.policy.remediation.force_stop_after_ms;
    let over = situation.now.since_ms(ended) >= limit_ms;
    let runs = facts.is_some_and(|facts| facts.state == InstanceState::Running);
    let up = plan.gateways.get(&gateway.id).is_some_and(|judgement| judgement.verdict == Verdict::Up);
    // The gateway is healthy, so no start is needed, which the role may not permit.
    let enough = runs && up && over && unanswered_grace_ms(situation, slot) == 0;
    if enough && !planted(Bug::RefusedStopHolds) {
        plan.close = closes_as_healthy(situation, slot, facts);
        return;
    }
    let mut start = |why: &str| start(situation, gateway, vec![why.to_owned()], plan);
    match (facts.map(|facts| facts.state), end) {
        (Some(InstanceState::Stopped), _) => start("this cluster has stopped it"),
        // A start of a running instance has no effect, and lets the slot end.
        (Some(InstanceState::Running) | None, StopEnd::DidNotHappen) => start("the stop did not happen"),
        (Some(InstanceState::Running), StopEnd::Unanswered) if over => {
            start("the stop got no answer, and did not happen");
        }
        // The stop was acknowledged, but had no effect, or somebody else has started the instance.
        (Some(InstanceState::Running), StopEnd::Acknowledged) if over => {
            start("it runs although it was stopped")
        }
        // EC2 does not show the instance. It refuses the start of one that has not stopped yet, and the start is repeated.
        (None, _)
            if reads_fail(situation) && situation.now.since_ms(ended) >= STOPPED_WITHIN_MS.min(limit_ms) =>
        {
            start("this cluster has stopped it, and EC2 does not show its state");
        }
        (Some(InstanceState::Stopping), _) if situation.now.since_ms(slot.stop.1) >= limit_ms => {
            force(situation, slot, gateway, plan);
        }
        _ => {}
    }
}

/// Whether this process has run for so long that it would have read the provider.
fn reads_fail(situation: &Situation<'_>) -> bool {
    situation.evidence.listening_ms > situation.state.policy.timing.observation_stale_after_ms()
}

/// Repeats a stop that hangs by force, unless the gateway can be seen, or an operator has paused the cluster or drained it.
fn force(situation: &Situation<'_>, slot: &RestartLock, gateway: &Gateway, plan: &mut Plan) {
    let state = situation.state;
    let waited = HumanMs(situation.now.since_ms(slot.stop.1));
    let forbidden = !state.policy.remediation.enabled || !gateway.remediate;
    let seen = verdict::can_be_seen(&state.policy, situation.evidence, gateway);
    let halted = state.halted(situation.now).is_some();
    let held = stop_guards(state, &gateway.id, &gateway.instance, Cause::ForceStop, situation.now).is_err();
    if !(forbidden || seen || halted || held) {
        let reasons = vec![format!("the stop hangs for {waited}")];
        plan.actions.push(stop(gateway, true, Cause::ForceStop, reasons));
    }
}

/// The instance was started. The slot closes when the gateway is healthy, or as failed when no attempts are left.
fn await_health(
    situation: &Situation<'_>,
    slot: &RestartLock,
    gateway: &Gateway,
    acked: LogMs,
    plan: &mut Plan,
) {
    let state = situation.state;
    if unanswered_grace_ms(situation, slot) > 0 {
        return;
    }
    let Some(judgement) = plan.gateways.get(&gateway.id).cloned() else { return };
    let facts = verdict::fresh_instance(&state.policy, situation.evidence, gateway);
    if judgement.verdict == Verdict::Up {
        plan.close = closes_as_healthy(situation, slot, facts);
        return;
    }
    let Some(facts) = facts else {
        // The start may have come before the end of the stop.
        if reads_fail(situation) && situation.now.since_ms(acked) >= state.policy.remediation.boot_grace_ms {
            let why = "it has not come up since its start, and EC2 does not show its state";
            start(situation, gateway, vec![why.to_owned()], plan);
        }
        return;
    };
    if facts.state == InstanceState::Stopped && shown_since_start(situation, gateway, facts) {
        // Somebody has stopped it again, or EC2 could not start it.
        start(situation, gateway, vec!["it is stopped again".to_owned()], plan);
        return;
    }
    let limits = &state.policy.remediation;
    let waited_ms = situation.now.since_ms(acked.max(slot.stop.1));
    if facts.state == InstanceState::Stopping
        && shown_since_start(situation, gateway, facts)
        && waited_ms >= limits.force_stop_after_ms
    {
        // Another stop hangs: an earlier one of the cluster, or somebody else's.
        force(situation, slot, gateway, plan);
        return;
    }
    if situation.now.since_ms(acked) < limits.boot_grace_ms || facts.state != InstanceState::Running {
        return;
    }
    let why = blocker(situation, gateway, facts, plan);
    let held = |why: &str| Alarm::new(Code::RemediationHeld, &gateway.id, why);
    if state.gives_up(slot, situation.now) || unfit(facts).is_some() {
        let why = why.unwrap_or_default();
        plan.alarms.push(held(&format!("restarts did not help, and there is no further attempt: {why}")));
        plan.close = Some((slot.gateway.clone(), RestartEnding::Failed));
    } else if let Some(why) = why {
        plan.alarms.push(held(&why));
    } else if judgement.verdict == Verdict::Down && judgement.for_ms >= limits.remediate_after_ms {
        plan.actions.push(stop(gateway, false, Cause::Remediate, judgement.reasons));
    }
}

fn stage(slot: &RestartLock) -> &'static str {
    match (slot.stop_end, slot.start, slot.start_acked) {
        (None, ..) => "the stop is under way",
        (Some((StopEnd::Unanswered, _)), None, _) => "the stop got no answer, and may still happen",
        (Some(_), None, _) => "waiting until it has stopped",
        (Some(_), Some(_), None) => "the start is under way",
        (Some(_), Some(_), Some(_)) => "started, waiting until it is healthy",
    }
}
