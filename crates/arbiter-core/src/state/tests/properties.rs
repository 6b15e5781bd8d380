//! `apply` never fails and is deterministic, and a snapshot at any point changes nothing.

use crate::command::{
    Action, Applied, Command, EntryId, Intent, IntentBatch, Mode, Note, Operation, Proposal, RestartEnding,
    Stamp,
};
use crate::evidence::Evidence;
use crate::fixture::{
    Cluster, Random, eni, gateway, instance, policy, random, route, set, start, stop, tunnel,
};
use crate::ids::{Epoch, Incarnation, IntentId, LogIndex, NodeId, PolicyVersion, ResourceId, Term};
use crate::rules::proves;
use crate::state::{ClusterState, HISTORY_LIMIT};
use crate::time::UnixMs;
use proptest::prelude::*;

/// Any command, of any epoch and any sender.
fn any_command(random: &mut Random, state: &ClusterState) -> Command {
    let current = state.tenure.epoch.0;
    let epoch = Epoch(random.pick(&[current, current, current, current.saturating_sub(1), 0, 77]));
    let elapsed_ms =
        random.pick(&[0, state.tenure.elapsed_ms + 1_000, state.tenure.elapsed_ms + 60_000, u64::MAX / 4]);
    let elapsed_ms =
        if random.once_in(50) { elapsed_ms } else { elapsed_ms.min(state.tenure.elapsed_ms + 60_000) };
    let stamp = Stamp { epoch, elapsed_ms };
    let some_intent = |random: &mut Random| {
        let known: Vec<_> = state.unsettled.keys().copied().collect();
        let wild = IntentId {
            epoch: Epoch(random.pick(&[current, 0, 3])),
            number: random.pick(&[0, 1, 9, u64::MAX]),
        };
        if known.is_empty() || random.once_in(5) { wild } else { random.pick(&known) }
    };
    match random.below(16) {
        0 => Command::BeginEpoch { node: NodeId(random.pick(&[1, 2, 3])) },
        1..=5 => intents(random, state, stamp),
        6 | 7 => Command::Outcomes { stamp, outcomes: vec![(some_intent(random), random.outcome())] },
        8 => Command::Settle { stamp, intents: vec![some_intent(random), some_intent(random)] },
        9 => {
            let (route, path) = (route(random.pick(&[1, 2, 5])), tunnel(random.pick(&[1, 2, 9])));
            Command::Adopt { stamp, route, path, reason: "seen".into() }
        }
        10 => {
            let ending = random.pick(&[RestartEnding::Healthy, RestartEnding::Failed, RestartEnding::Gone]);
            let evidence = Box::new(random.evidence(&state.policy));
            Command::CloseSlot { stamp, gateway: gateway(random.pick(&[1, 2, 5])), ending, evidence }
        }
        11 => Command::Note { stamp, note: Note::Drift { route: route(1), seen: Some(eni(7)) } },
        12 => match random.below(5) {
            0 => Command::RaiseRules {
                stamp,
                version: random.pick(&[0, 2, u32::MAX]),
                supported_by: vec![NodeId(1)],
            },
            1 => Command::Admit {
                node: NodeId(random.pick(&[1, 9])),
                incarnation: Incarnation(random.pick(&[1, 101])),
            },
            3 => Command::HandOver { to: NodeId(random.pick(&[1, 9])), by: "ops".into() },
            2 => Command::Readmit { node: NodeId(1), incarnation: None, address: None, by: "ops".into() },
            _ => Command::Form {
                cluster_id: "c-2".into(),
                policy: Box::default(),
                members: vec![],
                mode: Mode::Act,
            },
        },
        _ => {
            let request = format!("{}", random.below(500));
            Command::Operator { stamp, request, by: "ops".into(), operation: any_operation(random, state) }
        }
    }
}

fn any_operation(random: &mut Random, state: &ClusterState) -> Operation {
    match random.below(6) {
        0 => {
            let version = PolicyVersion(state.policy_version.0 + random.pick(&[1, 1, 0, 2]));
            let mut policy = policy();
            if random.once_in(2) {
                policy.routes.truncate(1);
            }
            if random.once_in(3) {
                policy.gateways[0].instance = instance(random.pick(&[1, 7]));
            }
            Operation::ApplyPolicy { version, policy: Box::new(policy) }
        }
        1 => Operation::ReplaceGateway {
            gateway: gateway(random.pick(&[1, 2, 5])),
            instance: instance(random.pick(&[1, 7, 8])),
            interface: eni(random.pick(&[1, 7, 8])).to_string(),
        },
        _ => random.operation(),
    }
}

