//! The stop of a gateway, and what forbids it. Remediation and requested restarts share this.

use super::{Plan, PlannedAction, Situation};
use crate::command::{Action, Cause};
use crate::evidence::{InstanceFacts, InstanceState};
use crate::ids::{NodeId, RouteId};
use crate::majority::majority_of;
use crate::planted::{Bug, planted};
use crate::policy::{Gateway, Policy, Route};
use crate::time::HumanMs;
use crate::verdict;

/// Nodes whose silence began within this time may have failed together with their zone: a zone fails within minutes.
const ZONE_FAILS_WITHIN_MS: u64 = 300_000;

/// A gateway that was silent for this long is stopped and started although its zone may have failed. It is of no use as it is, and the
/// start is repeated until the zone works again.
const ZONE_HOLDS_MS: u64 = 900_000;

/// Stops and starts come after all routes.
pub(super) const IMPORTANCE: u32 = u32::MAX;

/// Why a stop could leave no working gateway: no other one runs, or the whole zone may have failed.
pub(super) fn no_other_gateway(situation: &Situation<'_>, gateway: &Gateway) -> Option<String> {
    let policy = &situation.state.policy;
    let mut others = policy.gateways.iter().filter(|other| other.id != gateway.id).peekable();
    let alone = others.peek().is_none();
    let runs = |other: &Gateway| {
        let facts = verdict::fresh_instance(policy, situation.evidence, other);
        facts.is_some_and(|facts| facts.state == InstanceState::Running)
    };
    if !alone && !others.any(runs) {
        return Some("no other gateway is running".to_owned());
    }
    let silent_ms = |node: NodeId| match verdict::freshness(policy, situation.evidence, node) {
        verdict::Freshness::Fresh => None,
        verdict::Freshness::Stale { for_ms } => Some(for_ms),
        verdict::Freshness::NotYet => Some(0),
    };
    let gateway_ms = silent_ms(gateway.node).unwrap_or(0);
    let failed_with_it = |node: &&crate::policy::NodePolicy| {
        let same = node.zone == gateway.zone && node.id != gateway.node;
        let silent_ms = silent_ms(node.id).filter(|_| same);
        silent_ms.is_some_and(|ms| zone_may_have_failed(ms, gateway_ms))
    };
    let node = policy.nodes.iter().find(failed_with_it)?;
    Some(format!("{} in the same zone is silent too: the whole zone may have failed", node.name))
}

/// Whether a node's silence may have the same cause as that of a gateway in its zone.
const fn zone_may_have_failed(node_ms: u64, gateway_ms: u64) -> bool {
    node_ms < gateway_ms.saturating_add(ZONE_FAILS_WITHIN_MS) && gateway_ms < ZONE_HOLDS_MS
}

/// Why the stop of a gateway would leave the cluster without a majority, which must start it again.
pub(super) fn costs_majority(situation: &Situation<'_>, gateway: &Gateway) -> Option<String> {
    let (state, evidence) = (situation.state, situation.evidence);
    let helps = |voter: &NodeId| {
        verdict::freshness(&state.policy, evidence, *voter) == verdict::Freshness::Fresh
            && !evidence.behind.contains(voter)
    };
    let others = evidence.voters.iter().copied().filter(|voter| *voter != gateway.node);
    let (working, missing): (Vec<NodeId>, Vec<NodeId>) = others.partition(helps);
    let enough = working.len() >= majority_of(evidence.voters.len()) || planted(Bug::MajoritySpent);
    if enough {
        return None;
    }
    let names: Vec<_> = missing.into_iter().map(|voter| state.policy.node_name(voter)).collect();
    Some(format!(
        "without it, the cluster has no majority, and nobody could start it again: {} must come back first",
        names.join(" and ")
    ))
}

/// Why a machine is left to another cluster: that owns a route through it, or may have a node on it.
pub(super) fn serves_other_owner(situation: &Situation<'_>, machine: &Gateway) -> Option<String> {
    let policy = &situation.state.policy;
    let may_use_it = |route: &RouteId| {
        let mut paths = policy.route(route).into_iter().flat_map(|route| &route.paths);
        policy.is_witness(machine.node) || paths.any(|path| policy.node_of_path(path) == Some(machine.node))
    };

    let (route, owner) = situation.evidence.yielded.iter().find(|(route, _)| may_use_it(route))?;
    Some(format!("cluster {owner} has claimed {route}, and may need it"))
}

/// Why a silent gateway may be alive, and in use by somebody who reaches it. One route is enough: a recovered survivor answers only after
/// its first wait, and then gives up for a while.
pub(super) fn contested(situation: &Situation<'_>, gateway: &Gateway, down_ms: u64) -> Option<String> {
    let state = situation.state;
    if planted(Bug::ContestedStopped) {
        return None;
    }

    let recorded = state.instances.get(&gateway.instance).and_then(|record| record.contested);
    // Before a stop can be due, an outdated read just after the failover would raise a false alarm.
    let may_be_due = down_ms >= state.policy.remediation.remediate_after_ms / 2;
    let routes = if may_be_due { &state.policy.routes[..] } else { &[] };
    let seen = routes.iter().filter_map(|route| diverted_for_ms(situation, route, gateway));
    let ago_ms = seen.chain(recorded.map(|at| situation.now.since_ms(at))).min()?;

    let left_ms = state.policy.timing.contested_for_ms().saturating_sub(ago_ms);
    (left_ms > 0).then(|| {
        format!(
            "somebody else points routes at it, perhaps a second cluster that reaches it. If that ends, it is restarted in {}",
            HumanMs(left_ms)
        )
    })
}

