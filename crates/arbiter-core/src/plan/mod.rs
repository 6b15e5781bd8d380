//! The planner. From the policy, the replicated state and the evidence it computes what to do, and why.
//!
//! It is a pure function: the same situation gives the same plan on every node, so a follower can explain what its leader does.
//! The planner only proposes. `apply` decides on every node, by the guards in [`crate::state`] and by [`crate::check`].

mod choose;
mod following;
mod hindrance;
mod next;
mod preview;
mod remediate;
mod restart;
mod routes;
mod starts;
mod with_address;

#[cfg(test)]
mod tests;

pub use choose::Choice;
pub use hindrance::{Act, Hindrance, Lack};
pub use next::{by_hand, next};
pub use preview::{Preview, Step, objection, preview};
pub use restart::Readiness;

use crate::address;
use crate::command::{Action, Cause, Mode, SlotEnding};
use crate::evidence::{Evidence, ScheduledEvent, Verdict};
use crate::follow::{self, Preference};
use crate::health::{Alarm, Code};
use crate::ids::{GatewayId, IntentId, LogIndex, NodeId, PathId, ResourceId, RouteId};
use crate::majority::majority_of;
use crate::policy::{Gateway, Policy, Route, Target};
use crate::state::ClusterState;
use crate::time::{HumanMs, LogMs};
use crate::verdict::{self, Judgement, Prospect};
use std::collections::{BTreeMap, BTreeSet};

/// A drain without an end raises an alarm after an hour. An upgrade or a new kernel takes less.
const DRAIN_LASTS_MS: u64 = 3_600_000;

/// What to do about a dead gateway on premises: only instances of EC2 are stopped and started.
const REPAIR_HOST: &str = "repair its host: gateways on premises are not restarted automatically";

/// Everything that a plan depends on.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The newest replicated state that this node has applied.
    pub state: &'a ClusterState,
    pub evidence: &'a Evidence,
    /// Log time. Only the leader knows it exactly.
    pub now: LogMs,
    /// Resources for which this process has a proposal or a call under way.
    pub in_flight: &'a BTreeSet<ResourceId>,
    /// How long this process has known of each unsettled intent.
    pub known_for_ms: &'a BTreeMap<IntentId, u64>,
    /// Routes that must be read before they are changed, because a call of an earlier leader was settled without its outcome.
    pub must_read: &'a BTreeSet<RouteId>,
    /// What keeps the cluster from carrying out the plan. Only texts depend on it, and whether a planned move of an address begins.
    pub lack: Lack,
    /// The route tables that [`Lack::Moves`] is about. `None` if it may be about all.
    pub denied_tables: Option<&'a BTreeSet<String>>,
}

/// A call that the plan proposes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedAction {
    pub action: Action,
    /// The rule that led to it.
    pub cause: Cause,
    /// The evidence, for people: which node reports what.
    pub reasons: Vec<String>,
    /// Actions with a lower number come first.
    pub importance: u32,
}

/// A route whose assignment becomes the path that it is observed on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adoption {
    pub route: RouteId,
    pub path: PathId,
    pub reason: String,
}

/// The state of one route, for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteView {
    /// The committed path.
    pub committed: Option<PathId>,
    /// The path that the planner wants for it now.
    pub desired: Option<PathId>,
    /// Where it points, as the provider last showed it.
    pub observed: Option<Target>,
    /// The age of that read.
    pub observed_age_ms: Option<u64>,
    /// Why it is on this path, and not on another one.
    pub why: Vec<String>,
}

