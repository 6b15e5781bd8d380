//! The conditions for stopping or starting an instance, and for closing the slot.

use super::observed::{Observed, require};
use super::{contested, restart};
use crate::command::{Cause, RestartEnding};
use crate::evidence::{Evidence, FAILED_STARTS, InstanceFacts, InstanceState, SCHEDULED_STOP};
use crate::ids::{GatewayId, InstanceId, NodeId};
use crate::planted::{Bug, planted};
use crate::policy::Gateway;
use crate::state::{ClusterState, RestartLock, StopEnd};
use crate::time::LogMs;

pub(super) struct Stop<'a> {
    pub gateway: &'a GatewayId,
    pub instance: &'a InstanceId,
    pub force: bool,
    pub cause: Cause,
}

pub(super) fn check_stop(
    state: &ClusterState,
    evidence: &Evidence,
    stop: &Stop<'_>,
    now: LogMs,
) -> Result<(), String> {
    let Stop { gateway: id, instance, force, cause } = *stop;
    let observed = Observed::new(state, evidence);
    let gateway = state.policy.machine(id).ok_or_else(|| format!("gateway {id} is not of the policy"))?;
    require(gateway.instance == *instance, || format!("the instance of {id} is {}", gateway.instance))?;
    require(state.policy.remediation.enabled && gateway.remediate, || {
        format!("{id} may not be stopped by policy")
    })?;
    // Only a restart that an operator has requested may stop a gateway that can be seen.
    if cause == Cause::OperatorRestart {
        restart::is_requested(state, gateway, now)?;
    } else {
        require(!observed.can_be_seen(gateway), || format!("{id} is not Down: it can be seen"))?;
    }
    let facts = observed.provider(gateway).ok_or("the provider has not been asked lately")?;
    match cause {
        Cause::ForceStop => {
            require(facts.state == InstanceState::Stopping, || format!("the provider says {}", facts.state))?;
            return check_force(state, instance, force, now);
        }
        Cause::Remediate | Cause::OperatorRestart => {}
        _ => return Err(format!("{cause} is no cause to stop an instance")),
    }
    require(!force, || "a first stop is not forced".to_owned())?;
    if cause == Cause::Remediate {
        let after_ms = state.policy.remediation.remediate_after_ms;
        let after_ms = if facts.impaired { after_ms / 2 } else { after_ms };
        let its_own_ms = state.instances.get(instance).map_or(u64::MAX, |record| record.answerable_ms(now));
        require(observed.gateway_is_down(gateway, after_ms) && its_own_ms >= after_ms, || {
            format!("{id} has not been Down for {after_ms} ms")
        })?;
    }
    require(facts.state == InstanceState::Running, || format!("the provider says {}", facts.state))?;
    require(facts.keeps_address, || "it has no Elastic IP: its address would change".to_owned())?;
    if let Some(why) = &facts.restart_refused {
        return Err(format!("it could not be started again: {why}"));
    }
    if let Some(group) = &facts.auto_scaling_group {
        return Err(format!("it belongs to the Auto Scaling group {group}: a stop would get it terminated"));
    }
    require(!facts.initializing, || "it still boots".to_owned())?;
    another_gateway_runs(state, &observed, gateway)?;
    zone_is_heard(state, &observed, gateway)?;
    majority_remains(&observed, gateway)?;
    if cause == Cause::OperatorRestart {
        return restart::routes_keep_working(state, &observed, gateway);
    }
    contested::is_uncontested(state, evidence, gateway, now)?;
    routes_have_moved(state, &observed, gateway)
}

fn check_force(state: &ClusterState, instance: &InstanceId, force: bool, now: LogMs) -> Result<(), String> {
    require(force, || "a repeated stop is forced".to_owned())?;
    let slot = state.slot.as_ref().filter(|slot| slot.instance == *instance).ok_or("its slot is not open")?;
    let waited_ms = now.since_ms(slot.stop.1);
    let after_ms = state.policy.remediation.force_stop_after_ms;
    require(waited_ms >= after_ms, || format!("the stop has had {waited_ms} of {after_ms} ms"))?;
    let started = slot.start_acked.filter(|acked| now.since_ms(*acked) < after_ms);
    require(started.is_none(), || format!("it was started less than {after_ms} ms ago"))
}

