//! The steps of planning, in their order.

use super::alarms::standing_alarms;
use super::{Plan, Situation, blocker, faults, following, remediate, repairs, routes, trials};
use crate::address;
use crate::assessment::assess;
use crate::command::{Action, Cause};
use crate::follow;
use crate::ids::{IntentId, RouteId};
use crate::policy::{Policy, Route};
use crate::return_path::Sites;
use crate::select::{Groups, withheld};
use crate::verdict;
use std::collections::BTreeSet;

pub fn plan(situation: &Situation<'_>) -> Plan {
    let policy = &*situation.state.policy;
    let follow = follow::news(situation.state, situation.evidence.followed.as_ref());
    let mut plan = Plan { settle: settle(situation), follow, ..Plan::default() };
    for gateway in policy.machines() {
        let judgement = verdict::gateway(policy, situation.evidence, gateway);
        plan.gateways.insert(gateway.id.clone(), judgement);
    }
    for path in &policy.paths {
        let own = verdict::path(policy, situation.evidence, path);
        let of_kernel = verdict::dropped_by_kernel(policy, situation.evidence, path)
            .filter(|it| it.viability < own.viability);
        let revoked = verdict::revoked(situation.state, path);
        plan.paths.insert(path.id.clone(), revoked.or(of_kernel).unwrap_or(own));
    }
    address::judge(situation.state, situation.evidence, situation.now, &mut plan.paths);
    let sites = Sites::of(policy, situation.evidence);
    assess(&mut plan.paths, situation.state, situation.evidence, &sites, situation.now);
    repairs::describe(situation, &mut plan);
    plan.groups = Groups::of(situation.state, situation.evidence, &plan.paths, &sites);
    plan.groups.withheld = withheld(situation, &plan.paths);
    faults::alarms(situation, &mut plan);
    trials::plan(situation, &mut plan);
    let mut order: Vec<_> = policy.routes.iter().collect();
    // An address has the importance 0. It comes before its routes, because they look at its plan.
    order.sort_by_key(|route| (route.importance, route.is_in_table(), &route.id));
    for route in order {
        routes::plan(situation, route, &mut plan);
    }
    remediate::plan(situation, &mut plan);
    following::alarms(situation, &mut plan);
    standing_alarms(situation, policy, &mut plan);
    blocker::correct_remedies(situation, &mut plan.alarms);
    order_actions(policy, &mut plan);
    plan.alarms.sort_by(|a, b| (b.code.urgency(), a).cmp(&(a.code.urgency(), b)));
    plan
}

/// EC2 takes few calls a second. So routes whose traffic flows come last, and a call that has failed before waits for those that are new.
fn order_actions(policy: &Policy, plan: &mut Plan) {
    if plan.actions.len() < 2 {
        return;
    }
    let flows = |route: &&Route| {
        let seen = plan.routes.get(&route.id).and_then(|view| view.observed.as_ref());
        let path = seen.and_then(|seen| policy.path_by_target(route, seen));
        // Routes wait for their address.
        route.is_in_table() && path.is_some_and(|path| plan.is_up(&path.id))
    };
    let flowing: BTreeSet<&RouteId> = policy.routes.iter().filter(flows).map(|route| &route.id).collect();
    plan.actions.sort_by_cached_key(|planned| {
        let can_wait = matches!(&planned.action, Action::SetRoute { route, .. } if flowing.contains(route));
        (can_wait, planned.importance, planned.cause == Cause::Reissue)
    });
}

/// Unsettled intents of older epochs that this process has known of for longer than W.
fn settle(situation: &Situation<'_>) -> Vec<IntentId> {
    let state = situation.state;
    let wait_ms = state.policy.timing.takeover_wait_ms();
    let over = |(id, doubt): &(&IntentId, &crate::state::Unsettled)| {
        let known_ms = situation.known_for_ms.get(*id).copied().unwrap_or(0);
        id.epoch < state.tenure.epoch && known_ms > doubt.wait_ms.max(wait_ms)
    };
    state.unsettled.iter().filter(over).map(|(id, _)| *id).collect()
}