/// The result of planning.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// Calls: first those that bring traffic back, and of these the most important first.
    pub actions: Vec<PlannedAction>,
    pub adoptions: Vec<Adoption>,
    /// Addresses whose move has succeeded, each with the entry of its assignment.
    pub proved: Vec<(RouteId, LogIndex)>,
    /// Intents of older epochs whose settling time is over.
    pub settle: Vec<IntentId>,
    /// Assignments of the followed cluster that are not in the state yet.
    pub follow: Vec<(RouteId, Preference)>,
    /// The slot to close, and how it ended.
    pub close: Option<(GatewayId, SlotEnding)>,
    /// The status of the restart that an operator has requested.
    pub restart: Option<Readiness>,
    /// Routes that do not point where they are assigned, with the observed target.
    pub drift: BTreeMap<RouteId, Option<Target>>,
    pub routes: BTreeMap<RouteId, RouteView>,
    pub gateways: BTreeMap<GatewayId, Judgement>,
    pub paths: BTreeMap<PathId, Judgement>,
    pub alarms: Vec<Alarm>,
}

impl Plan {
    /// Why an address has not made the move that an operator has asked for.
    fn why_it_stays(&self, address: &RouteId) -> Option<&str> {
        let is_it = |alarm: &&Alarm| alarm.code == Code::AddressStays && alarm.subject == address.as_str();
        self.alarms.iter().find(is_it).map(|alarm| alarm.detail.as_str())
    }

    fn path_verdict(&self, path: &PathId) -> Option<Verdict> {
        self.paths.get(path).map(|judgement| judgement.verdict)
    }

    fn is_up(&self, path: &PathId) -> bool {
        self.path_verdict(path) == Some(Verdict::Up)
    }

    fn prospect(&self, path: &PathId) -> Prospect {
        self.paths.get(path).map_or(Prospect::Dead, |judgement| judgement.prospect)
    }

    /// Whether the path is `Up`, or stands by.
    pub fn can_take(&self, path: &PathId) -> bool {
        self.prospect(path).can_take()
    }

    /// Whether the path is `Up` or `Unknown`.
    fn may_work(&self, path: &PathId) -> bool {
        self.path_verdict(path).is_some_and(|verdict| verdict != Verdict::Down)
    }
}