fn another_gateway_runs(
    state: &ClusterState,
    observed: &Observed<'_>,
    gateway: &Gateway,
) -> Result<(), String> {
    let mut others = state.policy.gateways.iter().filter(|other| other.id != gateway.id).peekable();
    let alone = others.peek().is_none();
    let runs =
        |other: &Gateway| observed.provider(other).is_some_and(|facts| facts.state == InstanceState::Running);
    require(alone || others.any(runs), || "no other gateway is running".to_owned())
}

/// The voters that remain must be able to commit the start of the gateway.
fn majority_remains(observed: &Observed<'_>, gateway: &Gateway) -> Result<(), String> {
    let evidence = observed.evidence;
    let remains = |voter: &&NodeId| {
        **voter != gateway.node && observed.hears(**voter) && !evidence.behind.contains(*voter)
    };
    let enough = evidence.voters.iter().filter(remains).count() * 2 > evidence.voters.len();
    let enough = enough || planted(Bug::MajoritySpent);
    require(enough, || "no majority would remain to start it again".to_owned())
}

/// Nodes of one zone that fall silent within this time may have failed with it.
const TOGETHER_MS: u64 = 300_000;

/// After this time, a failed zone no longer prevents the restart of its gateway.
const ZONE_EXCUSES_MS: u64 = 900_000;

fn zone_is_heard(state: &ClusterState, observed: &Observed<'_>, gateway: &Gateway) -> Result<(), String> {
    let gateway_ms = observed.silence_ms(gateway.node).unwrap_or(0);
    let apart = |node: NodeId| {
        let before_ms = observed.silence_ms(node).unwrap_or(0).saturating_sub(gateway_ms);
        before_ms >= TOGETHER_MS || gateway_ms >= ZONE_EXCUSES_MS
    };
    let gone_too = |node: &&crate::policy::NodePolicy| {
        node.zone == gateway.zone && node.id != gateway.node && !observed.hears(node.id) && !apart(node.id)
    };
    state.policy.nodes.iter().find(gone_too).map_or(Ok(()), |node| {
        Err(format!("{} of the same zone is silent as well: the zone may be gone", node.name))
    })
}

fn routes_have_moved(state: &ClusterState, observed: &Observed<'_>, gateway: &Gateway) -> Result<(), String> {
    for (id, assignment) in &state.assignments {
        let policy = &state.policy;
        let (Some(route), Some(path)) = (policy.route(id), policy.path(&assignment.path)) else { continue };
        if path.gateway.as_ref() != Some(&gateway.id) {
            continue;
        }
        let better = route
            .paths
            .iter()
            .filter_map(|id| policy.path(id))
            .find(|other| other.gateway.as_ref() != Some(&gateway.id) && !observed.path_is_down(other));
        if let Some(better) = better {
            return Err(format!("route {id} is still on it and could go to {}", better.id));
        }
    }
    Ok(())
}

pub(super) fn check_start(
    state: &ClusterState,
    evidence: &Evidence,
    id: &GatewayId,
    instance: &InstanceId,
) -> Result<(), String> {
    if let Some(slot) = state.slot.as_ref().filter(|slot| slot.instance == *instance) {
        let settled = slot.stop_end.is_some() || planted(Bug::StartBeforeStopSettled);
        return require(settled, || "its stop is not settled".to_owned());
    }
    let gateway = state.policy.machine(id).ok_or_else(|| format!("gateway {id} is not of the policy"))?;
    let observed = Observed::new(state, evidence);
    let stopped = observed.provider(gateway).is_some_and(|facts| facts.state == InstanceState::Stopped);
    require(stopped, || "it was not found stopped".to_owned())
}