/// For how long a route has pointed at a gateway against its assignment, if that began after the gateway fell silent.
fn diverted_for_ms(situation: &Situation<'_>, route: &Route, gateway: &Gateway) -> Option<u64> {
    let Situation { state, evidence, .. } = *situation;
    let verdict::Freshness::Stale { for_ms: silent_ms } =
        verdict::freshness(&state.policy, evidence, gateway.node)
    else {
        return None;
    };

    let assignment = state.assignments.get(&route.id)?;
    let facts = evidence.routes.get(&route.id)?;
    let found = state.policy.path_by_target(route, facts.target.as_ref()?)?;
    let is_foreign = assignment.is_acknowledged() && found.target != assignment.target;
    let is_here = found.gateway.as_ref() == Some(&gateway.id);
    (is_foreign && is_here && facts.target_for_ms <= silent_ms).then_some(facts.target_for_ms)
}

/// Why a gateway that no node reaches may still deliver the site's replies, which a stop would end: no host is seen to send them through
/// another path, and EC2 finds nothing wrong. The users can't tell, because only that gateway would see their replies.
pub(super) fn may_deliver_replies(
    situation: &Situation<'_>,
    gateway: &Gateway,
    facts: &InstanceFacts,
    plan: &Plan,
) -> Option<String> {
    let state = situation.state;
    let is_at_home_here = |route: &&Route| {
        let home = route.paths.first().and_then(|home| state.policy.path(home));
        home.is_some_and(|home| home.gateway.as_ref() == Some(&gateway.id))
    };
    let has_left_its_replies = |route: &&Route| {
        let used = state.assignments.get(&route.id).and_then(|assignment| plan.paths.get(&assignment.path));
        let replies = used.and_then(|path| path.assessed.replies(&route.id));
        plan.groups.is_untold(&route.id) && replies.is_some_and(|replies| !replies.reach_users())
    };

    let route = state.policy.routes.iter().filter(is_at_home_here).find(has_left_its_replies)?;
    (!facts.impaired).then(|| {
        format!(
            "it may only be cut off, and still deliver the replies of {}. It is restarted when EC2 reports it as impaired, or by \
             `arbiterctl gateway restart`",
            route.id
        )
    })
}

/// Why a gateway that EC2 has started gets more time.
pub(super) fn still_boots(facts: &InstanceFacts) -> Option<String> {
    facts.initializing.then(|| "it still boots: EC2's status checks have not ended".to_owned())
}

/// Why this instance could not be stopped and started, or would not work afterwards.
pub(super) fn unfit(facts: &InstanceFacts) -> Option<String> {
    if !facts.keeps_address {
        let why = "its public address is no Elastic IP: a stop would change it, and the tunnel would never come back. To \
                   solve this, associate one, or restart the gateway by hand";
        return Some(why.to_owned());
    }
    if let Some(why) = &facts.restart_refused {
        return Some(format!("it could not be stopped and started again: {why}"));
    }
    let group = facts.auto_scaling_group.as_ref()?;
    Some(format!(
        "it belongs to the Auto Scaling group `{group}`, which terminates stopped instances: detach it from the group, or \
         let the group replace it"
    ))
}

pub(super) fn stop(gateway: &Gateway, force: bool, cause: Cause, reasons: Vec<String>) -> PlannedAction {
    let action = Action::Stop { gateway: gateway.id.clone(), instance: gateway.instance.clone(), force };
    PlannedAction { action, cause, reasons, importance: IMPORTANCE }
}

/// Why no gateway may be stopped, if another one is off that the cluster may have stopped. After a recovery, no slot says so.
pub(super) fn owes_start(situation: &Situation<'_>, gateway: &Gateway) -> Option<String> {
    let state = situation.state;
    let is_off = |other: &Gateway| {
        let facts = verdict::fresh_instance(&state.policy, situation.evidence, other);
        facts.is_some_and(|it| matches!(it.state, InstanceState::Stopping | InstanceState::Stopped))
    };

    let mut others = state.policy.machines().filter(|other| other.id != gateway.id && state.slot.is_none());
    let owed = others.find(|other| is_off(other) && state.start_is_owed(&other.instance, situation.now))?;
    Some(format!("{} must be started first: this cluster may have stopped it", owed.id))
}

/// The setting by which the policy forbids the restart of a gateway.
pub(super) fn why_forbidden(policy: &Policy, gateway: &Gateway) -> Option<String> {
    let needs = match (policy.remediation.enabled, gateway.remediate) {
        (true, true) => return None,
        (false, _) => "`enabled = true` in `[remediation]`",
        (true, false) => "`remediate = true` for this host",
    };
    Some(format!("the policy forbids it without {needs}"))
}