pub fn plan(situation: &Situation<'_>) -> Plan {
    let policy = &*situation.state.policy;
    let follow = follow::news(situation.state, situation.evidence.followed.as_ref());
    let mut plan = Plan { settle: settle(situation), follow, ..Plan::default() };
    for gateway in &policy.gateways {
        let judgement = verdict::gateway(policy, situation.evidence, gateway);
        plan.gateways.insert(gateway.id.clone(), judgement);
    }
    for path in &policy.paths {
        plan.paths.insert(path.id.clone(), verdict::path(policy, situation.evidence, path));
    }
    address::judge(situation.state, situation.evidence, situation.now, &mut plan.paths);
    let mut order: Vec<_> = policy.routes.iter().collect();
    // An address has the importance 0. It comes before its routes, because they look at its plan.
    order.sort_by_key(|route| (route.importance, route.is_in_table(), &route.id));
    for route in order {
        routes::plan(situation, route, &mut plan);
    }
    remediate::plan(situation, &mut plan);
    following::alarms(situation, &mut plan);
    standing_alarms(situation, policy, &mut plan);
    hindrance::correct_remedies(situation, &mut plan.alarms);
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

/// An event that AWS has scheduled for a gateway's instance, and what to do before its date.
fn scheduled(policy: &Policy, gateway: &Gateway, event: &ScheduledEvent) -> Alarm {
    let (id, instance) = (&gateway.id, &gateway.instance);
    let alarm = Alarm::new(Code::EventScheduled, id, format!("instance {instance}: {event}"));
    if policy.remediation.enabled && gateway.remediate {
        return alarm;
    }
    alarm.with_remedy(format!("stop and start {instance} before that date: it then moves to another host"))
}

fn standing_alarms(situation: &Situation<'_>, policy: &Policy, plan: &mut Plan) {
    let state = situation.state;
    if let Some(pause) = &state.overrides.pause {
        plan.alarms.push(Alarm::new(
            Code::Paused,
            &policy.cluster,
            format!("by {}: {}", pause.by, pause.reason),
        ));
    } else if state.overrides.mode == Mode::Observe {
        plan.alarms.push(Alarm::new(Code::Observing, &policy.cluster, String::new()));
    } else if let Some(refusal) = state.halted(situation.now) {
        plan.alarms.push(Alarm::new(Code::NewCluster, &policy.cluster, refusal.to_string()));
    }
    for (gateway, drain) in &state.overrides.drain_times {
        let lasts_ms = situation.now.since_ms(drain.since);
        if drain.until.is_none() && lasts_ms >= DRAIN_LASTS_MS {
            let reason = state.overrides.drains.get(gateway).map_or("", String::as_str);
            plan.alarms.push(Alarm::new(
                Code::DrainLasts,
                gateway,
                format!("for {}: {reason}", HumanMs(lasts_ms)),
            ));
        }
    }
    for (id, judgement) in &plan.gateways {
        if judgement.verdict == Verdict::Down {
            let alarm = Alarm::new(Code::GatewayDown, id, judgement.reasons.join("; "));
            let held = plan.alarms.iter().find(|it| it.code == Code::RemediationHeld && it.subject == id.0);
            plan.alarms.push(match held {
                _ if policy.linux.is_some() => alarm.with_remedy(REPAIR_HOST),
                Some(held) => alarm.with_remedy(format!(
                    "it is not restarted now: {}. Remove this cause, or repair it by hand",
                    held.detail
                )),
                None => alarm,
            });
        }
    }
    for (id, judgement) in &plan.paths {
        if judgement.verdict == Verdict::Down {
            plan.alarms.push(Alarm::new(Code::PathDown, id, judgement.reasons.join("; ")));
        }
    }
    for gateway in &policy.gateways {
        let Some(judgement) = plan.gateways.get(&gateway.id).filter(|it| it.verdict == Verdict::Up) else {
            continue;
        };
        let mut words = verdict::dissent(policy, situation.evidence, gateway);
        if !words.is_empty() {
            words.extend(judgement.reasons.iter().cloned());
            plan.alarms.push(Alarm::new(Code::ObserversDisagree, &gateway.id, words.join("; ")));
        }
    }
    for gateway in &policy.gateways {
        let Some(facts) = verdict::fresh_instance(policy, situation.evidence, gateway) else { continue };
        if facts.source_dest_check {
            plan.alarms.push(Alarm::new(Code::SourceDestCheck, &gateway.id, gateway.interface.clone()));
        }
        if !facts.interface_attached {
            plan.alarms.push(Alarm::new(Code::InterfaceDetached, &gateway.id, gateway.interface.clone()));
        }
        plan.alarms.extend(facts.event.as_ref().map(|event| scheduled(policy, gateway, event)));
    }
    for (id, doubt) in &state.unsettled {
        let known_ms = situation.known_for_ms.get(id).copied().unwrap_or(0);
        let detail = format!("intent {id}, known for {}", HumanMs(known_ms));
        plan.alarms.push(Alarm::new(Code::Unsettled, doubt.intent.action.subject(), detail));
    }
    // Raft's voters. The policy may not name all of them.
    let voters = &situation.evidence.voters;
    let is_silent = |voter: &&NodeId| {
        verdict::freshness(policy, situation.evidence, **voter) != verdict::Freshness::Fresh
    };
    let silent: Vec<NodeId> = voters.iter().filter(is_silent).copied().collect();
    for node in &silent {
        let zone = policy.node(*node).map(|node| format!("zone {}", node.zone));
        let detail = zone.unwrap_or_else(|| "the policy does not name it".to_owned());
        plan.alarms.push(Alarm::new(Code::NodeSilent, policy.node_name(*node), detail));
    }
    let voters = voters.len();
    let heard = voters.saturating_sub(silent.len());
    let needed = majority_of(voters);
    // With fewer there is no quorum any more, and `no-leader` says so.
    if heard == needed {
        let detail = format!("{heard} of {voters} voters are heard, {needed} are needed");
        plan.alarms.push(Alarm::new(Code::QuorumAtRisk, &policy.cluster, detail));
    }
}