/// Whether AWS has stopped the instance for a scheduled event, or a start by the cluster has failed, and the policy allows
/// to start it.
pub(super) fn no_person_stopped(
    state: &ClusterState,
    evidence: &Evidence,
    id: &GatewayId,
    instance: &InstanceId,
    now: LogMs,
) -> bool {
    let limits = &state.policy.remediation;
    let Some(gateway) = state.policy.machine(id).filter(|gateway| gateway.instance == *instance) else {
        return false;
    };
    let facts = Observed::new(state, evidence).provider(gateway);
    let stopped = facts.filter(|facts| facts.state == InstanceState::Stopped);
    let Some(reason) = stopped.and_then(|facts| facts.state_reason.as_ref()) else { return false };
    let started = state.instances.get(instance).and_then(|record| record.last_start);
    let failed = started.is_some_and(|at| now.since_ms(at) < limits.start_owed_for_ms)
        && FAILED_STARTS.contains(&reason.code.as_str());
    let allowed = limits.enabled && gateway.remediate;
    allowed && (failed || reason.code == SCHEDULED_STOP)
}

pub(super) fn check_close(
    state: &ClusterState,
    slot: &RestartLock,
    ending: RestartEnding,
    evidence: &Evidence,
) -> Result<(), String> {
    let observed = Observed::new(state, evidence);
    let resource = crate::ids::ResourceId::Instance(slot.instance.clone());
    if let Some((id, _)) = state.unsettled_on(&resource).next() {
        return Err(format!("intent {id} on it is unsettled"));
    }
    let gateway = state.policy.machine(&slot.gateway).filter(|gateway| gateway.instance == slot.instance);
    let facts = gateway.and_then(|gateway| observed.provider(gateway));
    let limits = &state.policy.remediation;
    let acked = slot.start_acked.ok_or("no start was acknowledged since its last stop");
    if ending != RestartEnding::Gone
        && !planted(Bug::NoAnswerGraceIgnored)
        && let Some(ended) = slot.unanswered
    {
        let waited_ms = state.log_now().since_ms(ended);
        require(waited_ms >= limits.force_stop_after_ms, || {
            format!("its unanswered stop may still land: {waited_ms} ms have passed")
        })?;
    }
    match ending {
        RestartEnding::NotStopped => {
            let missed = slot.stop_end.is_some_and(|(end, _)| end == StopEnd::DidNotHappen);
            let missed = missed || planted(Bug::MissedStopAssumed);
            require(missed && slot.start.is_none(), || "it may have been stopped".to_owned())
        }
        RestartEnding::Gone => {
            let gone = facts.is_some_and(|facts| observed.is_gone(facts));
            let waited_ms = state.log_now().since_ms(slot.stop.1);
            let forsaken = gateway.is_none() && slot.start.is_some() && waited_ms >= limits.start_owed_for_ms;
            require(gone || forsaken, || "the provider does not say that it is gone".to_owned())
        }
        RestartEnding::Healthy => {
            let by_others = runs_without_our_start(state, slot, facts);
            if !by_others && !planted(Bug::SlotClosedUnstarted) {
                acked?;
            }
            let Some(gateway) = gateway else { return Ok(()) };
            let seen = observed.gateway_is_up(gateway) || planted(Bug::SlotClosedUnseen);
            require(seen, || format!("{} is not seen up", gateway.id))
        }
        RestartEnding::Failed => {
            let acked = acked?;
            let waited_ms = state.log_now().since_ms(acked);
            let grace_ms = limits.boot_grace_ms;
            require(waited_ms >= grace_ms, || format!("it has had {waited_ms} of {grace_ms} ms to boot"))?;
            let running = facts.is_some_and(|facts| facts.state == InstanceState::Running);
            require(gateway.is_none() || running, || {
                "the provider does not say that it is running".to_owned()
            })?;
            let unfit = facts.is_some_and(|facts| {
                !facts.keeps_address || facts.auto_scaling_group.is_some() || facts.restart_refused.is_some()
            });
            let over = unfit || state.gives_up(slot, state.log_now());
            require(over, || "it has attempts left".to_owned())
        }
    }
}

/// Whether the instance runs although no start of the cluster was acknowledged: its stop had no effect, or somebody
/// else started it. While a stop may still take effect, a running instance proves nothing.
fn runs_without_our_start(state: &ClusterState, slot: &RestartLock, facts: Option<&InstanceFacts>) -> bool {
    let grace_ms = state.policy.remediation.force_stop_after_ms;
    let over = |(_, ended): (StopEnd, LogMs)| state.log_now().since_ms(ended) >= grace_ms;
    slot.stop_end.is_some_and(over) && facts.is_some_and(|facts| facts.state == InstanceState::Running)
}