fn intents(random: &mut Random, state: &ClusterState, stamp: Stamp) -> Command {
    let evidence = if random.once_in(4) { Evidence::default() } else { random.evidence(&state.policy) };
    let mut intents = Vec::new();
    for turn in 0..random.below(4) {
        let n = random.pick(&[1, 2, 5]);
        let before = evidence.routes.get(&route(n)).and_then(|facts| facts.target.clone());
        let action = match random.below(5) {
            0 => stop(n),
            1 => start(n),
            _ => set(n, before, random.pick(&[1, 2])),
        };
        let number = state.tenure.last_intent.saturating_add(1 + u64::try_from(turn).unwrap());
        let number = if random.once_in(8) { random.pick(&[0, 1, 7]) } else { number };
        let id = IntentId { epoch: stamp.epoch, number };
        intents.push(Intent { id, action, cause: random.cause(), reasons: vec!["because".into()] });
    }
    let policy_version = PolicyVersion(state.policy_version.0 + u64::from(random.once_in(10)));
    Command::Intents(Box::new(IntentBatch { stamp, policy_version, evidence, intents }))
}

fn bounded(state: &ClusterState) -> Result<(), TestCaseError> {
    prop_assert!(state.history.len() <= HISTORY_LIMIT);
    for assignment in state.assignments.values() {
        let longest = assignment.own.len().max(assignment.moves.len()).max(assignment.repairs.len());
        prop_assert!(longest <= 32, "{longest}");
    }
    prop_assert!(state.instances.values().all(|record| record.stops.len() <= 32));
    prop_assert!(state.requests.len() <= 1_000);
    Ok(())
}

/// All unsettled intents on a resource have the same target, each epoch has at most one of them, and there is at most
/// one unsettled stop in the cluster.
fn doubts_agree(state: &ClusterState) -> Result<(), TestCaseError> {
    let stops = state.unsettled.values().filter(|doubt| matches!(doubt.intent.action, Action::Stop { .. }));
    prop_assert!(stops.count() <= 1);
    for (id, doubt) in &state.unsettled {
        let resource = doubt.intent.action.resource();
        for (other, its) in state.unsettled_on(&resource) {
            prop_assert!(doubt.intent.action.same_after(&its.intent.action));
            prop_assert!(other == id || other.epoch != id.epoch);
            prop_assert!(other == id || matches!(resource, ResourceId::Route(_)), "stops and starts wait");
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 80, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn all_replicas_compute_the_same_state_also_from_a_snapshot(mut random in random()) {
        proves("ending.unsettled-survive-snapshots");
        proves("logtime.sums-advances");
        let mut one = Cluster::formed(&policy()).state;
        let mut other = one.clone();
        let mut at = EntryId { index: LogIndex(100), ..one.applied };
        let mut log_time = one.log_now();
        for _ in 0..120 {
            at.index.0 += 1;
            if random.once_in(12) {
                at = EntryId { term: Term(at.term.0 + 1), node: NodeId(random.pick(&[1, 2, 3])), ..at };
            }
            let command = any_command(&mut random, &one);
            let proposal = Proposal { wall_ms: UnixMs(at.index.0), command };
            let answer = one.apply(at, &proposal);
            if random.once_in(5) {
                let text = serde_json::to_string(&other).expect("a state can be written");
                other = serde_json::from_str(&text).expect("and read");
            }
            prop_assert_eq!(answer, other.apply(at, &proposal));
            prop_assert_eq!(&one, &other);
            prop_assert!(one.log_now() >= log_time, "log time goes back");
            log_time = one.log_now();
            prop_assert_eq!(one.applied, at);
            bounded(&one)?;
            doubts_agree(&one)?;
        }
    }

    #[test]
    fn a_refused_command_changes_only_the_history(mut random in random()) {
        proves("intent.current-epoch");
        let mut state = Cluster::formed(&policy()).state;
        let mut at = state.applied;
        for _ in 0..40 {
            at.index.0 += 1;
            let command = any_command(&mut random, &state);
            let mut before = state.clone();
            let answer = state.apply(at, &Proposal { wall_ms: UnixMs(0), command });
            if matches!(answer, Applied::Refused(_)) {
                before.applied = at;
                before.tenure.elapsed_ms = state.tenure.elapsed_ms;
                before.tenure.last_intent = state.tenure.last_intent;
                let expired = state.overrides.pause.is_none();
                if expired {
                    before.overrides.pause = None;
                }
                before.overrides.restart.take_if(|asked| asked.until <= state.log_now());
                before.history.clone_from(&state.history);
                prop_assert_eq!(&before, &state);
            }
        }
    }
}
