//! Turns entries of the model into real commands, with the evidence that a leader could have.

use super::bounds::Setting;
use super::entry::{Act, Closing, End, Entry, Id, Kind, Order, PlannedAction};
use super::reference;
use arbiter_core::command::{
    Action, Cause, Command, EntryId, Intent, IntentBatch, Mode, NotSentCause, Operation, Outcome,
    RestartEnding, Stamp,
};
use arbiter_core::evidence::Evidence;
use arbiter_core::ids::{
    ClusterId, Epoch, IntentId, LogIndex, NodeId, PolicyVersion, RouteId, RouteKey, Term,
};
use arbiter_core::policy::{Policy, Route};
use arbiter_core::state::{ClusterState, RULES_VERSION};

/// The number of a target that no path has.
const ELSEWHERE: u8 = 9;

/// The id of an entry in the real log.
pub fn place(index: u8, entry: Entry) -> EntryId {
    EntryId {
        index: LogIndex(index.into()),
        term: Term(entry.term.into()),
        node: NodeId(u64::from(entry.node) + 1),
    }
}

/// The beginning of every log: the cluster is formed, node 0 leads in term 1, the newest rules are in force, and each route is adopted on
/// tunnel-1.
pub fn beginning(setting: Setting) -> Vec<Command> {
    let form = Command::Form {
        cluster_id: ClusterId("model".to_owned()),
        policy: Box::new(reference::policy(setting)),
        members: vec![],
        mode: Mode::Act,
    };
    let stamp = Stamp { epoch: Epoch(2), elapsed_ms: 100_000 };
    // No disk is recorded, so no node has to support them.
    let raise = |version| Command::RaiseRules { stamp, version, supported_by: vec![] };
    let adopt = |route: &Route| {
        let (path, reason) = (reference::path(1), "found there".to_owned());
        Command::Adopt { stamp, route: route.id.clone(), path, reason }
    };
    let routes = reference::policy(setting).routes;
    [form, Command::BeginEpoch { node: NodeId(1) }]
        .into_iter()
        .chain((2..=RULES_VERSION).map(raise))
        .chain(routes.iter().map(adopt))
        .collect()
}

/// Further entries that some settings begin with: an unsettled intent and a newer epoch, or as many moves as a route may make.
pub fn inherited(setting: Setting) -> Vec<Kind> {
    let moves_to = |path, number| {
        let id = Id { epoch: 2, number };
        Kind::Intent(PlannedAction { id, act: Act::Route(path), policy: 1, carried: true })
    };
    let and_back = |number| {
        let id = Id { epoch: 2, number };
        [moves_to(1 + number % 2, number), Kind::Outcome { epoch: 2, id, end: End::Done }]
    };
    match setting {
        Setting::Inherited => vec![moves_to(2, 1), Kind::Begin],
        Setting::Moves => (1..=reference::MOVES).flat_map(and_back).collect(),
        _ => vec![],
    }
}

/// The command for an entry that is applied to `state`.
pub fn of(setting: Setting, state: &ClusterState, entry: Entry) -> Command {
    match entry.kind {
        Kind::Begin => Command::BeginEpoch { node: NodeId(u64::from(entry.node) + 1) },
        kind @ (Kind::Intent(_) | Kind::Batch(_)) => intend(state, kind.actions()),
        Kind::Outcome { epoch, id, end } => {
            Command::Outcomes { stamp: stamp(epoch), outcomes: vec![(intent_id(id), outcome(end))] }
        }
        Kind::Settle { epoch, id } => Command::Settle { stamp: stamp(epoch), intents: vec![intent_id(id)] },
        Kind::Close { epoch, gateway, why } => Command::CloseSlot {
            stamp: stamp(epoch),
            gateway: state.slot.as_ref().map(|slot| slot.gateway.clone()).unwrap_or_default(),
            ending: if why == Closing::Unstopped {
                RestartEnding::NotStopped
            } else {
                RestartEnding::Healthy
            },
            evidence: Box::new(match why {
                Closing::Seen => reference::seen_before_it_runs(&state.policy, gateway),
                Closing::Runs => reference::healthy(&state.policy, 1),
                Closing::Unseen | Closing::Unstopped => reference::dead(&state.policy, gateway),
            }),
        },
        Kind::Operator { epoch, order } => Command::Operator {
            stamp: stamp(epoch),
            // Each policy needs its own request id.
            request: format!("{order:?} after {}", state.policy_version),
            by: "operator".to_owned(),
            operation: operation(setting, state, order),
        },
    }
}

fn operation(setting: Setting, state: &ClusterState, order: Order) -> Operation {
    let reason = "model".to_owned();
    match order {
        Order::Pause => Operation::Pause { reason, for_ms: None },
        Order::Observe => Operation::SetMode(Mode::Observe),
        Order::Drain(n) => Operation::Drain { gateway: reference::gateway(n), reason },
        Order::Policy => {
            let version = PolicyVersion(state.policy_version.0 + 1);
            let policy = Box::new(reference::next_policy(setting, version));
            Operation::ApplyPolicy { version, policy }
        }
        Order::Replace(n) => Operation::ReplaceGateway {
            gateway: reference::gateway(n),
            instance: reference::instance(if setting == Setting::Interfaces { n } else { n + 2 }),
            interface: reference::target(n + 2).to_string(),
        },
    }
}

fn intent_id(id: Id) -> IntentId {
    IntentId { epoch: Epoch(id.epoch.into()), number: id.number.into() }
}

fn stamp(epoch: u8) -> Stamp {
    Stamp { epoch: Epoch(epoch.into()), elapsed_ms: 0 }
}

fn outcome(end: End) -> Outcome {
    match end {
        End::Done => Outcome::Done,
        End::NoAnswer => Outcome::NoAnswer { message: String::new() },
        End::NotSent => Outcome::not_sent(NotSentCause::Provider, ""),
        End::Failed => Outcome::Failed { code: "Timeout".to_owned(), message: String::new() },
    }
}

fn intend(state: &ClusterState, actions: impl Iterator<Item = PlannedAction>) -> Command {
    let mut batch = IntentBatch {
        stamp: Stamp::default(),
        policy_version: state.policy_version,
        evidence: Evidence::default(),
        intents: vec![],
    };
    for planned in actions {
        let (action, cause, evidence) = wanted(state, planned);
        let reasons = vec!["the model wants it".to_owned()];
        batch.stamp = stamp(planned.id.epoch);
        batch.policy_version = PolicyVersion(planned.policy.into());
        // All intents of a batch have the same evidence.
        batch.evidence = evidence;
        batch.intents.push(Intent { id: intent_id(planned.id), action, cause, reasons });
    }
    Command::Intents(Box::new(batch))
}

fn wanted(state: &ClusterState, planned: PlannedAction) -> (Action, Cause, Evidence) {
    let policy: &Policy = &state.policy;
    match planned.act {
        Act::Route(to) => set_route(state, &reference::key(policy, 1), to, planned.carried),
        Act::Other(to) => set_route(state, &reference::key(policy, 2), to, planned.carried),
        Act::Stop(n) => {
            let (gateway, instance) = (reference::gateway_now(policy, n), reference::instance(n));
            let on_it =
                policy.route_by_key(&reference::key(policy, 1)).is_some_and(|it| assigned(state, &it.id, n));
            let evidence = match (planned.carried, on_it) {
                (false, _) => reference::healthy(policy, 1),
                (true, false) => reference::dead(policy, n),
                (true, true) => reference::dead_and_tunnels_down(policy, n),
            };
            (Action::Stop { gateway, instance, force: false }, Cause::Remediate, evidence)
        }
        Act::Start(n) => {
            let (gateway, instance) = (reference::gateway_now(policy, n), reference::instance(n));
            let evidence = reference::found_stopped(policy, n);
            (Action::Start { gateway, instance }, Cause::StartOwed, evidence)
        }
    }
}

fn assigned(state: &ClusterState, route: &RouteId, path: u8) -> bool {
    let assignment = state.assignments.get(route);
    assignment.is_some_and(|assignment| assignment.path == reference::path(path))
}

/// The route is observed on the path that it leaves. A route without an assignment is observed on none of its paths, so it may be moved at
/// once.
fn set_route(state: &ClusterState, key: &RouteKey, to: u8, carried: bool) -> (Action, Cause, Evidence) {
    let policy: &Policy = &state.policy;
    let route = policy.route_by_key(key).map(|route| route.id.clone()).unwrap_or_default();
    let other = 3 - to;
    let known = state.assignments.contains_key(&route);
    let stays = assigned(state, &route, to);
    let (on, cause, evidence) = match (carried, known, stays) {
        (true, false, _) => (ELSEWHERE, Cause::Initial, reference::healthy(policy, ELSEWHERE)),
        (true, true, true) => (other, Cause::Reissue, reference::healthy(policy, other)),
        (true, true, false) => (other, Cause::Failover, reference::path_fails(policy, other)),
        (false, ..) => (other, Cause::Failover, reference::healthy(policy, other)),
    };
    let action = Action::SetRoute {
        route,
        before: Some(reference::target(on)),
        path: reference::path(to),
        after: reference::target(to),
        key: Some(key.clone()),
    };
    (action, cause, evidence)
}
